// The page's language, and numbers and times in it.
import * as en from './en.js';
import * as fr from './fr.js';
import * as portal from './portal.js';

const LANGUAGES = { fr, en };
const CHOSEN = 'preau-language';
const MINUTE_S = 60;
const HOUR_S = 3_600;
// The cluster's largest number of slots means that there is no limit.
const NO_LIMIT = 1_000_000_000_000;

// The texts in the page's language.
export let t;
export let language;
// In the demo, time passes faster. Durations are shown in simulated time.
let speed = 1;
// Whether the cluster serves a single portal.
export let isOnePortal = false;

export const names = () => Object.entries(LANGUAGES).map(([tag, { name }]) => [tag, name]);

export function choose(tag) {
  const wanted = [tag, localStorage.getItem(CHOSEN), ...navigator.languages.map((tag) => tag.slice(0, 2)), 'fr'];
  language = wanted.find((tag) => Object.hasOwn(LANGUAGES, tag ?? ''));
  if (tag) localStorage.setItem(CHOSEN, tag);
  document.documentElement.lang = language;
  const f = formats(LANGUAGES[language].locale);
  t = { ...LANGUAGES[language].texts(f), ...(isOnePortal && portal[language](f)) };
}

export function setOnePortal(is) {
  if (is === isOnePortal) return;
  isOnePortal = is;
  choose();
}

export function setSpeed(times) {
  speed = times;
}

function formats(locale) {
  const number = new Intl.NumberFormat(locale);
  const compact = new Intl.NumberFormat(locale, { notation: 'compact', maximumSignificantDigits: 2 });
  const percent = new Intl.NumberFormat(locale, { style: 'percent' });
  const time = new Intl.DateTimeFormat(locale, { hour: '2-digit', minute: '2-digit', hour12: false });
  const plural = new Intl.PluralRules(locale);
  const list = new Intl.ListFormat(locale, { type: 'conjunction' });
  const unit = (value, unit, unitDisplay) =>
    new Intl.NumberFormat(locale, { style: 'unit', unit, unitDisplay, maximumFractionDigits: 1 }).format(value);
  const span = (seconds, display) => {
    const shown = Math.max(1, Math.round(seconds));
    if (shown < MINUTE_S) return unit(shown, 'second', display);
    if (shown < 2 * HOUR_S) return unit(Math.floor(shown / MINUTE_S), 'minute', display);
    return unit(Math.round(shown / HOUR_S * 2) / 2, 'hour', display);
  };
  return {
    number: (value) => number.format(value),
    // Exact up to four digits: `1,240`, `12K`.
    compact: (value) => (value < 10_000 ? number : compact).format(value),
    hasLimit: (slots) => slots !== null && slots < NO_LIMIT,
    percent: (part) => percent.format(part),
    time: (date) => time.format(date),
    // With seconds, and with the date if it is not today.
    moment: (unixMs) => new Date(unixMs).toLocaleString(locale, {
      timeStyle: 'medium', dateStyle: new Date(unixMs).toDateString() === new Date().toDateString() ? undefined : 'short',
    }),
    // The demo doesn't speed up leases, so their ends have no place on its clock.
    deadline: (unixS, words) => (speed === 1 ? words + time.format(unixS * 1000) : ''),
    date: (iso) => new Date(iso).toLocaleDateString(locale, { dateStyle: 'long', timeZone: 'UTC' }),
    list: (items) => list.format(items),
    // A number with its noun: `count(2, 'person', 'people')`.
    count: (value, one, other) => `${number.format(value)} ${plural.select(value) === 'one' ? one : other}`,
    long: (seconds) => span(seconds * speed, 'long'),
    short: (seconds) => span(seconds * speed, 'short'),
    // `6–11 minutes`.
    range: (from, to) => new Intl.NumberFormat(locale, { style: 'unit', unit: 'minute', unitDisplay: 'long', maximumFractionDigits: 0 })
      .formatRange(Math.ceil(from * speed / MINUTE_S), Math.ceil(to * speed / MINUTE_S)),
    // Of the cluster itself, which the demo doesn't speed up.
    real: (seconds) => span(seconds, 'long'),
    megabytes: (bytes) => unit(bytes / 1e6, 'megabyte', 'short'),
  };
}
