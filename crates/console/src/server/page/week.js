// @ts-check
// What the calendar will do in the coming week, in each region's own time.
import { create, each, get, say, set } from './dom.js';
import { named } from './map.js';
import { isOnePortal, language, t } from './texts/index.js';

/**
 * @typedef {{ time: string, action: string, class: ?string, capacity: ?number, host?: string }} Change
 * @typedef {{ date: string, changes: Change[] }} Day
 * @typedef {{ regions: string[], zone: string, days: Day[] }} Week
 */

/**
 * Shows the week of one region, or of all. Regions with the same week share a table.
 * @param {{ weeks: Week[] } | undefined} pool
 * @param {string | undefined} region
 */
export function showWeek(pool, region) {
  const weeks = (pool?.weeks ?? [])
    .map((week) => ({ ...week, regions: week.regions.filter((it) => !region || it === region) }))
    .filter(({ regions }) => regions.length);
  set(get('week'), 'hidden', !weeks.length && !isOnePortal);
  say(get('no-hours'), weeks.length ? '' : t.noHours);
  say(get('week-title'), t.week);
  const make = () => create('table', {}, create('caption'), create('tbody'));
  each(get('weeks'), weeks, (/** @type {Week} */ week) => week.regions[0], make, showDays);
}

/** @type {(table: HTMLTableElement, week: Week) => void} */
function showDays(table, { regions, zone, days }) {
  say(table.caption, t.inZone(t.f.list(regions.map(named)), zone));
  const make = () => create('tr', {}, create('th', { scope: 'row' }), create('td'));
  each(table.tBodies[0], days, (/** @type {Day} */ day) => day.date, make, showDay);
}

/** @type {(row: HTMLTableRowElement, day: Day) => void} */
function showDay({ cells }, { date, changes }) {
  // The date is the region's own, so the browser's time zone must not shift it.
  say(cells[0], new Date(date).toLocaleDateString(language, {
    weekday: 'short', day: 'numeric', month: 'short', timeZone: 'UTC',
  }));
  say(cells[1], changes.map(changeText).join('\n') || t.noChange);
}

/** @type {(change: Change) => string} */
function changeText({ time, action, class: group, capacity, host }) {
  const what = [time, t.weekActions[action]];
  if (capacity !== null) what.push(t.f.number(capacity));
  if (group) what.push(`(${t.className(group)})`);
  if (host) what.push(`(${t.hostName(host)})`);
  return what.join(' ');
}
