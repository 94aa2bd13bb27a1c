// The console during the incident of `../incident/src/incident/Shop.java`, in both languages. Its cluster is running.
const assert = require('node:assert/strict');
const { shows } = require('./operations');
const { NAME_SERVER, eventually, startConsole, step } = require('./processes');
const { logIn } = require('./script');
const { openBrowser } = require('./viewer');

/** @returns {Promise<void>} */
async function incident() {
  const server = await startConsole(NAME_SERVER);
  const api = await logIn(server);
  const viewer = await openBrowser(server.origin);
  await viewer.page.goto(server.link);
  /** @type {(key: string) => Promise<string>} */
  const pathOf = async (key) => (await api.get(`/messages?q=${key}`)).messages.at(-1).path;

  await step('stuck groups come first, and only the one that keeps up is green', async () => {
    await shows(viewer, '/', { english: /Consumer groups are stuck/, chinese: /有消费者组消费停滞/, picture: 'incident-overview' });
    await shows(viewer, '/groups', {
      english: /stuck.*stuck.*reportsorders 1 online, slow10.0.0.7@reports-0.*legacy \(no longer read\).*broadcastingunknown/,
      chinese: /消费停滞.*消费停滞.*消费缓慢.*已不再消费.*广播消费未知/,
      picture: 'incident-groups',
    });
    assert.deepEqual(await viewer.page.locator('tr:has(.badge.good) td:first-child').allInnerTexts(), ['audit']);
  });

  await step('a poison message and a blocked thread have different causes', async () => {
    await shows(viewer, '/groups/billing', { english: /offset 17 .*billing-0 fails on this message/, chinese: /位点 17 .*都失败/, picture: 'poison', inspect: true });
    await viewer.click('Show the message').then(() => viewer.sees('order-17'));
    await shows(viewer, '/groups/shipping', { english: /offset 42 .*has not finished it/, chinese: /位点 42 .*尚未处理完/, picture: 'blocked' });
  });

  await step('a message is skipped, and then sent to that group only', async () => {
    await viewer.click('Skip this message').then(() => viewer.sees('order-42'));
    await viewer.click('Confirm').then(() => viewer.sees('skipped offset 42'));
    const path = await pathOf('order-42');
    await shows(viewer, path, { english: /cacheUnknown.*shippingSkipped/, chinese: /cache未知.*shipping已跳过/, picture: 'skipped', inspect: true });

    await viewer.page.locator('tr', { hasText: 'shipping' }).getByRole('button').click();
    await viewer.sees('Only the consumer group shipping');
    await viewer.click('Confirm').then(() => viewer.sees('stored on shop-broker-0'));
    await eventually(async () => assert.deepEqual((await api.get(path)).events.map(({ event }) => event), ['sent', 'skipped', 'resent_to_group']));
  });

  await step('a rolled-back transaction is not consumed, and a dead letter has its history', async () => {
    await shows(viewer, await pathOf('payment-8'), { english: /rolled back: no consumer receives it/, chinese: /已回滚：/, picture: 'rolled-back' });
    assert.equal(await viewer.page.locator('.badge.good, main button:has-text("Resend")').count(), 0);
    await shows(viewer, await pathOf('payment-7'), {
      english: /auditConsumed.*fraud-checkDead-lettered.*attempt 1 failed/,
      chinese: /audit已消费.*fraud-check已进入死信队列.*第 1 次消费失败/,
      picture: 'dead-lettered',
    });
  });

  await step('the disks have a forecast, and the topics a size', async () => {
    await shows(viewer, '/disks', { english: /Early deletion.*shop-broker-0-0/, chinese: /磁盘.*shop-broker-0-0/, picture: 'disks', inspect: true });
    await shows(viewer, '/disks/topics', { english: /orders.*KiB/, chinese: /主题.*orders.*KiB/, picture: 'topic-sizes' });
  });

  await step('the offsets of an abandoned topic can be deleted', async () => {
    await shows(viewer, '/groups/audit', { english: /No consumer subscribes to legacy/, chinese: /已没有消费者订阅 legacy/, picture: 'abandoned' });
    await viewer.click('Delete these offsets').then(() => viewer.sees('It has not consumed 1 message there'));
  });
}

module.exports = incident;
