// The last hours of a pool or region as lines, with what operators and calendars did.
import { create, each, get, say, set, style } from './dom.js';
import { roundCount, roundSeconds } from './scale.js';
import { language, t } from './texts/index.js';

// Size of a plot in its own units. It is stretched to the page's width.
const WIDTH = 1_000;
const HEIGHT = 100;
// Marks that are listed with their numbers.
const MAX_MARKS = 6;
// Two marks that are closer than this part of the width share a sign.
const MARK_WIDTH = 0.035;
const TICKS = 6;
// Least distance between two times on the axis, in pixels.
const TICK_PX = 45;
// No time stands closer to the edge than this part of the width.
const MARGIN = 0.03;
// Steps between two times on the axis, in minutes.
const STEPS_MIN = [1, 2, 5, 10, 15, 30, 60, 120];
const MINUTE_MS = 60_000;

// Gridlines, as parts of a plot's height.
const GRID = [0, 0.5, 1];

const PLOTS = [
  { id: 'in_use', title: () => t.inUse, text: (value, limit, isRegion) => (isRegion ? t.ofNominal : t.ofCapacity)(value, limit) },
  { id: 'waiting', title: () => t.people, text: (value) => t.f.number(value) },
  { id: 'longest_wait_s', title: () => t.longest, text: (value) => (value ? t.f.long(value) : '–') },
];

// Point that the pointer is at, as a part of the width. `null`: the newest.
let pointer = null;
let last = null;

// Draws the lines of a pool or region. `clock` turns a time into a Date.
export function showLines(lines, marks, isRegion, clock) {
  last = [lines, marks, isRegion, clock];
  const root = get('lines');
  if (!root.children.length) build(root);
  const span = lines.until_unix_ms - lines.from_unix_ms;
  const part = (unixMs) => (unixMs - lines.from_unix_ms) / span;
  const at = pointer === null ? lines.unix_ms.length - 1 : nearest(lines.unix_ms, lines.from_unix_ms + pointer * span);
  const time = pointer === null || at < 0 ? '' : t.at(t.f.time(clock(lines.unix_ms[at])));
  for (const [nth, plot] of PLOTS.entries()) {
    const figure = root.children[nth];
    const values = lines[plot.id];
    const limits = plot.id === 'in_use' ? lines.limit : [];
    const half = Math.max(...values, ...limits.filter(t.f.hasLimit), 0) / 2;
    const isTime = plot.id === 'longest_wait_s';
    // Durations are round in the shown time, which the demo speeds up.
    const top = 2 * (isTime ? roundSeconds(half * clock.speed) / clock.speed : roundCount(half));
    const label = (value) => (isTime && value ? t.f.short(value) : t.f.compact(value));
    const [head, frame] = figure.children;
    const [svg, ...labels] = frame.children;
    labels.forEach((element, nth) => say(element, label(GRID[nth] * top)));
    const text = at < 0 ? '–' : plot.text(values[at], lines.limit[at], isRegion);
    say(head.children[0], plot.title());
    say(head.children[1], text);
    say(head.children[2], time);
    head.children[3].hidden = !limits.some(t.f.hasLimit);
    say(head.children[3], isRegion ? t.nominalLine : t.capacityLine);
    set(svg, 'aria-label', t.plot(plot.title(), text, label(top)));
    const point = (value, at) => [part(lines.unix_ms[at]) * WIDTH, HEIGHT * (1 - value / top)];
    const points = values.map(point);
    const [area, , line, limit] = svg.children;
    const filled = (run) => `${path([...run, [run.at(-1)[0], HEIGHT], [run[0][0], HEIGHT]])}z`;
    const levels = limits.map((slots, at) => t.f.hasLimit(slots) && point(slots, at));
    set(line, 'd', runs(points, lines.breaks).map(path).join(''));
    set(area, 'd', runs(points, lines.breaks).map(filled).join(''));
    set(limit, 'd', runs(levels, lines.breaks).map(path).join(''));
  }
  showAxis(root.children[PLOTS.length], lines, part, clock);
  showMarks(root.children[PLOTS.length + 1], marks.filter(({ unix_ms: at }) => at >= lines.from_unix_ms).slice(-MAX_MARKS), part, clock);
  const cursor = root.children[PLOTS.length + 2];
  cursor.hidden = pointer === null || at < 0;
  if (!cursor.hidden) style(cursor, 'left', `${part(lines.unix_ms[at]) * 100}%`);
}

function build(root) {
  for (const { id } of PLOTS) {
    const head = create('figcaption', {}, create('span'), create('strong'), create('small'));
    head.append(create('small', { class: 'key' }));
    const svg = create('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img' });
    const grid = GRID.map((part) => `M0 ${part * HEIGHT}H${WIDTH}`).join('');
    svg.append(create('path', { class: 'area' }), create('path', { class: 'grid', d: grid }));
    svg.append(create('path', { class: 'line' }), create('path', { class: 'limit' }));
    const labels = GRID.map((part) => {
      const label = create('span', { 'aria-hidden': 'true' });
      style(label, 'bottom', `${part * 100}%`);
      return label;
    });
    const frame = create('div', { class: 'frame' }, svg, ...labels);
    root.append(create('figure', { class: id }, head, frame));
  }
  root.append(create('div', { class: 'axis', 'aria-hidden': 'true' }), create('div', { class: 'signs', 'aria-hidden': 'true' }), create('div', { class: 'cursor', hidden: true }));
  const move = (event) => {
    const { left, width } = root.getBoundingClientRect();
    pointer = event ? (event.clientX - left) / width : null;
    showLines(...last);
  };
  root.addEventListener('pointermove', move);
  root.addEventListener('pointerleave', () => move(null));
}

// Returns a line through points. It has a gap where a point is `false`.
const path = (points) => points
  .map((point, at) => point && `${points[at - 1] ? 'L' : 'M'}${point.map((n) => n.toFixed(1))}`)
  .filter(Boolean)
  .join('');

// Splits points where the figures between them are unknown.
function runs(points, breaks) {
  const all = [];
  points.forEach((point, at) => (at && !breaks[at] ? all.at(-1).push(point) : all.push([point])));
  return all;
}

function nearest(times, wanted) {
  let best = -1;
  times.forEach((time, at) => {
    if (best < 0 || Math.abs(time - wanted) < Math.abs(times[best] - wanted)) best = at;
  });
  return best;
}

// Marks round times of the shown clock. In the demo, that clock starts over each morning.
function showAxis(axis, { from_unix_ms: from, until_unix_ms: until }, part, clock) {
  const minutes = (at) => Math.floor(clock(at) / MINUTE_MS);
  const shownMinutes = (until - from) / MINUTE_MS * clock.speed;
  const step = STEPS_MIN.find((step) => shownMinutes / step <= TICKS) ?? STEPS_MIN.at(-1);
  const ticks = [];
  const pace = MINUTE_MS / clock.speed;
  const apart = TICK_PX / axis.clientWidth;
  for (let at = from; at < until; at += pace) {
    const isRound = minutes(at) % step === 0 && minutes(at) !== minutes(at - pace);
    const isFree = part(at) > MARGIN && part(at) < 1 - MARGIN && part(at) - part(ticks.at(-1) ?? 0) > apart;
    if (isRound && isFree) ticks.push(at);
  }
  each(axis, ticks, (at) => Math.round(at / pace), () => create('span'), (tick, at) => {
    style(tick, 'left', `${part(at) * 100}%`);
    say(tick, t.f.time(clock(at)));
  });
}

function showMarks(signs, marks, part, clock) {
  const groups = [];
  marks.forEach((mark, at) => {
    const left = part(mark.unix_ms);
    const group = groups.at(-1);
    if (group && left - group.left < MARK_WIDTH) group.last = at + 1;
    else groups.push({ left, first: at + 1, last: at + 1 });
  });
  each(signs, groups, ({ first }) => first, () => create('span'), (sign, { left, first, last }) => {
    style(sign, 'left', `${left * 100}%`);
    set(sign, 'class', left > 1 - MARK_WIDTH * 2 ? 'last' : null);
    set(sign, 'data-number', first === last ? first : `${first}–${last}`);
  });
  const numbered = marks.map((mark, at) => ({ mark, number: at + 1 })).reverse();
  each(get('marks'), numbered, ({ mark }) => mark.number, () => create('li', {}, create('b'), create('span'), create('small')), (item, { mark, number }) => {
    const words = mark.words[language];
    // The reason for a pause is also its message, which the words quote.
    const why = words.includes(t.quoted(mark.why)) ? '' : mark.why;
    const who = mark.entry ? t.byCalendar : mark.who;
    say(item.children[0], String(number));
    say(item.children[1], `${t.f.time(clock(mark.unix_ms))}  ${words}`);
    say(item.children[2], [who, why].filter(Boolean).join(' · '));
  });
}
