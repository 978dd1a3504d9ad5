// A webmail that has everything at `/`, behind a gate with one slot and `add_script`. Its pages are
// in French and declare English. Its fields have names that say nothing.
//
//   node webmail.mjs CASE GATE_PORT PORTAL_PORT
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './chromium.mjs';

const [CASE, GATE, PORTAL] = process.argv.slice(2);
const LOGIN = `<form method="post" action="/?_task=login"><input id="user" name="a">
<input id="secret" name="b" type="password"><button id="enter">Connexion</button></form>`;
const row = (edge) => `<p style="position:fixed;${edge}:0;margin:0;display:flex;width:100%">
${'<button style="flex:1;height:50px">Envoyer</button>'.repeat(8)}</p>`;
const MAIL = `<body style="margin:0;overflow:hidden">${row('top')}${row('bottom')}
<div style="margin-top:60px"><a id="out" href="/?_task=logout&_token=7f">Déconnexion</a>
<textarea id="text"></textarea><iframe style="position:fixed;left:30%;bottom:50px;width:40%"
srcdoc="<button>Joindre</button>"></iframe></div>
<script>setInterval(() => fetch('/', { method: 'POST', body: 'tick' }), 1000)</script>`;
const GRID = '<button style="width:25vw;height:10vh;float:left">Note</button>'.repeat(40);

const logins = [];
const server = createServer(async (asked, answer) => {
  const form = new URLSearchParams(await text(asked));
  if (form.has('b')) logins.push(form.get('a'));
  const page = /logout|login/.test(asked.url) && !form.has('b') ? LOGIN : MAIL;
  answer.writeHead(200, { 'content-type': 'text/html; charset=utf-8' });
  answer.end(`<!doctype html><html lang="en"><title>Courriel</title>${page}</html>`);
}).listen(PORTAL, '127.0.0.1');
await once(server, 'listening');

const browser = await launch(['--host-resolver-rules=MAP *.test 127.0.0.1', '--no-proxy-server']);
async function open(path, shows) {
  const viewport = { width: 1280, height: 720 };
  const page = await (await browser.newContext({ locale: 'fr-FR', viewport })).newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(`http://mail.ent.test:${GATE}${path}`);
  await page.waitForSelector(shows);
  return page;
}
// Only its second request turns the loan into a session.
async function enter(path = '/', shows = '#text') {
  const page = await open(path, shows);
  await page.waitForResponse(/\/preau\/turn/);
  return page;
}
const WAITING = '[data-state="waiting"]';
const queue = () => open('/', WAITING);
const banner = (page, words) => page.waitForSelector(`.preau-banner:has-text("${words}")`);
const leave = (page) => page.evaluate("fetch('/preau/leave', { method: 'POST' }).then(() => {})")
  .then(() => page.close());

// Keeps a user in, by a mouse that never rests. Returns what ends that.
function attend(page) {
  let step = 0;
  const timer = setInterval(() => page.mouse.move(step++ % 100, 1).catch(() => {}), 500);
  timer.unref();
  return () => clearInterval(timer);
}

// Returns the numbers of the controls whose middle the banner hides.
async function hidden(page) {
  const over = await page.locator('.preau-banner').boundingBox();
  const { width, height } = page.viewportSize();
  assert(over.x >= 0 && over.y >= 0, JSON.stringify(over));
  assert(over.x + over.width <= width && over.y + over.height <= height, JSON.stringify(over));
  const own = page.locator(':is(button, a, textarea):not(.preau-banner *)');
  const all = [...await own.all(), page.frameLocator('iframe').locator('button')];
  const boxes = await Promise.all(all.map((it) => it.boundingBox()));
  const isBelow = (it) => Math.abs(2 * (it.x - over.x) + it.width - over.width) < over.width &&
    Math.abs(2 * (it.y - over.y) + it.height - over.height) < over.height;
  return boxes.flatMap((it, nth) => (isBelow(it) ? [nth] : []));
}

async function expectEachControlToComeFree(page) {
  let always = await hidden(page);
  for (let second = 0; always.length > 0; second += 1) {
    assert(second < 60, `the banner hides these controls for good: ${always}`);
    await sleep(1_000);
    const now = await hidden(page);
    always = always.filter((it) => now.includes(it));
  }
}

// As a password manager does, without a key.
const logInUntyped = (page, name) =>
  page.evaluate(`user.value = '${name}'; secret.value = 's3cret'; document.forms[0].submit()`);

const CASES = {
  async banner() {
    const pupil = await enter();
    await pupil.fill('#text', 'un brouillon');
    const next = await queue();
    attend(next);
    await banner(pupil, 'Êtes-vous toujours là');
    assert.deepEqual(await hidden(pupil), []);
    await banner(pupil, 'Votre tour est terminé');
    await banner(pupil, 'déconnectez-vous');
    assert.deepEqual(await hidden(pupil), []);

    await pupil.evaluate(`document.body.insertAdjacentHTML('afterbegin', '${GRID}')`);
    assert.notDeepEqual(await hidden(pupil), []);
    await expectEachControlToComeFree(pupil);
    await pupil.setViewportSize({ width: 360, height: 640 });
    // The script has only just asked, and must still queue her within seconds.
    await pupil.waitForResponse(/\/preau\/turn/);
    await sleep(1_000);
    const joined = pupil.waitForRequest(/join=1/, { timeout: 30_000 });
    await pupil.press('#text', 'End');
    await joined;
    await banner(pupil, 'file d’attente');
    await expectEachControlToComeFree(pupil);

    await next.waitForSelector('#text');
    await leave(next);
    await banner(pupil, 'Vous pouvez maintenant enregistrer');
    assert.equal(await pupil.inputValue('#text'), 'un brouillon');
    await pupil.click('.preau-close');
    await pupil.waitForResponse(/\/preau\/turn/);
    await pupil.waitForResponse(/\/preau\/turn/);
    assert.equal(await pupil.locator('.preau-banner').count(), 0);
  },

  async handover() {
    // No one has logged out here, so only the script knows that the form has a password.
    const computer = await enter('/?_task=login', '#user');
    const other = await queue();
    attend(other);
    await other.waitForSelector('#text');
    await logInUntyped(computer, 'first');
    await computer.waitForSelector(WAITING);
    await leave(other);
    await computer.waitForSelector('#user');
    assert.deepEqual(logins, []);
    await logInUntyped(computer, 'second');

    // The page after a logout stays quiet until its next user types.
    const next = await queue();
    attend(next);
    await computer.click('#out');
    await computer.waitForResponse(/\/preau\/turn/);
    assert.equal(await computer.locator('.preau-banner').count(), 0);
    await computer.locator('#user').pressSequentially('third');
    await banner(computer, 'file d’attente');
    assert.equal(await computer.textContent('.preau-left'), '');
    await next.waitForSelector('#text');
    await computer.fill('#secret', 's3cret');
    await computer.click('#enter');
    await computer.waitForSelector(WAITING);
    await leave(next);
    await computer.waitForSelector('#user');
    assert.deepEqual(logins, ['second']);
  },

  async hosts() {
    const forgotten = await enter();
    const next = await queue();
    const wiki = await forgotten.context().newPage();
    // This host lacks the script, so its requests alone show that the pupil is there.
    await wiki.route('**/preau/session.js', (route) => route.abort());
    await wiki.goto(`http://wiki.ent.test:${GATE}/`);
    await sleep(25_000);
    const stop = attend(forgotten);
    await wiki.close();
    await sleep(25_000);
    assert.equal(await next.getAttribute('#turn', 'data-state'), 'waiting');
    stop();
    await banner(forgotten, 'Êtes-vous toujours là');
    await next.waitForSelector('#text');
  },
};

try {
  await CASES[CASE]();
} finally {
  await browser.close();
  server.close().closeAllConnections();
}
