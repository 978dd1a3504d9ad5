// A pupil opens a lesson's link too early, reloads, and enters without doing anything more.
//
//   node lesson.mjs BASE_URL CODE
//
// The code must begin to work within a minute, and not before the browser has started.
import { expect, launch } from './chromium.mjs';

const [BASE, CODE] = process.argv.slice(2);

const browser = await launch();
try {
  const context = await browser.newContext({ locale: 'fr-FR' });
  const page = await context.newPage();
  const isEarly = () => page.locator('#problem', { hasText: 'trop tôt' }).waitFor();
  await page.goto(`${BASE}/preau/pass#code=${CODE}`, { waitUntil: 'commit' });
  await isEarly();
  await page.waitForURL(`${BASE}/preau/pass`);
  // By the time of a reload, the first cookie has often expired.
  await context.clearCookies();
  await page.reload({ waitUntil: 'commit' });
  await isEarly();
  expect(await page.inputValue('#code') === CODE, 'the reload has lost the code');
  await page.waitForURL(`${BASE}/`, { timeout: 90_000 });
  const cookies = await context.cookies();
  expect(cookies.some(({ name }) => name.endsWith('-pass')), 'the pupil is in without their seat');
  console.log('the page has used the code at its time');
} finally {
  await browser.close();
}
