// What a viewer in Beijing reads and takes away: Chinese pages, local times, GBK bodies and exports. One cluster serves all.
const assert = require('node:assert/strict');
const mqtt = require('./mqtt');
const { eventually, step, up } = require('./processes');
const { logIn } = require('./script');
const { openShop } = require('./shop');
const { openBrowser } = require('./viewer');

/**
 * @typedef {object} Fixture
 * @property {{ link: string, origin: string }} server
 * @property {string} gateway the address for MQTT clients
 * @property {Awaited<ReturnType<typeof logIn>>} api
 * @property {Awaited<ReturnType<typeof openShop>>} shop
 * @property {Awaited<ReturnType<typeof openBrowser>>} viewer a logged-in browser in Chinese and UTC+8
 */

const CONTROLS = '1\u202e2\u20663\x1b4';
// The bodies of the topic `notes`, by key. The first is {"n":"订单已支付"}.
const NOTES = {
  'note-gbk': Buffer.from('7b226e223a22b6a9b5a5d2d1d6a7b8b6227d', 'hex'),
  'note-binary': Buffer.from(Array.from({ length: 100_000 }, (_, index) => index % 256)),
  'note-english': 'Topics',
};

/** @param {Fixture} fixture */
async function usersText({ api, shop, viewer }) {
  const { page, click, sees } = viewer;
  const find = (key) => eventually(async () => (await api.get(`/messages?topic=notes&q=${key}`)).messages[0].path);

  await step('a GBK body is listed, found by its text and shown', async () => {
    await page.goto(`/messages?topic=notes&contains=${encodeURIComponent('已支付')}`);
    await sees('{"n":"订单已支付"}');
    await click(/\d\d:\d\d/).then(() => sees('"n": "订单已支付"'));
    await click('十六进制').then(() => sees('b6 a9 b5 a5'));
    const path = await find('note-gbk');
    assert.equal((await api.get(path)).body_as, 'Hex');
    assert.match((await api.get(`${path}?as=GBK`)).body, /订单已支付/);
  });
  await step('a body that is also a label is not translated', async () => {
    await page.goto(await find('note-english'));
    assert.equal(await page.innerText('pre'), 'Topics');
  });
  await step('control and bidirectional characters are visible escapes on every page, and stay in JSON', async () => {
    await shop.send('notes', `note-controls ${CONTROLS}`, CONTROLS, { TAGS: CONTROLS, UNIQ_KEY: CONTROLS, note: CONTROLS });
    const path = await find('note-controls');
    const check = async () => {
      await sees(String.raw`1\u{202e}2\u{2066}3\u{1b}4`);
      const html = await page.content();
      assert.deepEqual([...'\u202e\u2066\x1b'].filter((character) => html.includes(character)), [], page.url());
    };
    for (const each of ['/messages?topic=notes', path]) await page.goto(each).then(check);
    await click('重发给所有消费者组…').then(check);
    assert.equal((await api.get(path)).body, CONTROLS);
  });
}

module.exports = async () => {
  const events = await up({ groups: 2, gateway: { enabled: true, replicas: 1 } });
  const { console: link, mqtt: gateway } = events.find(({ event }) => event === 'cluster_ready');
  const server = { link, origin: new URL(link).origin };
  const [api, viewer] = await Promise.all([logIn(server), openBrowser(server.origin, { locale: 'zh-CN', timezoneId: 'Asia/Shanghai' })]);
  for (const topic of ['orders', 'notes']) await api.change({ do: 'create-topic', topic, queues: 2 });
  const shop = await openShop(api);
  for (const [key, body] of Object.entries(NOTES)) await shop.send('notes', key, body, { note: '备注' });
  await eventually(async () => assert.equal((await api.get('/dead-letters')).total, 1));
  await viewer.page.goto(link);
  // The crawl sends messages, so it follows the checks that count them.
  for (const checks of [require('./times'), require('./export'), mqtt.populate, require('./language'), usersText, mqtt.manage]) {
    await checks({ server, gateway, api, shop, viewer });
  }
};
