// @ts-check
// The lessons and other bookings of the coming week, with a filter by name.
import { ageText, markStale } from './age.js';
import { create, each, get, say, set } from './dom.js';
import { named } from './map.js';
import { call } from './server.js';
import { language, t } from './texts/index.js';

/**
 * @typedef {{ region: string, zone: string, name: string, begins_unix_s: number, seats: number }} Lesson
 * @typedef {{ first: Lesson[], count: number, query?: string, madeMs: number }} Coming
 */

// A country has a hundred thousand, and they seldom change.
const READ_EVERY_MS = 30_000;
const TYPING_MS = 250;

const field = /** @type {HTMLInputElement} */ (get('lesson-name'));
let place = { pool: '', region: '' };
let asked = { query: '', atMs: 0 };
/** @type {Coming} */
let coming = { first: [], count: 0, madeMs: 0 };
let isCurrent = true;
let hasFailed = false;
let typing = 0;

field.addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(read, TYPING_MS);
});

/** @type {(pool: string, region: string | undefined, nodesAnswer: boolean) => void} */
export function showLessons(pool, region, nodesAnswer) {
  place = { pool, region: region ?? '' };
  // After an outage, the list is read at once.
  if (nodesAnswer && !isCurrent) asked.atMs = 0;
  isCurrent = nodesAnswer;
  read();
  draw();
}

async function read() {
  const given = Object.entries({ ...place, name: field.value }).filter(([, value]) => value);
  const query = new URLSearchParams(given).toString();
  if (query === asked.query && Date.now() - asked.atMs < READ_EVERY_MS) return;
  asked = { query, atMs: Date.now() };
  const answer = await call(`lessons?${query}`).catch(() => null);
  if (query !== asked.query) return;
  hasFailed = !answer;
  if (answer) coming = { ...answer, query };
  draw();
}

function draw() {
  // The list of another region or filter must not stand in for this one.
  const isUnknown = hasFailed && coming.query !== asked.query;
  const { first, count } = isUnknown ? { first: [], count: 0 } : coming;
  const isStale = count > 0 && (hasFailed || !isCurrent);
  set(get('booked'), 'hidden', !coming.count && !field.value);
  markStale('booked', isStale ? ageText(coming.madeMs, Date.now()) : '');
  say(get('lessons-title'), t.lessons);
  say(get('lesson-label'), t.lessonFilter);
  say(get('lessons-count'), isUnknown ? t.lessonsUnknown : t.lessonCount(first.length, count));
  const table = /** @type {HTMLTableElement} */ (get('lessons'));
  set(table, 'hidden', !count);
  [...table.rows[0].cells].forEach((cell, at) => say(cell, t.lessonColumns[at]));
  const make = () => create('tr', {}, create('td'), create('th', { scope: 'row' }), create('td'), create('td'));
  const key = (/** @type {Lesson} */ it) => `${it.begins_unix_s} ${it.region} ${it.name}`;
  each(table.tBodies[0], first, key, make, showLesson);
}

/** @type {(row: HTMLTableRowElement, lesson: Lesson) => void} */
function showLesson({ cells }, { begins_unix_s: beginsS, zone, name, region, seats }) {
  const begins = new Date(beginsS * 1000).toLocaleString(language, {
    weekday: 'short', day: 'numeric', month: 'short', hour: 'numeric', minute: '2-digit',
    hour12: false, timeZone: zone || 'Europe/Paris',
  });
  [begins, name, named(region), t.f.number(seats)].forEach((text, at) => say(cells[at], text));
}
