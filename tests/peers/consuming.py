"""The loads `drain` and `latency`. They drive java/Clients.java, and are the same for every product."""

import itertools
import json
import select
import subprocess
import time

from processes import LOAD_CPU, SETTLE_SECONDS, START_SECONDS, Reading

# The part of a backlog that is measured. Before it the consumer starts, and after it some queues are already empty.
FIRST_SHARE, LAST_SHARE = 0.1, 0.9
MAX_MISSES = 10


class Clients:
    """One side's consumer and fixed-rate producer."""

    def __init__(self, side):
        self.side, self.groups = side, itertools.count()
        libraries, driver, address, topic = side.driver()
        classes = side.compile(libraries, "Clients", driver)
        command = [*side.java(classes, "512m"), "Clients", driver, address, topic]
        self.process = side.spawn("clients", LOAD_CPU, command, stdout=subprocess.PIPE)

    def drain(self, seconds):
        """Reads the side's backlog, each time with a new group, until the measured parts add up to `seconds`."""
        offsets, size = self.side.backlog
        total, misses = Reading(), 0
        # Another pass for a small remainder would be mostly start-up.
        while total.seconds < seconds * 0.75:
            self.consume(offsets)
            self.side.until("the consumer", lambda: self.count() > 0, self.process, pause=0.02)
            begin = self.reading_after(SETTLE_SECONDS, size * FIRST_SHARE)
            end = self.reading_after(seconds - total.seconds, size * LAST_SHARE)
            self.ask("close")
            # A fast consumer can reach the end between two polls, and the interval would then include idle time.
            if begin.messages < end.messages < size:
                total, misses = total + (end - begin), 0
            elif (misses := misses + 1) == MAX_MISSES:
                raise RuntimeError(f"the consumer stalled, or a backlog of {size} messages is too short; raise --secs or --gib")
        return self.side.figures(total) | {"failed": 0}

    def latency(self, seconds):
        options = self.side.options
        self.consume(self.side.offsets())
        self.ask("send", options.rate, int(options.rate * (seconds + START_SECONDS)), options.body)
        self.side.until("the consumer", lambda: self.count() > 0, self.process)
        time.sleep(SETTLE_SECONDS)
        # No polling in between: it would compete with the clients for their CPU.
        received, first = self.ask("count")
        begin = self.side.reading(received, self.process)
        time.sleep(seconds)
        received, last = self.ask("count")
        interval = self.side.reading(received, self.process) - begin
        *percentiles, missing = self.ask("summary", first, last)
        self.ask("close")
        self.side.until("the last message", self.side.is_idle)
        if not interval.messages:
            raise RuntimeError(f"no message was received:\n{self.process.said()[-2000:]}")
        latencies = {key: value / 1e6 for key, value in zip(["p50_ms", "p99_ms", "p999_ms"], percentiles, strict=True)}
        return self.side.figures(interval) | latencies | {"rate": options.rate, "failed": missing}

    def consume(self, offsets):
        number = next(self.groups)
        self.side.create_group(f"group{number}", offsets)
        self.ask("consume", number, *offsets)

    def count(self):
        return self.ask("count")[0]

    def reading_after(self, seconds, most):
        end = time.monotonic() + seconds
        while (count := self.count()) < most and time.monotonic() < end:
            time.sleep(0.02)
        return self.side.reading(count, self.process)

    def ask(self, *words):
        child = self.process.child
        child.stdin.write(" ".join(map(str, words)).encode() + b"\n")
        child.stdin.flush()
        line = child.stdout.readline() if select.select([child.stdout], [], [], START_SECONDS)[0] else b""
        if not line:
            raise RuntimeError(f"the clients did not respond to {words[0]}:\n{self.process.said()[-2000:]}")
        return json.loads(line)
