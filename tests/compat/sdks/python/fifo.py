"""Prints the order in which a push consumer with default settings finishes the messages of a FIFO topic.

The consumer starts on a normal topic and subscribes to the FIFO topic later, when it can no longer change its mode.
"""

import os
import sys
import threading
import time

from rocketmq import (
    ClientConfiguration,
    ConsumeResult,
    Credentials,
    FilterExpression,
    Message,
    MessageListener,
    Producer,
    PushConsumer,
)

ACCOUNTS = ["a", "b"]
STEPS = 6

endpoints, topic, normal_topic = sys.argv[1:]
config = ClientConfiguration(endpoints, Credentials(), request_timeout=30)
finished = {account: [] for account in ACCOUNTS}
remaining = threading.Semaphore(0)


class Listener(MessageListener):
    def consume(self, message):
        step = int(message.body)
        if step == 1 and message.delivery_attempt == 1:
            return ConsumeResult.FAILURE

        # Earlier steps take longer, so concurrent ones would finish in reverse.
        time.sleep((STEPS - step) * 0.01)
        finished[message.message_group].append(step)
        remaining.release()
        return ConsumeResult.SUCCESS


producer = Producer(config, (topic,))
producer.startup()
for step in range(STEPS):
    for account in ACCOUNTS:
        message = Message()
        message.topic = topic
        message.message_group = account
        message.body = str(step).encode()
        producer.send(message)

consumer = PushConsumer(config, "python-fifo", Listener(), {normal_topic: FilterExpression()})
consumer.startup()
consumer.subscribe(topic, FilterExpression())
for _ in range(STEPS * len(ACCOUNTS)):
    remaining.acquire()

print("finished", finished, flush=True)
# A shutdown would wait for the long polls.
os._exit(0)
