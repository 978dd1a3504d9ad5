// @ts-check
// The hosts of a pool: how full each is, and the buttons that pause, limit and open it.
import { create, each, get, say, set } from './dom.js';
import { HOST, named } from './map.js';
import { t } from './texts/index.js';

/**
 * @typedef {{ name: string, capacity: number, held: number, mode: string, regions: string[] }} Host
 * @typedef {{ hosts: Host[], regions: { name: string, nominal: number }[] }} Pool
 */

/**
 * Returns a host in the shape of a region, as the dialog for changes takes it.
 * @type {(pool: Pool, host: Host) => object}
 */
const asPlace = (pool, host) => ({
  ...host,
  name: HOST + host.name,
  ceiling: host.capacity,
  nominal: pool.regions.filter(({ name }) => host.regions.includes(name))
    .reduce((sum, { nominal }) => sum + nominal, 0),
});

/**
 * Shows a pool's hosts. `act` gets the kind of an action, and a host's name.
 * @param {Pool} pool
 * @param {(pool: Pool, place: object) => string[]} actions returns those that a place offers
 * @param {(kind: string, host: string) => void} act
 */
export function showHosts(pool, actions, act) {
  set(get('hosting'), 'hidden', !pool.hosts.length);
  say(get('hosts-title'), t.hosts);
  const make = () => create('li', {}, create('h3'), create('p'), create('div', { role: 'group' }));
  each(get('hosts'), pool.hosts, (/** @type {Host} */ host) => host.name, make,
    (/** @type {HTMLElement} */ item, /** @type {Host} */ host) => {
      const [title, text, buttons] = item.children;
      const mode = host.mode === 'open' ? '' : ` (${t.mode(host.mode)})`;
      say(title, host.name + mode);
      say(text, t.hostText(t.ofCapacity(host.held, host.capacity), t.f.list(host.regions.map(named))));
      set(buttons, 'aria-label', host.name);
      const button = () => create('button', {
        type: 'button',
        click: (/** @type {{ target: HTMLElement }} */ { target }) => act(target.dataset.kind ?? '', host.name),
      });
      each(buttons, actions(pool, asPlace(pool, host)), (/** @type {string} */ _, /** @type {number} */ at) => at,
        button, (/** @type {HTMLElement} */ it, /** @type {string} */ kind) => {
          set(it, 'data-kind', kind);
          say(it, t[kind]);
        });
    });
}

/** @type {(pool: Pool, name: string) => object | undefined} */
export function hostPlace(pool, name) {
  const host = pool.hosts.find((it) => it.name === name);
  return host && asPlace(pool, host);
}
