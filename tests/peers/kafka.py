"""Apache Kafka under ProducerPerformance, the program behind kafka-producer-perf-test.sh."""

import struct

from packages import class_path
from processes import CPUS, HOST, Side, exchange

TOPIC, PARTITIONS = "peers", 8
LIST_OFFSETS, API_VERSIONS, CREATE_TOPICS = 2, 18, 19
ALREADY_EXISTS = 36
ONE_TOPIC = struct.pack(">ih", 1, len(TOPIC)) + TOPIC.encode()


class Kafka(Side):
    def start(self):
        java = self.java(class_path("kafka"), "1g")
        files = [self.properties(member, self.settings(member)) for member in range(self.copies)]
        tool = [*java, "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-t", "cGVlcnNwZWVyc3BlZXJzMA", "-c"]
        for process in [self.spawn(f"format{n}", CPUS[n % len(CPUS)], [*tool, file]) for n, file in enumerate(files)]:
            process.finish()
        for file in files:
            self.start_broker([*java, "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "kafka.Kafka", file])
        self.java_servers = self.brokers
        for member in range(self.copies):
            self.until("a broker", lambda: exchange(self.port(member), header(API_VERSIONS, 0)))
        self.until("the topic", lambda: self.create_topic() and self.stored() == 0)

    def settings(self, member):
        controller = f"{HOST}:{self.port(2)}"
        return {
            "node.id": member, "process.roles": "broker" if member else "broker,controller",
            "listeners": f"PLAINTEXT://{HOST}:{self.port(member)}" + ("" if member else f",CONTROLLER://{controller}"),
            "controller.listener.names": "CONTROLLER", "controller.quorum.voters": f"0@{controller}",
            "log.dirs": self.folder / f"store{member}", "min.insync.replicas": self.copies,
            # With the default of 64 KiB, a full fetch over loopback waits for a delayed ACK.
            "replica.socket.receive.buffer.bytes": -1,
            # A suspended broker must not be fenced or leave the in-sync replicas.
            "broker.session.timeout.ms": 3_600_000, "replica.lag.time.max.ms": 3_600_000,
            # The defaults need three brokers, and delay every new group by 3 s.
            "offsets.topic.replication.factor": self.copies, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
        } | ({"log.flush.interval.messages": 1} if self.syncs else {})

    def partitions(self):
        # Each partition is a file with its own fsync, where RocketMQ's queues share one log.
        return 1 if self.syncs else PARTITIONS

    def create_topic(self):
        """The first broker leads all partitions, as a master does."""
        replicas = ints(self.copies, *range(self.copies))
        assignments = ints(self.partitions()) + b"".join(ints(n) + replicas for n in range(self.partitions()))
        request = ONE_TOPIC + struct.pack(">ih", -1, -1) + assignments + ints(0, 30_000) + b"\0"
        answer = exchange(self.port(0), header(CREATE_TOPICS, 2) + request)
        return struct.unpack_from(">h", answer, 8 + len(ONE_TOPIC))[0] in (0, ALREADY_EXISTS)

    def generator(self, load):
        settings = {"bootstrap.servers": f"{HOST}:{self.port(0)}", "acks": "all"}
        # Sends must not time out while the generator is suspended.
        settings |= {"request.timeout.ms": 3_600_000, "delivery.timeout.ms": 7_200_000, "max.block.ms": 3_600_000}
        if load == "single":
            # Idempotence allows only 5 requests in flight.
            settings |= {"batch.size": 0, "linger.ms": 0, "enable.idempotence": "false", "buffer.memory": 4 << 20,
                         "max.in.flight.requests.per.connection": 64}
        # With --record-size the generator spends its CPU on random bytes.
        (self.folder / "body").write_text("x" * self.options.body)
        return [*self.java(class_path("kafka"), "512m"), "org.apache.kafka.tools.ProducerPerformance", "--topic", TOPIC,
                "--num-records", 10**9, "--throughput", -1, "--payload-file", "body",
                "--command-config", self.properties("producer", settings)]

    def driver(self):
        return class_path("kafka"), "KafkaDriver", f"{HOST}:{self.port(0)}", TOPIC

    def offsets(self):
        latest = b"".join(struct.pack(">iq", n, -1) for n in range(self.partitions()))
        answer = exchange(self.port(0), header(LIST_OFFSETS, 1) + ints(-1) + ONE_TOPIC + ints(self.partitions()) + latest)
        _, errors, _, offsets = zip(*sorted(struct.iter_unpack(">ihqq", answer[8 + len(ONE_TOPIC):])))
        if any(errors):
            raise OSError(f"ListOffsets was refused with {errors}")
        return offsets


def header(key, version):
    return struct.pack(">hhih", key, version, 1, 0)


def ints(*values):
    return struct.pack(f">{len(values)}i", *values)
