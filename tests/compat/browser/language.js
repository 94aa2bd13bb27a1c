// The console in Chinese: how the language is chosen, and a crawl that fails on text without a translation.
const assert = require('node:assert/strict');
const { NAME_SERVER, eventually, startConsole, step } = require('./processes');
const { serve } = require('./wire');

/** @typedef {import('./content').Fixture} Fixture */
/** @typedef {import('playwright-core').Page} Page */

// Words that Chinese texts about RocketMQ write in Latin letters, and units.
const TERMS = /\b(Gantry|gantry|gRPC|JMS|MQTT|QoS|AMQP|Remoting|Apache|RocketMQ|Kubernetes|NameServer|Broker|Controller|Leader|Follower|Learner|Epoch|Proxy|Pod|Tag|Key|ID|TPS|ACL|UTC|JSON|Lines|GBK|English|[KMG]iB|ms)\b/g;
// Names in the cluster, and message IDs.
const DATA = /(%[A-Z]+%)?\b(orders|imported|notes|billing|shipping|fraud-check|checkout|paid|Pub|Sub|Mqtt:dev\/\{user|gantry-inner|RMQ_SYS_TRACE_TOPIC|missing|(order|shop|note)[-\w]*|[\dA-F]{32})\b/g;
// Every kind of page. The crawl must reach each of them.
const KINDS = ['/', '/topics', '/topics/*', '/messages', '/messages/*', '/groups', '/groups/*', '/dead-letters', '/dead-letters/*', '/brokers', '/brokers/*', '/disks', '/disks/*', '/pending', '/mqtt', '/mqtt/*', '/archive', '/access'];
// Values for the required fields of forms, by name.
const INPUT = { topic: 'note-new', group: 'note-new', from: 'fraud-check', body: '1', user: 'note-user', password: 'note-password', resource: 'note-*' };

/**
 * Returns the visible texts and labels of a page that have an English word.
 * @param {Page} page
 * @returns {Promise<string[]>}
 */
async function untranslated(page) {
  const texts = await page.evaluate(() =>
    [...document.querySelectorAll(':not(code, pre, .mono, [translate=no], code *, .mono *, [translate=no] *)')].flatMap((element) => [
      ...[...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE).map((node) => node.data),
      ...['title', 'placeholder', 'aria-label', 'alt', 'data-paused', 'data-waiting', 'data-stale'].map((name) => element.getAttribute(name) ?? ''),
    ]),
  );
  return texts.filter((text) => /[A-Za-z]{2}/.test(text.replace(DATA, '').replace(TERMS, '')));
}

/**
 * Opens every page that links lead to, but only two of a kind.
 * @param {Page} page
 * @param {string[]} starts
 * @param {() => Promise<void>} check
 * @returns {Promise<string[]>} the kinds of pages that were opened
 */
async function crawl(page, starts, check) {
  const [queue, kinds] = [new Set(starts), []];
  for (const path of queue) {
    const kind = path.replace(/\?.*/, '').replace(/^(\/[^/]+)\/.*/, '$1/*');
    if (!starts.includes(path) && kinds.filter((seen) => seen === kind).length >= 2) continue;
    kinds.push(kind);
    await page.goto(path);
    await check();
    const links = await page.$$eval('a[href^="/"]:not([download], [lang], [href^="/export"])', (all) => all.map((link) => link.getAttribute('href')));
    for (const link of links) queue.add(link);
  }
  return [...new Set(kinds)];
}

/**
 * Returns what each button of the page's change forms would submit, as query strings.
 * @param {Page} page
 * @returns {Promise<string[]>}
 */
function submissions(page) {
  return page.$$eval(
    'form[action="/changes"] button:not([type=button])',
    (buttons, input) =>
      buttons.map((button) => {
        for (const field of button.form.querySelectorAll('[required], [type=password]')) field.value = input[field.name];
        for (const field of button.form.querySelectorAll('[type=datetime-local]')) field.value = '2001-01-01T08:00';
        for (const field of button.form.querySelectorAll('[name=actions][value=Pub]')) field.checked = true;
        return String(new URLSearchParams(new FormData(button.form, button)));
      }),
    INPUT,
  );
}

/**
 * Submits a change form from the open page, which leads to its preview or to an error.
 * @param {Page} page
 * @param {string} query
 */
async function submit(page, query) {
  const send = (fields) => {
    const form = Object.assign(document.createElement('form'), { method: 'post', action: '/changes' });
    for (const [name, value] of new URLSearchParams(fields)) form.append(Object.assign(document.createElement('input'), { name, value }));
    document.body.appendChild(form).submit();
  };
  await Promise.all([page.waitForEvent('load'), page.evaluate(send, query)]);
}

/** @param {Fixture} fixture */
async function choosing({ server, api, viewer }) {
  await step('the language follows Accept-Language, and JSON does not', async () => {
    for (const [header, tag] of [['zh-Hans-CN', 'zh-CN'], ['en;q=0.4, zh;q=0.5', 'zh-CN'], ['de, en;q=0.9, zh;q=0.8', 'en'], ['fr', 'en']]) {
      const response = await api.fetch('/topics', { 'accept-language': header });
      assert.match(await response.text(), new RegExp(`<html lang="${tag}">`), header);
      assert.match(response.headers.get('vary'), /Accept-Language/);
    }
    const made = await api.post('/changes', { do: 'delete-topic', topic: 'orders' }, { 'accept-language': 'zh', accept: 'text/html' });
    const preview = made.headers.get('location');
    for (const path of [preview, '/topics/missing']) {
      const json = await (await api.fetch(`${path}?format=json`, { 'accept-language': 'zh' })).text();
      assert.equal(json, await (await api.fetch(`${path}?format=json`, { 'accept-language': 'en' })).text());
      assert.match(json, /Delete topic orders|topic missing does not exist/);
    }
  });
  await step('the switch overrides the browser and keeps the page', async () => {
    await viewer.page.goto('/topics?filter=ord');
    await viewer.click('English').then(() => viewer.sees('New topic'));
    assert.equal(viewer.page.url(), `${server.origin}/topics?filter=ord`);
    // The check must be able to fail.
    assert((await untranslated(viewer.page)).includes('Filter by name'));
    await viewer.click('中文').then(() => viewer.sees('新建主题'));
    assert.equal((await api.fetch('/language?to=fr')).status, 400);
  });
}

/** @param {Fixture} fixture */
async function crawling({ api, viewer, shop }) {
  const { page } = viewer;
  const found = new Set();
  const check = async () => {
    for (const text of await untranslated(page)) found.add(`${new URL(page.url()).pathname.split('/')[1]}: ${text}`);
  };
  await step('every page, preview and result is in Chinese', async () => {
    const forms = new Map();
    const letter = (await api.get('/dead-letters/fraud-check')).letters[0].message.path;
    const message = (await api.get(`/messages?q=${shop.orders[42].msgId}`)).messages[0].path;
    const starts = ['/', '/login', '/groups/billing', '/groups/shipping', '/topics/orders', '/messages?q=order', '/messages?topic=notes', letter, message, '/mqtt/session?client_id=note-x/100', '/mqtt/retained?name=note-x/100'];
    const kinds = await crawl(page, starts, async () => {
      await check();
      for (const query of await submissions(page)) {
        const name = query.match(/\b(do|to)=[\w-]+/g).join();
        if (!forms.has(name)) forms.set(name, query);
      }
    });
    assert.deepEqual(kinds.sort(), [...KINDS, '/login'].sort());
    assert(forms.size >= 15, [...forms.keys()].join(' '));
    for (const [name, query] of forms) {
      await submit(page, query);
      await check();
      if (!/^do=(create-|send|copy)/.test(name)) continue;
      assert.match(await page.innerText('main'), /预览/, query);
      await viewer.click('确认').then(check);
    }
    for (const path of ['/missing', '/topics/missing', '/groups/missing', '/changes/missing', '/messages/orders/missing/0']) await page.goto(path).then(check);
    assert.deepEqual([...found], []);
    // The browser logs each error page.
    viewer.complaints.splice(0, Infinity, ...viewer.complaints.filter((text) => !/status of 4\d\d/.test(text)));
  });
  await step('a Chinese page is accessible and fits three widths', async () => {
    await page.goto('/dead-letters/fraud-check');
    await viewer.inspect('letters-zh');
  });
}

/** @param {Fixture} fixture */
async function findings({ viewer }) {
  await step('a health finding is in Chinese, with the error of the server as it is', async () => {
    const silent = await serve({ 106: null });
    const server = await startConsole(`${NAME_SERVER};${silent.address}`);
    const page = await viewer.page.context().newPage();
    await page.goto(server.link);
    await eventually(async () => assert.match(await page.innerText('main'), new RegExp(`集群存在异常.*NameServer ${silent.address} 无响应：\\w`, 's')));
    await page.close();
  });
}

/** @param {Fixture} fixture */
module.exports = async (fixture) => {
  await choosing(fixture);
  await crawling(fixture);
  await findings(fixture);
};
