"""Checks that a running cluster has the production configuration, because servers ignore settings that they do not know."""

import concurrent.futures
import signal

from clusters import Cluster
from remoting import Rejected, User, ask
from rocketmq import GET_ROUTE, SEND, SEND_FIELDS, TOPIC

GET_BROKER_CONFIG = 26
NO_PERMISSION = 16
# Longer than a send takes, and too short for the slave to leave the in-sync replicas.
SUSPENSION_SECONDS = 0.25


def verify(cluster: Cluster) -> None:
    cluster.until("a send", lambda: send(cluster, cluster.credentials.application), seconds=60)
    verify_tls(cluster)
    verify_access_control(cluster)
    verify_flush(cluster)
    verify_acknowledgement(cluster)


def verify_tls(cluster: Cluster) -> None:
    for port in [*cluster.broker_ports, *cluster.name_server_ports, *cluster.controller_ports]:
        try:
            ask(port, GET_ROUTE, user=cluster.credentials.admin, topic=TOPIC)
        except ConnectionRefusedError:
            raise
        except ConnectionError:
            continue
        except Rejected:
            pass
        raise RuntimeError(f"port {port} responded without TLS")


def verify_access_control(cluster: Cluster) -> None:
    application = cluster.credentials.application
    for case, user, topic in [("without a user", None, TOPIC),
                              ("with a wrong password", User(application.name, "wrong"), TOPIC),
                              ("without permission", application, "Forbidden")]:
        try:
            code = send(cluster, user, topic)["code"]
        except Rejected as rejection:
            code = rejection.code
        if code != NO_PERMISSION:
            raise RuntimeError(f"a send {case} got code {code} instead of {NO_PERMISSION}")


def verify_flush(cluster: Cluster) -> None:
    for port in cluster.broker_ports:
        if b"flushDiskType=SYNC_FLUSH" not in cluster.ask_as_admin(port, GET_BROKER_CONFIG)["body"].splitlines():
            raise RuntimeError(f"the broker on port {port} does not report flushDiskType=SYNC_FLUSH")


def verify_acknowledgement(cluster: Cluster) -> None:
    """A send must wait for either slave. A majority would not."""
    for slave in [broker for broker in cluster.brokers if broker is not cluster.master()]:
        state = cluster.await_replicas(60)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            slave.child.send_signal(signal.SIGSTOP)
            response = pool.submit(send, cluster, cluster.credentials.application)
            is_early = bool(concurrent.futures.wait([response], SUSPENSION_SECONDS).done)
            slave.child.send_signal(signal.SIGCONT)
            response.result()

        # A master need not wait for a slave that the controllers have removed.
        if is_early and cluster.await_replicas(60) == state:
            raise RuntimeError(f"a send was acknowledged while the in-sync slave {slave.name} was suspended")


def send(cluster: Cluster, user: User | None, topic: str = TOPIC) -> dict:
    fields = SEND_FIELDS | {"b": topic}
    return ask(cluster.state.master_port, SEND, b"x", user=user, tls=cluster.credentials.client_tls, **fields)
