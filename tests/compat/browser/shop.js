// An application to look at. Of the groups that read `orders`, billing is online and has read all, shipping is
// offline and has read nothing, and fraud-check has given up three messages.
const { randomBytes } = require('node:crypto');
const { eventually } = require('./processes');
const { connect, keepRegistered } = require('./wire');

const ORDERS = 150;
const QUEUES = [0, 1];

async function openShop(api) {
  const { brokers } = await api.get('/brokers');
  const rows = brokers.filter(({ id }) => id === 0);
  const subscriptions = [{ topic: 'orders', subString: '*', expressionType: 'TAG', subVersion: 1 }];
  const held = rows.flatMap(({ group }) => QUEUES.map((queueId) => `${JSON.stringify({ brokerName: group, queueId, topic: 'orders' })}:{}`));
  const masters = rows.map(({ address }) => connect(address, `{"mqTable":{${held}},"subscriptionSet":${JSON.stringify(subscriptions)}}`));
  let turn = 0;

  async function send(topic, key, body, more) {
    const [master, queueId] = [masters[(turn >> 1) % masters.length], turn++ % 2];
    const id = randomBytes(16).toString('hex').toUpperCase();
    const properties = Object.entries({ UNIQ_KEY: id, KEYS: key, TAGS: 'paid', ...more }).map((pair) => pair.join('\x01')).join('\x02');
    const sent = await master(310, { a: 'checkout', b: topic, c: 'TBW102', d: 2, e: queueId, f: 0, g: Date.now(), h: 0, i: properties }, body);
    return { id, master, ...sent };
  }

  // One after the other: of a group's first two commits at once, Apache's broker can lose one.
  async function eachQueue(act) {
    const answers = [];
    for (const master of masters) for (const queueId of QUEUES) answers.push(await act(master, { topic: 'orders', queueId }));
    return answers;
  }
  const sum = async (code, fields) => (await eachQueue((master, queue) => master(code, { ...queue, ...fields }))).reduce((all, { offset }) => all + Number(offset), 0);
  const consumerDataSet = [{ groupName: 'billing', consumeType: 'CONSUME_PASSIVELY', messageModel: 'CLUSTERING', consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET', subscriptionDataSet: subscriptions }];

  const orders = [];
  for (let order = 0; order < ORDERS; order += 1) {
    orders.push(await send('orders', `order-${order}`, { order, total: `${19 + order}.90`, currency: 'EUR', items: ['tea', 'kettle'] }));
  }
  for (const consumerGroup of ['billing', 'shipping', 'fraud-check']) {
    for (const master of masters) await master(200, {}, { groupName: consumerGroup });
    await eachQueue(async (master, queue) => {
      const commitOffset = consumerGroup === 'shipping' ? 0 : 1 + Number(orders.findLast((sent) => sent.master === master && Number(sent.queueId) === queue.queueId).queueOffset);
      // Without a delivery, the broker would not report the messages as consumed.
      const pull = { ...queue, consumerGroup, maxMsgNums: 32, sysFlag: 4, commitOffset: 0, suspendTimeoutMillis: 0, subscription: '*', subVersion: 0 };
      for (let next = 0; next < commitOffset; ) {
        next = Number((await eventually(() => master(11, { ...pull, queueOffset: next }))).nextBeginOffset);
      }
      await master(15, { ...queue, consumerGroup, commitOffset });
    });
  }
  for (const { master, msgId, id } of orders.slice(41, 44)) {
    await master(36, { group: 'fraud-check', offset: parseInt(msgId.slice(16), 16), delayLevel: -1, originMsgId: id, originTopic: 'orders', maxReconsumeTimes: 16 });
  }
  await keepRegistered(masters, { clientID: 'billing-0@1', consumerDataSet, producerDataSet: [{ groupName: 'checkout' }] });
  return { orders, send, stored: () => sum(30), consumed: (consumerGroup) => sum(14, { consumerGroup }) };
}

module.exports = { ORDERS, openShop };
