// Checks MQTT.js and sparkplug-client with their default options. Each message crosses from one gateway to the other.
// usage: checks.js PORT OTHER_PORT
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const { on, once } = require('node:events');
const mqtt = require('mqtt');
const sparkplug = require('sparkplug-payload').get('spBv1.0');

const [PORT, OTHER_PORT] = process.argv.slice(2);

/** @typedef {() => Promise<import('mqtt').IPublishPacket>} Next */

/**
 * Connects a client. `next` returns its messages in order. A lost connection fails the run, because MQTT.js would hide it by
 * reconnecting.
 * @type {(url: string, options?: import('mqtt').IClientOptions) => Promise<{client: import('mqtt').MqttClient, next: Next}>}
 */
const connect = async (url, options = {}) => {
  const client = mqtt.connect(url, options);
  const messages = on(client, 'message');
  client.on('offline', () => assert.fail(`lost the connection to ${url}`));
  await once(client, 'connect');
  return { client, next: async () => (await messages.next()).value[2] };
};

/** @type {(scheme: string, options: import('mqtt').IClientOptions) => Promise<void>} */
const checkMqttJs = async (scheme, options) => {
  const root = `${scheme}-${options.protocolVersion ?? 'default'}`;
  const [here, there] = [PORT, OTHER_PORT].map((port) => `${scheme}://127.0.0.1:${port}`);
  const { client: subscriber, next } = await connect(there, options);
  await subscriber.subscribeAsync(`${root}/#`, { qos: 2 });

  // A client's messages keep their order across names, also when it disconnects without waiting.
  const { client: hasty } = await connect(here, options);
  const names = Array.from({ length: 50 }, (_, index) => `${root}/${index}`);
  names.forEach((name) => hasty.publish(name, ''));
  hasty.end();
  for (const name of names) assert.equal((await next()).topic, name);

  const { client: publisher } = await connect(here, options);
  for (const qos of [0, 1, 2]) {
    for (const payload of [Buffer.from('größe 温度'), Buffer.alloc(200_000, 'large')]) {
      await publisher.publishAsync(`${root}/küche`, payload, { qos, retain: true });
      const got = await next();
      assert.deepEqual([got.topic, got.qos, got.retain, got.payload.equals(payload)], [`${root}/küche`, qos, false, true]);
    }
  }
  await subscriber.subscribeAsync('+/küche');
  const retained = await next();
  assert.deepEqual([retained.topic, retained.retain, retained.payload.length], [`${root}/küche`, true, 200_000]);
  await publisher.publishAsync(`${root}/küche`, '', { qos: 1, retain: true });
  await Promise.all([publisher.endAsync(), subscriber.endAsync()]);
  console.log(`ok: MQTT.js, ${root}`);
};

const checkSparkplug = async () => {
  const { client: host, next } = await connect(`mqtt://127.0.0.1:${OTHER_PORT}`);
  await host.subscribeAsync(['NBIRTH', 'DBIRTH', 'NDATA', 'DDATA', 'NDEATH'].map((type) => `spBv1.0/plant/${type}/#`));
  /** @type {(name: string, seq: number | undefined, metric: string, value: number) => Promise<void>} */
  const expect = async (name, seq, metric, value) => {
    const { topic, payload } = await next();
    const got = sparkplug.decodePayload(payload);
    assert.deepEqual(
      [topic, got.seq?.toNumber(), got.metrics[0].name, Number(got.metrics[0].value)],
      [`spBv1.0/plant/${name}`, seq, metric, value],
    );
  };

  const edge = fork(`${__dirname}/edge-node.js`, [PORT]);
  await expect('NBIRTH/edge', 0, 'speed', 1);
  await expect('DBIRTH/edge/pump', 1, 'speed', 2);
  await expect('NDATA/edge', 2, 'speed', 3);
  // The edge node subscribed before its birth, so a command cannot be too early.
  const command = sparkplug.encodePayload({ metrics: [{ name: 'speed', type: 'Int32', value: 4 }] });
  await host.publishAsync('spBv1.0/plant/DCMD/edge/pump', Buffer.from(command));
  await expect('DDATA/edge/pump', 3, 'speed', 4);
  edge.kill('SIGKILL');
  await expect('NDEATH/edge', undefined, 'bdSeq', 0);
  await host.endAsync();
  console.log('ok: sparkplug-client');
};

const main = async () => {
  for (const scheme of ['mqtt', 'ws']) {
    await checkMqttJs(scheme, {});
    await checkMqttJs(scheme, { protocolVersion: 5 });
  }
  await checkSparkplug();
};

main();
