// An operator at the console of a real cluster: a region fills, is paused and reopened, and nodes die.
//
//   node console.mjs ADDRESS [SCREENSHOTS]
//
// The pool `ent` must have the regions of France. In Normandie, 30 users must wait. When this script prints an order such
// as "kill", its parent in `tests/cluster/console.rs` carries it out and answers with a line.
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { AXE, expect, launch, violations } from './chromium.mjs';

const [address, screenshots] = process.argv.slice(2);
const TIMEOUT = 30_000;
const NORMANDIE = '#map li[data-key="normandie"] button';
const SIZES = { narrow: { width: 320, height: 640 }, desk: { width: 1280, height: 800 }, wall: { width: 1920, height: 1080 } };
// Each size, colour scheme and language, and most pairs of them.
const LOOKS = [
  ['phone-light-fr', 'narrow', 'light', 'fr-FR'], ['phone-dark-en', 'narrow', 'dark', 'en-GB'],
  ['desk-light-en', 'desk', 'light', 'en-GB'], ['desk-dark-fr', 'desk', 'dark', 'fr-FR'],
  ['wall-dark-fr', 'wall', 'dark', 'fr-FR'], ['wall-light-en', 'wall', 'light', 'en-GB'],
];
const axe = readFileSync(AXE, 'utf8');
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const complaints = [];
let nodesDie = false;
const began = Date.now();
const step = (what) => console.log(`${((Date.now() - began) / 1000).toFixed(1).padStart(6)} s  ${what}`);

async function open(browser, options, url = address) {
  const context = await browser.newContext({ viewport: SIZES.desk, ...options });
  // The page's policy allows no scripts from elsewhere, and this one comes with the browser.
  await context.addInitScript(axe);
  const page = await context.newPage();
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('console', (message) => {
    // Only a leader can list the lessons, so 502 is the right answer while there is none.
    const isOfOutage = nodesDie && message.text().includes('502') && message.location().url.includes('/api/lessons');
    if (message.type() === 'error' && !isOfOutage) complaints.push(message.text());
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(new URL(url).origin)) complaints.push(`requests ${request.url()}`);
  });
  await page.goto(url);
  return page;
}

// Waits until an element's text matches.
async function says(page, selector, pattern) {
  const matches = ([selector, source]) => new RegExp(source).test(document.querySelector(selector)?.textContent);
  await page.waitForFunction(matches, [selector, pattern.source], { timeout: TIMEOUT }).catch(async () => {
    throw new Error(`${selector}: expected ${pattern}, found: ${await page.textContent(selector)}`);
  });
}

async function check(page, name) {
  for (const violation of await violations(page)) complaints.push(`${name}: ${violation}`);
  const over = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  if (over > 0) complaints.push(`${name}: ${over} px wider than the window`);
  if (screenshots) await page.screenshot({ path: join(screenshots, `${name}.png`), fullPage: true });
}

// Returns what is wrong with the page's texts. It runs in the page.
async function faultsOfTexts() {
  const texts = await import('/texts/index.js');
  const { LEVELS } = await import('/headline.js');
  const region = { region: 'corse', waiting: 2, longest_wait_s: 9, usable_percent: 50 };
  region.shortage = { reason: 'owed', owed_by: 'bretagne', owed_until_unix_s: 60 };
  // A problem of any kind: each field that has no value here is 2.
  const given = { regions: [region], gates: ['a'], class: 'x', reason: '', error: 'ENGLISH' };
  const problem = (mode) => new Proxy({ ...given, mode }, { get: (own, key) => own[key] ?? 2 });
  const modes = ['paused', 'closed', 'draining', 'frozen'];
  const keys = (texts) => Object.entries(texts).flatMap(([key, value]) =>
    (value.constructor === Object ? keys(value).map((inner) => `${key}.${inner}`) : key));
  const [en, fr] = ['en', 'fr'].map((language) => {
    texts.choose(language);
    const { t } = texts;
    const said = modes.flatMap((mode) => [
      t.mode(mode), t.stillStopped('x', mode), t.classMode('x', 'y', mode, 2),
      ...Object.keys(LEVELS).flatMap((kind) =>
        (typeof t[kind] === 'function' ? t[kind](problem(mode), () => 'x') : t[kind])),
    ]);
    return { keys: keys(t), said };
  });
  const isBroken = (text) => /undefined|NaN|\[object|\w_\w/.test(text);
  const isEnglish = (text, at) => text && (text === en.said[at] || /ENGLISH/.test(text));
  return [
    ...en.keys.filter((key) => !fr.keys.includes(key)).map((key) => `no French for ${key}`),
    ...fr.keys.filter((key) => !en.keys.includes(key)).map((key) => `no English for ${key}`),
    ...[...en.said, ...fr.said].filter(isBroken).map((text) => `broken text: ${text}`),
    ...fr.said.filter(isEnglish).map((text) => `English in French: ${text}`),
  ];
}

// Returns the headlines of the demo for a wait of 120 s in each of its pools. It runs in the page.
async function headlinesOfDemo() {
  const { problemsOf, showProblems } = await import('/headline.js');
  (await import('/texts/index.js')).setSpeed(60);
  return [['portal', 'here'], ['ent', 'corse']].map(([pool, region]) => {
    const full = { kind: 'full', pool, regions: [{ region, waiting: 1, longest_wait_s: 120 }] };
    const picture = { reports: [], problems: [full], demo: { speed: 60 } };
    showProblems(problemsOf(picture, []), 'ent');
    return document.querySelector('h1').textContent.replace(/\s/g, ' ');
  });
}

// Returns what the page says of owed slots, at real speed and in the demo. It runs in the page.
async function deadlines() {
  const texts = await import('/texts/index.js');
  const shortage = { slots: 2, owed_by: 'bretagne', owed_until_unix_s: 60 };
  return [1, 60].map((speed) => {
    texts.setSpeed(speed);
    return texts.t.shortText(shortage, () => 'x');
  });
}

async function order(what) {
  console.log(what);
  return (await lines.next()).value;
}

// Starts the console of another caller, and opens it on a telephone.
const openAs = async (browser, name, locale) =>
  open(browser, { locale, viewport: SIZES.narrow }, await order(`console ${name}`));

async function lacks(page, selector, pattern) {
  const text = await page.locator(selector).innerText();
  expect(!pattern.test(text), `${selector}: expected no ${pattern}, found: ${text}`);
}

// Types a wrong value into the dialog's nth field.
async function refuses(page, nth, value, pattern) {
  const refusal = page.waitForEvent('console', (message) => message.text().includes('400'));
  await page.fill(`#change label:nth-of-type(${nth}) input`, value);
  await says(page, '.error', pattern);
  // The browser logs this refusal as an error.
  complaints.splice(complaints.indexOf((await refusal).text()), 1);
  expect(await page.inputValue('#change [aria-invalid]') === value, 'another field is marked');
}

async function rolesGetTheirButtons(browser) {
  const viewer = await openAs(browser, 'paul', 'en-GB');
  await says(viewer, '#place-text', /may look here, but not make changes/);
  await viewer.click(NORMANDIE);
  await says(viewer, '#place-title', /Normandie/);
  await lacks(viewer, 'main', /Pause|Change capacity/);
  await viewer.context().close();
  const regional = await openAs(browser, 'lucie', 'fr-FR');
  await says(regional, '#place-text', /consulter, mais pas modifier/);
  await lacks(regional, '#actions', /\S/);
  await regional.click('#map li[data-key="corse"] button');
  await says(regional, '#actions', /Mettre en pause/);
  await regional.context().close();
  step('a viewer gets no button, and the operator of Corse only those of Corse');
}

// Checks that every section with figures is grey, and says their age.
async function looksStale(page, age) {
  for (const id of ['country', 'place', 'hosting']) {
    await says(page, `#${id}.stale .age`, age);
    expect(await page.isVisible(`#${id} .age`), `the age of #${id} is hidden`);
  }
  await lacks(page, '#headline', /Tout continue|Everything goes on|attendent|people wait|All is well/);
  expect(!await page.locator('[data-kind]').count(), 'a button offers a change');
}

async function consoleFreezes(page) {
  await page.click('#map li[data-key=""] button');
  await says(page, '#lessons', /latin/);
  await order('freeze');
  await says(page, 'h1', /La console ne répond plus/);
  await looksStale(page, /Périmé\. Chiffres de \d\d:\d\d:\d\d, il y a \d+\sseconde/);
  for (const id of ['servers', 'gateways', 'week', 'booked']) await says(page, `#${id}.stale .age`, /Périmé/);
  await check(page, 'frozen');
  await order('thaw');
  await says(page, 'h1', /complet/);
  await page.waitForSelector('.stale', { state: 'detached' });
  step('the console freezes: the page says so, and its figures show their age');
}

async function majorityIsLost(browser, page) {
  nodesDie = true;
  await order('kill');
  await says(page, '#headline', /Le nœud \d ne répond pas\. Tout continue/);
  await check(page, 'node-down');
  step('a node dies');
  await order('kill');
  await page.setViewportSize(SIZES.narrow);
  await says(page, 'h1', /PAS DE MAJORITÉ\s: 1 nœud répond sur 3, il en faut 2/);
  await says(page, '#leases', /commencent à se terminer à \d\d:\d\d, dans 2[34]\sminutes/);
  await says(page, NORMANDIE, /20 en file/);
  await looksStale(page, /Périmé.*il y a/);
  const [tile, age] = [await page.textContent(NORMANDIE), await page.textContent('#age')];
  await check(page, 'no-majority');
  step('so does a second one: the page says so first, and keeps the last figures');

  const late = await openAs(browser, 'marie', 'en-GB');
  await says(late, 'h1', /NO MAJORITY/);
  await says(late, '#leases', /begin to end at \d\d:\d\d, in 2[34]\sminutes/);
  await looksStale(late, /Out of date\. Figures of \d\d:\d\d:\d\d, .* ago/);
  await check(late, 'opened-without-majority');
  // The test can't wait for the leases, so the pictures get older on their way.
  for (const [minutes, expected] of [[10, /in 1[34]\sminutes/], [25, /have been ending since/]]) {
    await late.route('**/api/picture', async (route) => {
      const json = await (await route.fetch()).json();
      await route.fulfill({ json: { ...json, unix_ms: json.unix_ms + minutes * 60_000 } });
    });
    await says(late, '#leases', expected);
  }
  await late.unrouteAll({ behavior: 'ignoreErrors' });
  await late.context().close();
  step('a console that starts now knows the age too, and the leases count down');

  await order('restart');
  const ignorant = await openAs(browser, 'marie', 'en-GB');
  await looksStale(ignorant, /Figures of unknown age/);
  await says(ignorant, '#leases', /24\sminutes after the start of the outage/);
  await ignorant.context().close();
  expect(await page.textContent(NORMANDIE) === tile, `the wait has counted on from: ${tile}`);
  expect(await page.textContent('#age') !== age, `the age has stood still at: ${age}`);
  step('a restarted node knows no age, and no wait has grown meanwhile');

  await order('revive');
  await says(page, '#actions', /Mettre en pause/);
  await page.waitForSelector('.stale', { state: 'detached' });
  await lacks(page, 'main', /Périmé|Sans les nœuds/);
  await page.waitForFunction(() => /M.+M/.test(document.querySelector('#lines .line').getAttribute('d')));
  await check(page, 'majority-again');
  step('the majority is back, and the lines have a gap');
}

async function operate(browser) {
  const lost = await open(browser, { locale: 'fr-FR' }, new URL(address).origin);
  await says(lost, 'h1', /adresse est incomplète/);
  await check(lost, 'no-secret');
  step('without the secret, the page shows nothing');
  complaints.push(...await lost.evaluate(faultsOfTexts));
  step('every problem and mode has words in both languages');
  const [portal, country] = await lost.evaluate(headlinesOfDemo);
  expect(portal === 'ENT Démo : complet. 1 personne attend, depuis 2 minutes', portal);
  expect(country.endsWith('depuis 2 heures'), country);
  step('the demo speeds up the waits of the country, and not those of its portal');
  const [real, spedUp] = await lost.evaluate(deadlines);
  expect(/x doit rendre des places, au plus tard à \d\d:01\.$/.test(real), real);
  expect(spedUp.endsWith('x doit rendre des places.'), spedUp);
  step('the demo shows no deadline by the real clock');

  const page = await open(browser, { locale: 'fr-FR' });
  await says(page, 'h1', /^Normandie\s: complet. 30 personnes attendent/);
  await says(page, '#headline', /il manque 30\splaces.*Le plafond est atteint/);
  expect(!page.url().includes('#'), `the secret is still in the address bar: ${page.url()}`);
  await says(page, NORMANDIE, /30 en file/);
  expect(await page.locator('#map li').count() === 19, 'the map lacks a region');
  await says(page, '#lines .waiting .frame', /^01530$/);
  step('Normandie is full, and the scale of its queue goes 0, 15, 30');
  for (const [name, size, colorScheme, locale] of LOOKS) {
    const other = await open(browser, { locale, colorScheme, viewport: SIZES[size] });
    await says(other, 'h1', /30/);
    await says(other, '#lines', /30/);
    await check(other, name);
    await other.context().close();
  }
  step('the page is accessible, narrow and wide, light and dark, in French and English');

  await rolesGetTheirButtons(browser);

  await page.focus(NORMANDIE);
  await page.keyboard.press('Enter');
  await says(page, '#place-title', /Normandie/);
  await page.focus('#actions button');
  await page.keyboard.press('Enter');
  await says(page, '.effects', /30 personnes attendent\s: elles gardent leur place/);
  await check(page, 'pause');
  await page.keyboard.press('Enter');
  await says(page, '.error', /^«\sMessage aux personnes qui attendent\s»\s: Écrivez une phrase/);
  await page.fill('#change input', 'é'.repeat(200));
  await page.keyboard.press('Enter');
  await says(page, '.error', /trop long.*256/);
  await page.fill('#change input', '');
  await page.keyboard.type('Le portail est en réparation');
  await page.keyboard.press('Enter');
  await says(page, NORMANDIE, /En pause/);
  await says(page, '#marks', /Normandie\s: mise en pause.*Le portail est en réparation/);
  step('the operator pauses Normandie with the keyboard');

  await page.click('#actions button');
  await says(page, '.effects', /Personne n’entre pour l’instant\s: 50 sessions sont ouvertes/);
  await page.fill('#change input', 'Réparé');
  await page.click('#change [type="submit"]');
  await says(page, NORMANDIE, /30 en file/);
  step('the operator reopens it');

  await page.click('#actions button:nth-child(2)');
  await refuses(page, 1, '2 000 000 000 000', /^«\sNombre maximal.*«\s2 000 000 000 000\s».* de 0 à 1\s000\s000\s000\s000\.$/);
  await check(page, 'refused');
  // With a reason and a number, Enter shows the effects and changes nothing. The audit trail proves it.
  await page.fill('#change label:nth-of-type(2) input', 'Sans aperçu');
  const held = Promise.withResolvers();
  await page.route('**/api/forecast', (route) => held.promise.then(() => route.continue()));
  await page.fill('#change input', '55');
  for (let presses = 0; presses < 2; presses += 1) await page.keyboard.press('Enter');
  held.resolve();
  await says(page, '.effects', /Normandie5055/);
  await page.press('#change input', 'Enter');
  await page.fill('#change input', '60');
  await says(page, '.effects', /1 région aura plus de places.*Normandie5060/);
  await check(page, 'capacity');
  await page.fill('#change label:nth-of-type(2) input', 'Un serveur de plus');
  await page.click('#change [type="submit"]');
  await says(page, NORMANDIE, /20 en file/);
  await says(page, '#marks li span', /Normandie, plafond\s: 60\splaces \(avant\s: 50\splaces\)$/);
  step('the operator gives it ten more slots, and ten users enter');

  const act = async (kind, effect, ...values) => {
    await page.click(`#actions [data-kind="${kind}"]`);
    for (const [at, value] of values.entries()) {
      await page.fill(`#change label:nth-of-type(${at + 1}) input`, value);
    }
    await says(page, '.effects', effect);
    await check(page, `card-${kind}`);
    await page.click('#change [type="submit"]');
  };
  await page.click('#actions [data-kind="pause"]');
  await refuses(page, 2, '0', /^«\sDurée, en minutes\s».* de 1 à 10\s080\.$/);
  await page.keyboard.press('Escape');
  await act('pause', /Plus personne/, 'Réparation', '20');
  await says(page, NORMANDIE, /En pause/);
  await act('step', /limite est de 90 sessions.*plus basse ne permet que 60 sessions/, '90', 'Par paliers');
  await says(page, '#headline', /limites d’urgence/);
  await act('reset', /horaires habituels/, 'Réparé');
  await page.waitForSelector('[data-kind="reset"]', { state: 'detached' });
  step('the operator pauses for 20 minutes, reopens step by step, and goes back to normal');

  await consoleFreezes(page);
  await majorityIsLost(browser, page);
}

if (screenshots) mkdirSync(screenshots, { recursive: true });
const browser = await launch();
try {
  await operate(browser);
} finally {
  await browser.close();
}
for (const line of new Set(complaints)) console.error(line);
step(`${complaints.length} complaints`);
process.exit(complaints.length ? 1 : 0);
