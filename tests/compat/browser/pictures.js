// Rewrites the screenshots in docs/pictures, from a cluster with three broker groups and traffic. It checks nothing.
// Reduce them to 256 colours before you commit them, which saves two thirds of their size.
const { sleep, up } = require('./processes');
const { logIn } = require('./script');
const { openShop } = require('./shop');
const { openBrowser } = require('./viewer');

// A little less than two minutes, which is one of the widths of a chart.
const HISTORY_MS = 108_000;
const PULL_MESSAGE = 11;
// The flag of a pull that also commits its offset, and that has its own subscription.
const COMMIT_AND_SUBSCRIPTION = 5;

/**
 * Sends orders at a varying rate. billing consumes them, and the lag of the other consumer groups grows.
 * @param {Awaited<ReturnType<typeof logIn>>} api
 * @param {Awaited<ReturnType<typeof openShop>>} shop
 * @param {number} untilMs
 */
async function trade(api, shop, untilMs) {
  for (let second = 0; Date.now() < untilMs; second += 1) {
    const pause = sleep(1000);
    for (let sent = 0; sent < 120 + 50 * Math.sin(second / 9) + 20 * Math.sin(second / 3); sent += 1) {
      const { master, queueId, queueOffset } = await shop.send('orders', 'bulk', '{}');
      const pull = { topic: 'orders', queueId, queueOffset, commitOffset: Number(queueOffset) + 1, maxMsgNums: 1, sysFlag: COMMIT_AND_SUBSCRIPTION };
      // A pull fails until the message is replicated. The next one commits a later offset.
      await master(PULL_MESSAGE, { ...pull, consumerGroup: 'billing', subscription: '*', subVersion: 1, suspendTimeoutMillis: 0 }).catch(() => {});
    }
    await Promise.all([pause, api.get('/'), api.get('/groups/shipping')]);
  }
}

module.exports = async () => {
  const link = (await up({ groups: 3, replicasPerGroup: 2 })).find(({ event }) => event === 'cluster_ready').console;
  const [{ origin }, untilMs] = [new URL(link), Date.now() + HISTORY_MS];
  const api = await logIn({ link, origin });
  await api.change({ do: 'create-topic', topic: 'orders', queues: 2 });
  const shop = await openShop(api);
  const pictures = [
    ['overview', '/', {}],
    ['overview.zh-CN', '/', { locale: 'zh-CN', timezoneId: 'Asia/Shanghai' }],
    ['group', '/groups/shipping', { colorScheme: 'dark' }],
    ['message', (await api.get(`/messages?q=${shop.orders[42].msgId}`)).messages[0].path, {}],
  ];
  const viewers = await Promise.all(pictures.map(([, , options]) => openBrowser(origin, { viewport: { width: 1340, height: 800 }, ...options })));
  await trade(api, shop, untilMs);
  for (const [index, [name, path]] of pictures.entries()) {
    const { page } = viewers[index];
    await page.goto(link).then(() => page.goto(path));
    await page.screenshot({ path: `${__dirname}/../../../docs/pictures/console-${name}.png`, caret: 'initial' });
  }
};
