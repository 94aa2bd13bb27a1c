// The six daily tasks and the other changes. What a change did is read off the brokers.
const assert = require('node:assert/strict');
const operations = require('./operations');
const { NAME_SERVER, defer, eventually, gantry, startConsole, step, up, upApache } = require('./processes');
const { logIn } = require('./script');
const { ORDERS, openShop } = require('./shop');
const { HOSTILE, openBrowser } = require('./viewer');
const { keepRegistered } = require('./wire');

const becomes = (read, expected) => eventually(async () => assert.deepEqual(await read(), expected));

async function dailyTasks(server, stateOfRead = 'Consumed') {
  const [api, viewer] = [await logIn(server), await openBrowser(server.origin)];
  const { page, click, enter, sees, tabTo, task } = viewer;
  await page.goto(server.link);
  assert.equal(page.url(), `${server.origin}/`);

  await task('is the cluster well', () => sees('The cluster is healthy'));
  await task('make a topic', async () => {
    await click('Topics');
    await sees('No topics yet');
    await viewer.type('Name', 'orders');
    await viewer.type('Queues per broker group', '2');
    await click('Create');
    await api.get('/topics/orders', 404);
    await click('Confirm');
    await sees(/Done.*2 write and 2 read queues/);
  });
  const shop = await openShop(api);
  await task('make another by keyboard alone', async () => {
    await tabTo('Topics').then(enter);
    await tabTo('Name');
    await page.keyboard.type('payments').then(enter);
    await tabTo('Confirm').then(enter);
    await becomes(async () => (await api.get('/topics')).topics.map(({ topic }) => topic), ['orders', 'payments']);
  });
  // Apache's broker indexes a moment after it stores.
  await becomes(async () => (await api.get('/messages?q=order-43')).messages.length, 2);

  await task('find a message and see who has consumed it', async () => {
    await page.keyboard.type('/order-7').then(enter);
    await click(/\d\d:\d\d/);
    await sees(new RegExp(`billing${stateOfRead}.*shippingNot consumed, consumers offline.*"order": 7,`, 's'));
  });
  await task('which group is behind, and why', async () => {
    await click('Consumer groups');
    await sees(new RegExp(`Failure rate\\s*shipping.*?Offline${ORDERS}`));
    await click('shipping');
    await sees('No consumer is connected');
  });
  await task('reset offsets', async () => {
    await page.keyboard.type('/billing').then(enter);
    await click('billing');
    await click('To the oldest');
    await sees(`${ORDERS} messages will be delivered again, and 0 skipped`);
    assert.equal(await shop.consumed('billing'), ORDERS);
    await click('Confirm');
    await sees('DoneContinue');
    assert.equal(await shop.consumed('billing'), 0);
  });
  await task('look at dead letters and send them again', async () => {
    await click(/^fraud-check$/);
    await sees('"order":42');
    await click('To all consumer groups');
    const second = await api.preview({ do: 'resend-letters', group: 'fraud-check', all: true });
    assert.equal(await shop.stored(), ORDERS);
    await click('Confirm');
    await sees('DoneContinue');
    await becomes(async () => (await api.get('/dead-letters/fraud-check')).letters.map((letter) => letter.sent_again), [true, true, true]);
    assert.deepEqual((await api.confirm(second)).map(({ detail }) => detail), Array(3).fill('was resent before'));
    assert.match((await gantry('dead-letters', 'resend', 'fraud-check', '-n', NAME_SERVER)).stdout, /3 had been before/);
    await becomes(shop.stored, ORDERS + 3);
  });
  await finding(api, shop);
  await changing(api, shop);
  await step('a hostile message stays text', async () => {
    await shop.send('payments', HOSTILE, HOSTILE, { TAGS: HOSTILE, UNIQ_KEY: HOSTILE, [HOSTILE]: HOSTILE });
    const search = `/messages?q=${encodeURIComponent(HOSTILE)}`;
    const path = await eventually(async () => (await api.get(search)).messages[0].path);
    for (const each of [search, path]) await page.goto(each).then(() => sees(HOSTILE));
    await click('Resend').then(() => sees(HOSTILE));
    const body = await api.fetch(`${path}/body`);
    assert.deepEqual([body.headers.get('content-type'), await body.text()], ['application/octet-stream', HOSTILE]);
  });
  return { api, viewer, shop };
}

async function finding(api, shop) {
  const find = async (query) => (await api.get(`/messages?${new URLSearchParams(query)}`)).messages;
  await step('paging shows each message once, the newest first', async () => {
    const seen = [];
    for (let before = ''; before !== null; ) {
      const { messages, next } = await api.get(`/messages?topic=orders&before=${before}`);
      assert(messages.length <= 64);
      seen.push(...messages);
      before = next;
    }
    assert.deepEqual([seen.length, new Set(seen.map(({ id }) => id)).size], [ORDERS + 3, ORDERS + 3]);
    assert(seen.slice(1).every((message, index) => message.stored_ms <= seen[index].stored_ms));
  });
  await step('a message is found by both ids, text, place and time', async () => {
    const [message] = await find({ q: shop.orders[9].id });
    const { topic, broker, queue, offset } = message;
    assert.deepEqual(await find({ q: shop.orders[9].msgId }), [message]);
    assert.deepEqual(await find({ topic, contains: '"order":9,' }), [message]);
    assert.deepEqual((await find({ topic, broker, queue, offset }))[0], message);
    const time = new Date(message.stored_ms).toISOString();
    const then = await find({ topic, since: time, until: time });
    assert(then.some(({ id }) => id === message.id) && then.every((other) => other.stored_ms === message.stored_ms));
    const exported = async (query) => (await (await api.fetch(`/export?${new URLSearchParams(query)}`)).text()).trim().split('\n').map((line) => JSON.parse(line).id);
    assert.equal(new Set(await exported({ topic })).size, ORDERS + 3);
    assert.deepEqual((await exported({ topic, since: time, until: time })).sort(), then.map(({ id }) => id).sort());
  });
  await step('a group shows who holds its queues, and looking for one creates none', async () => {
    await becomes(async () => (await api.get('/groups/billing')).queues.at(-1).held_by, 'billing-0@1');
    assert.equal((await api.get('/topics/orders')).lag.shipping, ORDERS + 3);
    await api.get('/groups/mistyped', 404);
    assert.doesNotMatch((await gantry('group', 'list', '-n', NAME_SERVER)).stdout, /mistyped/);
  });
}

async function changing(api, shop) {
  await step('offsets are copied, reset to a time and skipped', async () => {
    await api.change({ do: 'copy-offsets', from: 'fraud-check', group: 'shipping' });
    assert.equal(await shop.consumed('shipping'), ORDERS);
    await api.change({ do: 'reset-offsets', group: 'shipping', to: 'time', time: '2001-01-01T00:00' });
    assert.equal(await shop.consumed('shipping'), 0);
    await api.refuses({ do: 'reset-offsets', group: 'shipping', to: 'time', time: '2999-01-01T00:00' }, /in the future/);
    await api.change({ do: 'reset-offsets', group: 'billing', to: 'latest' });
    assert.equal(await shop.consumed('billing'), ORDERS + 3);
  });
  await step('a double click sends once, and a stored message is sent again', async () => {
    const preview = await api.preview({ do: 'send', topic: 'orders', body: 'hello', keys: 'test' });
    await Promise.all([api.confirm(preview), api.confirm(preview)]);
    const message = await eventually(async () => {
      const [found] = (await api.get('/messages?q=test')).messages;
      return `${found.log_offset}@${found.broker}`;
    });
    await api.change({ do: 'resend', topic: 'orders', message });
    await becomes(shop.stored, ORDERS + 5);
    await api.refuses({ do: 'send', topic: 'mistyped', body: 'hello' }, /does not exist/);
  });
  await step('a topic shrinks without stranding messages, and is deleted', async () => {
    const topic = 'a%41|b';
    const path = `/topics/${encodeURIComponent(topic)}`;
    await api.change({ do: 'create-topic', topic, queues: 4, type: 'FIFO' });
    const stale = await api.preview({ do: 'change-topic', topic, queues: 9 });
    await api.change({ do: 'change-topic', topic, queues: 1, permission: 'Read' });
    assert.match((await api.confirm(stale))[0].detail, /changed since the preview/);
    for (const { writeQueueNums, readQueueNums, perm, attributes } of Object.values((await api.get(path)).settings)) {
      assert.deepEqual([writeQueueNums, readQueueNums, perm, attributes['message.type']], [1, 4, 4, 'FIFO']);
    }
    await api.refuses({ do: 'create-topic', topic }, /exists already/);
    await api.refuses({ do: 'create-topic', topic: 'new', queues: 0 }, /give 1 to 1024/);
    await api.refuses({ do: 'delete-topic', topic: '%DLQ%fraud-check' }, /is a system topic/);
    await api.change({ do: 'delete-topic', topic });
    await api.get(path, 404);
  });
}

async function pages(api, shop) {
  return Object.entries({
    overview: '/',
    group: '/groups/shipping',
    topic: '/topics/orders',
    topics: '/topics',
    groups: '/groups',
    messages: '/messages?topic=orders&contains=order-14',
    message: (await api.get(`/messages?q=${shop.orders[42].msgId}`)).messages[0].path,
    'dead-letters': '/dead-letters',
    letters: '/dead-letters/fraud-check',
    brokers: '/brokers',
    broker: `/brokers/${(await api.get('/brokers')).brokers[0].group}/0?filter=commit`,
  });
}

async function onGantry() {
  const events = await up({ groups: 2, replicasPerGroup: 2 });
  const link = events.find(({ event }) => event === 'cluster_ready').console;
  const { api, viewer, shop } = await dailyTasks({ link, origin: new URL(link).origin });
  await step('every page is complete, accessible, fits three widths and answers JSON', async () => {
    for (const [name, path] of await pages(api, shop)) {
      await becomes(async () => (await api.get(path)).not_known, []);
      await viewer.page.goto(path);
      await viewer.inspect(name);
    }
    await viewer.page.goto('/groups/shipping');
    await viewer.click('Skip to the end').then(() => viewer.inspect('preview'));
    await viewer.click('Confirm').then(() => viewer.inspect('result'));
  });
  await step('the first choice sends a dead letter only to its group', async () => {
    const { master, msgId } = shop.orders[5];
    const [stored, retries] = [await shop.stored(), { topic: '%RETRY%shipping', queueId: 0 }];
    await master(36, { group: 'shipping', offset: parseInt(msgId.slice(16), 16), delayLevel: -1 });
    await eventually(() => api.refuses({ do: 'resend-letters', group: 'shipping', all: true, to: 'group' }, /start a consumer first/));
    const subscriptionDataSet = ['orders', retries.topic].map((topic) => ({ topic, subString: '*' }));
    await keepRegistered([master], { clientID: 'shipping-0@1', consumerDataSet: [{ groupName: 'shipping', subscriptionDataSet }] });
    await viewer.page.goto('/dead-letters/shipping');
    assert.equal(await viewer.page.innerText('main button >> nth=0'), 'Resend selected to this consumer group…');
    await viewer.click('Resend selected').then(() => viewer.sees('Only the consumer group shipping'));
    await viewer.click('Confirm').then(() => viewer.sees('DoneContinue'));
    await becomes(async () => (await api.get('/dead-letters/shipping')).letters.map((letter) => letter.sent_again), [true]);
    assert.deepEqual([Number((await master(30, retries)).offset), await shop.stored()], [1, stored]);
  });
  await step('a page updates itself and keeps what is being typed', async () => {
    await viewer.page.goto('/topics/payments');
    await viewer.type('Body', 'half');
    await shop.send('payments', 'live', 'live');
    await viewer.sees('Messages stored2');
    assert.equal(await viewer.page.evaluate(() => document.activeElement.value), 'half');
  });
  await step('while a master hangs its slave is read, and the cluster is not called healthy', async () => {
    const { pid } = events.find(({ member, event }) => event === 'ready' && /broker-1-0$/.test(member));
    const { path } = (await api.get(`/messages?q=${shop.orders[2].msgId}`)).messages[0];
    await viewer.page.close();
    process.kill(pid, 'SIGSTOP');
    defer(() => process.kill(pid, 'SIGCONT'));
    await Promise.all([
      becomes(async () => (await api.get('/brokers')).healthy, false),
      becomes(async () => (await (await api.fetch(`${path}/body`)).json()).order, 2),
    ]);
  });
}

async function onApache() {
  await upApache();
  const { api, viewer, shop } = await dailyTasks(await startConsole(NAME_SERVER), 'Unknown.*report only offsets');
  await step('every page is complete', async () => {
    for (const [, path] of await pages(api, shop)) await becomes(async () => (await api.get(path)).not_known, []);
    await api.get('/access');
  });
  await step('a resend to one group is rejected with the alternative', async () => {
    const [{ message }] = (await api.get('/dead-letters/fraud-check')).letters;
    await api.refuses({ do: 'resend', topic: message.topic, message: `${message.log_offset}@${message.broker}`, to: 'group' }, /resend to all groups/);
  });
  await operations.onApache(api, viewer);
}

module.exports = { onApache, onGantry };
