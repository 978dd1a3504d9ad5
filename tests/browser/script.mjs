// Pages that make life hard for the script that a gate adds to them.
//
//   node script.mjs CASE GATE_PORT PORTAL_PORT
//
// This script is the portal, at ent.test, and a CDN, at cdn.test.
import assert from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib';
import { launch } from './chromium.mjs';
import { rival } from './rival.mjs';

const [CASE, GATE, PORTAL] = process.argv.slice(2);
const OWN = 'window.own = true';
const HASH = `'sha256-${createHash('sha256').update(OWN).digest('base64')}'`;
const ESSAY = 'Il était une fois un roi.';
const NUMBERS = Array.from({ length: 300 }, (_, nth) => nth * 7919).join(' ');
// Only the first script is the portal's. A policy must go on blocking the others.
const BODY = `<title>Été</title><link rel="icon" href="data:,"><script nonce="n1">${OWN}</script>
<script>window.injected = true</script><script src="/upload.js"></script></head>
<body><form method="post"><textarea name="text"></textarea><button id="go">Go</button></form>
<p>${NUMBERS}`;
const META = '<meta charset="utf-8">';
const page = (head = '') => `<!doctype html><html lang="fr"><head data-token="7">${META}${head}${BODY}`;
const inMeta = (policy) => page(`<meta http-equiv="Content-Security-Policy" content="${policy}">`);
const policy = (value, html = page()) => ({ html, headers: { 'content-security-policy': value } });
const packed = (pack, html = page()) => ({ html, pack });
const BASE = `<base href="http://cdn.test:${PORTAL}/">`;

const PAGES = {
  base: policy("script-src 'nonce-n1'", page(BASE)),
  hash: policy(`default-src 'none'; script-src ${HASH}`),
  dynamic: policy(`script-src 'self' ${HASH} 'strict-dynamic'; require-trusted-types-for 'script'`),
  several: policy([`script-src 'nonce-n2' ${HASH}`, "default-src 'nonce-n1', connect-src 'none'"]),
  inline: policy("default-src 'unsafe-inline'"),
  integrity: { html: page(), headers: { 'integrity-policy': 'blocked-destinations=(script)' } },
  meta: { html: inMeta(`script-src ${HASH}`) },
  bom: { html: `\ufeff${inMeta(`script-src ${HASH}`).replace(META, '')}` },
  boms: { html: `\ufeff\ufeff${page()}` },
  quirks: { html: `<html><head>${META}${BODY}` },
  xhtml: {
    html: `<?xml version="1.0" encoding="utf-8"?>\n<!-- a > b -->
    <!DOCTYPE html PUBLIC "-//W3C//DTD XHTML 1.0 Transitional//EN" "x"><html><head>${BODY}`,
  },
  // The tag pushes the charset beyond the first 1,024 bytes.
  charset: { html: Buffer.from(`<!doctype html><!--${' '.repeat(960)}--><meta charset="koi8-r">${BODY}`, 'latin1') },
  unclosed: { html: `${page()}<a id="preauSession"></a><!-- ` },
  frames: { html: '<frameset><frame src="about:blank"></frameset>' },
  refused: { html: page(), status: 422 },
  trailing: packed((html) => Buffer.concat([gzipSync(html), Buffer.from('\n<!-- 3 ms -->')])),
  members: packed((html) => Buffer.concat([gzipSync(html), gzipSync('<p>more')])),
  unfinished: packed((html) => gzipSync(html, { finishFlush: constants.Z_SYNC_FLUSH })),
  newer: packed((html, accepted) => {
    if (accepted.includes('zstd')) return ['zstd', zstdCompressSync(html)];
    return accepted.includes('br') ? ['br', brotliCompressSync(html)] : gzipSync(html);
  }),
};
const DATE = { 'last-modified': 'Mon, 04 Jan 2021 08:00:00 GMT' };
const CACHED = {
  fresh: { 'cache-control': 'public, max-age=600', etag: '"1"', ...DATE },
  etag: { 'cache-control': 'no-cache', etag: '"1"', vary: 'Accept-Encoding' },
  date: { 'cache-control': 'no-cache', ...DATE },
};
const OTHERS = {
  editor: { html: page() },
  fixed: { html: page(), headers: { 'cache-control': 'no-transform' } },
  cut: { html: inMeta("default-src 'none'") },
};

const [atCdn, forms] = [[], []];
let confirmed = 0;
const portal = createServer(async (asked, answer) => {
  const [, name, coding] = asked.url.split('/');
  if (asked.headers.host.startsWith('cdn.test')) atCdn.push(asked.url);
  if (name.endsWith('.js')) return answer.end('window.uploaded = true');
  if (asked.method === 'POST') {
    forms.push(new URLSearchParams(await text(asked)).get('text'));
    return answer.writeHead(200, { 'content-type': 'text/html' }).end('<p id="saved">Saved');
  }
  const cached = CACHED[name] && { html: page(), headers: CACHED[name] };
  const { html = '', headers = {}, status = 200, pack = (it) => gzipSync(it) } =
    PAGES[name] ?? OTHERS[name] ?? cached ?? {};
  // Like many portals, this one is content with either validator.
  if (cached && (asked.headers['if-none-match']?.includes('"1"') || asked.headers['if-modified-since'])) {
    confirmed += 1;
    return answer.writeHead(304, headers).end();
  }
  const sent = coding === 'gzip' ? pack(html, asked.headers['accept-encoding']) : ['identity', html];
  const [encoding, body] = Array.isArray(sent) ? sent : ['gzip', sent];
  const all = { ...headers, 'content-type': 'text/html', 'content-encoding': encoding };
  return answer.writeHead(status, all).end(body);
}).listen(PORTAL, '127.0.0.1');
await once(portal, 'listening');

// To a loopback address, browsers send the headers that they keep for HTTPS.
const [PLAIN, SECURE] = [`http://ent.test:${GATE}`, `http://127.0.0.1:${GATE}`];
const browser = await launch(['--host-resolver-rules=MAP *.test 127.0.0.1', '--no-proxy-server']);
const context = await browser.newContext({ locale: 'fr-FR' });
context.setDefaultTimeout(60_000);
const tab = await context.newPage();

// Returns what a user and the page's scripts see of a page.
const looks = () => tab.evaluate(`(async () => ({
  mode: document.compatMode, charset: document.characterSet, title: document.title,
  lang: document.documentElement.lang, token: document.head.dataset.token,
  text: [...document.body.childNodes].filter((it) => !it.matches?.('.preau-banner'))
    .map((it) => it.textContent).join('').replaceAll('\\ufeff', ''),
  ran: [window.own, window.injected, window.uploaded],
  connects: await fetch(location.href).then(() => true, () => false),
}))()`);
const hasScript = () => tab.evaluate('window.preauSession === true');
const state = () => tab.evaluate("fetch('/preau/turn?look=1').then((it) => it.json()).then((it) => it.state)");

const CASES = {
  async pages() {
    const faults = [];
    for (const [name, { pack }] of Object.entries(PAGES)) {
      for (const path of pack ? [`${name}/gzip`] : [`${name}/gzip`, `${name}/plain`]) {
        try {
          await tab.goto(`http://127.0.0.1:${PORTAL}/${path}`);
          const wanted = await looks();
          await tab.goto(`${SECURE}/${path}`);
          assert.deepEqual(await looks(), wanted);
          assert(await hasScript(), 'the script has not run');
          await tab.keyboard.press('a');
          const link = await tab.locator('.preau-banner a:visible').getAttribute('href');
          assert(link.startsWith(`${SECURE}/preau/session?`), link);
        } catch (fault) {
          faults.push(`${path}: ${fault.message.slice(0, 300)}`);
        }
      }
    }
    assert.deepEqual([...faults, ...atCdn.filter((it) => it.includes('preau'))], []);
  },

  async caches() {
    const source = (path, cache) => tab.evaluate(
      `fetch('${path}', { cache: '${cache}' }).then((it) => it.text())`,
    );
    for (const base of [PLAIN, SECURE]) {
      for (const path of Object.keys(CACHED).map((it) => `/${it}/gzip`)) {
        for (const cache of ['default', 'no-cache', 'force-cache']) {
          await tab.goto(base + path);
          assert(await hasScript(), `${base}${path} lacks the script after a fetch`);
          const before = confirmed;
          await tab.reload();
          assert(await hasScript() && confirmed > before, `${base}${path} was not revalidated`);
          for (let times = 0; times < 2; times += 1) {
            assert(await source(path, cache) === page(), `${base}${path} has changed (${cache})`);
          }
          await tab.goto(`${base}/editor`);
        }
      }
      await tab.goto(`${base}/fixed`);
      await tab.evaluate("fetch('/preau/leave', { method: 'POST' }).then(() => {})");
    }
  },

  // The idle limit is 6 s.
  async mouse() {
    await Promise.all([tab.waitForResponse('**/preau/turn?**'), tab.goto(`${PLAIN}/editor/gzip`)]);
    const next = await rival(SECURE);
    for (let second = 0; second < 14; second += 1) {
      await (second < 7 ? tab.mouse.click(300, 300) : tab.mouse.wheel(0, 10));
      await sleep(1_000);
    }
    assert.equal(await state(), 'seated');
    await tab.evaluate('setInterval(() => document.body.click(), 500)');
    await next.seated();
  },

  async without() {
    for (const name of ['fixed', 'cut']) {
      await tab.goto(`${PLAIN}/editor`);
      await tab.goto(`${PLAIN}/${name}`);
      await tab.fill('textarea', ESSAY);
      const next = await (await rival(SECURE)).seated();
      await tab.click('#go', { noWaitAfter: true });
      await tab.waitForSelector('#kept');
      await next.leave();
      await tab.waitForSelector('#saved');
      assert.deepEqual(forms.splice(0), [ESSAY]);
    }
  },
};

try {
  await CASES[CASE]();
} finally {
  await browser.close();
  portal.close().closeAllConnections();
}
