const { Producer, SimpleConsumer } = require('rocketmq-client-nodejs');

async function main(endpoints, topic) {
  const options = { endpoints, namespace: '', requestTimeout: 30000 };

  const producer = new Producer({ ...options, topic });
  await producer.startup();
  const receipt = await producer.send({ topic, body: Buffer.from('hello') });
  console.log('sent', receipt.messageId);
  await producer.shutdown();

  const subscriptions = new Map([[topic, '*']]);
  const consumer = new SimpleConsumer({ ...options, consumerGroup: 'node-example', subscriptions });
  await consumer.startup();
  let messages = [];
  while (messages.length === 0) {
    messages = await consumer.receive(16, 60000); // at most 16, hidden from other consumers for 60 s
  }
  for (const message of messages) {
    await consumer.ack(message);
    console.log('received', message.messageId, message.body.toString());
  }
  await consumer.shutdown();
}

main(...process.argv.slice(2)).then(() => process.exit());
