// One pupil writes in DokuWiki and another one waits, while the test stops and kills gates.
//
//   node wiki_gates.mjs BASE_URL WIKI_DIRECTORY
//
// The gates must have one slot. The files `seated` and `done` mark the time of the faults.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, launch } from './chromium.mjs';
import { wikiUser } from './wiki_user.mjs';

const [BASE, WIKI] = process.argv.slice(2);
const browser = await launch();
try {
  const [writer, { page: waiter }] = [await wikiUser(browser, BASE), await wikiUser(browser, BASE)];
  await writer.logIn('eleve');
  await writer.page.waitForSelector('.logout');
  await waiter.goto(`${BASE}/doku.php?id=essai`);
  await waiter.waitForSelector('[data-state=waiting]');
  const refused = [];
  writer.page.on('response', (answer) => {
    const isRefusal = answer.status() === 429 || answer.status() >= 500;
    // The gate's script loads and polls in every page, which stops no one.
    const isGatesPage = answer.request().isNavigationRequest() && answer.url().includes('/preau/');
    if (isRefusal || isGatesPage) refused.push(answer.url());
  });
  const state = async () => (await (await waiter.request.get(`${BASE}/preau/turn`)).json()).state;

  writeFileSync(`${WIKI}/seated`, '');
  let version = 0;
  while (!existsSync(`${WIKI}/done`)) {
    const text = `Version ${version += 1}`;
    await writer.write(text);
    await writer.save();
    await writer.page.waitForSelector(`p:text("${text}")`);
    expect(readFileSync(`${WIKI}/pages/essai.txt`, 'utf8') === text, `${text} is lost`);
    const found = await state();
    expect(['waiting', 'checking'].includes(found), `the other pupil is ${found}`);
    // DokuWiki names the versions of a page by their second.
    await pause(1000);
  }
  expect(refused.length === 0, `refused: ${refused}`);
  expect(await state() === 'waiting', 'the other pupil has no place');
  await writer.page.click('.logout a');
  await waiter.waitForSelector(`p:text("Version ${version}")`);
  console.log(`${version} versions saved`);
} finally {
  // The test waits for this file, even if a step has failed before it.
  writeFileSync(`${WIKI}/seated`, '');
  await browser.close();
}
