// The regions as tiles that keep their places on the map of France.
import { create, each, get, say, set, style } from './dom.js';
import { t } from './texts/index.js';

// Row and column of each region. A tile is two columns wide.
const PLACES = new Map([
  ['hauts-de-france', [1, 5]],
  ['normandie', [2, 3]],
  ['ile-de-france', [2, 5]],
  ['grand-est', [2, 7]],
  ['bretagne', [3, 1]],
  ['pays-de-la-loire', [3, 3]],
  ['centre-val-de-loire', [3, 5]],
  ['bourgogne-franche-comte', [3, 7]],
  ['nouvelle-aquitaine', [4, 4]],
  ['auvergne-rhone-alpes', [4, 6]],
  ['occitanie', [5, 4]],
  ['provence-alpes-cote-d-azur', [5, 6]],
  ['corse', [5, 9]],
  ['guadeloupe', [6, 1]],
  ['martinique', [6, 3]],
  ['guyane', [6, 5]],
  ['la-reunion', [6, 7]],
  ['mayotte', [6, 9]],
]);
const ORDER = [...PLACES.keys()];
const TILES_IN_A_ROW = 5;
// Slots reach a region within this time, in seconds. Until then it is not full; `problems.rs` says the same.
const SHORT_WAIT_S = 2;

// Real names of the régions, from the server. Any other region keeps the name that it was given.
let realNames = new Map();

export function setRegionNames(names) {
  realNames = new Map(Object.entries(names));
}

// Begins a host's name where that of a region is expected.
export const HOST = 'host:';

export const named = (region) => (region.startsWith(HOST)
  ? t.hostName(region.slice(HOST.length))
  : t.portalName ?? realNames.get(region) ?? region);

// Users of a class that is not open don't count as waiting.
export const openQueues = (region) => region.queues.filter((queue) => !queue.shut);

export const waiting = (region) =>
  openQueues(region).reduce((sum, queue) => sum + queue.waiting, 0);

export const longestWait = (region) =>
  Math.max(0, ...openQueues(region).filter((queue) => queue.waiting > 0).map((queue) => queue.longest_wait_s));

// The strictest mode of a region, its host and its pool.
export function modeOf(pool, region) {
  const strict = ['draining', 'closed', 'paused', 'frozen', 'open'];
  const host = pool.hosts.find(({ regions }) => regions.includes(region.name));
  return strict.find((mode) => [pool.mode, host?.mode, region.mode].includes(mode));
}

// A place, with the class of users if only one is meant.
export const ofClass = (where, users) => (users ? `${where} (${t.className(users)})` : where);

export const wholeName = (pool) => t.portalName
  ?? (pool.regions.some(({ name }) => PLACES.has(name)) ? t.country : t.wholePool(pool.name));

// Shows the regions of a pool. `choose` gets the name of a region, or null for the whole pool.
export function showMap(pool, short, chosen, choose) {
  const known = pool.regions.filter((region) => PLACES.has(region.name));
  known.sort((a, b) => ORDER.indexOf(a.name) - ORDER.indexOf(b.name));
  const others = pool.regions.filter((region) => !PLACES.has(region.name));
  const firstRow = known.length ? 7 : 2;
  // If the capacity was cut, each region is guaranteed its part of the nominals.
  const nominals = pool.regions.reduce((sum, region) => sum + region.nominal, 0);
  const part = Math.min(1, pool.capacity / Math.max(1, nominals));

  say(get('legend-used'), t.inUse);
  say(get('legend-lent'), t.lent);
  const lacks = new Map(short.map((it) => [it.region, it.shortage.slots]));
  const ofRegion = (region) => tile(pool, region, part, lacks.get(region.name));
  const tiles = [wholePool(pool), ...[...known, ...others].map(ofRegion)];
  const make = ({ region }) => {
    const parts = ['name', 'figure', 'note'].map((part) => create('span', { class: part }));
    const levels = ['lent', 'level'].map((part) => create('span', { class: part, 'aria-hidden': 'true' }));
    return create('li', {}, create('button', { type: 'button', click: () => choose(region) }, ...levels, ...parts));
  };
  each(get('map'), tiles, ({ region }) => region ?? '', make, (item, shown) => {
    const [button] = item.children;
    const [lent, level, name, figure, note] = button.children;
    const [row, column] = PLACES.get(shown.region) ?? [];
    const other = others.findIndex((region) => region.name === shown.region);
    const at = other >= 0
      ? [firstRow + Math.floor(other / TILES_IN_A_ROW), 1 + other % TILES_IN_A_ROW * 2]
      : [row ?? 1, column ?? 1];
    style(item, 'grid-area', `${at[0]} / ${at[1]} / auto / span ${shown.region === null ? 4 : 2}`);
    set(button, 'aria-pressed', String(shown.region === chosen));
    set(button, 'class', shown.state);
    style(level, '--part', `${(shown.level * 100).toFixed(1)}%`);
    style(lent, '--part', `${(shown.lent * 100).toFixed(1)}%`);
    say(name, shown.name);
    say(figure, shown.figure);
    say(note, shown.note);
  });
}

function wholePool(pool) {
  const used = pool.regions.reduce((sum, region) => sum + region.in_use, 0);
  return {
    region: null,
    name: wholeName(pool),
    state: 'whole',
    level: Math.min(1, used / Math.max(1, pool.capacity)),
    lent: 0,
    figure: t.f.percent(used / Math.max(1, pool.capacity)),
    note: t.used(used, pool.capacity),
  };
}

function tile(pool, region, part, lacks) {
  const people = waiting(region);
  const mode = modeOf(pool, region);
  // A region that borrows has more room than it is guaranteed.
  const room = Math.max(region.nominal * part, region.held, 1);
  const moved = region.borrowed ? t.borrows(region.borrowed) : region.lent ? t.lends(region.lent) : '';
  const shown = {
    region: region.name,
    name: named(region.name),
    state: '',
    level: Math.min(1, region.in_use / room),
    lent: Math.min(1, region.lent / room),
    figure: t.f.percent(Math.min(1, region.in_use / room)),
    note: moved,
  };
  if (mode !== 'open') return { ...shown, state: 'stopped', figure: t.mode(mode), note: people ? t.waiting(people) : '' };
  if (!people && lacks) return { ...shown, state: 'full', figure: t.lacks(lacks) };
  if (!people || longestWait(region) < SHORT_WAIT_S) return shown;
  // The wide space separates them where they share a line.
  const note = [t.since(longestWait(region)), moved].filter(Boolean).join('\u2003\n');
  return { ...shown, state: 'full', figure: t.waiting(people), note };
}
