"""Copies a file through a topic with RocketMQ Connect in distributed mode, across the loss of its worker. See ./run.

usage: connect.py NAMESRV CONNECT_HOME CLUSTER_SCRIPT JAVA...
CLUSTER_SCRIPT is ../reference/cluster, which runs mqadmin. Files are written to the current directory.
"""

import json
import re
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

REST = "http://127.0.0.1:8082"
TOPIC = "lines"
SOURCE = Path("source.txt").absolute()
SINK = Path("sink.txt").absolute()
STORE = Path("store").absolute()
LINES_PER_PHASE = 500
# Connect commits every 30 s, and rebalances every 20 s.
PATIENCE_S = 240

http = urllib.request.build_opener(urllib.request.ProxyHandler({}))
namesrv, home, cluster_script, *java = sys.argv[1:]


def until(what: str, holds: Callable[[], bool], interval_s: float = 1) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            sys.exit(f"FAILED: {what}, not within {PATIENCE_S} s")
        time.sleep(interval_s)
    print(f"ok: {what}", flush=True)


def mqadmin(*arguments: str) -> str:
    """Returns the output, which is the only sign of a failure."""
    command = [cluster_script, "admin", *arguments, "-n", namesrv]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def call(path: str, body: dict[str, str] | None = None) -> str:
    request = urllib.request.Request(REST + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    with http.open(request, timeout=60) as response:
        return response.read().decode()


@contextmanager
def worker(log: Path) -> Iterator[None]:
    """Runs a worker that keeps its connectors and positions only in topics, and ends it with SIGKILL."""
    services = "org.apache.rocketmq.connect.runtime.service"
    settings = {
        "namesrvAddr": namesrv,
        "storePathRootDir": STORE,
        "pluginPaths": next(Path(home, "lib").glob("rocketmq-connect-sample-*.jar")),
        "clusterManagementService": f"{services}.ClusterManagementServiceImpl",
        "configManagementService": f"{services}.rocketmq.RocketMqConfigManagementServiceImpl",
        "positionManagementService": f"{services}.rocketmq.RocketMqPositionManagementServiceImpl",
        "stateManagementService": f"{services}.rocketmq.RocketMqStateManagementServiceImpl",
    }
    Path("worker.conf").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    STORE.mkdir()

    main_class = "org.apache.rocketmq.connect.runtime.DistributedConnectStartup"
    command = [*java, f"-Dconnect.home.dir={home}", "-cp", f"{home}/lib/*", main_class, "-c", "worker.conf"]
    with log.open("w") as output:
        process = subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT)
    try:
        until("the worker starts", lambda: process.poll() is not None or "boot success" in log.read_text())
        if process.poll() is not None:
            sys.exit(f"FAILED: the worker has exited; see {log}")
        yield
    finally:
        process.kill()
        process.wait()
        shutil.rmtree(STORE)


def append_lines(phase: str) -> None:
    with SOURCE.open("a") as file:
        file.writelines(f"{phase}-{number}\n" for number in range(LINES_PER_PHASE))


def lines(path: Path) -> list[str]:
    return sorted(path.read_text().splitlines()) if path.exists() else []


def check_copy() -> None:
    until(f"the sink has all {len(lines(SOURCE))} lines", lambda: set(lines(SINK)) >= set(lines(SOURCE)))

    end = str(SOURCE.stat().st_size)
    positions = ("printMsg", "-t", "connector-position-topic", "-d", "true")
    until("the source has stored its position", lambda: f'"{end}"' in mqadmin(*positions), interval_s=10)

    def has_committed() -> bool:
        progress = mqadmin("consumerProgress", "-g", "connect-sink")
        rows = re.findall(rf"^{TOPIC} +(\S+) +\d+ +(\d+) +(\d+)", progress, re.MULTILINE)
        groups = {group for group, stored, _ in rows if int(stored) > 0}
        return len(groups) == 2 and all(stored == consumed for _, stored, consumed in rows)

    until("the sink has committed the queues of both broker groups", has_committed, interval_s=10)
    if lines(SINK) != lines(SOURCE):
        sys.exit(f"FAILED: the sink has {len(lines(SINK))} lines instead of {len(lines(SOURCE))}")
    print("ok: no line is repeated", flush=True)


def main() -> None:
    until("the topic is created", lambda: mqadmin("updateTopic", "-c", "DefaultCluster", "-t", TOPIC).count("success") == 2)
    append_lines("first")
    with worker(Path("worker-1.log")):
        package = "org.apache.rocketmq.connect.file"
        source = {"connector.class": f"{package}.FileSourceConnector", "filename": str(SOURCE), "connect.topicname": TOPIC}
        sink = {"connector.class": f"{package}.FileSinkConnector", "filename": str(SINK), "connect.topicnames": TOPIC}
        call("/connectors/sink", sink)
        call("/connectors/source", source)
        check_copy()

    # Nothing creates the connectors again, and a lost position or offset would repeat the first lines.
    append_lines("second")
    with worker(Path("worker-2.log")):
        check_copy()


main()
