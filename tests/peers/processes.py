"""The processes and files of one side: pinned, measured through procfs, and gone afterwards."""

import contextlib
import dataclasses
import functools
import os
import re
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

CPUS = sorted(os.sched_getaffinity(0))
BROKER_CPU, LOAD_CPU = CPUS[0], CPUS[-1]
ALL_CPUS = ",".join(map(str, CPUS))
HOST = "127.0.0.1"
START_SECONDS = 300
# From the first message of a warm client to the measured interval.
SETTLE_SECONDS = 1
PORTS_PER_SIDE = 18


@dataclasses.dataclass
class Reading:
    """Counters at one moment, or their growth over an interval. The last six are CPU seconds."""

    seconds: float = 0
    messages: int = 0
    brokers: float = 0
    compilers: float = 0
    client: float = 0
    client_compilers: float = 0
    machine: float = 0
    # Without their compiler threads.
    coordinators: float = 0

    def __add__(self, other):
        return Reading(*(a + b for a, b in zip(dataclasses.astuple(self), dataclasses.astuple(other))))

    def __sub__(self, other):
        return Reading(*(a - b for a, b in zip(dataclasses.astuple(self), dataclasses.astuple(other))))


class Process:
    def __init__(self, folder, name, cpu, command, stdout=None):
        self.name, self.log = name, folder / f"{name}.log"
        # No saved context or variable of the user's may lead a client to another server.
        variables = {"PATH": os.environ["PATH"], "HOME": str(folder)}
        with self.log.open("w") as log:
            self.child = subprocess.Popen(["taskset", "-c", str(cpu), *map(str, command)], cwd=folder, env=variables,
                                          stdin=subprocess.PIPE, stdout=stdout or log, stderr=log)

    def said(self):
        return self.log.read_text(errors="replace")

    def check(self):
        if self.child.poll() is not None:
            raise RuntimeError(f"{self.name} ended with status {self.child.returncode}:\n{self.said()[-2000:]}")

    def finish(self):
        if self.child.wait():
            self.check()

    def kill(self):
        self.child.kill()
        self.child.wait()

    def cpu_seconds(self):
        """Reads the clock that clock_getcpuclockid(3) returns, because /proc/PID/stat counts in steps of 10 ms."""
        return time.clock_gettime(~self.child.pid << 3 | 2)

    @functools.cached_property
    def compiler_threads(self) -> list[Path]:
        """Listed once, because reading the names of a JVM's hundreds of threads would disturb a measurement."""
        threads = []
        for task in Path(f"/proc/{self.child.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if "CompilerThre" in (task / "comm").read_text():
                    threads.append(task)
        return threads

    def compiler_seconds(self):
        """The CPU time of a JVM's JIT compiler threads."""
        return sum(int((task / "schedstat").read_text().split()[0]) for task in self.compiler_threads) / 1e9

    def memory_mib(self):
        """Leaves out mapped files: they are page cache, which the other brokers use too."""
        return int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.child.pid}/status").read_text())[1]) / 1024


class Side:
    """A product under one profile. A subclass has start(), generator(load), driver() and offsets()."""

    # Of --warm-up, which is for a broker that is a JVM.
    warm_up_share = 1
    loads = ["single", "batch", "drain", "latency"]
    # A generator that is a JVM is suspended between rounds, so that it stays warm.
    keeps_generators = True
    broker_cpus = BROKER_CPU
    client_cpus = LOAD_CPU

    def __init__(self, options, profile, folder, cleanup, first_port):
        self.options, self.folder, self.cleanup, self.first_port = options, folder, cleanup, first_port
        self.syncs, self.copies = profile == "sync", 2 if profile == "replicated" else 1
        self.brokers, self.generators = [], {}
        # The name servers and controllers whose CPU time counts.
        self.coordinators = []
        # Suspended while the other sides run, because an idle JVM broker takes up to 7 % of a CPU.
        self.java_servers = []
        # The offsets at which the latest run of `batch` began, and how many messages it stored.
        self.backlog = None
        self.clients = None

    def spawn(self, name, cpu, command, stdout=None):
        process = Process(self.folder, name, cpu, command, stdout)
        self.cleanup.callback(process.kill)
        return process

    def start_broker(self, command):
        self.brokers.append(self.spawn(f"broker{len(self.brokers)}", self.broker_cpus, command))

    def signal_java_servers(self, number):
        for server in self.java_servers:
            server.child.send_signal(number)

    def failures(self, output):
        """Counts the failed sends that a generator has reported so far."""
        return len(re.findall(r"(?im)^.*(exception|error|timeout)", output))

    def stored(self):
        return sum(self.offsets())

    def is_idle(self):
        stored = self.stored()
        time.sleep(0.2)
        return self.stored() == stored

    def create_group(self, name, offsets):
        """For a product whose driver cannot choose where a new group starts."""

    def client_flags(self) -> list[str]:
        """Returns further arguments for the clients' JVM."""
        return []

    def discard(self):
        """Frees disk space between rounds, if the product can do that at once."""

    def reading(self, messages, client):
        return Reading(time.monotonic(), messages, sum(broker.cpu_seconds() for broker in self.brokers),
                       client=client.cpu_seconds(), machine=machine_cpu_seconds(),
                       coordinators=sum(server.cpu_seconds() - server.compiler_seconds() for server in self.coordinators),
                       compilers=sum(broker.compiler_seconds() for broker in self.brokers), client_compilers=client.compiler_seconds())

    def figures(self, interval):
        seconds, messages, brokers, compilers, client, client_compilers, machine, coordinators = dataclasses.astuple(interval)
        # A JVM that has run for hours no longer compiles, so that time is not a cost of the messages.
        return {"seconds": seconds, "per_second": messages / seconds, "cpu_us": (brokers - compilers) * 1e6 / messages,
                "jit_share": compilers / brokers, "memory_mib": self.brokers[0].memory_mib(), "generator_cpu": client / seconds,
                "generator_jit_cpu": client_compilers / seconds, "machine_cpu": machine / seconds / os.cpu_count(),
                "servers_cpu_us": (brokers - compilers + coordinators) * 1e6 / messages,
                "foreign_cpu": max(0, machine - brokers - coordinators - client) / seconds / os.cpu_count()}

    def port(self, member):
        """The two ports below it and the three above belong to the member too."""
        return self.first_port + 2 + 6 * member

    def properties(self, name, settings):
        path = self.folder / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return path

    def java(self, class_path, heap):
        # G1 is what both projects ship with; on one CPU the JVM would choose another collector.
        return ["java", "-cp", class_path, f"-Xms{heap}", f"-Xmx{heap}", "-XX:+UseG1GC", "-XX:-UsePerfData",
                # The CPU time of a compiler thread that has ended could not be subtracted.
                "-XX:-UseDynamicNumberOfCompilerThreads",
                f"-Duser.home={self.folder}", f"-Djava.io.tmpdir={self.folder}"]

    def compile(self, libraries, *classes):
        """Returns the class path for running them."""
        sources = Path(__file__).resolve().with_name("java")
        if not (self.folder / f"classes/{classes[0]}.class").exists():
            self.spawn("javac", LOAD_CPU, ["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-Xlint:all,-deprecation,-path,-classfile",
                                           "-Werror", "-cp", libraries, "-sourcepath", sources, "-d", "classes",
                                           *(sources / f"{name}.java" for name in classes)]).finish()
        return f"classes:{libraries}"

    def until(self, what, attempt, *watched, pause=0.2, seconds=START_SECONDS):
        deadline, last = time.monotonic() + seconds, None
        while time.monotonic() < deadline:
            for process in [*self.brokers, *self.coordinators, *watched]:
                process.check()
            try:
                if attempt():
                    return
            except OSError as error:
                last = error
            time.sleep(pause)
        raise RuntimeError(f"waited {seconds} s for {what}: {last}")


def exit_on_signals() -> None:
    """Turns signals into an exception, so that the processes and files are removed."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("interrupted"))


def check_ports(first, count=PORTS_PER_SIDE):
    """Otherwise the load could reach a server that is not ours."""
    for port in range(first, first + count):
        try:
            socket.create_server((HOST, port)).close()
        except OSError as error:
            raise RuntimeError(f"port {port} is in use; choose another --port") from error


def machine_cpu_seconds():
    user, nice, system, _, _, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / os.sysconf("SC_CLK_TCK")


def exchange(port, request, wrap=contextlib.nullcontext):
    """Sends one frame and returns the answer. RocketMQ and Kafka both put four bytes of length first."""
    with socket.create_connection((HOST, port), timeout=60) as plain, wrap(plain) as stream, stream.makefile("rb") as reader:
        stream.sendall(len(request).to_bytes(4, "big") + request)
        answer = reader.read(int.from_bytes(reader.read(4), "big"))
    if not answer:
        raise ConnectionError(f"port {port} closed the connection")
    return answer
