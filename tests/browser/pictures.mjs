// Takes the book's screenshots. `docs/pictures.sh` runs it.
//
//   node pictures.mjs PREAU PAGES OUT
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { launch } from './chromium.mjs';

const [preau, pages, out] = process.argv.slice(2);
// Each picture with its variant of the waiting page, and its width.
const VARIANTS = [
  ['waiting-fr', 'waiting.fr', 320], ['waiting-en', 'waiting.en', 704],
  ...['before', 'paused', 'ending', 'over'].map((name) => [name, `${name}.fr`, 320]),
];
// By then, the demo's queue has passed its peak.
const MOMENT = /09:1\d/;

const browser = await launch();
let demo;
try {
  const page = await browser.newPage({ locale: 'fr-FR', reducedMotion: 'reduce' });
  for (const [name, variant, width] of VARIANTS) {
    await page.setViewportSize({ width, height: 720 });
    await page.goto(pathToFileURL(join(pages, `${variant}.html`)).href);
    await page.screenshot({ path: join(out, 'gate', `${name}.png`), fullPage: true });
  }
  demo = spawn(preau, ['dev', '--port', '0', '--seconds', '90']);
  const lines = [demo.stdout, demo.stderr].map((it) => once(createInterface(it), 'line'));
  const [first] = await Promise.race(lines);
  await page.setViewportSize({ width: 1_600, height: 1_000 });
  await page.goto(/http:\S+/.exec(first)[0]);
  await page.locator('#clock', { hasText: MOMENT }).waitFor();
  const { y: height } = await page.locator('#gateways').boundingBox();
  const clip = { x: 0, y: 0, width: 1_600, height };
  await page.screenshot({ path: join(out, 'console.png'), clip, fullPage: true });
} finally {
  demo?.kill();
  await browser.close();
}
