// Checks a cluster with ali-ons, the client for Node in JavaScript alone. It cannot pull, consume in order or open
// transactions.
//
// usage: node checks.js NAMESRV [NAME]      all checks at once, or the one of this name
'use strict';

const assert = require('node:assert/strict');
const { once, EventEmitter } = require('node:events');
const { setImmediate } = require('node:timers/promises');
const { Consumer, Message, Producer } = require('ali-ons');
const { version } = require('ali-ons/package.json');

const DEADLINE = 180000; // of one check, in milliseconds
const [nameSrv, only] = process.argv.slice(2);
const silent = { debug() {}, info() {}, warn() {}, error() {} };

// What one check sees: a topic and a group of its own.
class Cluster {
  constructor(check) {
    this.topic = `node-${check}-${process.pid}-${Date.now()}`;
    this.clients = 0;
  }

  // `httpclient` would look up name servers.
  options() {
    return { nameSrv, instanceName: `${this.topic}-${++this.clients}`, httpclient: {}, logger: silent };
  }

  // The client sends to topics that exist, and can make them, though not by a method of a producer.
  async makeTopic(client) {
    const { brokerDatas } = await client.getDefaultTopicRouteInfoFromNameServer('TBW102', 30000);
    const topic = { topicName: this.topic, readQueueNums: 4, writeQueueNums: 4, perm: 6, topicFilterType: 'SINGLE_TAG', topicSysFlag: 0, order: false };
    for (const { brokerAddrs } of brokerDatas) await client.createTopic(brokerAddrs[0], 'TBW102', topic, 30000);
    this.exists = true;
  }

  async send(messages) {
    const producer = new Producer({ ...this.options(), producerGroup: `producers-${this.topic}` });
    producer.on('error', () => {}); // what matters is thrown as well
    await producer.ready();
    if (!this.exists) await this.makeTopic(producer._mqClient);
    for (const message of messages) {
      const { sendStatus, msgId } = await producer.send(message);
      assert.equal(sendStatus, 'SEND_OK');
      assert.ok(msgId);
    }
    await producer.close();
  }

  // Starts a consumer; what `accept` does not refuse goes to the inbox.
  async consume(tags, accept = () => true) {
    const inbox = new Inbox();
    const consumer = new Consumer({ ...this.options(), consumerGroup: `group-${this.topic}` });
    consumer.on('error', () => {});
    consumer.subscribe(this.topic, tags, async message => {
      if (!accept(message)) return Consumer.ACTION_RETRY;
      inbox.put(message);
    });
    await consumer.ready();
    return { inbox, consumer };
  }

  messages(tag, count) {
    return Array.from({ length: count }, (_, i) => {
      const message = new Message(this.topic, tag, `${tag} ${i} für 世界`);
      message.keys = [ `${tag}${i}`, 'Schlüssel' ];
      message.properties['город'] = 'Köln 🚀';
      return message;
    });
  }
}

class Inbox extends EventEmitter {
  messages = [];

  put(message) {
    this.messages.push(message);
    this.emit('message');
  }

  // Waits for as many messages as were sent, and compares them whole.
  async expect(sent) {
    while (this.messages.length < sent.length) await once(this, 'message');
    const whole = ({ body, tags, keys, properties }) => [ body.toString(), tags, keys, properties['город'] ];
    assert.deepEqual(this.messages.map(whole).sort(), sent.map(whole).sort());
  }
}

const checks = {
  async 'send-push'(cluster) {
    const sent = cluster.messages('sync', 8);
    await cluster.send(sent);
    // The client puts the compressed body in place of the one it was given.
    const [ large ] = cluster.messages('large', 1);
    const body = large.body = Buffer.from('много '.repeat(2000));
    await cluster.send([ large ]);
    large.body = body;
    const { inbox, consumer } = await cluster.consume('*');
    await inbox.expect([ ...sent, large ]);
    await consumer.close();
  },

  async 'push-tags'(cluster) {
    const [ red, blue, green ] = [ 'red', 'blue', 'green' ].map(tag => cluster.messages(tag, 8));
    await cluster.send([ ...red, ...blue, ...green ]);
    const { inbox, consumer } = await cluster.consume('blue || green');
    await inbox.expect([ ...blue, ...green ]);
    await consumer.close();
  },

  // A refused message comes back from the broker, with its number of tries.
  async retry(cluster) {
    const sent = cluster.messages('again', 1);
    await cluster.send(sent);
    const tries = [];
    const { inbox, consumer } = await cluster.consume('*', message => tries.push(message.reconsumeTimes) > 1);
    await inbox.expect(sent);
    assert.deepEqual(tries, [ 0, 1 ]);
    await consumer.close();
  },

  // The second level is 5 s.
  async delay(cluster) {
    const sent = cluster.messages('later', 1);
    sent[0].delayTimeLevel = 2;
    const start = Date.now();
    await cluster.send(sent);
    const { inbox, consumer } = await cluster.consume('*');
    await inbox.expect(sent);
    const took = inbox.messages[0].storeTimestamp - start;
    assert.ok(took >= 5000, `it came after ${took} ms`);
    await consumer.close();
  },

  // What was consumed does not come again after the group was away, what was sent meanwhile does. After one message
  // the client commits -1 for the queues it found empty.
  async resume(cluster) {
    for (const [ round, count ] of [[ 'first', 1 ], [ 'second', 16 ], [ 'third', 16 ]]) {
      const sent = cluster.messages(round, count);
      await cluster.send(sent);
      const { inbox, consumer } = await cluster.consume('*');
      await inbox.expect(sent);
      await setImmediate(); // the client notes a message as consumed after its listener has returned
      await consumer.close();
    }
  },
};

async function passes(name) {
  const start = Date.now();
  const late = new Promise((_, reject) => setTimeout(reject, DEADLINE, new Error('did not end in time')).unref());
  const reason = await Promise.race([ checks[name](new Cluster(name)), late ]).then(() => null, error => error);
  const seconds = ((Date.now() - start) / 1000).toFixed(1);
  const line = reason ? `FAIL node ${version} ${name}: ${String(reason.message).replace(/\s+/g, ' ')}` : `ok   node ${version} ${name}`;
  console.log(`${line} (${seconds} s)`);
  return !reason;
}

(async () => {
  if (!nameSrv) {
    console.error('usage: node checks.js NAMESRV [NAME]');
    process.exit(2);
  }
  const results = await Promise.all(Object.keys(checks).filter(name => !only || name === only).map(passes));
  const passed = results.filter(Boolean).length;
  console.log(`${passed} passed, ${results.length - passed} failed`);
  process.exit(passed && passed === results.length ? 0 : 1);
})();
