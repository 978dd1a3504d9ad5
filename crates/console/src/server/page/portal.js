// @ts-check
// The figures of a lone portal, in place of the map: who is in, who waits, and how it answers.
import { create, each, get, say, set } from './dom.js';
import { longestWait, waiting } from './map.js';
import { t } from './texts/index.js';

/**
 * @typedef {{ answers: number, slow: number }} Answers
 * @typedef {{ in_use: number, ceiling: ?number, portal: Answers & { limit: ?number } }} Region
 * @typedef {{ capacity: number, regions: Region[] }} Pool
 * @typedef {{ sessions: number, peak: number, would_wait: number, observed_s: number }} Counts
 * @typedef {Answers & Counts & { suggested_capacity: ?number, was_slow: boolean }} Observer
 * @typedef {[title: string, figure: string, note: string, level?: string]} Card
 */

// A quiet school has seconds without a request. Its last answers still count for this time.
const KEPT_MS = 300_000;
// The portal is slow from this part of slow answers on.
const SLOW_PART = 0.2;

let seen = { answers: 0, slow: 0, at: 0 };

/**
 * Shows the figures of a pool's only region, or those of the gate that observes it.
 * @param {Pool} pool
 * @param {Observer | undefined} observer
 * @param {boolean} fails whether the portal is down
 * @param {boolean} isCurrent whether the figures are those of now
 */
export function showPortal({ capacity, regions: [region] }, observer, fails, isCurrent) {
  const most = Math.min(capacity, region.ceiling ?? capacity);
  const cards = observer ? observed(observer) : enforced(region, most);
  if (isCurrent) cards.push(fails ? t.cards.down : speed(observer ?? region.portal));
  const make = () => create('div', {}, create('dt'), create('dd'), create('dd'));
  say(get('portal-title'), isCurrent ? t.cards.title : t.cards.lastTitle);
  each(get('cards'), cards, (/** @type {Card} */ [title]) => title, make, showCard);
}

/** @type {(element: HTMLElement, card: Card) => void} */
function showCard(element, [title, figure, note, level]) {
  [title, figure, note].forEach((text, at) => say(element.children[at], text));
  set(element, 'class', level);
}

/** @type {(region: Region, most: number) => Card[]} */
const enforced = (region, most) => [
  t.cards.inside(region.in_use, Math.min(most, region.portal.limit ?? most)),
  waiting(region) ? t.cards.waiting(waiting(region), longestWait(region)) : t.cards.noQueue,
];

/** @type {(observer: Observer) => Card[]} */
const observed = (observer) => [
  t.cards.observed(observer), t.cards.wouldWait(observer.would_wait), t.cards.suggested(observer),
];

/** @type {(latest: Answers) => Card} */
function speed({ answers, slow }) {
  if (answers) seen = { answers, slow, at: Date.now() };
  if (Date.now() - seen.at > KEPT_MS) return t.cards.unknown;
  const part = seen.slow / seen.answers;
  return part < SLOW_PART ? t.cards.fast : t.cards.slow(part);
}
