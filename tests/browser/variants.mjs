// Opens every variant of the waiting page, narrow and wide, light and dark. Checks that it is accessible and makes no
// other requests than its polls. `cargo run -p gate --example variants -- DIRECTORY` writes the pages.
//
//   node variants.mjs DIRECTORY [SCREENSHOTS]
import { readFileSync, readdirSync, mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { AXE, launch, violations } from './chromium.mjs';

const MAX_BYTES = 30_000;
const POLL = '/preau/turn?';
// Where a browser goes that has finished its proof of work.
const WORKED = 'preau/enter?work=';
const [directory, screenshots] = process.argv.slice(2);
const files = readdirSync(directory).filter((name) => name.endsWith('.html')).sort();
const policy = readFileSync(join(directory, 'csp.txt'), 'utf8');
const axe = readFileSync(AXE, 'utf8');
const complaints = [];

// Serves the pages with the same Content-Security-Policy as the gate. Their polls get no answer.
const server = createServer((request, response) => {
  if (request.url.startsWith(POLL)) return;
  const name = decodeURIComponent(request.url.slice(1));
  if (!files.includes(name)) { response.writeHead(404).end(); return; }
  response.writeHead(200, { 'content-type': 'text/html; charset=utf-8', 'content-security-policy': policy });
  response.end(readFileSync(join(directory, name)));
});
await new Promise((listening) => server.listen(0, '127.0.0.1', listening));
const base = `http://127.0.0.1:${server.address().port}/`;

// Finds links and buttons that are too small to touch (WCAG 2.5.5). Links within a sentence may be smaller, but there
// are none.
const small = () => [...document.querySelectorAll('a, button, summary')]
  .filter((element) => element.checkVisibility())
  .filter((element) => { const { width, height } = element.getBoundingClientRect(); return width < 44 || height < 44; })
  .map((element) => element.textContent);

// Finds text that is cut off or leaves the window when the user reads with wider spacing (WCAG 1.4.12) or twice the size
// (WCAG 1.4.4).
const cutOff = () => {
  const elements = [...document.querySelectorAll('body, body *')].filter((element) => !element.closest('svg, .out'));
  const found = (when) => elements.filter((element) => {
    const isCut = getComputedStyle(element).overflowX !== 'visible'
      && (element.scrollWidth > element.clientWidth + 1 || element.scrollHeight > element.clientHeight + 1);
    return element.checkVisibility() && (isCut || element.getBoundingClientRect().right > window.innerWidth + 1);
  }).map((element) => `cut off with ${when}: ${element.outerHTML.slice(0, 80)}`);
  const root = document.documentElement;
  root.style.fontSize = '200%';
  const large = found('large text');
  root.style.fontSize = '';
  for (const { style, tagName } of elements) {
    const spacing = { 'line-height': '1.5', 'letter-spacing': '.12em', 'word-spacing': '.16em' };
    if (tagName === 'P') spacing['margin-bottom'] = '2em';
    for (const [name, value] of Object.entries(spacing)) style.setProperty(name, value, 'important');
  }
  return [...large, ...found('wide spacing')];
};

// Finds links and buttons that don't show the focus, and movements that last longer than five seconds (WCAG 2.4.7 and
// 2.2.2).
const restless = () => {
  const unseen = [...document.querySelectorAll('a, button, summary')].filter((element) => {
    element.focus();
    const { outlineStyle, outlineWidth } = getComputedStyle(element);
    return element.checkVisibility() && (outlineStyle === 'none' || parseFloat(outlineWidth) < 2);
  });
  const long = document.getAnimations().filter((animation) => animation.effect.getComputedTiming().endTime > 5_000);
  return [
    ...unseen.map((element) => `focus not visible: ${element.textContent}`),
    ...long.map((animation) => `moves longer than 5 s: ${animation.animationName}`),
  ];
};

// Every language is shown in both widths. Both colour schemes need only one language for each width.
const MODES = [
  { width: 320, colorScheme: 'light', which: () => true },
  { width: 1280, colorScheme: 'dark', which: () => true },
  { width: 320, colorScheme: 'dark', which: (name) => name.endsWith('.fr.html') },
  { width: 1280, colorScheme: 'light', which: (name) => name.endsWith('.fr.html') },
];

async function check(browser, { width, colorScheme, which }) {
  const context = await browser.newContext({ viewport: { width, height: 720 }, colorScheme });
  await context.addInitScript(axe);
  const page = await context.newPage();
  let name;
  const complain = (what) => complaints.push(`${name} ${width} ${colorScheme}: ${what}`);
  page.on('console', (message) => { if (message.type() === 'error') complain(message.text()); });
  page.on('pageerror', (error) => complain(error.message));
  page.on('request', (request) => {
    const url = request.url();
    const isOwn = url === base + name || url.startsWith(base + POLL.slice(1)) || url.startsWith(base + WORKED);
    if (!isOwn) complain(`requests ${url}`);
  });
  // With 204 the browser stays on the page. An aborted request would replace it by an error page.
  await page.route(`${base}${WORKED}*`, (route) => route.fulfill({ status: 204 }));
  // Some pages reload themselves after seconds, and on a busy machine the checks take longer.
  const opened = new Set();
  await page.route(`${base}*.html`, (route) => {
    const url = route.request().url();
    if (opened.has(url)) return route.fulfill({ status: 204 });
    opened.add(url);
    return route.continue();
  });
  for (name of files.filter(which)) {
    const response = await page.goto(base + name);
    const bytes = (await response.body()).length;
    if (bytes >= MAX_BYTES) complain(`${bytes} bytes`);
    if (screenshots) {
      const path = join(screenshots, `${name.slice(0, -5)}.${width}.${colorScheme}.png`);
      await page.screenshot({ path, fullPage: true });
    }
    // Check the folded parts as well.
    await page.evaluate(() => document.querySelectorAll('details').forEach((details) => { details.open = true; }));
    for (const violation of await violations(page)) complain(violation);
    for (const text of await page.evaluate(small)) complain(`under 44 px: ${text}`);
    const over = await page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
    if (over > 0) complain(`${over} px wider than the window`);
    for (const what of await page.evaluate(restless)) complain(what);
    for (const what of await page.evaluate(cutOff)) complain(what);
    checked += 1;
  }
  await context.close();
}

let checked = 0;
const began = Date.now();
const browser = await launch();
try {
  if (screenshots) mkdirSync(screenshots, { recursive: true });
  await Promise.all(MODES.map((mode) => check(browser, mode)));
} finally {
  await browser.close();
  server.close();
}
for (const line of new Set(complaints)) console.error(line);
console.log(`checked ${checked} pages, narrow and wide, light and dark: ${complaints.length} complaints, ${Date.now() - began} ms`);
process.exitCode = complaints.length || !checked ? 1 : 0;
