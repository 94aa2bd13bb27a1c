// Keeps a live page up to date, shows times in the browser's time zone, and adds three conveniences.
// Every page works without this file.
'use strict';

const REFRESH_MS = 5000;
const TIME_FIELD = 'input[type=datetime-local]';
const live = document.getElementById('live');
let paused = false;

/**
 * Returns the browser's offset from UTC at a time, such as `+08:00`. Daylight saving time makes it depend on the date.
 * @param {Date} date
 * @returns {string}
 */
function offsetAt(date) {
  const minutes = -date.getTimezoneOffset();
  return (minutes < 0 ? '-' : '+') + new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
}

/** @type {(date: Date) => string} */
const zoneAt = (date) => `UTC${offsetAt(date).replace(/(?<=[+-])0|:00$/g, '')}`.replace(/\+0$/, '');
/** @type {(date: Date) => string} */
const clockAt = (date) => new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, -1);

/**
 * Shows in the label of a time field the zone in which its value is understood.
 * @param {HTMLInputElement} field
 * @param {string} value
 */
function showZone(field, value) {
  field.closest('label').querySelector('.zone').textContent = zoneAt(value ? new Date(value) : new Date());
}

/**
 * Converts the times of a page from UTC, in which the server writes them, to the browser's time zone.
 * @param {Document} page
 */
function showLocalTimes(page) {
  for (const zone of page.querySelectorAll('.zone')) zone.textContent = zoneAt(new Date());
  for (const time of page.querySelectorAll('time')) {
    const date = new Date(time.dateTime);
    if (Number.isNaN(date.getTime())) continue;
    const [clock, zone] = [clockAt(date).replace('T', ' '), zoneAt(date)];
    if (time.title) time.title = `${clock} ${zone}`;
    else [time.firstChild.textContent, time.lastChild.textContent] = [clock, zone];
  }
  for (const field of page.querySelectorAll(TIME_FIELD)) {
    if (field.defaultValue) {
      const date = new Date(`${field.defaultValue}Z`);
      field.defaultValue = clockAt(date);
      field.dataset.offset = offsetAt(date);
    }
    // A refresh keeps what is being typed, so the label must follow that value.
    showZone(field, document.querySelector(`${TIME_FIELD}[name="${field.name}"]`)?.value ?? '');
  }
}

showLocalTimes(document);
document.addEventListener('input', ({ target }) => target.matches(TIME_FIELD) && showZone(target, target.value));
// The server reads a time without an offset as UTC.
document.addEventListener('formdata', ({ target: form, formData }) => {
  for (const { name, value, defaultValue, dataset } of form.querySelectorAll(TIME_FIELD)) {
    if (!value) continue;
    // When daylight saving time ends, one hour occurs twice. A value that was not edited keeps its offset.
    const isUnchanged = new Date(value).getTime() === new Date(defaultValue).getTime();
    formData.set(name, value + (isUnchanged ? dataset.offset : offsetAt(new Date(value))));
  }
});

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

async function tick() {
  // A hidden tab is no viewer, and costs the brokers nothing.
  if (!paused && !document.hidden) await refresh();
  setTimeout(tick, REFRESH_MS);
}

if (live) {
  live.hidden = false;
  say('live');
  setTimeout(tick, REFRESH_MS);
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
