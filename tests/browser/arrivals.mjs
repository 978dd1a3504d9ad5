// Ways into a full portal: a long link, a bookmark, a frame, another site's form, a locked phone.
//
//   node arrivals.mjs BASE_URL PORTAL_PORT OTHER_SITE_PORT
//
// This script is the portal and the other site. The gate must have one slot, a poll timeout of
// 30 s, and the other site in its frame_origins.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { devices } from 'playwright-core';
import { expect, launch } from './chromium.mjs';
import { look, rival } from './rival.mjs';

const [BASE, PORTAL, OTHER] = process.argv.slice(2);
const received = [];
const serve = (port, html) => createServer(async (request, response) => {
  response.setHeader('content-type', 'text/html');
  response.end(await html(request));
}).listen(port, '127.0.0.1').unref();
serve(PORTAL, async (request) => {
  received.push({ url: request.url, body: await text(request), ...request.headers });
  return '<link rel="icon" href="data:,"><p id="portal">portal</p>';
});
serve(OTHER, ({ url }) => (url === '/frame'
  ? `<iframe width="600" height="500" src="${BASE}/embedded"></iframe>`
  : `<form method="post" action="${BASE}/lti"><button name="a" value="b">Go</button></form>`));

const browser = await launch();

// Runs steps that begin while a rival has the slot. They return the page or frame that is in.
async function whileFull(options, steps) {
  const other = await (await rival(BASE)).seated();
  const page = await browser.newPage({ locale: 'fr-FR', ...options });
  const inside = await steps(page, other);
  await inside.evaluate(() => fetch('/preau/leave', { method: 'POST' }).then(() => {}));
  await page.close();
}

async function enter(page, other) {
  await page.waitForSelector('[data-state=waiting]');
  await other.leave();
  await page.waitForSelector('#portal');
  return page;
}

try {
  await whileFull({}, async (page, other) => {
    const link = `${BASE}/mail?${'to=%2F:&'.repeat(1_000)}#/inbox/7`;
    await page.goto(link);
    await page.click('a[lang=en]');
    await enter(page, other);
    expect(page.url() === link, `the user is at ${page.url()}`);
    const status = await page.evaluate(async () => {
      return (await fetch('/manifest', { credentials: 'omit' })).status;
    });
    expect(status === 200, `a request without cookies got ${status}`);
    return page;
  });

  await whileFull({}, async (page, other) => {
    await page.goto(`${BASE}/preau/enter?to=%2Fbookmark`);
    await page.waitForSelector('[data-state=waiting]');
    // With a ticket, the waiting page stands at the portal's own address.
    await page.goto(`${BASE}/mail#/inbox/8`);
    await enter(page, other);
    expect(page.url() === `${BASE}/mail#/inbox/8`, `the user is at ${page.url()}`);
    return page;
  });

  await whileFull({}, async (page, other) => {
    await page.goto(`http://localhost:${OTHER}/frame`);
    await look(page, 'frame');
    return enter(page.frames()[1], other);
  });

  await whileFull({}, async (page, other) => {
    await page.context().addCookies([{ name: 'login', value: '1', url: BASE, sameSite: 'Lax' }]);
    const launches = () => received.filter(({ url }) => url === '/lti');
    await page.goto(`http://localhost:${OTHER}/`);
    await page.click('button');
    await page.waitForSelector('#place:visible');
    await other.leave();
    await page.waitForSelector('#kept:text("Rechargez")');
    await look(page, 'foreign-form', 'html');
    expect(launches().length === 0, 'the page has sent another site’s form');
    await page.reload();
    // Once the user is in, such a form passes at once.
    await page.goto(`http://localhost:${OTHER}/`);
    await page.click('button');
    await page.waitForSelector('#portal');
    const isIntact = (form) => form.body === 'a=b' && form['sec-fetch-site'] === 'cross-site'
      && !/login=/.test(form.cookie);
    expect(launches().length === 2 && launches().every(isIntact), JSON.stringify(launches()));
    return page;
  });

  await whileFull(devices['Pixel 5'], async (page, other) => {
    await page.goto(`${BASE}/phone`);
    expect(!await page.isVisible('#signal'), 'the page promises a signal on a telephone');
    await page.context().setOffline(true);
    await pause(33_000);
    const { waiting } = await (await fetch(`${BASE}/preau/v1/status`)).json();
    expect(waiting === 0, 'the queue still counts the telephone');
    await rival(BASE);
    await pause(1_200);
    await page.context().setOffline(false);
    await page.waitForSelector('#failed', { state: 'hidden' });
    return enter(page, other);
  });

  const fromGate = received.filter(({ referer }) => /preau/.test(referer));
  expect(fromGate.length === 0, `Referer: ${fromGate[0]?.referer}`);
} finally {
  await browser.close();
}
