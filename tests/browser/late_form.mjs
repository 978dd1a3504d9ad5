// An impatient pupil on a telephone, whose session ends in a full and slow portal.
//
//   node late_form.mjs BASE_URL PORTAL_PORT proxy|nginx PREAU NODES
//
// This script is the portal. The gate must have one slot, and a grace of one second.
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { devices } from 'playwright-core';
import { expect, launch } from './chromium.mjs';
import { look, rival } from './rival.mjs';

const [BASE, PORTAL, WAY, PREAU, NODES] = process.argv.slice(2);
const ESSAY = 'Il était une fois un roi qui attendait son tour.';
const EDITOR = `<!doctype html><html lang="fr"><meta charset="utf-8"><title>Devoir</title>
<meta name="viewport" content="width=device-width"><link rel="icon" href="data:,">
<form id="portal" method="post" action="/save"><textarea name="text"></textarea>
<button id="go">Envoyer</button></form><dialog style="transform:scale(1)"><button>OK</button></dialog>
<script src="/preau/session.js"></script>`;

const preau = (...line) => promisify(execFile)(PREAU, [...line, '--nodes', NODES]);
let forms = [];
let answer = {};
createServer(async (request, response) => {
  if (request.method !== 'POST') {
    response.writeHead(200, { 'content-type': 'text/html' }).end(EDITOR);
    return;
  }
  forms.push(new URLSearchParams(await text(request)).get('text'));
  const { status = 303, location = '/saved', takesMs = 0 } = answer;
  await pause(takesMs);
  response.writeHead(status, { location, 'content-type': 'text/html' }).end('<p id="error">Error');
}).listen(PORTAL, '127.0.0.1').unref();

function expectForms(count) {
  expect(forms.length === count && forms.every((it) => it === ESSAY), `${WAY}: ${forms.join('|')}`);
}

const browser = await launch();

// Runs steps for a pupil whose session has ended. One rival is in, and another one waits.
async function afterSession(portalAnswer, steps, beforeTheEnd) {
  const context = await browser.newContext({ ...devices['Pixel 5'], locale: 'fr-FR' });
  const page = await context.newPage();
  [forms, answer] = [[], portalAnswer];
  await page.goto(`${BASE}/editor`);
  // The page may report the typing only with its next poll. After the end of the session, that
  // would begin another one, and keep the rivals out.
  await Promise.all([page.waitForResponse(/\/preau\/turn\?join=1/), page.fill('textarea', ESSAY)]);
  // Playwright's own taps would wait for the answer to the one before.
  const box = await page.locator('#go').boundingBox();
  const tap = async () => {
    const request = page.waitForRequest(`${BASE}/save`);
    page.touchscreen.tap(box.x + 9, box.y + 9).catch(() => {});
    await request;
    await pause(400);
  };
  await beforeTheEnd?.(page);
  await preau('pool', 'set', 'ent', '--session-max-s', '1', '--session-warning-s', '1');
  const state = async () => (await (await context.request.get(`${BASE}/preau/turn?look=1`)).json()).state;
  for (let waited = 0; waited < 100 && await state() !== 'over'; waited += 1) await pause(300);
  expect(await state() === 'over', `${WAY}: the session has not ended`);
  await preau('pool', 'set', 'ent', '--session-max-s', '0');
  await pause(2_500);
  const inside = await (await rival(BASE)).seated();
  const next = await rival(BASE);
  await pause(1_200);
  await steps({ page, tap, inside, next });
  await Promise.all([inside.leave(), next.leave()]);
  if (await page.isVisible('[data-state=over]')) await page.tap('form button');
  await page.waitForSelector('#portal');
  await context.request.post(`${BASE}/preau/leave`);
  await context.close();
}

async function readBanner(page) {
  await page.waitForSelector('.preau-left:text("Enregistrez")');
  await page.evaluate("document.querySelector('dialog').showModal()");
  await page.waitForSelector('dialog .preau-banner');
  await look(page, `${WAY}-banner`, '.preau-banner');
  const [session] = await Promise.all([page.waitForEvent('popup'), page.tap('.preau-more')]);
  await session.waitForSelector('[data-state=ending]');
  await session.close();
  await page.tap('.preau-close');
  await page.evaluate("document.querySelector('dialog').close()");
  expect(await page.inputValue('textarea') === ESSAY, 'the link has left the page');
}

// The tab has kept the form, and sends it once more at the pupil's word.
async function sendAgain({ page, next }) {
  await page.waitForSelector('#kept:text("Nous ne savons pas")');
  await next.seated();
  await page.reload();
  await page.waitForSelector('#kept:text("Nous ne savons pas")');
  await next.leave();
  await page.waitForSelector('#send:visible');
  await look(page, `${WAY}-in-doubt`, 'html');
  expectForms(1);
  answer = { takesMs: 1_500 };
  await page.evaluate(`for (const ms of [0, 700]) {
    setTimeout(() => document.querySelector('#send button').click(), ms);
  }`);
  await page.waitForSelector('#portal');
  expectForms(2);
}

try {
  await preau('pool', 'set', 'ent', '--session-max-s', '600', '--session-warning-s', '600');
  await pause(2_500);
  await afterSession({}, async ({ page, tap, inside }) => {
    for (let taps = 0; taps < 3; taps += 1) await tap();
    await inside.leave();
    await page.waitForSelector(WAY === 'proxy' ? '#delivered' : '#unconfirmed');
    await look(page, `${WAY}-sent`, 'html');
    await pause(4_000);
    expectForms(1);
  }, readBanner);

  await afterSession({ takesMs: 3_000 }, async (all) => {
    await all.tap();
    await all.inside.leave();
    for (let waited = 0; waited < 100 && !forms.length; waited += 1) await pause(50);
    await all.tap();
    await sendAgain(all);
  });

  const failures = WAY === 'proxy' ? [{ status: 500 }, { location: '/login' }] : [];
  for (const failure of failures) {
    await afterSession(failure, async (all) => {
      await all.tap();
      await all.inside.leave();
      await sendAgain(all);
    });
  }

  if (WAY === 'nginx') {
    const page = await browser.newPage({ ...devices['Pixel 5'], locale: 'en-GB' });
    const pauseUntil = (at) => preau('pool', 'pause', 'ent', '--reason', 'Test', '--until', at);
    await pauseUntil('2h');
    await pause(2_000);
    await page.goto(`${BASE}/mail?folder=7#last`);
    const first = await page.locator('#wait', { hasText: 'Expected' }).textContent();
    await pauseUntil('3h');
    await page.locator('#wait', { hasText: 'Expected', hasNotText: first }).waitFor({ timeout: 15_000 });
    await page.tap('summary');
    await page.tap('details button');
    await preau('pool', 'open', 'ent');
    await page.tap('[data-state=lost] button');
    await page.waitForSelector('#portal');
    expect(page.url() === `${BASE}/mail?folder=7#last`, `the pupil is at ${page.url()}`);
  }
} finally {
  await browser.close();
}
