// Login as a user of a cluster that enforces rights: brokers decide what each viewer may see and do.
const assert = require('node:assert/strict');
const { mosquitto } = require('./mqtt');
const { NAME_SERVER, eventually, folder, startConsole, step, up } = require('./processes');
const { logIn, post } = require('./script');
const { openBrowser } = require('./viewer');

const ADMIN = { user: 'admin', password: 'secret-of-admin' };
const APP = { user: 'checkout', password: 'secret-of-checkout' };

module.exports = async () => {
  const secret = folder({ username: ADMIN.user, password: ADMIN.password });
  const events = await up({ acl: { enabled: true, superUserSecretRef: { name: 'admin' } }, gateway: { enabled: true, replicas: 1, config: { allowPlainPasswords: 'true' } } }, '--secret', `admin=${secret}`);
  const server = await startConsole(NAME_SERVER, '--login', 'users');
  const admin = await logIn(server, ADMIN);
  const { page, click, enter, inspect, sees, type } = await openBrowser(server.origin);
  const loginStatus = async (form) => (await post(`${server.origin}/login`, form)).status;

  await step('a super user creates a user and gives it a right', async () => {
    await page.goto('/access');
    await type('User', ADMIN.user);
    await type('Password', ADMIN.password).then(enter);
    await type('Name', APP.user);
    await type('Password', APP.password).then(enter);
    await click('Confirm').then(() => click('Continue'));
    await type('User', APP.user);
    await page.getByLabel('Get', { exact: true }).check();
    await type('Resource', 'Topic:orders').then(enter);
    await click('Confirm').then(() => click('Continue'));
    await sees(/checkoutTopic:ordersAllowGet/);
    await inspect('access');
    assert.doesNotMatch((await page.content()) + JSON.stringify(await admin.get('/access')) + server.log, /secret-of/);
  });
  const app = await logIn(server, APP);
  await step('a user gets what brokers allow, and no answer that was meant for another', async () => {
    for (const topic of ['orders', 'salaries']) await admin.change({ do: 'create-topic', topic });
    await eventually(() => admin.change({ do: 'send', topic: 'salaries', body: 'private', keys: 'k' }));
    const [{ path }] = (await admin.get('/messages?q=k&topic=salaries')).messages;
    for (const hidden of ['/topics/salaries', path]) await admin.get(hidden).then(() => app.get(hidden, 403));
    await app.get('/export?topic=salaries', 403);
    assert.deepEqual((await app.get('/messages?q=k&topic=salaries')).messages, []);
    assert.deepEqual([(await admin.get('/')).healthy, (await app.get('/')).healthy, (await app.get('/access')).users], [true, null, null]);
    assert.deepEqual((await app.confirm(await app.preview({ do: 'delete-topic', topic: 'orders' }))).map(({ state }) => state), ['failed']);
    await app.get('/topics/orders');
  });
  await step('a page says which permission its missing parts need', async () => {
    await admin.change({ do: 'create-group', group: 'billing' });
    await admin.change([...Object.entries({ do: 'grant', user: APP.user, resource: 'Group:billing' }), ['actions', 'Get'], ['actions', 'Sub']]);
    await admin.change([...Object.entries({ do: 'grant', user: APP.user, resource: 'Topic:orders' }), ['actions', 'Get'], ['actions', 'Sub']]);
    await admin.change({ do: 'send', topic: 'orders', body: 'public', keys: 'k' });
    const { path } = await eventually(async () => (await admin.get('/messages?q=k&topic=orders')).messages[0] ?? assert.fail());
    const [message, group, pending] = [await app.get(path), await eventually(() => app.get('/groups/billing')), await app.get('/pending')];
    assert.deepEqual([message.trace, group.rate, pending.transactions, pending.timers, (await app.get('/brokers')).components], Array(5).fill(null));
    assert.match(message.not_known.join(), /permission to read topic RMQ_SYS_TRACE_TOPIC/);
    for (const page of [group, pending]) assert.match(page.not_known.join(), /need the Get permission on the cluster/);
    assert.deepEqual((await app.confirm(await app.preview({ do: 'change-group', group: 'billing', retries: 1 }))).map(({ state }) => state), ['failed']);
  });
  await step('only a super user may ask the operator', async () => {
    await admin.change({ do: 'grant', user: APP.user, resource: 'Cluster:*', actions: 'Get' });
    await app.refuses({ do: 'restart' }, /only super users/);
    await admin.refuses({ do: 'restart' }, /not connected to an operator/);
  });
  await step('a right that is taken away ends in an open session', async () => {
    await admin.change({ do: 'revoke', user: APP.user, resource: 'Topic:orders' });
    await eventually(() => app.get('/topics/orders', 403));
  });
  await step('the rights that the manual names are enough for the overview and to browse', async () => {
    for (const [resource, ...actions] of [['Topic:*', 'Get', 'Sub'], ['Group:*', 'Get', 'List'], ['Group:TOOLS_CONSUMER', 'Get', 'Sub']]) {
      await admin.change([...Object.entries({ do: 'grant', user: APP.user, resource }), ...actions.map((action) => ['actions', action])]);
    }
    // A preview drops the answers that were shared.
    await app.preview({ do: 'create-topic', topic: 'other' });
    assert.deepEqual((await app.get('/')).not_known, []);
    assert.equal((await app.get('/messages?topic=salaries')).messages[0].excerpt, 'private');
  });
  await step('Get on the cluster shows MQTT sessions, but no retained message, and deletes nothing', async () => {
    await admin.change({ do: 'grant', user: APP.user, resource: 'Mqtt:home/#', actions: 'Pub' });
    const client = [events.find(({ event }) => event === 'cluster_ready').mqtt, '-u', APP.user, '-P', APP.password];
    await eventually(() => mosquitto('pub', ...client, '-c', '-i', 'lamp', '-r', '-t', 'home/lamp', '-m', 'private'));
    const [all, part] = [await admin.get('/mqtt'), await app.get('/mqtt')];
    assert.deepEqual([all.retained_list[0].excerpt, part.retained_list, part.session_list[0].client_id], ['private', null, 'lamp']);
    assert.match(part.not_known.join(), /need the Update permission on the cluster/);
    for (const path of ['/mqtt/retained', '/mqtt/retained/body']) await app.get(`${path}?name=home/lamp`, 403);
    const preview = await app.preview({ do: 'delete-mqtt-session', client_id: 'lamp', user: APP.user });
    assert.deepEqual((await app.confirm(preview)).map(({ state }) => state), ['failed']);
  });
  await step('a wrong password, a disabled user and a deleted one do not log in', async () => {
    assert.equal(await loginStatus({ ...ADMIN, password: 'wrong' }), 401);
    const changesNothing = async (form) => assert.equal((await admin.confirm(await admin.preview(form)))[0].detail, 'nothing to change');
    await changesNothing({ do: 'put-user', user: APP.user, status: 'enable' });
    await changesNothing({ do: 'grant', user: APP.user, resource: 'Cluster:*', actions: 'Get' });
    await changesNothing({ do: 'delete-user', user: 'chekout' });
    await admin.change({ do: 'put-user', user: APP.user, status: 'disable' });
    assert.equal(await loginStatus(APP), 401);
    await admin.change({ do: 'delete-user', user: APP.user });
    assert.equal(await loginStatus(APP), 401);
    assert(!(await admin.get('/access')).users.some(({ name }) => name === APP.user));
  });
};
