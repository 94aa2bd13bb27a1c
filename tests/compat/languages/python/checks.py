"""Checks a cluster with Apache's client for C++, as the wheel `rocketmq` brings it with its binding for Python. The
binding cannot open transactions.

usage: checks.py NAMESRV [NAME]      all checks at once, or the one of this name
"""
import os
import queue
import subprocess
import sys
import time
from collections import namedtuple
from importlib.metadata import version

from rocketmq.client import Message, Producer, PullConsumer, PushConsumer, SendStatus
from rocketmq.exceptions import ProducerSendSyncFailed

DEADLINE = 90  # of one check, in seconds
CITY, KOELN = "город", "Köln 🚀"

Got = namedtuple("Got", "body tags keys city tries stored")


def copy(message):
    """A message lives only as long as the call that brings it."""
    body, tags, keys, city = message.body, message.tags, message.keys, message[CITY]
    return Got(body.decode(), tags.decode(), keys.decode(), city.decode(), message.reconsume_times, message.store_timestamp)


class Cluster:
    """What one check sees: a topic and a group of its own."""

    def __init__(self, name_server, check):
        self.name_server = name_server
        self.topic = f"python-{check}-{os.getpid()}-{int(time.time() * 1000)}"
        self.clients = 0

    def started(self, client):
        self.clients += 1
        client.set_namesrv_addr(self.name_server)
        if hasattr(client, "set_instance_name"):
            client.set_instance_name(f"{self.topic}-{self.clients}")
        client.start()
        return client

    def producer(self):
        """A producer that has its connections: the library refuses to send while another of its threads connects."""
        producer = self.started(Producer(f"producers-{self.topic}"))
        for _ in range(8):
            self.first_send(producer)
        return producer

    def first_send(self, producer):
        first = Message(f"first-{self.topic}")
        first.set_body("first")
        end = time.time() + 10
        while True:
            try:
                return producer.send_sync(first)
            except ProducerSendSyncFailed:
                if time.time() > end:
                    raise
                time.sleep(0.02)

    def message(self, tag, number, delay_level=0):
        message = Message(self.topic)
        message.set_body(f"{tag} {number} für 世界")
        message.set_tags(tag)
        message.set_keys(f"{tag}{number} Schlüssel")
        message.set_property(CITY, KOELN)
        if delay_level:
            message.set_delay_time_level(delay_level)
        return message

    def send(self, tag, count):
        """Sends synchronously; returns the bodies."""
        producer = self.producer()
        for number in range(count):
            assert producer.send_sync(self.message(tag, number)).status == SendStatus.OK
        producer.shutdown()
        return bodies(tag, count)

    def push(self, tags="*", accept=lambda _: True, orderly=False):
        """Starts a push consumer; returns it and the queue of what it accepted."""
        got = queue.Queue()

        def listen(message):
            copied = copy(message)
            if not accept(copied):
                raise Refused
            got.put(copied)

        consumer = PushConsumer(f"group-{self.topic}", orderly=orderly)
        consumer.subscribe(self.topic, listen, tags)
        return self.started(consumer), got


class Puller(PullConsumer):
    """The binding keeps one offset for all queues of a number, on whichever broker they are."""

    def _get_mq_key(self, queue):
        return queue.topic, queue.brokerName, queue.queueId


class Refused(Exception):
    """Makes the binding answer "later"."""


def bodies(tag, count):
    return {f"{tag} {number} für 世界" for number in range(count)}


def expect(got, wanted):
    """Waits for as many messages as are wanted, and compares them whole."""
    came = []
    while len(came) < len(wanted):
        try:
            came.append(got.get(timeout=DEADLINE * 2 / 3))
        except queue.Empty:
            break
    same(came, wanted)


def same(came, wanted):
    assert sorted(message.body for message in came) == sorted(wanted), sorted(message.body for message in came)
    for message in came:
        tag, number = message.body.split()[:2]
        assert (message.tags, message.keys, message.city) == (tag, f"{tag}{number} Schlüssel", KOELN), message


def send_every_way(cluster):
    sent = cluster.send("sync", 8)
    producer = cluster.producer()
    answers = queue.Queue()
    for number in range(8):
        producer.send_async(cluster.message("async", number), answers.put, answers.put)
    for _ in range(8):
        answer = answers.get(timeout=DEADLINE / 3)
        assert getattr(answer, "status", answer) == SendStatus.OK, answer
    for number in range(8):
        producer.send_oneway(cluster.message("oneway", number))
    assert producer.send_batch([cluster.message("batch", number) for number in range(8)]).status == SendStatus.OK
    producer.shutdown()
    return sent | bodies("async", 8) | bodies("oneway", 8) | bodies("batch", 8)


def send_push(cluster):
    sent = send_every_way(cluster)
    consumer, got = cluster.push()
    expect(got, sent)
    consumer.shutdown()


def pull(cluster, tags, wanted):
    consumer = cluster.started(Puller(f"group-{cluster.topic}"))
    came = [copy(message) for message in consumer.pull(cluster.topic, tags)]
    same(came, wanted)
    consumer.shutdown()


def send_pull(cluster):
    pull(cluster, "*", send_every_way(cluster))


def push_tags(cluster):
    _, blue, green = (cluster.send(tag, 8) for tag in ("red", "blue", "green"))
    consumer, got = cluster.push("blue || green")
    expect(got, blue | green)
    consumer.shutdown()


def pull_tags(cluster):
    _, blue = (cluster.send(tag, 8) for tag in ("red", "blue"))
    pull(cluster, "blue", blue)


def retry(cluster):
    """A refused message comes back from the broker, with its number of tries."""
    sent = cluster.send("again", 1)
    tries = []

    def accept(message):
        tries.append(message.tries)
        return message.tries > 0

    consumer, got = cluster.push(accept=accept)
    expect(got, sent)
    assert tries == [0, 1], tries
    consumer.shutdown()


def orderly(cluster):
    """No order of a shop may see its steps in another sequence."""
    orders, steps = 6, 10
    producer = cluster.producer()
    for step in range(steps):
        for order in range(orders):
            assert producer.send_orderly(cluster.message(f"{order}", step), order).status == SendStatus.OK
    producer.shutdown()
    consumer, got = cluster.push(orderly=True)
    following = {str(order): 0 for order in range(orders)}
    for _ in range(orders * steps):
        order, step = got.get(timeout=DEADLINE * 2 / 3).body.split()[:2]
        assert int(step) == following[order], f"order {order}: step {step} came when {following[order]} was next"
        following[order] += 1
    consumer.shutdown()


def delay(cluster):
    """The second level is 5 s."""
    start = time.time()
    producer = cluster.producer()
    assert producer.send_sync(cluster.message("later", 0, delay_level=2)).status == SendStatus.OK
    consumer, got = cluster.push()
    message = got.get(timeout=DEADLINE * 2 / 3)
    took = message.stored / 1000 - start
    assert took >= 4.999, f"it came after {took} s"
    same([message], bodies("later", 1))
    consumer.shutdown()
    producer.shutdown()


def resume(cluster):
    """What was consumed does not come again after the group was away, what was sent meanwhile does."""
    for tag in ("first", "second"):
        sent = cluster.send(tag, 16)
        consumer, got = cluster.push()
        expect(got, sent)
        consumer.shutdown()


CHECKS = {
    check.__name__.replace("_", "-"): check
    for check in (send_push, send_pull, push_tags, pull_tags, retry, orderly, delay, resume)
}


def passes(name, name_server):
    """Runs a check and says how it went."""
    start = time.time()
    try:
        CHECKS[name](Cluster(name_server, name))
        reason = None
    except Exception as error:  # whatever it is, it is this check's result
        reason = f"{type(error).__name__} {error}".replace("\n", " ")
    line = f"FAIL python {version('rocketmq')} {name}: {reason}" if reason else f"ok   python {version('rocketmq')} {name}"
    print(f"{line} ({time.time() - start:.1f} s)", flush=True)
    return reason is None


def main():
    if len(sys.argv) < 2:
        sys.exit("usage: checks.py NAMESRV [NAME]")
    name_server, only = sys.argv[1], sys.argv[2:]
    if only[1:] == ["alone"]:
        # The library's threads would go on in a process that is about to end.
        os._exit(0 if passes(only[0], name_server) else 1)
    # Each in a process of its own: one that crashes or hangs takes no other with it.
    chosen = [name for name in CHECKS if only in ([], [name])]
    running = {name: subprocess.Popen([sys.executable, __file__, name_server, name, "alone"]) for name in chosen}
    end, passed = time.time() + DEADLINE, 0
    for name, process in running.items():
        try:
            status = process.wait(max(0, end - time.time()))
        except subprocess.TimeoutExpired:
            process.kill()
            status = f"no end within {DEADLINE} s"
        passed += status == 0
        if status not in (0, 1):
            print(f"FAIL python {name}: {status}")
    print(f"{passed} passed, {len(running) - passed} failed")
    sys.exit(0 if running and passed == len(running) else 1)


main()
