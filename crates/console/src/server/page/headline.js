// The problems in words, the most urgent first, and the health of each node.
import { create, each, get, inOrder, say, set } from './dom.js';
import { named, waiting } from './map.js';
import { isOnePortal, t } from './texts/index.js';

// How urgent each kind of problem is. Its colour, its sign and the words all say so.
export const LEVELS = {
  unreachable: 'bad', no_cluster: 'bad', no_majority: 'bad', no_leader: 'bad', lost: 'bad', noSecret: 'bad',
  no_news: 'busy',
  slow_portals: 'busy', full: 'busy', node_down: 'busy', node_behind: 'busy', certificate_expires: 'busy',
  no_commit: 'bad', gate_silent: 'bad', gates_missing: 'bad', state_differs: 'bad',
  slots_stuck: 'busy', node_moved: 'busy', node_cut_off: 'busy', node_stalled: 'busy',
  data_rolled_back: 'busy', disk_slow: 'busy', clock_wrong: 'busy',
  mixed_releases: 'note', not_checked: 'note', class_paused: 'note', no_gates: 'note',
  overridden: 'note', school_calendar_ends: 'busy',
  no_admission: 'bad', idle_slots: 'bad', seated_refused: 'bad', places_lost: 'bad',
  newcomers_lost: 'bad', paced: 'busy', short: 'busy', no_slot: 'busy', class_slots: 'note',
  below_guarantee: 'bad',
  portal_fails: 'bad', gate_error: 'bad', gate_warning: 'busy', no_budget: 'note',
  no_answer: 'bad', holder_silent: 'busy', holder_revoked: 'busy', above_target: 'busy',
  node_certificate: 'busy', caller_certificate: 'busy', revocation_missing: 'bad',
  other_cluster: 'bad', claimed: 'bad',
  history_incomplete: 'note', regions_left_out: 'note',
  observing: 'note', stopped: 'note', over_capacity: 'note', fine: 'fine',
};
const SIGNS = { bad: '✕', busy: '!', note: 'i', fine: '✓' };
// A node that lacks this many entries or fewer is up to date: they are on their way.
const FEW_ENTRIES = 1_000;
// The server lists silent gates first.
const SHOWN_GATES = 100;
const ANNOUNCE_MS = 60_000;
// The portal of `preau dev`. Real browsers wait there, so its time is not sped up.
export const DEMO_PORTAL = { pool: 'portal', region: 'here', name: 'ENT Démo' };

let announced = { text: '', kinds: '', at: 0 };

// A gate chooses its own codes, and their meaning is only in its text.
const NAMED = [
  'no_answer', 'holder_silent', 'holder_revoked', 'above_target', 'caller_certificate',
];
const hasWords = ({ gates, code }) => (gates.length ? NAMED.includes(code) : LEVELS[code]);

// Returns the symptoms, and then all known causes.
export function problemsOf({ reports, problems: found, limits = [], demo }, pools) {
  // A region that waits for its guarantee is not full.
  const below = reports.filter((it) => it.code === 'below_guarantee');
  const problems = found.flatMap((it) => (it.kind === 'full' ? byReason(it, limits, pools) : it));
  problems.push(...pools.flatMap((pool) => shortages(pool, limits, problems)));
  const causes = problems.flatMap((problem) => {
    const isTold = ({ region }) =>
      below.some((it) => it.pool === problem.pool && it.region === region);
    if (!['full', 'no_slot'].includes(problem.kind)) return problem;
    const regions = problem.regions.filter((it) => !isTold(it));
    return regions.length ? { ...problem, regions } : [];
  });
  const ofUrgency = (urgent, kind) => reports.filter((it) => it.urgent === urgent)
    .map((it) => ({ ...it, kind: hasWords(it) ? it.code : kind }));
  const all = [...ofUrgency(true, 'gate_error'), ...causes, ...ofUrgency(false, 'gate_warning')];
  return all.map((it) => (demo && it.pool === DEMO_PORTAL.pool ? atDemoPortal(it, demo) : it));
}

// A region is not full if its users wait for its rate, or if it has no slot at all. If they wait
// beside the slots that a class has booked, that comes on top.
function byReason({ pool, regions, ...full }, limits, pools) {
  const views = pools.find(({ name }) => name === pool)?.regions ?? [];
  const [others, own] = [[], []];
  for (const it of regions) {
    const limit = limits.find((one) => one.pool === pool && one.region === it.region);
    const isEmpty = views.find(({ name }) => name === it.region)?.held === 0 && !limit?.for_classes;
    if (limit?.shortage?.reason === 'rate' && limit.new_users_per_minute) {
      own.push({ ...it, pool, kind: 'paced', rate: limit.new_users_per_minute });
    } else if (isEmpty && limit?.shortage) {
      own.push({ pool, kind: 'no_slot', regions: [{ ...it, shortage: limit.shortage }] });
    } else {
      others.push(it);
    }
  }
  const booked = limits.filter((it) => it.pool === pool && it.for_classes
    && others.some(({ region }) => region === it.region));
  const slots = booked.reduce((sum, it) => sum + it.for_classes, 0);
  return [
    ...own.filter(({ kind }) => kind === 'no_slot'),
    ...(others.length ? [{ ...full, pool, regions: others }] : []),
    ...own.filter(({ kind }) => kind === 'paced'),
    ...(slots ? [{ kind: 'class_slots', pool, regions: booked, slots }] : []),
  ];
}

// Returns a problem for each reason that "full" or a mode doesn't tell. Block holders have no
// queue, and so are never "full".
function shortages(pool, limits, problems) {
  const full = problems.find((it) => it.kind === 'full' && it.pool === pool.name)?.regions ?? [];
  const queues = new Set(pool.regions.filter(waiting).map((it) => it.name));
  const isUntold = ({ region, shortage: { reason } }) => (queues.has(region)
    ? !isOnePortal && reason !== 'pool' && full.some((it) => it.region === region)
    : reason !== 'mode');
  const short = limits.filter((it) => it.pool === pool.name && it.shortage && isUntold(it));
  return [...new Set(short.map((it) => it.shortage.reason))].sort().map((reason) => {
    const regions = short.filter((it) => it.shortage.reason === reason);
    const slots = regions.reduce((sum, it) => sum + it.shortage.slots, 0);
    return { kind: 'short', pool: pool.name, regions, slots };
  });
}

function atDemoPortal(problem, { speed }) {
  // The texts multiply every wait by the demo's speed.
  const real = (region) => ({ ...region, longest_wait_s: region.longest_wait_s / speed });
  const regions = problem.kind === 'full' ? problem.regions.map(real) : problem.regions;
  return { ...problem, regions, place: DEMO_PORTAL.name };
}

// Shows problems, the first one large. Regions of another pool than `shown` need its name.
export function showProblems(problems, shown = '') {
  const all = problems.length ? problems : [{ kind: 'fine' }];
  const worded = all.map((problem) => {
    const words = t[problem.kind];
    const name = (region) => problem.place ?? named(region);
    const [title, advice] = typeof words === 'function' ? words(problem, name) : words;
    const isElsewhere = !problem.place && problem.regions?.length && problem.pool !== shown;
    const placed = isElsewhere ? t.inPool(problem.pool, title) : title;
    const ask = problem.command && problem.ask && t.ask(problem.ask, named);
    const steps = [advice, ask].filter(Boolean).join(' ');
    const texts = { title: inOrder(placed), advice: inOrder(steps) };
    return { ...texts, command: inOrder(problem.command), level: LEVELS[problem.kind] };
  });
  const [worst, ...others] = worded;
  set(get('headline'), 'class', worst.level);
  set(get('worst'), 'data-sign', SIGNS[worst.level]);
  say(get('worst'), worst.title);
  advise(get('advice'), worst.advice, worst.command);
  const make = () => create('li', {}, create('strong'), create('span'));
  each(get('others'), others, (_, at) => at, make, (item, problem) => {
    const { title, advice, command, level } = problem;
    set(item, 'class', level);
    set(item, 'data-sign', SIGNS[level]);
    say(item.children[0], advice || command ? `${title}.` : title);
    advise(item.children[1], advice && ` ${advice}`, command);
  });
  const title = `${worst.level === 'fine' ? '' : `(${all.length}) `}${worst.title}`;
  if (document.title !== title) document.title = title;
  announce(worded.map(({ title }) => title).join('. '), all.map(({ kind }) => kind).join());
}

// Sets the command apart from the words, so that an operator sees what to type.
function advise(element, advice, command) {
  const words = command ? `${advice} ${t.command} ` : advice;
  // Replacing the same text each second would undo the operator's selection.
  if (element.textContent === words + (command ?? '')) return;
  element.replaceChildren(words, ...(command ? [create('code', {}, command)] : []));
}

// Lets screen readers read a new kind of problem at once, and new figures at most once a minute.
function announce(text, kinds) {
  const now = Date.now();
  if (text === announced.text || (kinds === announced.kinds && now - announced.at < ANNOUNCE_MS)) return;
  announced = { text, kinds, at: now };
  say(get('news'), text);
}

export function showGates(gates, releases) {
  const table = get('gates');
  if (!table.tHead) table.append(create('thead', {}, create('tr')), create('tbody'));
  get('gateways').hidden = !gates.length;
  say(get('gates-title'), t.gates(gates.length, Math.min(gates.length, SHOWN_GATES)));
  const head = () => create('th', { scope: 'col' });
  each(table.tHead.rows[0], t.gateColumns, (text) => text, head, say);
  const cells = () => t.gateColumns.slice(1).map(() => create('td'));
  const make = () => create('tr', {}, create('th', { scope: 'row' }), ...cells());
  each(table.tBodies[0], gates.slice(0, SHOWN_GATES), (_, at) => at, make, (row, gate) => {
    const state = gate.silent ? t.silent(Math.round(gate.reported_ago_ms / 1000)) : t.reports;
    const figures = [gate.in_use, gate.waiting].map((count) => t.f.number(count));
    set(row, 'class', gate.silent ? 'bad' : null);
    set(row, 'title', gate.pool);
    const own = releases.find((it) => it.gate === gate.holder && it.pool === gate.pool);
    [gate.holder, named(gate.region), state, ...figures, own?.release ?? '']
      .forEach((value, at) => say(row.cells[at], value));
  });
}

export function showNodes({ nodes, cluster_version, holdbacks, commits }) {
  const reasons = holdbacks.map(t.holdback);
  say(get('version'), cluster_version ? t.clusterVersion(cluster_version, reasons) : '');
  const table = get('nodes');
  if (!table.tHead) table.append(create('thead', {}, create('tr')), create('tbody'));
  say(get('servers-title'), t.servers);
  each(table.tHead.rows[0], t.columns, (text) => text, () => create('th', { scope: 'col' }), say);
  const row = () => create('tr', {}, create('th', { scope: 'row' }), ...t.columns.slice(1).map(() => create('td')));
  each(table.tBodies[0], nodes, (node) => node.address, row, (cells, node) => {
    // Without a majority, a silent node may have entries that all the others lack.
    const lag = node.lag > FEW_ENTRIES ? t.lag(node.lag) : commits ? t.upToDate : '–';
    const role = t.roles[node.reachable || node.other_cluster ? node.role : 'unreachable'] ?? node.role;
    const values = [node.node_id ?? node.address, role, ...(node.reachable ? [lag, node.version, t.f.megabytes(node.disk_bytes)] : ['', '', ''])];
    set(cells, 'class', node.reachable ? null : 'bad');
    set(cells, 'title', node.address);
    values.forEach((value, at) => say(cells.cells[at], String(value)));
  });
}
