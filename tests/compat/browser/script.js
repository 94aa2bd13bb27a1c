// The console as a script uses it: a cookie, forms and JSON.
const assert = require('node:assert/strict');

const JSON_ONLY = { accept: 'application/json' };

function post(url, form, headers) {
  return fetch(url, { method: 'POST', body: new URLSearchParams(form), redirect: 'manual', headers: { ...JSON_ONLY, ...headers } });
}

async function logIn({ origin, link }, form = new URL(link).searchParams) {
  const answer = await post(`${origin}/login`, form);
  assert.equal(answer.status, 303, await answer.text());
  assert.match(answer.headers.get('set-cookie'), /HttpOnly; SameSite=Strict/);
  const [cookie] = answer.headers.get('set-cookie').split(';');
  const api = {
    fetch: (path, headers) => fetch(origin + path, { headers: { cookie, ...headers } }),
    post: (path, fields, headers) => post(origin + path, fields, { cookie, ...headers }),
    async get(path, status = 200) {
      const page = await api.fetch(path, JSON_ONLY);
      const json = await page.json();
      assert.equal(page.status, status, `${path}: ${json.error}`);
      return json;
    },
    async preview(fields) {
      const made = await api.post('/changes', fields);
      assert.equal(made.status, 303, await made.text());
      return made.headers.get('location');
    },
    async confirm(path) {
      await api.post(path);
      for (;;) {
        const { running, outcomes } = await api.get(path);
        if (!running) return outcomes;
        await new Promise((resolve) => setTimeout(resolve, 200));
      }
    },
    async change(fields) {
      const outcomes = await api.confirm(await api.preview(fields));
      assert(outcomes.length && outcomes.every(({ state }) => state === 'done'), JSON.stringify(outcomes));
    },
    async refuses(fields, words) {
      assert.match(await (await api.post('/changes', fields)).text(), words);
    },
  };
  return api;
}

module.exports = { logIn, post };
