// Runs the suites that are named, and ends whatever they started.
const { cleanUp } = require('./processes');

const SUITES = {
  scripted: () => require('./scripted')(),
  gantry: () => require('./tasks').onGantry(),
  apache: () => require('./tasks').onApache(),
  operations: () => require('./operations').onGantry(),
  users: () => require('./users')(),
  content: () => require('./content')(),
  incident: () => require('./incident')(),
  pictures: () => require('./pictures')(),
  bars: () => require('./bars')(),
};
const SUITE_WITHIN_MS = 15 * 60_000;

function fail(error) {
  console.error(error);
  // Again on one line, for logs of which only the end is shown.
  console.error(String(error).replace(/\s+/g, ' '));
  cleanUp().finally(() => process.exit(1));
}

async function main() {
  for (const name of process.argv.slice(2)) {
    if (!SUITES[name]) throw new Error(`there is no suite ${name}; there are: ${Object.keys(SUITES)}`);
    const deadline = setTimeout(fail, SUITE_WITHIN_MS, `${name} hangs`);
    console.time(name);
    await SUITES[name]();
    await cleanUp();
    console.timeEnd(name);
    clearTimeout(deadline);
  }
  process.exit(0);
}

for (const event of ['SIGINT', 'SIGTERM', 'uncaughtException']) process.on(event, fail);
main().catch(fail);
