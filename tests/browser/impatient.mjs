// A pupil who reloads while her tab sends the form that it has kept, and taps twice at her limit.
//
//   node impatient.mjs CASE GATE_PORT PORTAL_PORT
//
// This script is the portal. The gate must have one slot.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { launch } from './chromium.mjs';
import { look, rival } from './rival.mjs';

const [CASE, GATE, PORTAL] = process.argv.slice(2);
const BASE = `http://127.0.0.1:${GATE}`;
const ESSAY = 'Il était une fois un roi.';
const EDITOR = `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">
<form method="post" action="/cours/save"><textarea name="text"></textarea><button id="go">Go</button></form>`;

const [forms, events] = [[], new EventEmitter()];
let isStuck = true;
const portal = createServer(async (asked, answer) => {
  answer.setHeader('content-type', 'text/html');
  if (asked.method !== 'POST') return answer.end(EDITOR);
  forms.push(new URLSearchParams(await text(asked)).get('text'));
  events.emit('form');
  return isStuck || answer.end('<p id="saved">Saved');
}).listen(PORTAL, '127.0.0.1');
await once(portal, 'listening');

const browser = await launch();
const tab = await browser.newPage({ locale: 'fr-FR' });
tab.setDefaultTimeout(60_000);
const box = () => tab.locator('#go').boundingBox();
// Playwright's own clicks would wait for the answer to the one before.
const tap = ({ x, y }) => tab.mouse.click(x + 9, y + 9).catch(() => {});

async function write() {
  await Promise.all([tab.waitForResponse('**/preau/turn?**'), tab.goto(`${BASE}/cours/editor`)]);
  await tab.fill('textarea', ESSAY);
}

// The second attempt stays in the tab, until the pupil says that the first has failed.
async function expectOnce(name) {
  const second = once(events, 'form');
  await Promise.race([tab.waitForSelector('#send:visible'), second]);
  assert.deepEqual(forms, [ESSAY]);
  await look(tab, name, 'html');
  await tab.reload();
  await tab.waitForSelector('#send:visible');
  assert.deepEqual(forms, [ESSAY]);
  isStuck = false;
  await tab.click('#send button');
  await tab.waitForSelector('#saved');
  assert.deepEqual(forms.splice(0), [ESSAY, ESSAY]);
}

const CASES = {
  async reload() {
    await write();
    await tab.evaluate("fetch('/preau/leave', { method: 'POST' }).then(() => {})");
    const other = await (await rival(BASE)).seated();
    await tab.click('#go');
    await tab.waitForSelector('#place:visible');
    const devTools = await tab.context().newCDPSession(tab);
    await Promise.all([once(events, 'form'), other.leave()]);
    devTools.send('Page.reload').catch(() => {});
    await expectOnce('reloaded');
  },

  async taps() {
    await write();
    await tab.waitForSelector('.preau-banner');
    const button = await box();
    tap(button);
    await once(events, 'form');
    tap(button);
    await expectOnce('tapped');
  },
};

try {
  await CASES[CASE]();
} finally {
  await browser.close();
  portal.close().closeAllConnections();
}
