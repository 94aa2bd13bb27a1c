// Just enough of RocketMQ's protocol to play an application, or a cluster.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { DEADLINE_MS, defer } = require('./processes');

// The default of Apache's Java client.
const HEARTBEAT_INTERVAL_MS = 30_000;

function write(socket, header, body = '') {
  const head = Buffer.from(JSON.stringify({ language: 'JAVA', version: 475, flag: 0, ...header }));
  const content = Buffer.from(typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body));
  const lengths = Buffer.alloc(8);
  lengths.writeUInt32BE(4 + head.length + content.length);
  lengths.writeUInt32BE(head.length, 4);
  socket.write(Buffer.concat([lengths, head, content]));
}

function onFrames(socket, take) {
  let input = Buffer.alloc(0);
  // A peer that is killed resets the connection.
  socket.on('error', () => {});
  socket.setNoDelay().on('data', (more) => {
    input = Buffer.concat([input, more]);
    while (input.length >= 8 && input.length >= 4 + input.readUInt32BE()) {
      const [head, end] = [input.subarray(8, 8 + input.readUIntBE(5, 3)), 4 + input.readUInt32BE()];
      const header = input[4] ? { code: head.readInt16BE(), opaque: head.readInt32BE(5), flag: head.readInt32BE(9) } : JSON.parse(head);
      take({ ...header, body: input.subarray(8 + head.length, end) });
      input = input.subarray(end);
    }
  });
}

// Returns a function that sends a request and demands success. `runningInfo` is what a consumer says of itself.
function connect(address, runningInfo) {
  const [host, port] = address.split(':');
  let socket;
  let opaque = 0;
  const open = () => {
    const opened = net.connect(port, host);
    defer(() => opened.destroy());
    onFrames(opened, (frame) => {
      if (frame.flag & 1) opened.emit(`response ${frame.opaque}`, frame);
      else if (frame.code === 307) write(opened, { code: 0, flag: 1, opaque: frame.opaque }, runningInfo);
    });
    return opened;
  };
  return async (code, fields, body) => {
    const extFields = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]));
    if (!socket?.writable) socket = open();
    opaque += 1;
    write(socket, { code, extFields, opaque }, body);
    const [answer] = await once(socket, `response ${opaque}`, { signal: AbortSignal.timeout(DEADLINE_MS) }).catch((cause) => {
      throw new Error(`request ${code} got no response from ${address}: ${cause.cause ?? cause}`);
    });
    assert.equal(answer.code, 0, `request ${code}: ${answer.remark}`);
    return answer.extFields;
  };
}

// Sends heartbeats until the suite ends. Two minutes after a client's last heartbeat a broker closes its connection,
// which unregisters every other client on that connection too.
async function keepRegistered(brokers, client) {
  const heartbeat = () => Promise.all(brokers.map((broker) => broker(34, {}, client)));
  await heartbeat();
  // A step may suspend a broker on purpose, so a failure is only logged.
  const timer = setInterval(() => heartbeat().catch(console.log), HEARTBEAT_INTERVAL_MS);
  defer(() => clearInterval(timer));
}

// Starts a server whose `answers` are bodies by request code. A number refuses with that code, and null hangs up.
async function serve(answers) {
  const asked = [];
  const server = net.createServer((socket) =>
    onFrames(socket, ({ code, opaque }) => {
      asked.push(code);
      const answer = code in answers ? answers[code] : 3;
      if (answer === null) socket.destroy();
      else if (typeof answer === 'number') write(socket, { code: answer, flag: 1, opaque, remark: answers.remark });
      else write(socket, { code: 0, flag: 1, opaque }, answer);
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  defer(() => server.close());
  return { address: `127.0.0.1:${server.address().port}`, asked, answers };
}

module.exports = { connect, keepRegistered, serve };
