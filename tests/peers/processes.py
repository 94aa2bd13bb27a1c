"""The processes and files of one side: pinned, measured through procfs, and gone afterwards."""

import os
import re
import socket
import subprocess
import time
from pathlib import Path

CPUS = sorted(os.sched_getaffinity(0))
BROKER_CPU, LOAD_CPU = CPUS[0], CPUS[-1]
HOST = "127.0.0.1"
START_SECONDS = 300


class Process:
    def __init__(self, folder, name, cpu, command):
        self.name, self.log = name, folder / f"{name}.log"
        # No saved context or variable of the user's may lead a client to another server.
        variables = {"PATH": os.environ["PATH"], "HOME": str(folder)}
        with self.log.open("w") as log:
            self.child = subprocess.Popen(["taskset", "-c", str(cpu), *map(str, command)], cwd=folder, env=variables,
                                          stdin=subprocess.PIPE, stdout=log, stderr=log)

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
        fields = Path(f"/proc/{self.child.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self):
        """Leaves out mapped files: they are page cache, which the other brokers use too."""
        return int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.child.pid}/status").read_text())[1]) / 1024


class Side:
    """A product under one profile. A subclass has start(), generator(load) and stored()."""

    # Of --warm-up, which is for a broker that is a JVM.
    warm_up_share = 1

    def __init__(self, options, profile, folder, cleanup):
        self.options, self.folder, self.cleanup = options, folder, cleanup
        self.syncs, self.copies = profile == "sync", 2 if profile == "replicated" else 1
        self.brokers = []

    def spawn(self, name, cpu, command):
        process = Process(self.folder, name, cpu, command)
        self.cleanup.callback(process.kill)
        return process

    def start_broker(self, command):
        self.brokers.append(self.spawn(f"broker{len(self.brokers)}", BROKER_CPU, command))

    def failures(self, output):
        """Counts the failed sends that a generator has reported so far."""
        return len(re.findall(r"(?im)^.*(exception|error|timeout)", output))

    def port(self, member):
        """The five ports on either side of it belong to the member too."""
        return self.options.port + 5 + 11 * member

    def properties(self, name, settings):
        path = self.folder / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return path

    def java(self, class_path, heap):
        # G1 is what both projects ship with; on one CPU the JVM would choose another collector.
        return ["java", "-cp", class_path, f"-Xms{heap}", f"-Xmx{heap}", "-XX:+UseG1GC", "-XX:-UsePerfData",
                f"-Duser.home={self.folder}", f"-Djava.io.tmpdir={self.folder}"]

    def until(self, what, attempt, *watched):
        deadline, last = time.monotonic() + START_SECONDS, None
        while time.monotonic() < deadline:
            for process in [*self.brokers, *watched]:
                process.check()
            try:
                if attempt():
                    return
            except OSError as error:
                last = error
            time.sleep(0.2)
        raise RuntimeError(f"waited {START_SECONDS} s for {what}: {last}")


def check_ports(first):
    """Otherwise the load could reach a server that is not ours."""
    for port in range(first, first + 33):
        try:
            socket.create_server((HOST, port)).close()
        except OSError as error:
            raise RuntimeError(f"port {port} is in use; choose another --port") from error


def machine_cpu_seconds():
    user, nice, system, _, _, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / os.sysconf("SC_CLK_TCK")


def exchange(port, request):
    """Sends one frame and returns the answer. RocketMQ and Kafka both put four bytes of length first."""
    with socket.create_connection((HOST, port), timeout=60) as stream, stream.makefile("rb") as reader:
        stream.sendall(len(request).to_bytes(4, "big") + request)
        answer = reader.read(int.from_bytes(reader.read(4), "big"))
    if not answer:
        raise OSError(f"port {port} closed the connection")
    return answer
