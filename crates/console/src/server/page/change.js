// The dialog in which operators pause, open and change capacity. It previews the effects before they confirm.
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
// The server reads the number that the operator has typed, and answers so if it is none.
const UNREADABLE = 422;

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
  if (capacity || minutes) set((capacity || minutes).input, 'inputmode', 'numeric');
  const reason = field(kind === 'pause' ? t.whyUsers : t.whyAudit, '', kind === 'pause' ? t.whyUsersHint : t.whyAuditHint);
  set(reason.input, 'maxlength', MAX_REASON);
  const effects = create('div', { class: 'effects', 'aria-live': 'polite' }, create('ul', {}, create('li', {}, t.forecast)), create('table', { hidden: true }));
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

  function complain(text, message = '') {
    say(error, text);
    say(said, message);
    detail.hidden = !message;
  }

  function refuse({ status, why, message }) {
    if (status === UNREADABLE) complain(minutes ? t.notMinutes : t.notANumber);
    else if (status) complain(t.refused[why] ?? t.refused.failed, message);
    else complain(t.lost.join('. '));
  }

  // Returns what the server needs, or null with a message if a field is wrong.
  function order() {
    const slots = capacity && (capacity.input.value.trim() || null);
    const isWrong = slots === null && !mayBeEmpty;
    complain(isWrong ? t.notANumber : '');
    if (isWrong) return null;
    const action = capacity ? { [kind]: slots } : kind;
    return {
      pool: pool.name,
      region: region?.name ?? null,
      action,
      reason: reason.input.value.trim(),
      minutes: (minutes && minutes.input.value.trim()) || null,
      revision,
    };
  }

  async function forecast() {
    const wanted = order();
    if (!wanted) return;
    asked += 1;
    const mine = asked;
    try {
      const answer = await call('forecast', wanted);
      // Only the newest answer counts.
      if (mine !== asked) return;
      ({ revision } = answer);
      showEffects(effects, kind, answer, region, pool);
    } catch (failure) {
      if (mine === asked) refuse(failure);
    }
  }

  async function submit(event) {
    event.preventDefault();
    const wanted = order();
    if (!wanted) return;
    // `maxlength` counts letters, and an accented one has two bytes.
    if (!wanted.reason || new TextEncoder().encode(wanted.reason).length > MAX_REASON) {
      complain(wanted.reason ? t.tooLong : t.required);
      reason.input.focus();
      return;
    }
    confirm.disabled = true;
    try {
      await call('change', wanted);
      dialog.close();
      done(t.done(title.textContent));
    } catch (failure) {
      if (failure.status === CONFLICT) {
        await forecast();
        complain(t.changedMeanwhile);
      } else {
        refuse(failure);
      }
    }
    confirm.disabled = false;
  }

  let typing;
  if (capacity) capacity.input.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(forecast, TYPING_MS);
  });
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
  return { input, row: create('label', {}, create('span', {}, label), input, ...(hint ? [create('small', {}, hint)] : [])) };
}

function showEffects(effects, kind, { regions, over_by: overBy, mode, kept }, region, pool) {
  const [list, table] = effects.children;
  // A change of one region gives slots to others, or takes them.
  const meant = region ? regions.filter(({ name }) => (region.regions ?? [region.name]).includes(name)) : regions;
  const sum = (value) => meant.reduce((sum, effect) => sum + value(effect), 0);
  const [inUse, people] = [sum((effect) => effect.in_use), sum((effect) => effect.waiting)];
  let lines;
  if (kind === 'pause') {
    lines = t.pauseEffect(inUse, people);
  } else if (kind !== 'capacity') {
    const room = (effect) => Math.max(0, Math.min(effect.waiting, effect.after - effect.in_use));
    const opens = mode === 'open' && meant.some((effect) => effect.mode === 'open');
    lines = opens ? t.openEffect(people, sum(room)) : [];
    if (kind === 'reset') lines.unshift(t.resetEffect);
    if (kept.length) lines.push(t.kept(t.where(kept.map(named))));
    // The stricter mode of a pool and its region counts.
    if (mode !== 'open') lines.push(t.stillStopped(wholeName(pool), mode));
    const stopped = meant.filter((effect) => effect.mode !== 'open');
    if (stopped.length) lines.push(t.stillStopped(t.where(stopped.map(({ name }) => named(name))), stopped[0].mode));
  } else {
    const changed = regions.filter(({ before, after }) => before !== after);
    const more = changed.filter(({ before, after }) => after > before).length;
    lines = t.capacityEffect(more, changed.length - more, overBy);
    showTable(table, isOnePortal ? [] : changed);
  }
  each(list, [...new Set(lines)], (line) => line, () => create('li'), say);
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
