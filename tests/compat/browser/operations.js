// What an on-call engineer looks for: failovers, components, failing consumer groups, traces and pending messages.
const assert = require('node:assert/strict');
const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const { NAME_SERVER, defer, eventually, folder, gantry, startConsole, step, up } = require('./processes');
const { logIn } = require('./script');
const { openBrowser } = require('./viewer');
const { connect, keepRegistered } = require('./wire');

/** @typedef {Awaited<ReturnType<typeof logIn>>} Api */
/** @typedef {Awaited<ReturnType<typeof openBrowser>>} Viewer */

/** @type {(read: () => Promise<unknown>, expected: unknown) => Promise<void>} */
const becomes = (read, expected) => eventually(async () => assert.deepEqual(await read(), expected));
/** @type {(rows: Record<string, unknown>[], ...fields: string[]) => unknown[][]} */
const pick = (rows, ...fields) => rows.map((row) => fields.map((field) => row[field]));

/**
 * Opens a page in each language and checks what it shows. Checks accessibility and layout if `inspect` is set, or if
 * pictures are wanted.
 * @param {Viewer} viewer
 * @param {string} path
 * @param {{english: RegExp, chinese: RegExp, picture: string, inspect?: boolean}} expected
 */
async function shows(viewer, path, { english, chinese, picture, inspect }) {
  for (const [language, words] of [['zh', chinese], ['en', english]]) {
    await viewer.page.goto(`/language?${new URLSearchParams({ to: language === 'zh' ? 'zh-CN' : 'en', next: path })}`);
    await viewer.sees(words);
    if (process.env.PICTURES || (inspect && language === 'en')) await viewer.inspect(`${picture}-${language}`);
  }
}

/**
 * Starts `Traced.java` with Apache's Java client, and returns a function that stops it.
 * @param {Api} api
 * @returns {Promise<() => Promise<unknown>>}
 */
async function startApplication(api) {
  await api.change({ do: 'create-topic', topic: 'refunds', queues: 1 });
  await eventually(() => api.get('/topics/refunds'));
  const jars = `${execFileSync(`${__dirname}/../build`, ['--path', 'reference'], { encoding: 'utf8' }).trim()}/lib/*`;
  const options = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', `-Duser.home=${folder()}`, '-Drocketmq.client.rebalance.waitInterval=1000'];
  const java = spawn('java', [...options, '-cp', jars, `${__dirname}/Traced.java`, NAME_SERVER], { stdio: ['pipe', 'ignore', 'inherit'] });
  // Nothing awaits a premature exit, so its rejection ends the suite.
  const ended = once(java, 'exit').then(([status]) => assert(java.killed, `the application exited with ${status}`));
  const stop = () => {
    java.kill('SIGKILL');
    return ended;
  };
  defer(stop);
  return stop;
}

/**
 * The checks that hold for Gantry's and Apache's broker alike.
 * @param {Api} api
 * @param {Viewer} viewer
 * @returns {Promise<() => Promise<unknown>>} a function that stops the application
 */
async function onAnyBroker(api, viewer) {
  const stop = await startApplication(api);
  await manageConsumerGroup(api, viewer);
  await step('the trace of a message shows its send, its transaction and each attempt', async () => {
    const path = await eventually(async () => (await api.get('/messages?q=committed&topic=refunds')).messages[0].path);
    // A broker checks the transaction too if the commit is slow.
    const events = async () => (await api.get(path)).trace.filter((event) => event.step !== 'check_transaction');
    await becomes(async () => pick(await events(), 'group', 'step', 'retries', 'outcome').sort(), [
      ['cashier', 'end_transaction', null, 'committed'],
      ['cashier', 'send', null, 'succeeded'],
      ['ledger', 'consume', 0, 'succeeded'],
      ['mailer', 'consume', 0, 'exception'],
      ['mailer', 'consume', 1, 'exception'],
    ]);
    await shows(viewer, path, { english: /Sendcashier.*Retry 1mailer[\d.]+Exception/, chinese: /发送cashier.*第 1 次重试mailer[\d.]+抛出异常/, picture: 'trace' });
    await viewer.page.getByText('Use another trace topic').click();
    await viewer.type('Trace topic', 'mistyped').then(viewer.enter);
    await viewer.sees('The trace topic mistyped does not exist');
    await viewer.type('Trace topic', 'refunds').then(viewer.enter);
    await viewer.sees('Topic refunds has no trace of this message');
  });
  await step('a consumer group that fails on every message is listed first, and is not green', async () => {
    await eventually(async () => {
      const { groups } = await api.get('/groups');
      const ledger = groups.find(({ group }) => group === 'ledger');
      assert(groups[0].group === 'mailer' && groups[0].failed_percent >= 50 && groups[0].failed_rate > 0, JSON.stringify(groups));
      assert(ledger.rate > 0 && ledger.failed_percent === 0, JSON.stringify(ledger));
    });
    await shows(viewer, '/groups', { english: /mailerrefunds 1 online, failing/, chinese: /mailerrefunds 1 个在线，消费失败/, picture: 'failing-groups' });
    assert.deepEqual(await viewer.page.locator('tr:has(.badge.bad) td:first-child').allInnerTexts(), ['mailer']);
    await shows(viewer, '/groups/mailer', { english: /\d+ % of recent attempts failed/, chinese: /近期有 \d+ % 的消费失败/, picture: 'failing-group' });
    await shows(viewer, '/', { english: /fail on most messagesmailer/, chinese: /大部分消息消费失败mailer/, picture: 'failing-overview' });
    await api.refuses({ do: 'delete-group', group: 'mailer' }, /has 1 connected consumer; stop them first/);
  });
  await step('timer messages and delayed messages are counted while they wait', async () => {
    await eventually(async () => {
      const { timers, delay_levels: levels, not_known: notKnown } = await api.get('/pending');
      assert.deepEqual([timers, levels.at(-1), notKnown], [1, { level: 18, delay: '2h', messages: 1 }, []]);
    });
  });
  return stop;
}

/**
 * @param {Api} api
 * @param {Viewer} viewer
 */
async function manageConsumerGroup(api, { page, click, sees, type }) {
  const stored = async () => pick(Object.values((await api.get('/groups/audit')).settings), 'retryMaxTimes', 'consumeMessageOrderly', 'consumeEnable');
  const listed = async () => (await gantry('group', 'list', '-n', NAME_SERVER)).stdout.includes('audit');
  await step('a consumer group is created, changed and deleted, each only after a preview', async () => {
    await page.goto('/groups');
    await type('Name', 'audit');
    await type('Maximum retries', '3');
    await page.getByLabel('Delivery to gRPC consumers').selectOption('ordered');
    await click('Create').then(() => sees('no such consumer groupretry limit 3, enabled, ordered'));
    assert.equal(await listed(), false);
    await click('Confirm').then(() => click('Continue')).then(() => click('audit'));
    assert.deepEqual(await stored(), [[3, true, true]]);

    const stale = await api.preview({ do: 'change-group', group: 'audit', retries: 9 });
    await page.getByLabel('Consumption').selectOption('disabled');
    await click('Change').then(() => sees('Its consumers stop receiving messages'));
    await click('Confirm').then(() => click('Continue')).then(() => sees('Consumption is disabled'));
    assert.match((await api.confirm(stale))[0].detail, /changed since the preview/);
    assert.deepEqual(await stored(), [[3, true, false]]);
    await api.refuses({ do: 'create-group', group: 'audit' }, /exists already/);

    await click('Delete').then(() => sees('Its settings and offsets are deleted'));
    assert.equal(await listed(), true);
    await click('Confirm').then(() => sees('DoneContinue'));
    assert.equal(await listed(), false);
  });
  await step('a mistake in a change of a consumer group is named, and creates none', async () => {
    for (const [fields, words] of [
      [{ do: 'change-group', group: 'audit' }, /does not exist/],
      [{ do: 'delete-group', group: 'audit' }, /does not exist/],
      [{ do: 'create-group', group: 'audit', retries: -1 }, /give 0 to 1000000/],
      [{ do: 'create-group', group: 'audit', orderly: 'yes' }, /choose one of true, false/],
      [{ do: 'create-group', group: 'audit log' }, /letters, digits/],
      [{ do: 'change-group', group: 'TOOLS_CONSUMER' }, /system consumer group/],
    ]) await api.refuses(fields, words);
    assert.equal(await listed(), false);
  });
}

/**
 * @param {Api} api
 * @param {Viewer} viewer
 */
async function onApache(api, viewer) {
  const stop = await onAnyBroker(api, viewer);
  await step("what Apache's broker does not report is said in a sentence", async () => {
    const { transactions, timers_by_topic: timers } = await api.get('/pending');
    assert.deepEqual(timers, { refunds: 1 });
    assert(transactions.open === null && transactions.at_most >= 1, JSON.stringify(transactions));
    await shows(viewer, '/pending', { english: /does not list open transactions.*at most \d/, chinese: /不支持列出未决事务/, picture: 'pending-apache' });
    await shows(viewer, '/brokers', { english: /broker-a replica 0.*has no controllers.*Name server–Ready.*not listed/, chinese: /broker-a 副本 0.*没有 Controller/, picture: 'brokers-apache' });
  });
  await stop();
}

/**
 * @param {Api} api
 * @param {Viewer} viewer
 * @param {() => Promise<unknown>} stopApplication
 */
async function pendingAndFailing(api, viewer, stopApplication) {
  await step('a transaction that is never resolved is listed as discarded', () =>
    becomes(async () => pick((await api.get('/pending')).discarded, 'topic', 'producer_group'), [['refunds', 'cashier']]));
  await step('an open transaction is listed, leads to its message, and says when no producer can resolve it', async () => {
    // The console caches open and discarded transactions separately.
    const transactions = await eventually(async () => {
      const { transactions: now } = await api.get('/pending');
      assert.deepEqual([now.open, pick(now.oldest, 'topic', 'producer_group')], [1, [['refunds', 'cashier']]]);
      return now;
    });
    await viewer.page.goto('/pending');
    await viewer.click(transactions.oldest[0].id).then(() => viewer.click(/\d\d:\d\d/));
    await viewer.sees(/Local transactioncashier[\d.]+Undecided/);
    await stopApplication();
    await shows(viewer, '/pending', { english: /No producer of cashier is connected/, chinese: /生产者组 cashier 没有在线的生产者/, picture: 'pending', inspect: true });
  });
  await step('a POP consumer that never acknowledges is failing too', async () => {
    const master = connect((await api.get('/brokers')).brokers[0].address);
    await api.change({ do: 'create-group', group: 'archive' });
    const subscriptionDataSet = [{ topic: 'refunds', subString: '*' }];
    await keepRegistered([master], { clientID: 'archive-0@1', consumerDataSet: [{ groupName: 'archive', messageModel: 'CLUSTERING', subscriptionDataSet }] });
    await master(200050, { consumerGroup: 'archive', topic: 'refunds', queueId: -1, maxMsgNums: 4, invisibleTime: 1000, pollTime: 0, bornTime: Date.now(), initMode: 0 });
    await becomes(async () => (await api.get('/groups/archive')).failed_percent, 100);
  });
}

/**
 * @param {Api} api
 * @param {Viewer} viewer
 * @param {{event: string, member?: string, pid?: number}[]} events
 */
async function failovers(api, viewer, events) {
  const master = async () => (await api.get('/brokers')).brokers.find(({ role }) => role === 'master');
  const first = await master();
  const { brokers } = await api.get('/brokers');
  const second = brokers.at(-1);
  await step('the number of a replica is that of its name, of gantry status and of gantry switchover', async () => {
    assert.deepEqual(pick(brokers, 'name', 'replica').sort(), [0, 1, 2].map((replica) => [`shop-broker-0-${replica}`, replica]));
    const table = (await gantry('status', '-n', NAME_SERVER)).stdout.split('\n\n')[0].trim().split('\n');
    assert.match(table[0], /REPLICA +EPOCH +DISK +POD$/);
    assert.deepEqual(table.slice(1).map((line) => Number(line.split(/ {2,}/).at(-4))), brokers.map(({ replica }) => replica));
    await gantry('switchover', '0', '--to', String(second.replica), '-n', NAME_SERVER);
    await becomes(async () => (await master())?.name, second.name);
  });
  await step('each failover is listed with its time, its cause and both masters', async () => {
    await becomes(async () => (await api.get('/brokers')).healthy, true);
    const before = Date.now();
    process.kill(events.find(({ event, member }) => event === 'ready' && member === second.name).pid, 'SIGKILL');
    await eventually(async () => {
      const [last, earlier] = (await api.get('/brokers')).failovers;
      const brief = [last, earlier].map(({ cause, from, to }) => [cause, from.name, to.name]);
      assert.deepEqual(brief, [['MasterEnded', second.name, (await master()).name], ['Switchover', first.name, second.name]]);
      assert(earlier.time_ms <= before && before <= last.time_ms && last.writable_after_ms >= last.elected_after_ms);
    });
    await becomes(async () => (await api.get('/brokers')).healthy, true);
    await shows(viewer, '/brokers', { english: /exited or restarted.*Planned switchover/, chinese: /主节点退出或重启.*计划内主从切换/, picture: 'failovers' });
    await shows(viewer, '/', { english: /The master of shop-broker-0 changed/, chinese: /shop-broker-0 的主节点已变更/, picture: 'failover-overview' });
  });
}

/** @param {Api} api */
async function components(api) {
  const listed = async (from) => pick((await from.get('/brokers')).components, 'kind', 'name', 'ready', 'role');
  await step('under gantry up every component is listed by name', () =>
    becomes(() => listed(api), [
      ['name_server', 'shop-namesrv-0', 1, null],
      ['controller', 'shop-controller-0', 1, 'leader'],
      ['proxy', 'shop-proxy', 1, null],
      ['gateway', 'shop-gateway', 1, null],
    ]));
  // With another temporary directory the console does not find `gantry up`, as on another machine.
  const [directory, environment] = [folder({ owners: '{"groups":{"ledger":"shop/ledger"}}' }), process.env];
  process.env = { ...environment, TMPDIR: directory };
  const starting = startConsole(NAME_SERVER, '--owners-file', `${directory}/owners`);
  process.env = environment;
  const remote = await logIn(await starting);
  await step('with only a name server the controllers and their failovers are found', async () => {
    await becomes(() => listed(remote), [['name_server', null, 1, null], ['controller', null, 1, 'leader']]);
    await eventually(async () => {
      const page = await remote.get('/brokers');
      assert.deepEqual([page.components_complete, pick(page.failovers, 'cause').flat()], [false, ['MasterEnded', 'Switchover']]);
    });
  });
  await step('a consumer group of a custom resource is not changed, and neither is any through a read-only console', async () => {
    await remote.refuses({ do: 'change-group', group: 'ledger', retries: 2 }, /RocketMQConsumerGroup shop\/ledger.*maxTimes: 2/);
    await remote.refuses({ do: 'delete-group', group: 'ledger' }, /reclaimPolicy: Delete/);
    const readOnly = await logIn(await startConsole(NAME_SERVER, '--read-only'));
    await readOnly.refuses({ do: 'create-group', group: 'audit' }, /read-only/);
    for (const path of ['/groups', '/groups/ledger']) assert.doesNotMatch(await (await readOnly.fetch(path)).text(), /action="\/changes"/);
    await becomes(async () => (await (await readOnly.fetch('/dead-letters/mailer')).text()).match(/href="\/export/g)?.length, 1);
  });
}

/** @type {(api: Api, viewer: Viewer) => Promise<void>} */
async function archive(api, viewer) {
  await step('the archive shows to which times each broker group can be restored', async () => {
    await eventually(async () => {
      const [{ archive: status }] = (await api.get('/archive')).groups;
      assert.deepEqual([status.role, status.reason, status.gaps], ['Primary', null, 0]);
      assert(status.bytes > 0 && status.restorableFromMs < status.restorableToMs);
    });
    await shows(viewer, '/archive', { english: /Up to date/, chinese: /最早可恢复到/, picture: 'archive', inspect: true });
  });
}

/** @returns {Promise<void>} */
async function onGantry() {
  const config = { transactionCheckMax: '1', transactionCheckInterval: '1000', mappedFileSizeCommitLog: '64MiB' };
  const brokers = { groups: 1, replicasPerGroup: 3, replication: { mode: 'Controller' }, storage: { size: '10Gi' }, config };
  const one = { enabled: true, replicas: 1 };
  const events = await up({ brokers, controllers: { replicas: 1 }, proxy: one, gateway: one, archive: { interval: '1s' } });
  const link = events.find(({ event }) => event === 'cluster_ready').console;
  const server = { link, origin: new URL(link).origin };
  const [api, viewer] = [await logIn(server), await openBrowser(server.origin)];
  await viewer.page.goto(link);
  await pendingAndFailing(api, viewer, await onAnyBroker(api, viewer));
  await failovers(api, viewer, events);
  await archive(api, viewer);
  await components(api);
}

module.exports = { onApache, onGantry, shows };
