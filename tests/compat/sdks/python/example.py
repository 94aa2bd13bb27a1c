import sys

from rocketmq import ClientConfiguration, Credentials, FilterExpression, Message, Producer, SimpleConsumer

endpoints, topic = sys.argv[1:]
config = ClientConfiguration(endpoints, Credentials(), request_timeout=30)

producer = Producer(config, (topic,))
producer.startup()
message = Message()
message.topic = topic
message.body = b"hello"
print("sent", producer.send(message).message_id)
producer.shutdown()

consumer = SimpleConsumer(config, "python-example", {topic: FilterExpression()})
consumer.startup()
messages = []
while not messages:
    messages = consumer.receive(16, 60)  # at most 16, hidden from other consumers for 60 s
for message in messages:
    consumer.ack(message)
    print("received", message.message_id, message.body.decode())
consumer.shutdown()
