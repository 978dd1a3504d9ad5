// Users before a real gate: they arrive, wait, get in, return, see the end of their session and queue again.
//
//   node journey.mjs BASE_URL PREAU NODES
//
// The gate must have two slots of the pool `ent`, no other users, and no time limit.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AXE, expect, launch, launchPersistent, violations } from './chromium.mjs';

const BASE = process.argv[2].replace(/\/$/, '');
const [PREAU, NODES] = process.argv.slice(3);
const SESSION_S = 60;
const FRENCH = { locale: 'fr-FR', viewport: { width: 320, height: 640 } };
const ENGLISH = { locale: 'en-GB', viewport: { width: 1280, height: 800 } };
// Longest wait for a change, in ms. With so few users, no pause between two polls is longer.
const TIMEOUT = 30_000;
const axe = readFileSync(AXE, 'utf8');
const began = Date.now();
const complaints = [];

const step = (what) => console.log(`${((Date.now() - began) / 1000).toFixed(1).padStart(6)} s  ${what}`);
const pause = (ms) => new Promise((done) => { setTimeout(done, ms); });

// Opens a page. Its errors, and requests to other hosts, count as complaints.
async function open(context) {
  const page = await context.newPage();
  page.on('pageerror', (error) => complaints.push(`${page.url()}: ${error.message}`));
  page.on('console', (message) => {
    // The waiting page has the status 503, which browsers report as an error.
    if (message.type() === 'error' && !/Failed to load resource/.test(message.text())) {
      complaints.push(`${page.url()}: ${message.text()}`);
    }
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(`${BASE}/`)) complaints.push(`${page.url()} requests ${request.url()}`);
  });
  return page;
}

const state = (page) => page.evaluate(() => document.getElementById('turn')?.getAttribute('data-state') ?? 'portal');
const text = (page, id) => page.evaluate((id) => document.getElementById(id)?.textContent ?? '', id);

async function until(page, wanted, within = TIMEOUT) {
  const end = Date.now() + within;
  let is;
  do {
    // This fails while the browser goes to another page.
    try { is = await state(page); } catch { is = 'loading'; }
    if (is === wanted) return;
    await pause(200);
  } while (Date.now() < end);
  throw new Error(`${page.url()}: expected ${wanted} within ${within} ms, but it is ${is}`);
}

async function checkAccessibility(page, part) {
  await page.evaluate(axe);
  for (const violation of await violations(page, part)) complaints.push(`${page.url()}: ${violation}`);
  const over = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  if (over > 0) complaints.push(`${page.url()}: ${over} px wider than the window`);
}

// Ends the session or leaves the queue, with the keyboard only.
async function leave(page) {
  await page.goto(`${BASE}/preau/session`);
  await page.focus('summary');
  await page.keyboard.press('Enter');
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await until(page, 'over');
}

// Sets a time limit, which also applies to running sessions, and waits until the gate has it.
async function limitSessions(page) {
  const limits = `--session-max-s ${SESSION_S} --session-warning-s 40`;
  execFileSync(PREAU, ['pool', 'set', 'ent', ...limits.split(' '), '--nodes', NODES]);
  const end = Date.now() + TIMEOUT;
  const turn = () => page.evaluate(async () => (await fetch('/preau/turn')).json());
  while (!(await turn()).left_s) {
    expect(Date.now() < end, 'the gate knows of no time limit');
    await pause(1_000);
  }
}

async function journey(browser, directory) {
  const seated = [];
  for (const name of ['first', 'second']) {
    const page = await open(await browser.newContext(ENGLISH));
    await page.goto(`${BASE}/lesson?by=${name}`);
    await until(page, 'portal');
    expect(page.url() === `${BASE}/lesson?by=${name}`, `the ${name} is at ${page.url()}`);
    seated.push(page);
  }
  step('two users are in');

  let pupil = await launchPersistent(directory, FRENCH);
  const waits = await open(pupil);
  const answer = await waits.goto(`${BASE}/cours?page=2`);
  expect(answer.status() === 503, `the waiting page has the status ${answer.status()}`);
  await until(waits, 'waiting');
  expect(await waits.evaluate(() => document.documentElement.lang) === 'fr', 'not in French');
  expect(/file d’attente/.test(await text(waits, 'title')), await text(waits, 'title'));
  await checkAccessibility(waits);
  const second = await open(pupil);
  await second.goto(`${BASE}/cours?page=3`);
  await until(second, 'waiting');
  step('a pupil waits in French, in two tabs');

  // The queue is ordered by the second of arrival.
  await pause(1_200);
  const english = await open(await browser.newContext(ENGLISH));
  await english.goto(`${BASE}/lesson`);
  await until(english, 'waiting');
  await checkAccessibility(english);
  const place = await text(english, 'place');
  expect(/^One person is ahead/.test(place), `two tabs must count as one user: ${place}`);
  const tab = await english.title();
  expect(/ahead of you/.test(tab), tab);
  step('a second user waits in English, behind one other');

  // A real tab in the background would need a window system.
  const look = (hidden) => english.evaluate((hidden) => {
    Object.defineProperty(document, 'hidden', { configurable: true, get: () => hidden });
    document.dispatchEvent(new Event('visibilitychange'));
  }, hidden);
  await english.context().grantPermissions(['notifications']);
  await english.evaluate(() => {
    const { Notification } = window;
    window.notes = [];
    window.Notification = class extends Notification {
      constructor(title, options) { super(title, options); window.notes.push(title); }
    };
  });
  await english.click('#signal button');
  await checkAccessibility(english);
  await look(true);
  step('the second user asks for a signal, and looks at something else');

  await pause(1_200);
  const plain = await (await browser.newContext({ ...FRENCH, javaScriptEnabled: false })).newPage();
  await plain.goto(`${BASE}/cours?sans=javascript`);
  const markup = await plain.content();
  expect(/http-equiv="refresh"/.test(markup) && /2&nbsp;personnes|2\u00a0personnes/.test(markup), markup);
  step('a third user waits without JavaScript');

  await leave(seated[0]);
  step('one of the two users who are in ends the session');
  await until(waits, 'portal');
  expect(waits.url() === `${BASE}/cours?page=2`, `the pupil is at ${waits.url()}`);
  await until(second, 'portal');
  expect(second.url() === `${BASE}/cours?page=3`, `the pupil’s second tab is at ${second.url()}`);
  const since = Date.now();
  step('the pupil is in, and each tab shows its page of the portal');
  await english.waitForFunction(() => /^You are among the first/.test(document.getElementById('place').textContent), null, { timeout: TIMEOUT });
  step('the second user has moved up');

  await pupil.close();
  pupil = await launchPersistent(directory, FRENCH);
  const back = await open(pupil);
  await back.goto(`${BASE}/cours?page=4`);
  expect(await state(back) === 'portal', `after a restart of the browser, the pupil sees ${await state(back)}`);
  expect(await state(english) === 'waiting', 'the restarted browser has taken a second slot');
  step('the pupil closes the browser, comes back, and is still in');

  const asked = await text(english, 'asked');
  await english.waitForFunction((asked) => document.getElementById('asked').textContent !== asked, asked, { timeout: TIMEOUT });
  step('the waiting page polls by itself');
  await english.context().setOffline(true);
  await english.waitForFunction(() => !document.getElementById('failed').hidden, null, { timeout: TIMEOUT });
  expect(/keeps trying/.test(await text(english, 'failed')), await text(english, 'failed'));
  await english.context().setOffline(false);
  await english.waitForFunction(() => document.getElementById('failed').hidden, null, { timeout: TIMEOUT });
  step('without a connection, the page says so, and continues afterwards');

  await leave(seated[1]);
  await english.waitForFunction(() => /^\d:\d\d It is your turn/.test(document.title), null, { timeout: TIMEOUT });
  expect((await english.evaluate(() => window.notes)).join() === 'It is your turn', 'no notification');
  expect(/^You have .* left to enter/.test(await text(english, 'left')), await text(english, 'left'));
  await checkAccessibility(english);
  if (process.env.SCREENSHOTS) await english.screenshot({ path: join(process.env.SCREENSHOTS, 'called.png') });
  step('the tab counts down, and the user gets a notification');
  await look(false);
  await until(english, 'portal');
  expect(english.url() === `${BASE}/lesson`, `the second user is at ${english.url()}`);
  step('the second user is in');

  // Only now, so that no session ends during the steps above, however long they take.
  await limitSessions(back);
  await back.addScriptTag({ url: `${BASE}/preau/session.js` });
  await back.waitForSelector('.preau-banner', { timeout: SESSION_S * 1_000 });
  expect(/Votre session se termine bientôt/.test(await back.textContent('.preau-banner')), await back.textContent('.preau-banner'));
  await checkAccessibility(back, '.preau-banner');
  step('the portal’s page says that the session ends soon');
  await back.goto(new URL(await back.getAttribute('.preau-more', 'href'), BASE).href);
  await until(back, 'ending');
  expect(/^Il vous reste/.test(await text(back, 'left')), await text(back, 'left'));
  await checkAccessibility(back);
  step('so does the gate’s page of the session');
  await until(back, 'over', SESSION_S * 1_000 + TIMEOUT);
  await checkAccessibility(back);
  step(`the session is over, ${((Date.now() - since) / 1000).toFixed(0)} s after it began`);

  await until(plain, 'portal');
  expect(plain.url() === `${BASE}/cours?sans=javascript`, `the user without JavaScript is at ${plain.url()}`);
  step('the user without JavaScript is in');

  await back.click('form[action="/preau/again"] button');
  await back.waitForFunction(() => document.getElementById('turn')?.getAttribute('data-state') !== 'over', null, { timeout: TIMEOUT });
  step(`the pupil queues again: ${await state(back)}`);
  // The session of the second user may be over by now.
  await leave(plain);
  await until(back, 'portal');
  step('the pupil is in again, after another user has left');
  await pupil.close();
}

const directory = mkdtempSync(join(tmpdir(), 'preau-browser-'));
const browser = await launch();
try {
  await journey(browser, directory);
} finally {
  await browser.close();
  rmSync(directory, { recursive: true, force: true });
}
for (const line of new Set(complaints)) console.error(line);
step(`${complaints.length} complaints`);
process.exitCode = complaints.length ? 1 : 0;
