// Polls the server and shows what it says.
import { ageText, leasesText, markStale } from './age.js';
import { actions, openChange } from './change.js';
import { create, each, get, say, set, style } from './dom.js';
import { DEMO_PORTAL, problemsOf, showGates, showNodes, showProblems } from './headline.js';
import { hostPlace, showHosts } from './hosts.js';
import { showLines } from './lines.js';
import { named, ofClass, openQueues, setRegionNames, showMap, wholeName } from './map.js';
import { showPortal } from './portal.js';
import { call, hasSecret } from './server.js';
import { choose, isOnePortal, language, names, setOnePortal, setSpeed, t } from './texts/index.js';
import { showLessons } from './lessons.js';
import { showWeek } from './week.js';

const POLL_MS = 1_000;
// A tab in the background only keeps its title up to date.
const HIDDEN_POLL_MS = 10_000;
// The server answers within a second, however slow the nodes are.
const OVERDUE_MS = 2_500;
// A poll of the nodes takes less, even over a slow link or with one of them frozen.
const OLD_MS = 10_000;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

let picture = null;
let lines = null;
// The pool and region that the page shows. The largest pool comes first, and the whole pool before its regions.
let shown = { pool: null, region: null };
// Why the server sends no picture, as a kind of problem.
let loss = null;
// Whether the browser's account may make changes, once the server has said it.
let account = null;
let shownMs = 0;

const pools = () => picture?.budget?.pools ?? [];
const shownPool = () => pools().find(({ name }) => name === shown.pool)
  ?? pools().reduce((largest, pool) => (largest && largest.capacity >= pool.capacity ? largest : pool), null);
// The server's time of now.
const now = () => picture.unix_ms + Date.now() - picture.madeMs;
const isOld = () => now() - picture.unix_ms > OLD_MS;
const isCurrent = () => picture.is_current && !loss && !isOld();
const isDemoPortal = (pool) => Boolean(picture.demo) && pool === DEMO_PORTAL.pool;

// Returns the function that turns a server's time into the shown one. In the demo, that is the simulated time in Paris.
function clockOf(demo) {
  const real = (unixMs) => new Date(unixMs);
  if (!demo?.began) return Object.assign(real, { speed: demo?.speed ?? 1 });
  const length = (demo.to_min - demo.from_min) * MINUTE_MS;
  const simulated = (unixMs) => {
    // Negative before the first morning, so that its axis doesn't start with the end of another.
    const into = (unixMs - demo.began) * demo.speed % length;
    return new Date(new Date(2021, 3, 6).getTime() + demo.from_min * MINUTE_MS + into);
  };
  return Object.assign(simulated, { speed: demo.speed });
}

function show() {
  if (!picture) return;
  shownMs = Date.now();
  const clock = clockOf(picture.demo);
  const { demo } = picture;
  setSpeed(demo?.speed ?? 1);
  const isAlone = pools().length === 1 && pools()[0].regions.length === 1;
  setOnePortal(isAlone);
  setRegionNames({
    ...picture.region_names, ...(demo && { [DEMO_PORTAL.region]: DEMO_PORTAL.name }),
  });
  // The id is the name with random digits. `preau` is the name of clusters that were given none.
  const cluster = picture.cluster_id.replace(/-[^-]*$/, '');
  say(get('cluster'), cluster === 'preau' ? 'Préau' : `Préau ${cluster}`);
  const isSpedUp = demo && !isDemoPortal(shown.pool);
  say(get('clock'), t.f.time(isSpedUp ? clock(now()) : now()));
  get('demo').hidden = !isSpedUp;
  say(get('demo'), demo ? t.demo(demo.speed, demo.scale) : '');
  const pool = shownPool();
  const problems = problemsOf(picture, pools());
  // A lone observer makes a pause or a limit meaningless, so it comes first but for a fault.
  const observing = picture.observers.map((it) => ({ ...it, kind: 'observing' }));
  const observer = isOnePortal && picture.gates.every((it) => it.silent) ? observing[0] : undefined;
  const faults = picture.reports.filter((it) => it.urgent).length;
  problems.splice(observer ? faults : problems.length, 0, ...observing);
  if (!problems.length && !picture.is_current) problems.push({ kind: 'no_news' });
  // Without a front-end, nothing shows that users can get in.
  if (!problems.length && pools().every(({ leases }) => !leases)) {
    problems.push({ kind: pools().length ? 'no_gates' : 'no_budget' });
  }
  if (!problems.length && !picture.is_checked) problems.push({ kind: 'not_checked' });
  if (loss || isOld()) showProblems([{ kind: loss ?? 'no_news' }]);
  else showProblems(problems, pool?.name);
  showAges();
  showNodes(picture);
  const labels = pools().map((it) => (isDemoPortal(it.name) ? DEMO_PORTAL.name : wholeName(it)));
  // The headline says it if a lone portal's only node or gate fails.
  const few = isAlone ? 1 : 0;
  const gates = picture.gates.filter((it) => !demo || it.pool === pool?.name);
  showGates(gates.length > few ? gates : [], picture.releases);
  get('servers').hidden = picture.nodes.length <= few && !picture.holdbacks.length;
  // The demo's headline is about the country, even on the page of its portal.
  setOnePortal(isAlone || isDemoPortal(pool?.name));
  get('country').hidden = !pool || isAlone;
  get('land').hidden = isOnePortal;
  get('portal').hidden = !isOnePortal;
  get('place').hidden = !pool || Boolean(observer);
  if (!pool) return;
  showPools(pool, demo ? labels : pools().map(({ name }) => name));
  const poolClock = isDemoPortal(pool.name) ? clockOf(null) : clock;
  setSpeed(poolClock.speed);
  if (isOnePortal) showPortal(pool, observer, problems.some((it) => it.kind === 'portal_fails'), isCurrent());
  const region = pool.regions.find(({ name }) => name === shown.region);
  const short = picture.limits.filter((it) => it.pool === pool.name && it.shortage);
  showMap(pool, short, region?.name ?? null, (name) => select(pool.name, name));
  showPlace(pool, region, poolClock);
  showHosts(pool, offered, (kind, host) => act(kind, hostPlace(shownPool(), host)));
  showWeek(picture.weeks.find((week) => week.pool === pool.name), region?.name);
  showLessons(pool.name, region?.name, isCurrent());
}

function showAges() {
  const age = ageText(picture.figures_unix_ms, now());
  say(get('age'), picture.budget ? age : '');
  say(get('leases'), leasesText(picture, now()));
  for (const id of ['country', 'portal', 'place', 'hosting', 'week', 'gateways']) {
    markStale(id, isCurrent() ? '' : age);
  }
  // Each node describes itself, also without a majority.
  markStale('servers', loss || isOld() ? ageText(picture.unix_ms, now()) : '');
}

// Whether the account and the console's role may change a region or host, or else the whole pool.
const mayChange = (pool, place) => Boolean(account?.is_admin
  && picture.rights.find((it) => it.pool === pool.name)?.places.includes(place?.name ?? null));

// Returns the actions that can succeed on a place now.
const offered = (pool, place) =>
  (mayChange(pool, place) && picture.commits && !loss ? actions(pool, place) : []);

function showPools(chosen, labels) {
  say(get('country-title'), t.regions);
  set(get('pools'), 'aria-label', t.pools);
  get('pools').hidden = pools().length < 2;
  const make = ({ name }) => create('button', { type: 'button', click: () => select(name, null) });
  each(get('pools'), pools(), ({ name }) => name, make, (button, pool, at) => {
    set(button, 'aria-pressed', String(pool.name === chosen.name));
    say(button, labels[at]);
  });
}

function showPlace(pool, region, clock) {
  const name = region ? named(region.name) : wholeName(pool);
  say(get('place-title'), name);
  say(get('place-text'), [
    region?.borrowed && t.borrowsText(region.borrowed),
    region?.lent && t.lendsText(region.lent),
    ...limitsOf(pool, isOnePortal ? pool.regions[0] : region),
    ...classModes(pool, region),
    // Old figures promise nothing, and without a majority the calendar stands still.
    isCurrent() && estimate(pool, isOnePortal ? pool.regions[0] : region),
    isCurrent() && (overrideEnds(pool, region, clock) || (!isOnePortal && nextEvent(pool, region, clock))),
    account && picture.is_checked && !mayChange(pool, actedOn(pool)) && t.onlyLooks,
  ].filter(Boolean).join(' '));
  // After a change, a button has another meaning and stays the same element, so that it keeps the keyboard's focus.
  const make = () => create('button', { type: 'button', click: ({ target }) => act(target.dataset.kind) });
  each(get('actions'), offered(pool, actedOn(pool)), (_, at) => at, make, (button, kind) => {
    set(button, 'data-kind', kind);
    say(button, t[kind]);
  });
  // The lines of another region must not stay under this one's name.
  style(get('lines'), 'visibility', lines ? 'visible' : 'hidden');
  if (!lines) return;
  const marks = picture.marks.filter((mark) => !mark.pool || (mark.pool === pool.name
    && (!region || !mark.regions.length || mark.regions.includes(region.name))));
  // A lone node becomes the leader each time that it starts.
  const isStart = (mark) => mark.kind === 'leader' && picture.nodes.length === 1;
  const words = (mark) => (isStart(mark) ? { [language]: t.started } : mark.words.local);
  const worded = isOnePortal ? marks.map((mark) => ({ ...mark, words: words(mark) })) : marks;
  showLines(lines, worded, Boolean(region), clock);
}

// The wait in a region's longest queue. The forecast assumes that users get in and reach a portal.
function estimate(pool, region) {
  const isStuck = ({ code, ...of }) => of.pool === pool.name && of.region === region.name
    && ['no_admission', 'portal_fails'].includes(code);
  if (!region || picture.reports.some(isStuck)) return '';
  const most = openQueues(region).reduce((most, it) => (most?.waiting >= it.waiting ? most : it), null);
  return most?.waiting && most.wait_p90_s !== null && t.estimate(t.f.range(most.wait_p50_s, most.wait_p90_s));
}

// A region's shortage, its unlent slots and its rate. For the pool, the sum of the bookings.
function limitsOf(pool, region) {
  const all = picture.limits.filter((it) => it.pool === pool.name);
  const own = all.find((it) => it.region === region?.name);
  const booked = (own ? [own] : all).reduce((sum, it) => sum + Math.min(it.booked, it.unlent), 0);
  return [
    booked && t.bookedText(booked),
    ...(own?.class_bookings ?? []).map((it) => t.classBooking(it, t.className(it.class))),
    own?.for_lessons && t.forLessons(own.for_lessons),
    own?.unlent > booked && t.unlentText(own.unlent),
    own?.new_users_per_minute && t.rateText(own.new_users_per_minute),
    !isOnePortal && own?.shortage && t.shortText(own.shortage, named),
    own?.shortage && own.binding && t.bindingText(own.binding),
  ];
}

// The classes that can't enter, and how many of their users are there already.
function classModes(pool, region) {
  const places = region ? [pool, region] : [pool, ...pool.regions];
  const regions = region ? [region] : pool.regions;
  const all = places.flatMap((place) => place.class_modes.map((own) => ({ ...own, region: place === pool ? null : place.name })));
  return all.map((own) => {
    const queues = regions.filter(({ name }) => !own.region || name === own.region).flatMap(({ queues }) => queues);
    const early = queues.filter((queue) => queue.class === own.class).reduce((sum, queue) => sum + queue.waiting, 0);
    const where = own.region && !region && !isOnePortal ? named(own.region) : '';
    return t.classMode(t.className(own.class), where, own.mode, early);
  });
}

// When a pause or limit of the shown place ends by itself.
function overrideEnds({ overrides }, region, clock) {
  const own = overrides.filter((it) => isOnePortal || !it.region || it.region === region?.name);
  const ends = own.flatMap((it) => it.until_unix_s ?? []);
  if (!ends.length || ends.length < own.length) return '';
  const end = Math.max(...ends) * 1_000;
  return t.overrideEnds(t.f.time(clock(end)), (end - picture.unix_ms) / 1_000);
}

// The next entry of the calendar, if it is today or tonight.
function nextEvent(pool, region, clock) {
  const isMeant = (entry) => entry.next_unix_s && (!region || !entry.region || entry.region === region.name);
  const coming = pool.calendar.filter(isMeant);
  const first = Math.min(...coming.map((entry) => entry.next_unix_s));
  if (!coming.length || first * 1_000 - picture.unix_ms > DAY_MS / 2) return '';
  const together = coming.filter((entry) => entry.next_unix_s === first);
  const regions = together.flatMap((entry) => entry.region ?? []).map(named);
  // The action begins with its name: `close, "…"`.
  const [, kind, slots] = /^(\w+) ?([\d,]*)/.exec(together[0].action);
  const mode = { open: 'open', resume: 'open', close: 'closed', pause: 'paused' }[kind];
  const mark = mode ? { kind: 'mode', mode } : { kind: 'capacity', slots: Number(slots.replaceAll(',', '')) };
  const where = ofClass(regions.length ? t.where(regions) : wholeName(pool), together[0].class);
  return t.next(t.f.time(clock(first * 1_000)), t.planned(mark, where));
}

// Returns the region that an action is for. A lone portal has no map to choose its region on, so
// actions go to the region while it has a mode or limit of its own, or if only it may be changed.
function actedOn(pool) {
  const { regions, overrides } = pool;
  // `--everyone` overrides the region too, but only a reset of the pool ends it.
  const isRegional = overrides.length > 0 && overrides.every((it) => it.region);
  const isSet = (region) => region.mode !== 'open' || isRegional || !mayChange(pool);
  return regions.find(isOnePortal ? isSet : ({ name }) => name === shown.region);
}

function act(kind, host) {
  const pool = shownPool();
  const region = isOnePortal && kind === 'capacity' && mayChange(pool) ? undefined : actedOn(pool);
  openChange(kind, pool, host ?? region, (text) => {
    say(get('news'), text);
    poll();
  });
}

function select(pool, region) {
  shown = { pool, region };
  lines = null;
  show();
  // On narrow screens, the map fills the window.
  const place = get('place');
  if (place.getBoundingClientRect().top > window.innerHeight / 2) place.scrollIntoView();
  pollLines();
}

// The lines that the page waits for. They can take long, and the picture must not wait for them.
const awaited = new Set();

async function pollLines() {
  const pool = shownPool();
  if (!pool) return;
  const { region } = shown;
  const query = new URLSearchParams({ pool: pool.name, ...(region && { region }) });
  const path = `lines?${query}`;
  if (awaited.has(path)) return;
  awaited.add(path);
  // If the server has stopped, the next poll says so.
  const answer = await call(path).catch(() => null);
  awaited.delete(path);
  if (!answer || shownPool()?.name !== pool.name || shown.region !== region) return;
  lines = answer;
  show();
}

function lose(kind) {
  loss = kind;
  if (picture) show(); else showProblems([{ kind }]);
}

let timer;
async function poll() {
  clearTimeout(timer);
  // The server has to ask the nodes for its first picture, however long that takes.
  const overdue = picture && setTimeout(lose, OVERDUE_MS, 'lost');
  try {
    account ??= await call('account');
    picture = await call('picture');
    loss = null;
    show();
    pollLines();
  } catch (failure) {
    lose(failure.status === 401 ? 'noSecret' : 'lost');
  }
  clearTimeout(overdue);
  clearTimeout(timer);
  timer = setTimeout(poll, document.hidden && !(picture && isOld()) ? HIDDEN_POLL_MS : POLL_MS);
}

function showLanguages() {
  set(get('languages'), 'aria-label', t.languages);
  const make = ([tag, name]) => create('button', { type: 'button', lang: tag, click: () => { choose(tag); showLanguages(); show(); } }, name);
  each(get('languages'), names(), ([tag]) => tag, make, (button, [tag]) => set(button, 'aria-pressed', String(tag === language)));
}

choose();
showLanguages();
if (hasSecret()) {
  poll();
  // Ages count on while no answer comes.
  setInterval(() => { if (!document.hidden && Date.now() - shownMs > POLL_MS) show(); }, POLL_MS);
  document.addEventListener('visibilitychange', () => { if (!document.hidden) poll(); });
} else {
  showProblems([{ kind: 'noSecret' }]);
}
