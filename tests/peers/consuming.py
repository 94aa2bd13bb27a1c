"""The loads `drain` and `latency`. They drive java/Clients.java, and are the same for every product."""

import itertools
import json
import select
import subprocess
import time

from processes import SETTLE_SECONDS, START_SECONDS, Reading, Side

# The part of a backlog that is measured. Before it the consumer starts, and after it some queues are already empty.
FIRST_SHARE, LAST_SHARE = 0.1, 0.9
MAX_MISSES = 10
# The share of the rate in each pass of a warm-up. Low rates leave CPU time for the compilers. Each pass has new connections,
# as each round has, so that the first round does not invalidate compiled code.
WARM_UP_STEPS = [0.2, 0.4, 1, 1]
# Unacknowledged sends. The limit keeps a cold broker from being flooded; a measurement has none.
WARM_UP_WINDOW = 128
NO_WINDOW = 2**30
CONSUMER_START_SECONDS = 90
PERCENTILES = ["p50_ms", "p99_ms", "p999_ms"]


class Clients:
    """One side's consumer and fixed-rate producer."""

    def __init__(self, side):
        self.side, self.groups = side, itertools.count()
        libraries, driver, address, topic = side.driver()
        classes = side.compile(libraries, "Clients", driver)
        # The heap holds the pending sends and their retries if a side falls behind.
        command = [*side.java(classes, "2g"), *side.client_flags(), "Clients", driver, address, topic]
        self.process = side.spawn("clients", side.client_cpus, command, stdout=subprocess.PIPE)

    def switch_to(self, side: Side) -> None:
        """Directs the next loads at another side that has the same driver."""
        _, _, address, topic = side.driver()
        self.side = side
        self.ask("switch", address, topic)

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

    def warm_up(self, rate: int, seconds: float) -> None:
        for share in WARM_UP_STEPS:
            self.start_sending(max(1, int(rate * share)), seconds, WARM_UP_WINDOW)
            time.sleep(seconds / len(WARM_UP_STEPS))
            self.stop_sending()

        # The first reading is slow, because it lists the threads.
        self.side.reading(0, self.process)

    def latency(self, rate: int, seconds: float) -> dict:
        self.start_sending(rate, seconds, NO_WINDOW)
        time.sleep(SETTLE_SECONDS)
        # No polling in between: it would compete with the clients for their CPU.
        received, first = self.ask("count")
        begin = self.side.reading(received, self.process)
        time.sleep(seconds)
        received, last = self.ask("count")
        interval = self.side.reading(received, self.process) - begin

        *deliveries, missing = self.ask("deliveries", first, last)
        *acks, unacknowledged = self.ask("acks", first, last)
        self.stop_sending()
        if not interval.messages:
            raise RuntimeError(f"no message was received:\n{self.process.said()[-2000:]}")

        run = self.side.figures(interval) | {"rate": rate, "failed": missing, "unacknowledged": unacknowledged}
        for key, delivery_ns, ack_ns in zip(PERCENTILES, deliveries, acks, strict=True):
            run |= {key: delivery_ns / 1e6, f"ack_{key}": ack_ns / 1e6}
        return run

    def start_sending(self, rate: int, seconds: float, window: int) -> None:
        body_bytes = self.side.options.body
        self.consume(self.side.offsets())
        # Both clients connect first. Otherwise the load would begin with a backlog.
        self.side.until("the consumer", lambda: self.ask("probe", body_bytes)[0] > 0, self.process,
                        pause=0.1, seconds=CONSUMER_START_SECONDS)
        self.ask("send", rate, int(rate * (seconds + START_SECONDS)), body_bytes, window)

    def stop_sending(self) -> None:
        self.ask("close")
        self.side.until("the last message", self.side.is_idle)

    def consume(self, offsets):
        number = next(self.groups)
        self.side.create_group(f"group{number}", offsets)
        # The first TLS handshake of a cold JVM can exceed the client's timeout.
        self.side.until("the consumer's start", lambda: self.ask("consume", number, *offsets) == [], self.process,
                        seconds=CONSUMER_START_SECONDS)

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
        if (numbers := json.loads(line)) is None:
            raise OSError(f"the clients' command {words[0]} failed:\n{self.process.said()[-2000:]}")
        return numbers
