// A person at a browser: clicks are counted, and everything that the browser complains of is kept.
const assert = require('node:assert/strict');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const { DEADLINE_MS, defer, step } = require('./processes');

const HOSTILE = '"\'></pre></title><img/src=/x><b/id=injected>&lt;';
const LAPTOP = { width: 1280, height: 800 };

async function openBrowser(origin, options) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ['--disable-gpu', '--disable-lcd-text', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    handleSIGINT: false,
  });
  defer(() => browser.close());
  const context = await browser.newContext({ viewport: LAPTOP, baseURL: origin, ...options });
  context.setDefaultTimeout(DEADLINE_MS);
  const page = await context.newPage();
  const complaints = [];
  page.on('console', (line) => line.type() === 'error' && complaints.push(`${page.url()}: ${line.text()}`));
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('request', (request) => request.url().startsWith(`${origin}/`) || complaints.push(request.url()));
  const leave = (act) => Promise.all([page.waitForEvent('load'), act()]);
  let clicks = 0;

  const viewer = {
    page,
    complaints,
    enter: () => leave(() => page.keyboard.press('Enter')),
    type: (label, text) => page.getByLabel(label, { exact: true }).fill(text),
    async click(name) {
      clicks += 1;
      await leave(() => page.locator('a, button').filter({ hasText: name }).first().click());
    },
    async tabTo(words) {
      for (let presses = 0; presses < 50; presses += 1) {
        await page.keyboard.press('Tab');
        if (await page.evaluate((text) => (document.activeElement.labels?.[0] ?? document.activeElement).innerText === text, words)) return;
      }
      assert.fail(`the keyboard does not reach ${words}`);
    },
    // Waits, because a live page may show it with its next update.
    async sees(words) {
      await page.locator('main').filter({ hasText: words }).waitFor().catch(async () => {
        assert.fail(`${words} is not on ${page.url()}:\n${await page.innerText('body')}`);
      });
      assert.equal(await page.locator('#injected').count(), 0, `markup got into ${page.url()}`);
      assert.deepEqual(complaints, []);
    },
    // A daily task begins on the first page.
    task: (name, act) =>
      step(name, async () => {
        await page.goto('/');
        clicks = 0;
        await act();
        assert(clicks <= 3, `${name} took ${clicks} clicks`);
      }),
    // Checks accessibility in both colour schemes, and that the page fits each width.
    async inspect(name) {
      await page.evaluate(axe.source);
      for (const [colorScheme, rules] of [['dark', { runOnly: ['color-contrast'] }], ['light', {}]]) {
        await page.emulateMedia({ colorScheme });
        const findings = await page.evaluate(async (options) => {
          const { violations } = await window.axe.run({ ...options, preload: false, resultTypes: ['violations'] });
          return violations.filter(({ impact }) => /serious|critical/.test(impact)).map(({ id, nodes }) => `${id}: ${nodes[0].html}`);
        }, rules);
        assert.deepEqual(findings, [], `${name}, ${colorScheme}`);
        for (const width of colorScheme === 'light' || process.env.PICTURES ? [390, 820, LAPTOP.width] : []) {
          await page.setViewportSize({ ...LAPTOP, width });
          assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is wider than ${width}`);
          if (process.env.PICTURES) await picture(`${process.env.PICTURES}/${name}-${width}-${colorScheme}.png`);
        }
      }
      await viewer.sees('');
    },
  };
  // Hiding the caret takes an inline style, which the console's policy forbids.
  const picture = (path) => page.screenshot({ path, fullPage: true, caret: 'initial' });
  return viewer;
}

module.exports = { HOSTILE, openBrowser };
