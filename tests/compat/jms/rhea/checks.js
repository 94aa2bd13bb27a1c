// Checks the gateway with rhea. usage: node checks.js PORT PORT. Prints the name of each check that has passed.
const assert = require('node:assert/strict');
const { on, once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const rhea = require('rhea');

/** @typedef {import('rhea').Receiver & { next: () => Promise<import('rhea').EventContext> }} Receiver */

const DEADLINE_MS = 120_000;
const [A, B] = process.argv.slice(2).map(Number);
const DURABLE = { durable: 2, expiry_policy: 'never' };

/** @type {() => { signal: AbortSignal }} */
const deadline = () => ({ signal: AbortSignal.timeout(DEADLINE_MS) });

/** @type {(port: number, id?: string) => import('rhea').Connection} */
const connect = (port, id) => rhea.create_container({ id }).connect({ host: '127.0.0.1', port, reconnect: false });

/** @type {(port: number, address: string, ...messages: import('rhea').Message[]) => Promise<void>} */
async function send(port, address, ...messages) {
  const sender = connect(port).open_sender(address);
  await once(sender, 'sendable', deadline());
  for (const message of messages) {
    sender.send(message);
    await once(sender, 'accepted', deadline());
  }
}

/** @type {(connection: import('rhea').Connection, options: import('rhea').ReceiverOptions) => Promise<Receiver>} */
async function receive(connection, options) {
  const receiver = connection.open_receiver(options);
  const messages = on(receiver, 'message', deadline());
  await once(receiver, 'receiver_open', deadline());
  return Object.assign(receiver, { next: async () => (await messages.next()).value[0] });
}

/** @type {(receiver: Receiver, count: number) => Promise<unknown[]>} */
async function bodies(receiver, count) {
  const all = [];
  while (all.length < count) all.push((await receiver.next()).message.body);
  return all;
}

/** @type {(connection: import('rhea').Connection, options: import('rhea').ReceiverOptions) => Promise<import('rhea').AmqpError>} */
async function errorOf(connection, options) {
  const receiver = connection.open_receiver(options).on('message', () => assert.fail('a message was delivered'));
  await once(receiver, 'receiver_error', deadline());
  return receiver.error;
}

/** @type {Record<string, (address: string) => Promise<void>>} */
const checks = {
  async durable(address) {
    const source = { address, ...DURABLE };
    const one = await receive(connect(A, 'one'), { name: 'first', source });
    const away = await receive(connect(B, 'two'), { name: 'second', source });
    away.connection.close();
    await once(away.connection, 'connection_close', deadline());
    const sent = [...Array(10).keys()].map(String);
    await send(A, address, ...sent.map((body) => ({ body })));
    assert.deepEqual(await bodies(one, 10), sent);
    assert.deepEqual(await bodies(await receive(connect(A, 'two'), { name: 'second', source }), 10), sent);
  },

  async exclusive(address) {
    const options = { name: 'only', source: { address, ...DURABLE } };
    await receive(connect(A, 'twin'), options);
    assert.match((await errorOf(connect(B, 'twin'), options)).description, /in use at another gateway/);
  },

  async ambiguous(address) {
    await send(A, address, { body: 'work' });
    const worker = await receive(connect(A), { source: { address, ...DURABLE, capabilities: ['queue'] } });
    assert.deepEqual(await bodies(worker, 1), ['work']);
    assert.match((await errorOf(connect(B), { source: { address, ...DURABLE } })).description, /add the capability "queue" or "topic"/);
  },

  async undeliverable(address) {
    const picky = await receive(connect(A), { source: address, autoaccept: false });
    for (const port of [B, A]) {
      await send(A, address, { body: `refused ${port}` });
      (await picky.next()).delivery.modified({ undeliverable_here: true });
      await send(A, address, { body: 'taken' });
      const { message, delivery } = await picky.next();
      assert.equal(message.body, 'taken');
      delivery.accept();
      const other = await receive(connect(port), { source: address });
      assert.deepEqual(await bodies(other, 1), [`refused ${port}`]);
      other.close();
      await once(other, 'receiver_close', deadline());
    }
  },

  async size(address) {
    const body = 'x'.repeat(50_000);
    await send(A, address, { body });
    const error = await errorOf(connect(A), { source: address, max_message_size: 1000 });
    assert.equal(error.condition, 'amqp:link:message-size-exceeded');
    const { message } = await (await receive(connect(B), { source: address })).next();
    assert.deepEqual([message.body, message.delivery_count], [body, 0]);
  },

  async ttl(address) {
    const [ttl, wait] = [600_000, 300];
    const begun = Date.now();
    await send(A, address, { body: 'x', ttl });
    await sleep(wait + 2);
    const { message } = await (await receive(connect(B), { source: address })).next();
    assert.ok(message.ttl <= ttl - wait && message.ttl >= ttl - (Date.now() - begun), `ttl is ${message.ttl}`);
  },

  async annotations(address) {
    await send(A, address, { body: 'x', message_annotations: { 'x-opt-kept': 1, 'x-opt-replaced': 1 } });
    const receiver = await receive(connect(B), { source: address, autoaccept: false });
    (await receiver.next()).delivery.modified({ delivery_failed: true, message_annotations: { 'x-opt-replaced': 2 } });
    (await receiver.next()).delivery.modified({ message_annotations: { 'x-opt-added': 3 } });
    const { message, delivery } = await receiver.next();
    assert.deepEqual({ ...message.message_annotations }, { 'x-opt-kept': 1, 'x-opt-replaced': 2, 'x-opt-added': 3 });
    assert.equal(message.delivery_count, 1);
    delivery.accept();
  },

  async dynamic(address) {
    const replies = await receive(connect(A), { source: { dynamic: true } });
    await send(A, address, { body: 'question', reply_to: replies.source.address });
    const { message } = await (await receive(connect(B), { source: address })).next();
    assert.match((await errorOf(connect(A), { source: message.reply_to })).description, /only its creator/);
    await send(B, message.reply_to, { body: 'answer' });
    assert.deepEqual(await bodies(replies, 1), ['answer']);
  },
};

/** @type {() => Promise<void>} */
async function main() {
  for (const [name, check] of Object.entries(checks)) {
    await check(name);
    console.log(name);
  }
  process.exit(0);
}

main();
