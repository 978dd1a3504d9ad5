// @ts-check
// The age of the page's figures, and the time that leases have left without the nodes.
import { create, get, say, set } from './dom.js';
import { t } from './texts/index.js';

/**
 * @typedef {{ commits: boolean, renewed_unix_ms: ?number, lease_ms: ?number }} Picture
 */

/**
 * Returns the time and the age of figures, in words.
 * @param {?number} unixMs their time, if it is known
 * @param {number} nowMs
 * @returns {string}
 */
export const ageText = (unixMs, nowMs) =>
  (unixMs === null ? t.ageUnknown : t.age(t.f.moment(unixMs), (nowMs - unixMs) / 1_000));

/**
 * Greys a section and puts the age of its figures above them. An empty `age` undoes that.
 * @param {string} id
 * @param {string} age
 */
export function markStale(id, age) {
  const section = /** @type {HTMLElement} */ (get(id));
  section.classList.toggle('stale', Boolean(age));
  if (!section.querySelector('.age')) section.prepend(create('p', { class: 'age' }));
  const label = section.querySelector('.age');
  set(label, 'hidden', !age);
  say(label, age && t.stale(age));
}

/**
 * Says when sessions end, if the nodes renew no lease.
 * @param {Picture} picture
 * @param {number} nowMs
 * @returns {string}
 */
export function leasesText({ commits, renewed_unix_ms: renewedMs, lease_ms: leaseMs }, nowMs) {
  if (commits || leaseMs === null) return '';
  if (renewedMs === null) return t.leasesLast(leaseMs / 1_000);
  const [time, leftMs] = [t.f.time(renewedMs + leaseMs), renewedMs + leaseMs - nowMs];
  return leftMs > 0 ? t.leasesEnd(time, leftMs / 1_000) : t.leasesEnded(time);
}
