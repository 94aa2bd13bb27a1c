"""Checks with Apache's SDK for Python that a client's state does not depend on a load balancer's connections.

usage: liveness.py INVISIBLE_SECONDS IDLE_SECONDS NAME:PORT:TLS_PORT...
The times are the proxies' defaultInvisibleTimeMills and connectionIdleTimeoutMillis. tests/compat/grpc.rs runs this program.
"""

import asyncio
import multiprocessing
import os
import queue
import subprocess
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import rocketmq
from rocketmq.v5.client.connection import RpcClient

INVISIBLE, IDLE = map(int, sys.argv[1:3])
# For what must happen. It is shorter than the five minutes after which the SDK replaces a closed telemetry stream.
DEADLINE = 150


class Clients:
    """Creates clients for one topic and the consumer group of the same name."""

    def __init__(self, topic, port, tls_port):
        self.topic, self.port, self.tls_port = topic, port, tls_port

    def producer(self, checker=None):
        # Producers use TLS, and verify the balancer's certificate.
        return started(rocketmq.Producer(configuration(self.tls_port), (self.topic,), checker, tls_enable=True))

    def simple_consumer(self):
        return started(rocketmq.SimpleConsumer(configuration(self.port), self.topic, self.subscription()))

    def push_consumer(self, attempts, seconds):
        """Its listener puts the delivery attempt of each message into `attempts`, then takes `seconds`."""

        class Listener(rocketmq.MessageListener):
            def consume(self, message):
                attempts.put(message.delivery_attempt)
                time.sleep(seconds)
                return rocketmq.ConsumeResult.SUCCESS

        return started(rocketmq.PushConsumer(configuration(self.port), self.topic, Listener(), self.subscription()))

    def subscription(self):
        return {self.topic: rocketmq.FilterExpression()}

    def message(self, body: bytes = b"x") -> rocketmq.Message:
        message = rocketmq.Message()
        message.topic, message.body = self.topic, body
        return message


def configuration(port):
    return rocketmq.ClientConfiguration(f"127.0.0.1:{port}", rocketmq.Credentials(), request_timeout=30)


def started(client):
    # If the route arrives early, the SDK opens its telemetry stream on this thread; see docs/develop/client-limits.md.
    asyncio.set_event_loop(RpcClient.get_channel_io_loop())
    client.startup()
    return client


def hang(clients, attempts):
    clients.push_consumer(attempts, 3600)
    multiprocessing.parent_process().join()
    os._exit(1)


def message_of_a_killed_consumer_is_redelivered(clients):
    attempts = multiprocessing.Queue()
    consumer = multiprocessing.Process(target=hang, args=(clients, attempts))
    consumer.start()
    clients.producer().send(clients.message())
    assert attempts.get(timeout=DEADLINE) == 1
    consumer.kill()
    attempts = queue.Queue()
    clients.push_consumer(attempts, 0)
    assert attempts.get(timeout=DEADLINE) > 1


def slow_listener_gets_each_message_once(clients):
    # Enough messages that some are acknowledged at the proxy that did not deliver them.
    count, attempts, producer = 8, queue.Queue(), clients.producer()
    for _ in range(count):
        producer.send(clients.message())
    consumer = clients.push_consumer(attempts, 1.5 * INVISIBLE)
    assert [attempts.get(timeout=DEADLINE) for _ in range(count)] == [1] * count
    time.sleep(2 * INVISIBLE)
    assert attempts.empty(), "a message was redelivered while the listener ran"
    # Without its consumer, a message whose acknowledgement had no effect is no longer renewed.
    consumer.shutdown()
    clients.push_consumer(attempts, 0)
    time.sleep(1.5 * INVISIBLE)
    assert attempts.empty(), "an acknowledged message was redelivered"


def idle_producer_gets_transaction_checks(clients):
    checked = queue.Queue()

    class Checker(rocketmq.TransactionChecker):
        def check(self, message):
            checked.put(message.message_id)
            return rocketmq.TransactionResolution.COMMIT

    producer = clients.producer(Checker())
    time.sleep(2 * IDLE + 5)
    sent = producer.send(clients.message(), producer.begin_transaction()).message_id
    assert checked.get(timeout=DEADLINE) == sent
    assert [message.message_id for message in clients.simple_consumer().receive(16, 600)] == [sent]


def no_receive_is_empty_while_a_master_has_a_message(clients):
    producer, consumer = clients.producer(), clients.simple_consumer()
    # A backlog, then single messages, each of which leaves two masters empty.
    for count in [50] + [1] * 12:
        missing = {producer.send(clients.message()).message_id for _ in range(count)}
        while missing:
            messages = consumer.receive(16, 600)
            assert messages, f"an empty receive with a backlog of {len(missing)}"
            for message in messages:
                consumer.ack(message)
                missing.remove(message.message_id)


def digests_are_accepted(clients: Clients) -> None:
    producer = clients.producer()
    consumer = clients.simple_consumer()
    # The CRC-32 of the first starts with a zero, and that of the second has its top bit set.
    for body in [b"c", b"a"]:
        producer.send(clients.message(body))
        assert [(message.body, message.corrupted) for message in consumer.receive(16, 600)] == [(body, False)]


CHECKS = [
    digests_are_accepted,
    message_of_a_killed_consumer_is_redelivered,
    slow_listener_gets_each_message_once,
    idle_producer_gets_transaction_checks,
    no_receive_is_empty_while_a_master_has_a_message,
]


def passes(check, balancer):
    name, *ports = balancer.split(":")
    topic, start, failure = f"{name}-{check.__name__}", time.monotonic(), ""
    try:
        subprocess.check_output([os.environ["GANTRY_BIN"], "topic", "create", topic, "--queues", "1"])
        check(Clients(topic, *ports))
    except Exception:  # noqa: BLE001 - the SDK raises this class itself
        failure = traceback.format_exc(limit=2)
    print(f"{'FAIL' if failure else 'ok  '} {topic} ({time.monotonic() - start:.1f} s)\n{failure}", end="", flush=True)
    return not failure


if __name__ == "__main__":
    # gRPC does not survive a fork.
    multiprocessing.set_start_method("spawn")
    runs = [(check, balancer) for check in CHECKS for balancer in sys.argv[3:]]
    results = list(ThreadPoolExecutor(len(runs)).map(lambda run: passes(*run), runs))
    # The SDK's threads would keep the process alive.
    os._exit(0 if all(results) else 1)
