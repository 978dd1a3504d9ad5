// Two users share the one slot of a DokuWiki that has the PHP connector and no proxy.
//
//   node wiki_connector.mjs BASE_URL WIKI_DIRECTORY
//
// Sessions must end after 8 idle seconds.
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, launch } from './chromium.mjs';
import { look } from './rival.mjs';
import { wikiUser } from './wiki_user.mjs';

const [BASE, WIKI] = process.argv.slice(2);
const ESSAY = 'Sous le préau, les élèves attendent & bavardent : 100 % à l’abri.';
const browser = await launch();
try {
  const [pupil, teacher] = [await wikiUser(browser, BASE), await wikiUser(browser, BASE)];
  await pupil.logIn('eleve');
  await pupil.page.waitForSelector('.logout');
  await pupil.write(ESSAY);

  // The pupil writes past the idle time, and the teacher gets the slot.
  await teacher.logIn('prof');
  await teacher.page.waitForSelector('.logout');
  let isActive = true;
  const activity = (async () => {
    while (isActive) {
      await teacher.page.request.get(`${BASE}/doku.php?id=start`);
      await pause(1000);
    }
  })();
  await pupil.save();
  await pupil.page.waitForSelector('[data-state=waiting]');
  expect(readFileSync(`${WIKI}/pages/essai.txt`, 'utf8') === ESSAY, 'the essay is lost');
  expect(!pupil.page.url().startsWith(BASE), 'the waiting page is on the wiki');
  await look(pupil.page, 'connector-waiting', 'html');

  await pupil.page.click('summary');
  await pupil.page.click('details button');
  await pupil.page.waitForSelector('[data-state=lost]');
  await look(pupil.page, 'connector-left', 'html');
  await pupil.page.click('a.button');
  await pupil.page.waitForSelector('[data-state=waiting]');

  isActive = false;
  await activity;
  await teacher.page.click('.logout a');
  await pupil.page.waitForSelector('p:text("bavardent")');
  expect(pupil.page.url().startsWith(`${BASE}/doku.php?id=essai`), pupil.page.url());
} finally {
  await browser.close();
}
