"""One broker group as deploy/production.yaml configures it, of Gantry or of Apache RocketMQ."""

import argparse
import contextlib
import http.client
import json
import secrets
import socket
import ssl
from pathlib import Path
from typing import NamedTuple

from credentials import Credentials
from packages import class_path
from processes import ALL_CPUS, HOST, START_SECONDS, Process, Reading, check_ports
from remoting import ask
from rocketmq import GET_ROUTE, KEEP_CONNECTIONS, MODULES, TOPIC, RocketMQ

REPLICAS = 3
MIN_IN_SYNC = 2
WORKERS = 4
BROKER_NAME = "peers"
PORTS_PER_CLUSTER = 54
HOUR_MS = 3_600_000

GET_HA_STATUS = 907
GET_SYNC_STATE = 1006
CREATE_USER = 3001
CREATE_ACL = 3006

# From Apache's runbroker.sh.
APACHE_JVM_FLAGS = ["-XX:G1HeapRegionSize=16m", "-XX:G1ReservePercent=25", "-XX:InitiatingHeapOccupancyPercent=30",
                    "-XX:SoftRefLRUPolicyMSPerMB=0", "-XX:+AlwaysPreTouch"]


class SyncState(NamedTuple):
    """The controllers' view of the group. The epoch grows whenever the in-sync replicas change."""

    master_port: int
    in_sync: int
    epoch: int


class Setup(NamedTuple):
    """What the clusters of a run share."""

    options: argparse.Namespace
    credentials: Credentials
    folder: Path
    cleanup: contextlib.ExitStack


class Cluster(RocketMQ):
    """A subclass has start_servers()."""

    # Three brokers do not fit on one CPU, and several workers are part of what is measured.
    broker_cpus = ALL_CPUS
    client_cpus = ALL_CPUS

    def __init__(self, name: str, setup: Setup, index: int) -> None:
        first_port = setup.options.port + index * PORTS_PER_CLUSTER
        check_ports(first_port, PORTS_PER_CLUSTER)
        super().__init__(setup.options, "production", setup.folder / name, setup.cleanup, first_port)
        self.folder.mkdir()

        self.name = name
        self.credentials = setup.credentials
        self.broker_ports = [self.port(member) for member in range(REPLICAS)]
        self.name_server_ports = [self.port(REPLICAS + member) for member in range(REPLICAS)]
        self.controller_ports = [self.port(2 * REPLICAS + member) for member in range(REPLICAS)]
        self.name_server = addresses(self.name_server_ports)
        self.state: SyncState | None = None

    def start(self) -> None:
        self.start_servers()
        self.await_replicas(START_SECONDS)
        self.until("the topic", self.create_topic)
        for port in self.ports_with_users():
            self.create_user(port)

    def await_replicas(self, seconds: float) -> SyncState:
        """Waits until both the controllers and the master count every replica as in sync."""
        def is_complete() -> bool:
            self.state = self.sync_state()
            status = json.loads(self.ask_master(GET_HA_STATUS)["body"])
            return self.state.in_sync == REPLICAS and status["inSyncSlaveNums"] == REPLICAS - 1

        self.until(f"{REPLICAS} in-sync replicas", is_complete, pause=0.5, seconds=seconds)
        return self.state

    def sync_state(self) -> SyncState:
        errors = []
        for port in self.controller_ports:
            try:
                response = ask(port, GET_SYNC_STATE, encode([BROKER_NAME]), user=self.credentials.admin, tls=self.controller_tls)
            except OSError as error:
                errors.append(error)
                continue

            group = json.loads(response["body"])["replicasInfoTable"].get(BROKER_NAME, {})
            if address := group.get("masterAddress"):
                return SyncState(int(address.split(":")[1]), len(group["inSyncReplicas"]), group["syncStateSetEpoch"])
        raise OSError(f"no controller names a master: {errors}")

    def controller_tls(self, plain: socket.socket) -> ssl.SSLSocket:
        return self.credentials.client_tls(plain)

    def master(self) -> Process:
        return self.brokers[self.broker_ports.index(self.state.master_port)]

    def ask_as_admin(self, port: int, code: int, body: bytes = b"", **fields: object) -> dict:
        return ask(port, code, body, user=self.credentials.admin, tls=self.credentials.client_tls, **fields)

    def ask_master(self, code: int, body: bytes = b"", **fields: object) -> dict:
        return self.ask_as_admin(self.state.master_port, code, body, **fields)

    def route(self) -> dict:
        """Fails unless every name server has the route, because a client may ask any of them."""
        routes = [self.ask_as_admin(port, GET_ROUTE, topic=TOPIC) for port in self.name_server_ports]
        return routes[0]

    def ports_with_users(self) -> list[int]:
        return [self.state.master_port]

    def create_user(self, port: int) -> None:
        name, password = self.credentials.application
        user = {"username": name, "password": password, "userType": "Normal"}
        self.ask_as_admin(port, CREATE_USER, encode(user), username=name)

        subject = f"User:{name}"
        entries = [{"resource": f"Topic:{TOPIC}", "actions": ["Pub", "Sub"], "decision": "Allow"},
                   {"resource": "Group:group*", "actions": ["Sub"], "decision": "Allow"}]
        self.ask_as_admin(port, CREATE_ACL, encode({"subject": subject, "policies": [{"entries": entries}]}), subject=subject)

    def client_flags(self) -> list[str]:
        name, password = self.credentials.application
        return system_properties(self.credentials.client_settings() | {"peers.user": name, "peers.password": password})

    def figures(self, interval: Reading) -> dict:
        return super().figures(interval) | {"memory_mib": self.master().memory_mib()}

    def settings(self, member: int) -> dict[str, object]:
        port = self.broker_ports[member]
        return {
            "brokerName": BROKER_NAME, "namesrvAddr": self.name_server, "brokerIP1": HOST, "brokerIP2": HOST,
            "listenPort": port, "haListenPort": port + 1, "storePathRootDir": self.folder / f"store{member}",
            "enableControllerMode": "true", "controllerAddr": addresses(self.controller_ports),
            "flushDiskType": "SYNC_FLUSH", "autoCreateTopicEnable": "false", "diskMaxUsedSpaceRatio": 95,
            # On a shared machine, the default of 200 ms would turn a stall into failed sends.
            "waitTimeMillsInSendQueue": 5000,
        }

    def start_coordinator(self, role: str, settings: dict[str, object]) -> None:
        self.coordinators.append(self.spawn(f"{role}-{settings['listenPort']}", ALL_CPUS, self.server(role, settings)))


class GantryCluster(Cluster):
    def __init__(self, name: str, setup: Setup, index: int, programs: Path) -> None:
        super().__init__(name, setup, index)
        self.programs = programs
        self.token = secrets.token_hex(16)

    def start_servers(self) -> None:
        (self.folder / "token").write_text(self.token)
        (self.folder / "inner-users").write_text(":".join(self.credentials.inner))
        (self.folder / "super-users").write_text(":".join(self.credentials.admin))

        for port in self.name_server_ports:
            self.start_coordinator("namesrv", {"listenPort": port, "namesrvAddr": self.name_server,
                                               "kvConfigPath": self.folder / f"kv{port}.json"})
        for port in self.controller_ports:
            self.start_coordinator("controller", {
                "listenPort": port, "controllerAddress": f"{HOST}:{port}", "controllerPeers": addresses(self.controller_ports),
                "controllerStorePath": self.folder / f"controller{port}",
                "replicasPerGroup": REPLICAS, "minInSyncReplicas": MIN_IN_SYNC})
        self.until("the controllers", self.initialize_controllers)

        workers = ["env", f"GANTRY_WORKER_THREADS={WORKERS}"]
        for member in range(REPLICAS):
            self.start_broker([*workers, *self.server("broker", self.settings(member) | {"brokerId": member})])

    def server(self, role: str, settings: dict[str, object]) -> list:
        port = settings["listenPort"]
        shared = {"bindAddress": HOST, "healthPort": port + 3, "aclMode": "enforce",
                  "innerUserFile": self.folder / "inner-users", "superUserFile": self.folder / "super-users"}
        shared |= self.credentials.server_settings() | self.credentials.member_settings()
        if role != "namesrv":
            shared |= {"adminPort": admin_port(port), "adminTokenFile": self.folder / "token"}
        return [self.programs / f"gantry-{role}", "--config", self.properties(port, settings | shared)]

    def controller_tls(self, plain: socket.socket) -> ssl.SSLSocket:
        return self.credentials.member_tls(plain)

    def initialize_controllers(self) -> bool:
        with contextlib.closing(http.client.HTTPConnection(HOST, admin_port(self.controller_ports[0]), timeout=60)) as admin:
            admin.connect()
            admin.sock = self.controller_tls(admin.sock)
            admin.request("POST", "/admin/v1/orders", encode({"order": "initialize", "identity": "peers"}),
                          {"Authorization": f"Bearer {self.token}"})
            response = admin.getresponse()
            if response.status >= 300:
                raise OSError(f"initialize the controllers: status {response.status}, {response.read().decode()}")
        return True


class ApacheCluster(Cluster):
    def start_servers(self) -> None:
        peers = ";".join(f"n{member}-{HOST}:{port}" for member, port in enumerate(self.controller_ports))
        for member, port in enumerate(self.name_server_ports):
            self.start_coordinator("namesrv", {
                "listenPort": port, "kvConfigPath": self.folder / f"kv{port}.json", "enableControllerInNamesrv": "true",
                "controllerDLegerGroup": "peers", "controllerDLegerPeers": peers, "controllerDLegerSelfId": f"n{member}",
                "controllerStorePath": self.folder / f"controller{member}"})
        self.until("the controllers", lambda: all("ControllerManager boot success" in its.said() for its in self.coordinators))

        for member in range(REPLICAS):
            self.start_broker(self.server("broker", self.settings(member)))
        self.java_servers = [*self.coordinators, *self.brokers]
        self.until("the brokers", lambda: all("boot success" in broker.said() for broker in self.brokers))

        if "netty_tcnative" not in Path(f"/proc/{self.brokers[0].child.pid}/maps").read_text():
            raise RuntimeError("Apache's broker has not loaded BoringSSL; check its version in packages.py")

    def ports_with_users(self) -> list[int]:
        """Apache does not replicate users, and a request that times out during a suspension can cause an election."""
        return self.broker_ports

    def settings(self, member: int) -> dict[str, object]:
        admin = self.credentials.admin
        inner = self.credentials.inner
        package = "org.apache.rocketmq.auth"
        return super().settings(member) | {
            "brokerId": -1, "brokerRole": "SLAVE",
            # Gantry's only rule with controllers. By default, Apache's master waits for no slave.
            "allAckInSyncStateSet": "true", "totalReplicas": REPLICAS, "minInSyncReplicas": MIN_IN_SYNC,
            "authenticationEnabled": "true", "authorizationEnabled": "true",
            "authenticationMetadataProvider": f"{package}.authentication.provider.LocalAuthenticationMetadataProvider",
            "authorizationMetadataProvider": f"{package}.authorization.provider.LocalAuthorizationMetadataProvider",
            "initAuthenticationUser": json.dumps({"username": admin.name, "password": admin.password}),
            "innerClientAuthenticationCredentials": json.dumps({"accessKey": inner.name, "secretKey": inner.password}),
            # A suspension must not cause an election, or remove a slave from the in-sync replicas.
            "controllerHeartBeatTimeoutMills": HOUR_MS, "brokerNotActiveTimeoutMillis": HOUR_MS,
            "haMaxTimeSlaveNotCatchup": HOUR_MS,
        }

    def server(self, role: str, settings: dict[str, object]) -> list:
        libraries = f"{class_path('rocketmq')}:{class_path('boringssl')}"
        if role == "broker":
            java = [*self.java(libraries, "2g"), *APACHE_JVM_FLAGS]
        else:
            # No message passes through it, and its optimising compiler would take CPU time from the brokers.
            java = [*self.java(libraries, "256m"), "-XX:TieredStopAtLevel=1"]

        # Each server needs its own home for its logs.
        home = self.folder / f"home{settings['listenPort']}"
        properties = {"user.home": home, "rocketmq.home.dir": home}
        properties |= self.credentials.server_settings() | self.credentials.client_settings()

        file = self.properties(settings["listenPort"], settings | self.timeouts[role] | {"bindAddress": HOST})
        return [*java, *MODULES, KEEP_CONNECTIONS, *system_properties(properties),
                f"org.apache.rocketmq.{role}.{role.title()}Startup", "-c", file]


def admin_port(port: int) -> int:
    return port + 2


def addresses(ports: list[int]) -> str:
    return ";".join(f"{HOST}:{port}" for port in ports)


def system_properties(settings: dict[str, object]) -> list[str]:
    return [f"-D{key}={value}" for key, value in settings.items()]


def encode(body: object) -> bytes:
    return json.dumps(body).encode()
