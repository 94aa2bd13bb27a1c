// Clusters and consoles for one suite, and waiting for them.
const { execFile, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const exec = require('node:util').promisify(execFile);

const OFFSET = Number(process.env.PORT_OFFSET ?? 9000);
const DEADLINE_MS = 120_000;
const NAME_SERVER = `127.0.0.1:${9876 + OFFSET}`;
const deferred = [];
const defer = (end) => deferred.push(end);

async function cleanUp() {
  while (deferred.length) await Promise.resolve().then(deferred.pop()).catch(console.error);
}

// Repeats a check until it does not throw.
async function eventually(check) {
  for (const end = Date.now() + DEADLINE_MS; ; await sleep(200)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

async function step(name, check) {
  await check();
  console.log(`ok  ${name} (at ${Math.round(process.uptime())} s)`);
}

function folder(files = {}) {
  const made = fs.mkdtempSync(path.join(os.tmpdir(), 'gantry-browser-'));
  defer(() => fs.rmSync(made, { recursive: true }));
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(made, name), text);
  return made;
}

const gantry = (...args) => exec(process.env.GANTRY_BIN, args, { timeout: DEADLINE_MS });

// Starts the command and waits until it has printed `ready`.
function start(args, ready) {
  const child = spawn(process.env.GANTRY_BIN, args);
  const ended = once(child, 'exit');
  defer(() => child.kill() && ended);
  const running = { pid: child.pid, out: '', log: '' };
  return new Promise((resolve, reject) => {
    child.stderr.on('data', (text) => (running.log += text));
    child.stdout.on('data', (text) => ready.test((running.out += text)) && resolve(running));
    ended.then(() => reject(new Error(`gantry ${args[0]} ended: ${running.out}${running.log}`)), reject);
  });
}

async function startConsole(nameServer, ...args) {
  const running = await start(['console', '-n', nameServer, '--listen', '127.0.0.1:0', ...args], /\n/);
  const [link] = running.out.match(/http\S+/);
  return Object.assign(running, { link, origin: new URL(link).origin });
}

// Returns the events of `gantry up` until the cluster was ready.
async function up({ groups = 1, replicasPerGroup = 1, ...spec }, ...args) {
  const config = { mappedFileSizeCommitLog: '64MiB' };
  const brokers = { groups, replicasPerGroup, replication: { mode: 'Async' }, storage: { size: '10Gi' }, config };
  const manifest = {
    apiVersion: 'gantry.rs/v1',
    kind: 'RocketMQCluster',
    metadata: { name: 'shop' },
    spec: { version: '0.3.0', nameServers: { replicas: 1 }, brokers, ...spec },
  };
  const file = `${folder({ 'shop.yaml': JSON.stringify(manifest) })}/shop.yaml`;
  const { out } = await start(['up', file, '--output', 'json', '--port-offset', OFFSET, ...args], /cluster_ready.*\n/);
  return out.split('\n').slice(0, -1).map((line) => JSON.parse(line));
}

async function upApache() {
  const env = {
    ...process.env,
    WORK: folder(),
    NS_PORT: 9876 + OFFSET,
    BROKER_PORT: 10911 + OFFSET,
    HEAP: '512m',
    JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1',
    EXTRA: 'mappedFileSizeCommitLog=67108864',
  };
  const cluster = (...args) => exec(`${__dirname}/../reference/cluster`, args, { env });
  defer(() => cluster('down'));
  await cluster('up', 'single-async');
  // An orderly stop would take ten seconds.
  defer(() => cluster('kill', 'broker0').then(() => cluster('kill', 'namesrv')));
}

module.exports = { DEADLINE_MS, NAME_SERVER, cleanUp, defer, eventually, folder, gantry, sleep, startConsole, step, up, upApache };
