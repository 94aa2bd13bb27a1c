// Measures the console against its bars. It needs a release build and a quiet machine; TOPICS and WATCH_SECONDS shrink it.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { NAME_SERVER, eventually, sleep, startConsole, up } = require('./processes');
const { logIn } = require('./script');
const { openShop } = require('./shop');
const { openBrowser } = require('./viewer');
const { connect } = require('./wire');

const TOPICS = Number(process.env.TOPICS ?? 10_000);
const WATCH_MS = 1000 * (process.env.WATCH_SECONDS ?? 30);
const REFRESH_MS = 5000;
const WATCHED = ['/', '/', '/', '/topics', '/topics/orders', '/groups', '/groups/billing', '/groups/shipping', '/dead-letters', '/brokers'];

async function timed(act) {
  const start = performance.now();
  await act();
  return performance.now() - start;
}

// Percent of one CPU. The kernel counts in ticks of 10 ms.
async function cpu(pid, act) {
  const usedMs = () => fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13, 15).reduce((sum, ticks) => sum + 10 * ticks, 0);
  const before = usedMs();
  const ms = await timed(act);
  return (100 * (usedMs() - before)) / ms;
}

module.exports = async () => {
  const broker = (await up({})).find(({ role }) => role === 'broker');
  const setUp = await logIn(await startConsole(NAME_SERVER));
  await setUp.change({ do: 'create-topic', topic: 'orders', queues: 2 });
  await openShop(setUp);
  const topicConfigList = Array.from({ length: TOPICS - 1 }, (_, index) => ({ topicName: `topic-${index}`, readQueueNums: 8, writeQueueNums: 8 }));
  await connect(broker.address)(18, {}, { topicConfigList });
  await eventually(async () => assert.equal((await setUp.get('/topics')).total, TOPICS));

  const server = await startConsole(NAME_SERVER);
  const [api, { page }] = [await logIn(server), await openBrowser(server.origin)];
  const read = async (path) => assert.match(await (await api.fetch(path)).text(), /<table/);
  const watch = async (path, index) => {
    await sleep((index * REFRESH_MS) / WATCHED.length);
    for (let left = WATCH_MS - REFRESH_MS; left > 0; left -= REFRESH_MS) await Promise.all([read(path), sleep(REFRESH_MS)]);
    await read(path);
  };
  // A browser that is open already.
  await page.goto('/login');
  const idle = await cpu(broker.pid, () => sleep(WATCH_MS));
  const first = await timed(() => page.goto(server.link));
  await page.goto('/login');
  // Until no answer is shared any more.
  await sleep(3000);
  const topics = await timed(() => page.goto('/topics'));
  await page.close();
  const watched = await cpu(broker.pid, () => Promise.all([sleep(WATCH_MS), ...WATCHED.map(watch)]));
  const figures = [
    ['link to first page, ms', first, 300],
    [`page of ${TOPICS} topics, ms`, topics, 200],
    ['peak resident memory, MiB', fs.readFileSync(`/proc/${server.pid}/status`, 'utf8').match(/VmHWM:\s*(\d+)/)[1] / 1024, 30],
    [`broker CPU for ten viewers, % above ${idle.toFixed(2)} when idle`, watched - idle, 0.5],
  ];
  for (const [what, value, bar] of figures) console.log(`${value <= bar ? 'ok  ' : 'MISS'} ${what}: ${value.toFixed(2)} (bar ${bar})`);
  assert(figures.every(([, value, bar]) => value <= bar), 'a bar is missed');
};
