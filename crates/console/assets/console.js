// Keeps a live page up to date, and three conveniences. Every page works without this file.
'use strict';

const REFRESH_MS = 5000;
const LOADING_REFRESH_MS = 400;
const live = document.getElementById('live');
let paused = false;

// Changes only what differs, so that focus, selection, scrolling and typed text stay.
function morph(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeName !== fresh.nodeName || old.nodeType !== Node.ELEMENT_NODE) return old.replaceWith(fresh);
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const [olds, freshes] = [[...old.childNodes], [...fresh.childNodes]];
  freshes.forEach((child, index) => (olds[index] ? morph(olds[index], child) : old.append(child)));
  olds.slice(freshes.length).forEach((child) => child.remove());
}

// The button has the label of each state as an attribute, in the page's language.
function say(state) {
  live.dataset.state = state;
  if (live.textContent !== live.dataset[state]) live.textContent = live.dataset[state];
}

async function refresh() {
  const late = setTimeout(() => say('waiting'), REFRESH_MS);
  try {
    const answer = await fetch(location.href);
    if (answer.redirected) return location.assign(answer.url);
    if (!answer.ok) return say('stale');
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    if (paused) return;
    showLocalTimes(page);
    morph(document.querySelector('main'), page.querySelector('main'));
    say('live');
  } catch {
    say('stale');
  } finally {
    clearTimeout(late);
  }
}

const nextRefresh = () => (document.querySelector('[aria-busy]') ? LOADING_REFRESH_MS : REFRESH_MS);

async function tick() {
  // A hidden tab is no viewer, and costs the brokers nothing.
  if (!paused && !document.hidden) await refresh();
  setTimeout(tick, nextRefresh());
}

if (live) {
  live.hidden = false;
  say('live');
  setTimeout(tick, nextRefresh());
  live.addEventListener('click', () => {
    paused = !paused;
    if (paused) say('paused');
    else refresh();
  });
  document.addEventListener('visibilitychange', () => paused || document.hidden || refresh());
}

document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.matches('input, textarea, select')) return;
  event.preventDefault();
  document.getElementById('search')?.focus();
});

document.getElementById('back')?.addEventListener('click', (event) => {
  if (!document.referrer) return;
  event.preventDefault();
  history.back();
});

const toggle = document.getElementById('toggle');
toggle?.removeAttribute('hidden');
toggle?.addEventListener('click', () => {
  const boxes = [...toggle.form.querySelectorAll('[type=checkbox]:enabled')];
  const checked = !boxes.some((box) => box.checked);
  for (const box of boxes) box.checked = checked;
});
