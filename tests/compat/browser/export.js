// The export of messages and dead letters, and its way back through `gantry produce`.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { NAME_SERVER, eventually, gantry, startConsole, step } = require('./processes');
const { logIn } = require('./script');
const { ORDERS } = require('./shop');
const { serve } = require('./wire');

/** @type {(lines: string) => Record<string, any>[]} */
const parse = (lines) => lines.split('\n').slice(0, -1).map((line) => JSON.parse(line));
/** @type {(records: Record<string, any>[]) => string[]} */
const contents = (records) => records.map(({ id, body, body_hex, properties: { KEYS, TAGS, note } }) => JSON.stringify([id, body, body_hex, KEYS, TAGS, note])).sort();

/** @param {import('./content').Fixture} fixture */
module.exports = async ({ api, viewer, shop }) => {
  const { page } = viewer;
  const exported = async (query) => parse(await (await api.fetch(`/export?${new URLSearchParams(query)}`)).text());
  async function download(link) {
    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: link }).click()]);
    return { name: file.suggestedFilename(), path: await file.path() };
  }

  await step('an export has every message of the search, not only those on the page', async () => {
    await page.goto('/messages?topic=orders');
    await viewer.click('更早的消息');
    const { name, path } = await download('全部导出');
    const records = parse(fs.readFileSync(path, 'utf8'));
    assert.deepEqual([name, records.map(({ id }) => id).sort()], ['orders.jsonl', shop.orders.map(({ id }) => id).sort()]);
    const { broker, queue, stored_ms: time } = records[ORDERS >> 1];
    const iso = new Date(time).toISOString();
    for (const [query, isWanted] of [
      [{ since: iso }, (record) => record.stored_ms >= time],
      [{ until: iso }, (record) => record.stored_ms <= time],
      [{ broker, queue, offset: 4 }, (record) => record.broker === broker && record.queue === queue && record.offset <= 4],
      [{ contains: '"order":9,' }, (record) => record.id === shop.orders[9].id],
      [{ q: 'order-9' }, (record) => record.id === shop.orders[9].id],
      [{ contains: 'nowhere' }, () => false],
    ]) {
      assert.deepEqual(contents(await exported({ topic: 'orders', ...query })), contents(records.filter(isWanted)), JSON.stringify(query));
    }
  });
  await step('gantry produce reads dead letters and binary bodies back unchanged', async () => {
    await api.change({ do: 'create-topic', topic: 'imported', queues: 2 });
    const records = [];
    for (const from of ['/dead-letters/fraud-check', '/messages?topic=notes']) {
      await page.goto(from);
      const { path } = await download('全部导出');
      records.push(...parse(fs.readFileSync(path, 'utf8')));
      await gantry('produce', 'imported', '--file', path, '--format', 'json', '-n', NAME_SERVER);
    }
    assert.deepEqual(records.slice(0, 3).map(({ id }) => id).sort(), shop.orders.slice(41, 44).map(({ id }) => id).sort());
    assert(records.some((record) => record.body_hex));
    await eventually(async () => assert.deepEqual(contents(await exported({ topic: 'imported' })), contents(records)));
  });
  await step('an export that would be incomplete is rejected', async () => {
    for (let sent = 0; sent < 70; sent += 1) await shop.send('imported', 'note-many', '1');
    await eventually(async () => assert.match((await api.get('/export?q=note-many', 400)).error, /would be incomplete: older messages/));
    await api.get('/export?topic=missing', 404);
    const silent = await serve({ 351: null });
    const [{ group, address }] = (await api.get('/brokers')).brokers;
    const table = [[group, address], ['silent', silent.address]].map(([brokerName, master]) => [brokerName, { brokerName, cluster: 'shop', brokerAddrs: { 0: master } }]);
    const nameServer = await serve({ 106: { brokerAddrTable: Object.fromEntries(table) }, 206: { topicList: ['orders'] } });
    const partial = await logIn(await startConsole(nameServer.address, '--read-only'));
    assert.match((await partial.get('/export?topic=orders', 502)).error, /would be incomplete.*export one available broker group/);
    assert.deepEqual(parse(await (await partial.fetch(`/export?topic=orders&broker=${group}`)).text()), await exported({ topic: 'orders', broker: group }));

    const other = (await api.get('/brokers')).brokers.at(-1);
    const register = (brokerAddrs) => {
      nameServer.answers[106].brokerAddrTable = Object.fromEntries([table[0], [other.group, { brokerName: other.group, cluster: 'shop', brokerAddrs }]]);
    };
    const [byTopic, byKey, byBroker] = ['topic=orders', 'topic=orders&q=order-9', `topic=orders&broker=${other.group}`];
    async function rejects(queries, why) {
      for (const query of queries) {
        const response = await partial.fetch(`/export?${query}&format=json`);
        assert.match((await response.json()).error, why, query);
        assert(!response.ok, query);
      }
    }
    register({ 1: other.address });
    await rejects([byTopic, byKey, byBroker], /has no master/);
    // A master that has died but is still registered.
    const dead = await serve(new Proxy({}, { has: () => true, get: () => null }));
    register({ 0: dead.address, 1: other.address });
    await rejects([byTopic, byKey, byBroker], new RegExp(`on ${other.group}|${other.group} does not answer`));
    register({ 0: other.address });
    assert.equal(parse(await (await partial.fetch(`/export?${byKey}`)).text()).length, 1);
    await partial.get('/brokers');
    register({});
    await rejects([byTopic, byKey], new RegExp(`${other.group} is not registered`));
  });
  await step('a body is downloaded as it is', async () => {
    await page.goto((await api.get('/messages?q=note-binary&topic=notes')).messages[0].path);
    const { name, path } = await download('下载消息体');
    assert.match(name, /^notes-\d+-\d+\.bin$/);
    assert.deepEqual([...fs.readFileSync(path)], Array.from({ length: 100_000 }, (_, index) => index % 256));
  });
};
