// Shows times in the browser's time zone, and submits them with its offset. Without this file they are in UTC.
'use strict';

const TIME_FIELD = 'input[type=datetime-local]';

/**
 * Returns the browser's offset from UTC at a time, such as `+08:00`. Daylight saving time makes it depend on the date.
 * @param {Date} date
 * @returns {string}
 */
function offsetAt(date) {
  const minutes = -date.getTimezoneOffset();
  return (minutes < 0 ? '-' : '+') + new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
}

/** @type {(offset: string) => string} */
const zoneName = (offset) => `UTC${offset.replace(/([+-])0/, '$1').replace(':00', '')}`.replace(/\+0$/, '');
/** @type {(date: Date) => string} */
const clockAt = (date) => new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, -1);

/**
 * Returns the offset in which the value of a time field is understood.
 * @param {HTMLInputElement} field
 * @returns {string}
 */
function offsetOf({ value, defaultValue, dataset }) {
  const date = value ? new Date(value) : new Date();
  // When daylight saving time ends, one hour occurs twice. A value that was not edited keeps its offset.
  return date.getTime() === new Date(defaultValue).getTime() ? dataset.offset : offsetAt(date);
}

/**
 * Writes the zone into the label of a time field. A refresh keeps what is being typed, so the zone is always that of the
 * field on the screen.
 * @param {HTMLInputElement} field
 */
function showZone(field) {
  const shown = document.querySelector(`${TIME_FIELD}[name="${field.name}"]`) ?? field;
  field.closest('label').querySelector('.zone').textContent = zoneName(offsetOf(shown));
}

/**
 * Converts the times of a page from UTC, in which the server writes them, to the browser's time zone.
 * @param {Document} page
 */
function showLocalTimes(page) {
  for (const zone of page.querySelectorAll('.zone')) zone.textContent = zoneName(offsetAt(new Date()));
  for (const time of page.querySelectorAll('time')) {
    const date = new Date(time.dateTime);
    if (Number.isNaN(date.getTime())) continue;
    const [clock, zone] = [clockAt(date).replace('T', ' '), zoneName(offsetAt(date))];
    if (time.title) time.title = `${clock} ${zone}`;
    else [time.firstChild.textContent, time.lastChild.textContent] = [clock, zone];
  }
  for (const field of page.querySelectorAll(TIME_FIELD)) {
    if (field.defaultValue) {
      const date = new Date(`${field.defaultValue}Z`);
      field.defaultValue = clockAt(date);
      field.dataset.offset = offsetAt(date);
    }
    showZone(field);
  }
}

showLocalTimes(document);
document.addEventListener('input', ({ target }) => target.matches(TIME_FIELD) && showZone(target));
// The server reads a time without an offset as UTC.
document.addEventListener('formdata', ({ target: form, formData }) => {
  for (const field of form.querySelectorAll(TIME_FIELD)) if (field.value) formData.set(field.name, field.value + offsetOf(field));
});
