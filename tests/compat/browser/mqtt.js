// MQTT sessions and retained messages, as Mosquitto's commands leave them.
const assert = require('node:assert/strict');
const exec = require('node:util').promisify(require('node:child_process').execFile);
const { DEADLINE_MS, eventually, step } = require('./processes');
const { HOSTILE } = require('./viewer');

/** @typedef {import('./content').Fixture} Fixture */

// One more than a page holds.
const NAMES = Array.from({ length: 51 }, (_, index) => `note-x/${100 + index}`);

/**
 * Runs `mosquitto_pub` or `mosquitto_sub` at QoS 1.
 * @param {'pub' | 'sub'} command
 * @param {string} gateway its address
 * @param {...string} args
 */
async function mosquitto(command, gateway, ...args) {
  await exec(`mosquitto_${command}`, ['-h', '127.0.0.1', '-p', gateway.split(':')[1], '-q', '1', ...args], { timeout: DEADLINE_MS });
}

/**
 * Leaves an offline session and a retained message, both with this name.
 * @param {string} gateway
 * @param {string} name
 */
async function leaveState(gateway, name) {
  await mosquitto('sub', gateway, '-c', '-E', '-i', name, '-t', 'note-commands/+');
  await mosquitto('pub', gateway, '-r', '-t', name, '-m', name);
}

/** @param {Fixture} fixture */
async function populate({ api, gateway, viewer }) {
  await step('the MQTT page says when there is no state, and counts it once there is', async () => {
    await viewer.page.goto('/mqtt');
    await viewer.sees('均没有 MQTT 状态');
    await Promise.all(NAMES.map((name) => leaveState(gateway, name)));
    await eventually(async () => {
      const { sessions, connected, retained, gateways } = await api.get('/mqtt');
      assert.deepEqual([sessions, connected, retained, gateways], [51, 0, 51, 1]);
    });
  });
}

/** @param {Fixture} fixture */
async function manage({ api, gateway, viewer }) {
  const { page, click, enter, inspect, sees, type } = viewer;
  const listed = async (query = '') => {
    const { session_list: sessions, retained_list: retained } = await api.get(`/mqtt${query}`);
    return [sessions.map((session) => session.client_id), retained.map(({ name }) => name)];
  };
  await step('MQTT sessions and retained messages are paged and filtered', async () => {
    await page.goto('/mqtt');
    await click('下一页').then(() => click('下一页'));
    assert.deepEqual(await listed(new URL(page.url()).search), [[NAMES[50]], [NAMES[50]]]);
    assert.deepEqual(await listed('?prefix=note-x/14&filter=%2B/107'), [NAMES.slice(40, 50), [NAMES[7]]]);
    assert.match((await api.get('/mqtt?filter=a%23', 400)).error, /"a#"; \+ and # must be whole levels/);
    await api.refuses({ do: 'delete-retained', filter: '' }, /must be whole levels/);
    assert.match((await api.get('/messages?topic=MQTT')).messages[0].mqtt_name, /^note-x\/1\d\d$/);
  });
  await step('a client ID, a topic name and a payload stay text, and are deleted exactly', async () => {
    const name = `note-y${HOSTILE}`;
    for (const each of [name, `${name} `]) await leaveState(gateway, each);
    const query = '?prefix=note-y&filter=%23&after_name=note-y';
    await eventually(async () => assert.deepEqual(await listed(query), [[name, `${name} `], [name, `${name} `]]));
    for (const [kind, text] of [['session', 'note-commands/+'], ['retained', '消息体']]) {
      await page.goto(`/mqtt${query}`);
      await sees(name);
      await page.goto(await page.locator(`a[href^="/mqtt/${kind}?"]`).last().getAttribute('href'));
      await sees(name).then(() => sees(text));
      await click('删除…').then(() => sees(name));
      await click('确认').then(() => sees('已删除'));
    }
    assert.deepEqual(await listed(query), [[name], [name]]);
    assert.equal(await (await api.fetch(`/mqtt/retained/body?name=${encodeURIComponent(name)}`)).text(), name);
  });
  await step('retained messages are deleted by filter, also those beyond the preview', async () => {
    await page.goto('/mqtt?prefix=note-y');
    await type('主题过滤器', 'note-x/#').then(enter);
    await inspect('mqtt');
    await click('删除全部匹配项').then(() => sees('此处仅列出一部分'));
    await click('确认').then(() => sees('已删除 51 条保留消息'));
    assert.equal((await api.get('/mqtt')).retained, 1);
  });
}

module.exports = { NAMES, manage, mosquitto, populate };
