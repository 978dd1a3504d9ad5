// An editor that knows nothing of Préau, behind a gate with one slot and `add_script`.
//
//   node application.mjs CASE GATE_PORT PORTAL_PORT
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { launch } from './chromium.mjs';

const [CASE, GATE, PORTAL] = process.argv.slice(2);
const EDITOR = `<!doctype html><html lang="en"><title>Editor</title><textarea id="text"></textarea>
<button id="save">Save</button><output id="result"></output><a id="next" href="/next">Next</a>
<script nonce="n1">
setInterval(() => fetch('/poll'), 1000);
save.onclick = async () => {
  result.value = await (await fetch('/save', { method: 'PUT', body: text.value })).text();
};
</script></html>`;

const servers = [];
async function serve(port, answer) {
  const server = createServer(answer).listen(port, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  return server.address().port;
}

// A proxy that adds a site's own headers to every answer.
const proxy = (headers) => serve(0, (asked, answer) => {
  const to = { port: GATE, path: asked.url, method: asked.method, headers: asked.headers };
  asked.pipe(request({ host: '127.0.0.1', agent: false, ...to }, (from) => {
    from.pipe(answer.writeHead(from.statusCode, [...from.rawHeaders, ...headers]));
  }).on('error', () => answer.destroy()));
});

// To a loopback address, browsers would send the headers that they keep for HTTPS.
const browser = await launch(['--host-resolver-rules=MAP ent.test 127.0.0.1', '--no-proxy-server']);
async function open(port, shows) {
  const page = await (await browser.newContext({ locale: 'en-GB' })).newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(`http://ent.test:${port}/essay#end`);
  await page.waitForSelector(shows);
  return page;
}
async function enter() {
  const page = await open(GATE, '#text');
  // Only its second request turns the loan into a session.
  await page.waitForResponse('**/poll');
  return page;
}
const queue = (port) => open(port, '[data-state="waiting"]');
const banner = (page, words) => page.waitForSelector(`.preau-banner:has-text("${words}")`);
async function save(page, words) {
  await page.click('#save');
  await page.waitForSelector(`#result:text-is("${words}")`);
}
async function leave(page) {
  await page.goto(new URL('/preau/session', page.url()).href);
  await page.click('summary');
  await page.click('details button');
  await page.waitForURL(/left=/);
  await page.close();
}

const CASES = {
  async limit() {
    const pupil = await enter();
    await banner(pupil, 'Your session ends soon');
    await pupil.click('.preau-close');
    const next = await queue(GATE);
    await banner(pupil, 'Save now: your next page ends the session.');
    assert.doesNotMatch(await pupil.textContent('.preau-banner'), /minutes/);
    await pupil.fill('#text', 'past the limit');
    await save(pupil, 'past the limit');
    await pupil.click('#next');
    await pupil.waitForSelector('[data-state="over"]');
    await next.waitForSelector('#text');
  },

  async forgotten() {
    const pupil = await enter();
    await pupil.fill('#text', 'a draft');
    const next = await queue(GATE);
    const otherTab = await pupil.context().newPage();
    await otherTab.goto(pupil.url());
    for (let second = 0; second < 40; second += 1) {
      await otherTab.mouse.move(second, 1);
      await sleep(1_000);
    }
    assert.equal(await next.getAttribute('#turn', 'data-state'), 'waiting');
    await otherTab.close();
    await banner(pupil, 'Are you still there?');
    await next.waitForSelector('#text');
    await banner(pupil, 'Your turn is over');
    await pupil.click('.preau-stay');
    await banner(pupil, 'You are in the queue');
    await leave(next);
    await banner(pupil, 'You can save your work now');
    await save(pupil, 'a draft');
  },

  async policies() {
    let seated = await enter();
    const usual = await queue(await proxy(['Referrer-Policy', 'no-referrer']));
    assert.equal(await usual.locator('meta[http-equiv]').count(), 0);
    await leave(usual);
    for (const policy of ["script-src 'nonce-x' 'unsafe-inline'", "connect-src 'none'"]) {
      const next = await queue(await proxy(['Content-Security-Policy', policy]));
      await leave(seated);
      await next.waitForSelector('#text');
      seated = next;
    }
  },
};

try {
  await serve(PORTAL, (asked, answer) => {
    if (!asked.headers.accept?.includes('text/html')) return asked.pipe(answer);
    return answer.writeHead(200, {
      'content-type': 'text/html',
      'content-encoding': 'gzip',
      'content-security-policy': "default-src 'self'; script-src 'nonce-n1'",
    }).end(gzipSync(EDITOR));
  });
  await CASES[CASE]();
} finally {
  await browser.close();
  servers.forEach((server) => server.close().closeAllConnections());
}
