// Logins and refusals, and a scripted cluster that has hostile names and answers only in part.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { defer, eventually, folder, gantry, startConsole, step } = require('./processes');
const { logIn, post } = require('./script');
const { HOSTILE, openBrowser } = require('./viewer');
const { serve } = require('./wire');

const PAGES = ['/', '/topics', '/groups', '/messages', '/messages/a/b/0/body', '/dead-letters', '/pending', '/mqtt', '/mqtt/session', '/mqtt/retained', '/mqtt/retained/body', '/brokers', '/disks', '/disks/topics', '/archive', '/access', '/export'];
const CREATE = { do: 'create-topic', topic: 'new' };

async function cluster() {
  const answers = {
    remark: HOSTILE,
    17: '',
    26: `name=${HOSTILE}\ninitAuthenticationUser={"password":"open-sesame"}`,
    28: { table: { putTps: '5.0 5.0 5.0', warnings: JSON.stringify([{ reason: '', text: HOSTILE }]) } },
    43: {},
    201: { subscriptionGroupTable: { [HOSTILE]: { groupName: HOSTILE } } },
    202: {},
    203: { connectionSet: [{ clientId: HOSTILE, language: HOSTILE }] },
    208: {},
    351: 17,
  };
  const brokers = [await serve({ ...answers }), await serve({ ...answers }), await serve({ ...answers })];
  const table = [HOSTILE, 'b', 'c'].map((brokerName, index) => [brokerName, { brokerName, cluster: HOSTILE, brokerAddrs: { 0: brokers[index].address } }]);
  const topicList = [`${HOSTILE}!`, ...Array.from({ length: 9999 }, (_, index) => `topic-${index}`)];
  return { brokers, nameServer: await serve({ 106: { brokerAddrTable: Object.fromEntries(table) }, 206: { topicList } }) };
}

module.exports = async () => {
  const { brokers, nameServer } = await cluster();
  const files = folder({ password: 'first password\n', owners: '{"topics":{"owned":"shop/owned"}}' });
  const server = await startConsole(nameServer.address, '--password-file', `${files}/password`, '--owners-file', `${files}/owners`);
  const { origin } = server;
  const viewer = await openBrowser(origin);
  const api = await logIn(server, { password: 'first password' });
  const created = () => brokers[0].asked.filter((code) => code === 17).length;

  await step('without a login nothing is shown, and the cluster is asked nothing', async () => {
    for (const path of PAGES) assert.equal((await fetch(`${origin}${path}?format=json`)).status, 401, path);
    assert.equal((await post(`${origin}/changes`, CREATE)).status, 401);
    assert.equal((await post(`${origin}/login`, {})).status, 401);
    assert.equal((await fetch(`${origin}/healthz`)).status, 200);
    const [answer] = await once(http.get(`${origin}/login`, { headers: { host: 'other.example' } }), 'response');
    assert.equal(answer.statusCode, 403);
    await assert.rejects(gantry('console', '-n', nameServer.address, '--listen', '0.0.0.0:0'), /needs a login/);
    await viewer.page.goto('/topics');
    await viewer.inspect('login');
    assert.deepEqual([nameServer, ...brokers].flatMap(({ asked }) => asked), []);
  });
  await step('a password leads to the page that was wanted', async () => {
    await viewer.type('Password', 'first password').then(viewer.enter);
    await viewer.sees('Page 1 of 200, 10,000 in total');
  });
  await step('hostile names stay text, and secrets stay hidden', async () => {
    const name = encodeURIComponent(HOSTILE);
    for (const path of ['/', '/topics', '/groups', `/groups/${name}`, '/access', `/brokers/${name}/0`]) {
      await viewer.page.goto(path);
      await viewer.sees(HOSTILE);
    }
    assert.equal((await api.get('/brokers/b/0')).settings.initAuthenticationUser, '(hidden)');
  });
  await step('the archive page has a hint without an archive, and shows a problem with its message', async () => {
    await viewer.page.goto('/archive');
    await viewer.sees(/has no archive.*spec\.archive/);
    brokers[1].answers[19050] = { reason: 'ArchiveDamaged', message: HOSTILE, heldBytes: 2048 };
    await eventually(async () => assert.equal((await api.get('/archive')).groups.find(({ name }) => name === 'b').archive?.reason, 'ArchiveDamaged'));
    await viewer.page.goto('/archive');
    for (const text of [HOSTILE, /b: Damaged.*No archive/, '2.0 KiB']) await viewer.sees(text);
    await viewer.inspect('archive-damaged');
  });
  await step('the MQTT page says that these brokers do not support it', async () => {
    await viewer.page.goto('/mqtt');
    await viewer.sees('do not support MQTT sessions');
  });
  await step('a change from the page of another site, or of another login, is refused', async () => {
    await viewer.page.goto('/topics');
    await viewer.type('Name', 'new').then(viewer.enter);
    const preview = new URL(viewer.page.url());
    const site = http.createServer((_, answer) => answer.end(`<!doctype html><form method=post action=${preview}><button>Win</button></form>`));
    await once(site.listen(0, '127.0.0.1'), 'listening');
    defer(() => site.close());
    const other = await viewer.page.context().newPage();
    await other.goto(`http://127.0.0.1:${site.address().port}`);
    const [answer] = await Promise.all([other.waitForResponse(preview.href), other.click('button')]);
    assert.deepEqual([answer.status(), (await api.post(preview.pathname)).status, created()], [403, 404, 0]);
    await other.close();
  });
  await step('each broker has its own result and audit line', async () => {
    [brokers[1].answers[17], brokers[2].answers[17]] = [16, null];
    assert.deepEqual((await api.confirm(await api.preview(CREATE))).map(({ state }) => state), ['done', 'failed', 'unknown']);
    await eventually(() => assert.match(server.log, /audit.*Create topic new.*on="c" state=Unknown/));
  });
  await step('what a document owns shows the lines to change', () => api.refuses({ ...CREATE, topic: 'owned', queues: 3 }, /shop\/owned.*writeQueues: 3/));
  await step('a read-only console changes nothing, and a wrong key opens nothing', async () => {
    const readOnly = await startConsole(nameServer.address, '--read-only');
    assert.equal((await fetch(`${readOnly.link}x`)).status, 401);
    await (await logIn(readOnly)).refuses(CREATE, /read-only/);
  });
  await step('nobody logs in as a user where brokers check none', async () => {
    const open = await startConsole(nameServer.address, '--login', 'users');
    assert.equal((await post(`${open.origin}/login`, { user: 'any', password: 'any' })).status, 502);
    await eventually(() => assert.match(open.log, /does not check users/));
  });
  await step('a broker of RocketMQ 4 is not asked for a reset that it would misread', async () => {
    brokers[0].answers[201].subscriptionGroupTable.old = { groupName: 'old' };
    await assert.rejects(gantry('group', 'reset', 'old', '--to', '5', '-n', nameServer.address), /NOT_SUPPORTED/);
  });
  await step('what a broker does not say is not known, never 0', async () => {
    Object.assign(brokers[2].answers, { 28: null, 201: null, 202: null });
    await viewer.page.goto('/');
    await viewer.sees(/needs attention.*of c does not answer.*in\/sunknown.*Consumer lagunknown/);
    await viewer.inspect('trouble');
    assert.equal((await api.get('/topics')).topics[0].messages, null);
  });
  await step('a logout ends the session, a new password holds at once, and guessing is limited', async () => {
    await api.post('/logout');
    await api.get('/', 401);
    fs.writeFileSync(`${files}/password`, 'second password');
    await logIn(server, { password: 'second password' });
    const guesses = await Promise.all(Array.from({ length: 25 }, () => post(`${origin}/login`, { password: 'first password' })));
    assert.deepEqual(new Set(guesses.map(({ status }) => status)), new Set([401, 429]));
  });
};
