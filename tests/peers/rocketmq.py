"""Apache RocketMQ, rocketmq-rust and Gantry, with the same settings and under Apache's benchmark producers."""

import json
import re

from packages import class_path, rust_program
from processes import HOST, LOAD_CPU, Side
from remoting import ask

TOPIC, QUEUES = "Peers", 8
SEND, CREATE_TOPIC, GET_MAX_OFFSET, GET_ROUTE = 310, 17, 30, 105
CREATE_GROUP, UPDATE_OFFSET = 200, 15
KEEP_CONNECTIONS = "-Dcom.rocketmq.remoting.client.channel.maxIdleTimeSeconds=3600"
SEND_FIELDS = {"a": "peers", "b": TOPIC, "c": TOPIC, "d": 1, "e": 0, "f": 0, "g": 0, "h": 0}
MODULES = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in ["sun.nio.ch", "java.nio", "jdk.internal.ref", "java.lang"]]


class RocketMQ(Side):
    loads = [*Side.loads, "single-binary"]
    # Registrations and connections must outlast a suspension.
    timeouts = {"namesrv": {"scanNotActiveBrokerInterval": 86_400_000, "serverChannelMaxIdleTimeSeconds": 3600},
                "broker": {"haHousekeepingInterval": 3_600_000, "serverChannelMaxIdleTimeSeconds": 3600}}
    is_java = True

    def start(self):
        self.name_server = f"{HOST}:{self.port(2)}"
        settings = {"listenPort": self.port(2), "bindAddress": HOST, "kvConfigPath": self.folder / "kv.json"} | self.timeouts["namesrv"]
        name_server = self.spawn("namesrv", LOAD_CPU, self.server("namesrv", settings))
        for member in range(self.copies):
            self.start_broker(self.server("broker", self.settings(member)))
            # A slave learns its master's address when it registers, so the master must be known by then.
            self.until("the topic", self.create_topic, name_server)
        self.java_servers = [name_server, *self.brokers] if self.is_java else []
        # Succeeds only when the slave is connected, if there is one.
        self.until("a send", lambda: self.ask_master(SEND, b"x", **SEND_FIELDS))

    def settings(self, member):
        return {
            "brokerName": "peers", "brokerId": member, "namesrvAddr": self.name_server,
            "bindAddress": HOST, "brokerIP1": HOST, "brokerIP2": HOST,
            "listenPort": self.port(member), "haListenPort": self.port(member) + 1,
            "storePathRootDir": self.folder / f"store{member}", "diskMaxUsedSpaceRatio": 95,
            "flushDiskType": "SYNC_FLUSH" if self.syncs else "ASYNC_FLUSH",
            # A JVM that is still compiling would refuse sends after the default of 200 ms.
            "waitTimeMillsInSendQueue": 5000,
        } | self.timeouts["broker"] | ({"brokerRole": "SLAVE"} if member else
             {"brokerRole": "SYNC_MASTER", "totalReplicas": 2, "inSyncReplicas": 2} if self.copies > 1 else {})

    def server(self, role, settings):
        return [*self.java(class_path("rocketmq"), "2g" if role == "broker" else "256m"), *MODULES,
                f"-Drocketmq.home.dir={self.folder}", "-Dtls.server.mode=disabled", KEEP_CONNECTIONS,
                f"org.apache.rocketmq.{role}.{role.title()}Startup", "-c", self.properties(settings["listenPort"], settings)]

    def ask_master(self, code: int, body: bytes = b"", **fields: object) -> dict:
        return ask(self.port(0), code, body, **fields)

    def route(self) -> dict:
        return ask(self.port(2), GET_ROUTE, topic=TOPIC)

    def create_topic(self):
        self.ask_master(CREATE_TOPIC, topic=TOPIC, defaultTopic="TBW102", readQueueNums=QUEUES, writeQueueNums=QUEUES,
                        perm=6, topicFilterType="SINGLE_TAG", order="false")
        return self.route()

    def generator(self, load):
        program, *shape = ["BatchProducer", "-w", 32, "-b", 16] if load == "batch" else ["Producer", "-w", 64]
        headers = [] if load == "single" else ["-Drocketmq.serialize.type=ROCKETMQ"]
        return [*self.java(self.compile(class_path("rocketmq"), "BenchmarkLauncher"), "512m"), *headers, KEEP_CONNECTIONS,
                "BenchmarkLauncher", f"org.apache.rocketmq.example.benchmark.{program}", *shape,
                "-n", self.name_server, "-t", TOPIC, "-s", self.options.body, "-ri", 1000]

    def failures(self, output):
        totals = re.findall(r"Send Failed: (\d+)(?: \| Response Failed: (\d+))?", output)
        return max((int(sends) + int(responses or 0) for sends, responses in totals), default=0)

    def driver(self):
        return class_path("rocketmq"), "RocketMQDriver", self.name_server, TOPIC

    def create_group(self, name, offsets):
        self.ask_master(CREATE_GROUP, json.dumps({"groupName": name}).encode())
        for queue, offset in enumerate(offsets):
            self.ask_master(UPDATE_OFFSET, consumerGroup=name, topic=TOPIC, queueId=queue, commitOffset=offset)

    def offsets(self):
        return [int(self.ask_master(GET_MAX_OFFSET, topic=TOPIC, queueId=queue)["extFields"]["offset"])
                for queue in range(QUEUES)]


class Gantry(RocketMQ):
    # Only the generator is a JVM.
    warm_up_share = 0.5
    timeouts = {"namesrv": {}, "broker": {"serverChannelMaxIdleTimeSeconds": 3600}}
    is_java = False

    def server(self, role, settings):
        port = settings["listenPort"]
        program = [self.options.servers / f"gantry-{role}"] if self.options.servers else [self.options.gantry, "member", role]
        return [*program, "--config", self.properties(port, settings | {"healthPort": port + 3})]


class RocketMQRust(Gantry):
    """Its broker, with Gantry's name server: that only gives the generator its route."""

    def server(self, role, settings):
        if role == "namesrv":
            return super().server(role, settings)

        def take(*keys):
            return {key: settings[key] for key in keys if key in settings}

        both = take("brokerRole") | {"storePathRootDir": str(settings["storePathRootDir"])}
        tables = {
            "broker": both | take("namesrvAddr", "listenPort", "waitTimeMillsInSendQueue") | {"brokerIp1": HOST, "brokerIp2": HOST},
            "broker.brokerServerConfig": take("bindAddress"),
            "broker.brokerIdentity": take("brokerName", "brokerId"),
            # With micro-batches, its default, it takes a tenth as many sends here.
            "store": both | take("flushDiskType", "haListenPort", "totalReplicas", "inSyncReplicas")
                     | {"haListenAddress": HOST, "commitLogMicroBatchEnabled": False},
        }
        file = self.folder / f"{settings['listenPort']}.toml"
        file.write_text("".join(f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in table.items())
                                for name, table in tables.items()))
        return [rust_program("rocketmq-broker", "rocketmq-broker-rust"), "-c", file, "--log-filter", "warn"]
