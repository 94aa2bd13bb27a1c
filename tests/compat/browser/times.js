// Times in the browser's time zone: on pages, in forms and in previews.
const assert = require('node:assert/strict');
const { DEADLINE_MS, step } = require('./processes');
const { ORDERS } = require('./shop');

const HOUR_MS = 3_600_000;

/** @type {(ms: number, hours: number) => string} */
const clock = (ms, hours) => new Date(ms + hours * HOUR_MS).toISOString().slice(0, -1);

/** @param {import('./content').Fixture} fixture */
module.exports = async ({ server, api, viewer, shop }) => {
  const { page } = viewer;
  const [{ path, stored_ms: stored }] = (await api.get(`/messages?q=${shop.orders[7].msgId}`)).messages;

  /** @type {(options: import('playwright-core').BrowserContextOptions) => Promise<import('playwright-core').Page>} */
  const logInWith = async (options) => {
    const other = await page.context().browser().newPage({ baseURL: server.origin, ...options });
    other.setDefaultTimeout(DEADLINE_MS);
    await other.goto(server.link);
    return other;
  };

  await step('times are shown in the zone of the browser, also after a refresh', async () => {
    await page.goto(path);
    await viewer.sees(`${clock(stored, 8).replace('T', ' ')} UTC+8`);
    await page.goto('/topics/orders');
    const title = () => page.locator('.tiles time').getAttribute('title');
    const before = await title();
    assert.match(before, /UTC\+8$/);
    await page.evaluate(() => window.refresh());
    assert.equal(await title(), before);
  });
  await step('a time in a URL is UTC, and the form shows and submits the same instant', async () => {
    const listed = () => page.$$eval('td time', (all) => all.map((time) => time.dateTime));
    await page.goto(`/messages?topic=orders&since=${clock(stored, 0)}&until=${clock(stored, 0)}`);
    const times = await listed();
    assert.deepEqual(new Set(times), new Set([new Date(stored).toISOString()]));
    assert.equal(Date.parse(`${await page.getByLabel('开始时间 (UTC+8)').inputValue()}+08:00`), stored);
    await viewer.click(/^查询$/);
    assert.equal(Date.parse(new URL(page.url()).searchParams.get('since')), stored);
    assert.deepEqual(await listed(), times);
  });
  await step('a reset to an hour ago, typed in Beijing, redelivers and skips nothing', async () => {
    const typed = clock(stored - HOUR_MS, 8).slice(0, 16);
    await page.goto('/groups/billing');
    await page.getByLabel('时间 (UTC+8)').fill(typed);
    await viewer.click('重置到该时间');
    await viewer.sees(`${typed.replace('T', ' ')}:00 UTC+8`);
    const { preview } = await (await page.request.get(`${page.url()}?format=json`)).json();
    assert.match(preview.effects[0], new RegExp(`^${ORDERS} messages .* 0 skipped`));
  });
  await step('the offset is that of the typed date, where the zone has daylight saving time', async () => {
    const west = await logInWith({ timezoneId: 'America/St_Johns' });
    // The second time is in the hour that occurs twice.
    await west.goto('/messages?until=2025-11-02T05:00Z');
    await west.getByLabel('Since').fill('2025-07-01T12:00');
    assert.deepEqual(await west.locator('label:has(.zone)').allInnerTexts(), ['Since (UTC-2:30)', 'Until (UTC-3:30)']);
    await west.getByRole('button', { name: 'Find' }).click();
    await west.waitForURL(/since=/);
    const sent = new URL(west.url()).searchParams;
    assert.deepEqual(['since', 'until'].map((name) => Date.parse(sent.get(name))), ['2025-07-01T14:30Z', '2025-11-02T05:00Z'].map(Date.parse));
    await west.close();
  });
  await step('without JavaScript times are UTC and say so', async () => {
    const plain = await logInWith({ timezoneId: 'Asia/Shanghai', javaScriptEnabled: false });
    await plain.goto(`/messages?q=${shop.orders[7].id}&since=2001-01-01T08:00%2B08:00`);
    assert.equal(await plain.innerText('td time'), `${clock(stored, 0).replace('T', ' ')} UTC`);
    assert.equal(await plain.getByLabel('Since (UTC)').inputValue(), '2001-01-01T00:00');
    await plain.close();
  });
};
