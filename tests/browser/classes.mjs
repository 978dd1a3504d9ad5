// Classes before a full portal: parents wait until their class opens, and a user with a code goes first.
//
//   node classes.mjs BASE_URL CODE
//
// The gate must have one slot and no other users. Users of /parents/ are in a class that is closed.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { AXE, expect, launch, violations } from './chromium.mjs';

const [BASE, CODE] = process.argv.slice(2);
const TIMEOUT = 60_000;
const axe = readFileSync(AXE, 'utf8');
const state = () => document.getElementById('turn')?.getAttribute('data-state') ?? 'portal';
const is = (page, wanted) => page.waitForFunction(
  (wanted) => (document.getElementById('turn')?.getAttribute('data-state') ?? 'portal') === wanted, wanted, { timeout: TIMEOUT });

async function check(page, name) {
  await page.evaluate(axe);
  const found = await violations(page);
  expect(found.length === 0, `${name}: ${found.join('\n')}`);
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true });
}

const browser = await launch();
try {
  const open = async (path) => {
    const page = await (await browser.newContext({ locale: 'fr-FR', viewport: { width: 390, height: 800 } })).newPage();
    await page.goto(`${BASE}${path}`);
    return page;
  };
  const first = await open('/cours');
  await is(first, 'portal');
  const parent = await open('/parents/notes');
  await is(parent, 'before');
  // The gate reads the calendar up to a second after it has learnt of the closure. A page from
  // before that gets the time with its next poll.
  await parent.getByText('Ouverture prévue').first().waitFor({ timeout: TIMEOUT });
  const told = await parent.textContent('#turn');
  expect(/Ouverture prévue/.test(told) && /17 h 30/.test(told), told);
  await check(parent, 'closed');
  console.log('a parent reads when the portal opens for parents');

  const pupil = await open('/cours');
  await is(pupil, 'waiting');
  // The queue is ordered by the second of arrival.
  await new Promise((done) => { setTimeout(done, 1_200); });
  const candidate = await open('/cours');
  await is(candidate, 'waiting');
  await candidate.click('#pass');
  await candidate.fill('input[name=code]', 'K7QM-2XRT');
  await candidate.press('input[name=code]', 'Enter');
  await candidate.waitForSelector('#problem');
  expect(await candidate.inputValue('#code') === 'K7QM-2XRT', 'a wrong code has emptied the field');
  await candidate.fill('input[name=code]', CODE.toLowerCase());
  await check(candidate, 'code');
  await candidate.press('input[name=code]', 'Enter');
  await is(candidate, 'waiting');
  await candidate.getByText('Votre code est accepté.').waitFor();
  await pupil.getByText('Une personne est devant vous.').first().waitFor({ timeout: TIMEOUT });
  console.log('a candidate who came last has typed a code, and the pupil counts them');

  await first.goto(`${BASE}/preau/session`);
  await first.click('summary');
  await first.click('details button');
  await is(candidate, 'portal');
  expect(await pupil.evaluate(state) === 'waiting', 'the pupil is in as well');
  expect(await parent.evaluate(state) === 'before', 'the parent is in as well');
  console.log('the candidate is in, and the others wait');

  const linked = await open('/cours');
  const asked = [];
  linked.on('request', (request) => asked.push(request.url().split('#')[0]));
  await linked.context().clearCookies();
  await linked.goto(`${BASE}/preau/pass#code=${CODE}`, { waitUntil: 'commit' });
  await linked.waitForSelector('[data-state=waiting]');
  const cookies = await linked.context().cookies();
  expect(cookies.some(({ name }) => name.endsWith('-pass')), 'the link gives no pass');
  expect(![...asked, linked.url()].join().includes(CODE), `the code is in ${asked}`);
  await check(await open('/preau/pass'), 'link');
  console.log('the link of the pass keeps its code out of all addresses');
} finally {
  await browser.close();
}
