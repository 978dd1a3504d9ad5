// The dialog in which operators pause, open and change capacity. They can confirm only what it has previewed.
import { create, each, get, say, set } from './dom.js';
import { modeOf, named, wholeName } from './map.js';
import { call } from './server.js';
import { isOnePortal, t } from './texts/index.js';

// The cluster keeps this many bytes of a reason.
const MAX_REASON = 256;
const TYPING_MS = 300;
// A step begins a little above the slots in use.
const FIRST_STEP = 1.1;
const CONFLICT = 409;

// Opens the dialog. `kind` is one of the `actions`, `region` is null for the whole pool, and
// `done` is called after a change.
export function openChange(kind, pool, region, done) {
  const dialog = get('change');
  const where = region ? named(region.name) : wholeName(pool);
  const isCapacity = kind === 'capacity';
  const overrides = pool.overrides.filter((it) => it.region === (region?.name ?? null) && it.setting !== 'mode');
  // The field sets the usual value, so it must not offer that of an emergency.
  const usual = overrides.find((it) => it.setting === (region && !region.regions ? 'ceiling' : 'capacity'))?.usual;
  const limit = usual ? Number(usual.replaceAll(',', '')) || null : region ? region.ceiling : pool.capacity;
  // An empty field must not let the whole country in, or all the regions of a host.
  const mayBeEmpty = isCapacity && region && !region.regions;
  const hints = [mayBeEmpty ? t.emptyHint : '', region ? t.capacityHint(region.nominal) : '', overrides.length ? t.limitStays : ''];
  const { held } = region ?? pool;
  const [value, hint] = isCapacity
    ? [t.f.hasLimit(limit) ? t.f.number(limit) : '', hints.join(' ').trim()]
    : [t.f.number(Math.floor(held * FIRST_STEP) + 1), t.stepHint(held)];
  const capacity = (isCapacity || kind === 'step') && field(t.capacityLabel, value, hint);
  const minutes = kind === 'pause' && field(t.minutesLabel, '', t.minutesHint);
  const number = capacity || minutes;
  if (number) set(number.input, 'inputmode', 'numeric');
  const reason = field(kind === 'pause' ? t.whyUsers : t.whyAudit, '', kind === 'pause' ? t.whyUsersHint : t.whyAuditHint);
  set(reason.input, 'maxlength', MAX_REASON);
  const effects = create('div', { class: 'effects', 'aria-live': 'polite' }, create('ul'), create('table', { hidden: true }));
  const error = create('p', { class: 'error', role: 'alert' });
  // The cluster's own message is in English, so it stays folded.
  const said = create('p', { lang: 'en' });
  const summary = create('summary', {}, t.detail);
  const detail = create('details', { class: 'detail', hidden: true }, summary, said);
  const confirm = create('button', { type: 'submit' }, isCapacity ? t.capacity : t[kind]);
  const cancel = create('button', { type: 'button', click: () => dialog.close() }, t.cancel);
  const title = create('h2', { id: 'change-title' }, t[`${kind}Title`](where));
  const form = create('form', { submit }, title, ...(capacity ? [capacity.row] : []), effects, reason.row, error, create('p', { class: 'buttons' }, confirm, cancel));
  error.after(detail);
  if (minutes) reason.row.after(minutes.row);
  let revision = 0;
  let asked = 0;
  // Whether the effects on the screen are those of the fields' values.
  let isPreviewed = false;

  // Shows lines of effects. Without a `forecast`, they are none that the operator can confirm.
  function preview(lines, forecast) {
    isPreviewed = Boolean(forecast);
    set(confirm, 'aria-disabled', String(!isPreviewed));
    const [list, table] = effects.children;
    effects.hidden = !lines.length;
    each(list, [...new Set(lines)], (line) => line, () => create('li'), say);
    const regions = capacity && !isOnePortal ? forecast?.regions ?? [] : [];
    showTable(table, regions.filter(({ before, after }) => before !== after));
  }

  // Shows an error. `wrong` is the field that has caused it, if there is one.
  function complain(text, wrong, message = '') {
    say(error, wrong ? t.ofField(wrong.label, text) : text);
    for (const it of [number, reason].filter(Boolean)) set(it.input, 'aria-invalid', it === wrong && 'true');
    say(said, message);
    detail.hidden = !message;
  }

  function refuse({ status, why, range, message }, failed) {
    if (range) complain(t.outOfRange(range), number);
    else if (why === 'over_capacity') complain(t.refused[why], capacity, message);
    else if (status) complain(t.refused[why] ?? failed, null, message);
    else complain(t.lost.join('. '));
  }

  // Returns what the server needs. It refuses an empty text as a number, and reads null as none.
  function order() {
    const typed = number ? number.input.value.trim() : '';
    return {
      pool: pool.name,
      region: region?.name ?? null,
      action: capacity ? { [kind]: typed || (mayBeEmpty ? null : '') } : kind,
      reason: reason.input.value.trim(),
      minutes: (minutes && typed) || null,
      revision,
    };
  }

  // Withdraws the effects, and asks for those of the present values after a delay.
  function forecast(delayMs = 0, complaint = '') {
    asked += 1;
    const mine = asked;
    preview([t.forecast]);
    complain(complaint);
    setTimeout(async () => {
      // Only the newest question counts.
      if (mine !== asked) return;
      try {
        const answer = await call('forecast', { ...order(), reason: '' });
        if (mine !== asked) return;
        ({ revision } = answer);
        preview(effectsOf(kind, answer, region, pool), answer);
      } catch (failure) {
        if (mine !== asked) return;
        preview([]);
        refuse(failure, t.noForecast);
      }
    }, delayMs);
  }

  async function submit(event) {
    event.preventDefault();
    if (!isPreviewed) {
      forecast();
      return;
    }
    const wanted = order();
    // `maxlength` counts letters, and an accented one has two bytes.
    if (!wanted.reason || new TextEncoder().encode(wanted.reason).length > MAX_REASON) {
      complain(wanted.reason ? t.tooLong(MAX_REASON) : t.required, reason);
      reason.input.focus();
      return;
    }
    confirm.disabled = true;
    try {
      await call('change', wanted);
      dialog.close();
      done(t.done(title.textContent));
    } catch (failure) {
      if (failure.status === CONFLICT) forecast(0, t.changedMeanwhile);
      else refuse(failure, t.unconfirmed);
    }
    confirm.disabled = false;
  }

  if (number) {
    number.input.addEventListener('input', () => forecast(TYPING_MS));
    // Enter ends the number. The operator has yet to read its effects.
    number.input.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter') return;
      event.preventDefault();
      reason.input.focus();
    });
  }
  dialog.replaceChildren(form);
  dialog.showModal();
  const [first] = dialog.querySelectorAll('input');
  first.focus();
  first.select();
  forecast();
}

function field(label, value, hint = '') {
  const input = create('input', { type: 'text', autocomplete: 'off' });
  input.value = value;
  return { label, input, row: create('label', {}, create('span', {}, label), input, ...(hint ? [create('small', {}, hint)] : [])) };
}

// Returns the effects of a change, in sentences.
function effectsOf(kind, forecast, region, pool) {
  const { regions, over_by: overBy, mode, kept, slots, limit, free } = forecast;
  // A change of one region gives slots to others, or takes them.
  const meant = region ? regions.filter(({ name }) => (region.regions ?? [region.name]).includes(name)) : regions;
  const sum = (value) => meant.reduce((sum, effect) => sum + value(effect), 0);
  const [inUse, people] = [sum((effect) => effect.in_use), sum((effect) => effect.waiting)];
  if (kind === 'pause') return t.pauseEffect(inUse, people);
  const lower = limit !== null && limit < (slots ?? 0) ? [t.lowerLimit(limit, slots)] : [];
  if (kind === 'capacity') {
    const count = (has) => regions.filter(({ before, after }) => has(after - before)).length;
    return [...lower, ...t.capacityEffect(count((more) => more > 0), count((more) => more < 0), overBy)];
  }
  const lines = { reset: [t.resetEffect], step: [t.stepEffect(slots), ...lower], open: [] }[kind];
  const stopped = meant.filter((effect) => effect.mode !== 'open');
  if (mode === 'open' && stopped.length < meant.length) {
    const room = (effect) => Math.max(0, Math.min(effect.waiting, effect.after - effect.in_use));
    const isFull = limit !== null && inUse >= limit;
    lines.push(...(isFull ? [t.staysFull(inUse, limit)] : t.openEffect(people, Math.min(sum(room), free))));
  }
  if (kept.length) lines.push(t.kept(t.where(kept.map(named))));
  // The stricter mode of a pool and its region counts.
  if (mode !== 'open') lines.push(t.stillStopped(wholeName(pool), mode));
  if (stopped.length) lines.push(t.stillStopped(t.where(stopped.map(({ name }) => named(name))), stopped[0].mode));
  return lines;
}

function showTable(table, changed) {
  table.hidden = !changed.length;
  if (!table.tHead) {
    const heads = t.effectColumns.map((column) => create('th', { scope: 'col' }, column));
    table.append(create('thead', {}, create('tr', {}, ...heads)), create('tbody'));
  }
  changed.sort((a, b) => Math.abs(b.after - b.before) - Math.abs(a.after - a.before));
  const row = () => create('tr', {}, create('th', { scope: 'row' }), create('td'), create('td'));
  each(table.tBodies[0], changed, ({ name }) => name, row, ({ cells }, { name, before, after }) => {
    [named(name), t.f.number(before), t.f.number(after)].forEach((text, at) => say(cells[at], text));
  });
}

// Returns the actions that an operator can take on a pool or region now.
export function actions(pool, region) {
  const isOpen = (region ? modeOf(pool, region) : pool.mode) === 'open';
  const isOverridden = pool.overrides.some((it) => it.region === (region?.name ?? null));
  return [isOpen ? 'pause' : 'open', 'capacity', ...(isOverridden ? ['step', 'reset'] : [])];
}
