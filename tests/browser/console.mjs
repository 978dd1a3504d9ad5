// An operator at the console of a real cluster: a region fills, is paused and reopened, and nodes die.
//
//   node console.mjs ADDRESS [SCREENSHOTS]
//
// The pool `ent` must have the regions of France. In Normandie, 30 users must wait. When this script prints "kill", its
// parent kills a node and answers with a line.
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
const began = Date.now();
const step = (what) => console.log(`${((Date.now() - began) / 1000).toFixed(1).padStart(6)} s  ${what}`);

async function open(browser, options, url = address) {
  const context = await browser.newContext({ viewport: SIZES.desk, ...options });
  // The page's policy allows no scripts from elsewhere, and this one comes with the browser.
  await context.addInitScript(axe);
  const page = await context.newPage();
  page.on('pageerror', (error) => complaints.push(error.message));
  page.on('console', (message) => { if (message.type() === 'error') complaints.push(message.text()); });
  page.on('request', (request) => {
    if (!request.url().startsWith(new URL(address).origin)) complaints.push(`requests ${request.url()}`);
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
    showProblems(problemsOf(picture, []), '', 'ent');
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

async function kill() {
  console.log('kill');
  await lines.next();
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

  await page.focus(NORMANDIE);
  await page.keyboard.press('Enter');
  await says(page, '#place-title', /Normandie/);
  await page.focus('#actions button');
  await page.keyboard.press('Enter');
  await says(page, '.effects', /30 personnes attendent\s: elles gardent leur place/);
  await check(page, 'pause');
  await page.keyboard.press('Enter');
  await says(page, '.error', /Écrivez une phrase/);
  await page.fill('#change input', 'é'.repeat(200));
  await page.keyboard.press('Enter');
  await says(page, '.error', /trop long/);
  await page.fill('#change input', '');
  await page.keyboard.type('Le portail est en réparation');
  await page.keyboard.press('Enter');
  await says(page, NORMANDIE, /En pause/);
  await says(page, '#marks', /Normandie\s: mise en pause.*Le portail est en réparation/);
  step('the operator pauses Normandie with the keyboard');

  await page.click('#actions button');
  await says(page, '.effects', /Les entrées reprennent/);
  await page.fill('#change input', 'Réparé');
  await page.click('#change [type="submit"]');
  await says(page, NORMANDIE, /30 en file/);
  step('the operator reopens it');

  await page.click('#actions button:nth-child(2)');
  const refusal = page.waitForEvent('console', (message) => message.text().includes('400'));
  await page.fill('#change input', '2 000 000 000 000');
  await says(page, '.error', /^Ce changement est impossible/);
  // The browser logs this refusal as an error.
  complaints.splice(complaints.indexOf((await refusal).text()), 1);
  await check(page, 'refused');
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
  await act('pause', /Plus personne/, 'Réparation', '20');
  await says(page, NORMANDIE, /En pause/);
  await act('step', /Les entrées reprennent/, '60', 'Par paliers');
  await says(page, '#headline', /limites d’urgence/);
  await act('reset', /horaires habituels/, 'Réparé');
  await page.waitForSelector('[data-kind="reset"]', { state: 'detached' });
  step('the operator pauses for 20 minutes, reopens step by step, and goes back to normal');

  await kill();
  await says(page, '#headline', /Le nœud \d ne répond pas/);
  await check(page, 'node-down');
  step('a node dies');
  await kill();
  await says(page, 'h1', /PAS DE MAJORITÉ\s: 1 nœud répond sur 3, il en faut 2/);
  await says(page, NORMANDIE, /Normandie/);
  await check(page, 'no-majority');
  step('so does a second one: the page says so first, and keeps the last state');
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
