// Pupils log in to an ENT of one slot by SAML, CAS and OpenID Connect, work, and log out.
//
//   node sso.mjs morning|latecomers|openid
//
// tests/gate/sso.rs starts the servers, and names their ports in the environment. The files
// `overtime` and `done` mark the time in which it kills a gate.
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, launch } from './chromium.mjs';

const { SSO_DIR, ENT_PORT, COUNTER_PORT, OUTSIDE_PORT, SESSION_S, GRACE_S } = process.env;
const PORTAL = `https://portal.ent.localhost:${ENT_PORT}`;
const MOODLE = `https://moodle.ent.localhost:${ENT_PORT}`;
// Two applications behind mod_auth_openidc. The CAS server is their provider.
const MAIL = `https://mail.ent.localhost:${ENT_PORT}`;
const MARKS = `https://marks.ent.localhost:${ENT_PORT}`;
// A page of the same site that is not behind the gates.
const SCHOOL = `https://school.ent.localhost:${OUTSIDE_PORT}`;
// Without a `work` rule, no session lasts this long.
const PAST_LIMIT_MS = (Number(SESSION_S) + Number(GRACE_S) + 2) * 1000;
// A loan waits at most 10 s for its cookie.
const PAST_LOAN_MS = 12_000;
// A prefetch's loan waits for no cookie. It lasts 1 s, and then its gate returns the slot.
const PAST_PREFETCH_MS = 4000;
// A session lasts for 20 s after a page of its logout.
const PAST_LOGOUT_MS = 25_000;
// A turn takes a session's end and a poll of the waiting page.
const TURN = { timeout: 120_000 };
const SAML_PASSWORD = 'input#password';
const CAS_PASSWORD = 'input#passwordfield';
const EMPTY = { contentType: 'text/html', body: '<link rel=icon href=data:,>' };
// The hops of a logout that the ENT's servers see.
const LOGOUT = [
  'moodle/login/logout.php',
  'cas/cas/logout',
  'portal/simplesaml/module.php/core/as_logout.php',
  'idp/simplesaml/saml2/idp/SingleLogoutService.php',
  'idp/simplesaml/module.php/core/idp/resumelogout.php',
  'portal/simplesaml/module.php/saml/sp/saml2-logout.php/educonnect',
];

const began = Date.now();
// The requests that have reached a server, in their order.
const requests = [];
// The pages and redirects that browsers have got, for the report of a failure.
const history = [];

// Notes a request, and passes it on to the server of its host.
function forward(request, response) {
  const { method, url, headers } = request;
  const server = headers.host.split('.')[0];
  if (server === 'school') {
    const rules = JSON.stringify({ prerender: [{ urls: [`${PORTAL}/goodbye`] }] });
    response.setHeader('content-type', 'text/html');
    response.end(`<!doctype html><script type=speculationrules>${rules}</script>`);
    return;
  }
  const isPage = headers['sec-fetch-dest'] === 'document';
  const place = server + url.split('?')[0];
  requests.push({ user: headers['x-user'], server, method, place, isPage });
  const port = process.env[`${server.toUpperCase()}_PORT`];
  const options = { host: '127.0.0.1', port, method, path: url, headers, agent: false };
  const inner = http.request(options, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode, answer.headers));
  });
  request.pipe(inner.on('error', () => response.destroy()));
}

const pagesOf = (user, from = 0) =>
  requests.slice(from).filter((it) => it.user === user && it.isPage).map((it) => it.place);

// Checks that the ENT has served these users one after the other, and so never two at once.
function expectOneAtATime(...users) {
  const isCounted = (it) => it.user && it.server !== 'idp' && !it.needsNoSlot;
  const served = requests.filter(isCounted).map((it) => it.user);
  const turns = served.filter((user, nth) => user !== served[nth - 1]);
  expect(`${turns}` === `${users}`, `the ENT has served ${turns}`);
}

// A browser. The header `x-user` tells the servers who sits at it.
async function computer(browser, firstUser) {
  const context = await browser.newContext();
  const page = await context.newPage();
  const self = {
    page,
    // The pages and redirects that have come from a gate.
    stops: [],
    async seat(user) {
      self.user = user;
      await context.setExtraHTTPHeaders({ 'x-user': user });
    },
    async arrive(address) {
      await page.goto(address);
      // The page of an ended session has a button that joins the queue.
      const again = page.locator('form[action^="/preau/again"] button');
      if (await again.count() > 0) await again.click();
    },
    async queue(address) {
      await self.arrive(address);
      await page.waitForSelector('[data-state=waiting]');
    },
    // Asks from another tab, because the waiting page reloads itself when its state changes.
    async expectWaiting() {
      const [tab, empty] = [await context.newPage(), new URL('/empty', page.url()).href];
      await tab.route(empty, (route) => route.fulfill(EMPTY));
      await tab.goto(empty);
      const { state } = await tab.evaluate(async () => (await fetch('/preau/turn')).json());
      await tab.close();
      expect(['waiting', 'checking'].includes(state), `${self.user} is ${state}`);
    },
    async leave() {
      const post = async () => (await fetch('/preau/leave', { method: 'POST' })).url;
      const landing = await page.evaluate(post);
      expect(landing.includes('left='), `${self.user} could not leave: ${landing}`);
    },
    // Leaves from an empty page, which makes no request that could take a slot again.
    async leaveForGood() {
      await page.route(`${MAIL}/empty`, (route) => route.fulfill(EMPTY), { times: 1 });
      await page.goto(`${MAIL}/empty`);
      await self.leave();
    },
    // As after a limit, the browser keeps the cookie of the ended session.
    async endSession() {
      const cookies = await context.cookies();
      await self.leave();
      await context.addCookies(cookies);
    },
    // The demo accounts' passwords are their names.
    async typePassword(nameField, passwordField) {
      await page.fill(nameField, self.user);
      await page.fill(passwordField, self.user);
      await page.press(passwordField, 'Enter');
    },
    async logInBySaml() {
      await self.typePassword('input#username', SAML_PASSWORD);
      await page.waitForSelector(`#portal:text-is("${self.user}")`);
    },
    async logInByCas() {
      await page.click('text=Moodle');
      await self.typePassword('input#userfield', CAS_PASSWORD);
      await page.waitForSelector(`#moodle:text-is("${self.user}")`);
    },
    async logInByOpenId() {
      await self.expectClosed(MAIL);
      await self.typePassword('input#userfield', CAS_PASSWORD);
      await page.waitForSelector(`#account:text-is("${self.user}")`);
      await page.goto(MARKS);
      await page.waitForSelector(`#account:text-is("${self.user}")`);
    },
    // Confirms the provider's question without a slot. Its answer has a frame for each application.
    async confirmLogout() {
      const frames = [MAIL, MARKS].map((it) => `${it}/redirect_uri?logout=get`);
      const [, ...answers] = await Promise.all([
        page.click('form.confirm button.positive'),
        ...frames.map((frame) => page.waitForResponse(frame)),
      ]);
      for (const it of answers) expect(it.ok(), `${it.url()} answered ${it.status()}`);
      // The ordinary page after the logout shows that the user had no slot.
      await page.click('form.info button.positive');
      await page.waitForSelector('[data-state]');
    },
    // Checks, at the user's turn, that neither an application nor its provider knows this browser.
    async expectClosed(address) {
      await self.arrive(address);
      await page.waitForSelector(`${CAS_PASSWORD}, #account, #moodle`, TURN);
      expect(await page.isVisible(CAS_PASSWORD), `an account is open at ${address}`);
      // A late request for a font or a text would begin a session after the user has left.
      await page.waitForLoadState('networkidle');
    },
    async logOut(lastPage) {
      const from = requests.length;
      await page.click('text=Log out');
      await page.waitForSelector(lastPage);
      const hops = pagesOf(self.user, from).slice(0, LOGOUT.length);
      expect(`${hops}` === `${LOGOUT}`, `the logout went through ${hops}`);
    },
    // Checks, from the user's turn at the portal, that neither login knows this browser.
    async expectPasswords() {
      await page.waitForSelector(SAML_PASSWORD, TURN);
      await page.goto(`${MOODLE}/my/`);
      await page.waitForSelector(CAS_PASSWORD);
    },
  };
  page.on('response', (answer) => {
    const request = answer.request();
    if (!request.isNavigationRequest()) return;
    const line = [self.user, request.method(), answer.url().slice(0, 110), answer.status()];
    history.push(`${((Date.now() - began) / 1000).toFixed(1)} s ${line.join(' ')}`);
    if (answer.status() >= 400 || answer.url().includes('/preau/')) self.stops.push(line);
  });
  await self.seat(firstUser);
  return self;
}

async function morning(browser) {
  const [first, pupil, waiter] =
    await Promise.all(['msmith', 'rtyler', 'waiter'].map((user) => computer(browser, user)));
  const { page } = pupil;
  await first.page.goto(PORTAL);
  await first.logInBySaml();
  await pupil.queue(PORTAL);
  // Arrivals of the same second have no order.
  await pause(2000);
  await waiter.queue(`${MOODLE}/my/`);
  await first.leave();
  await page.waitForSelector(SAML_PASSWORD, TURN);
  const seated = Date.now();
  pupil.stops.length = 0;

  await pupil.logInBySaml();
  await pupil.logInByCas();
  const validations = requests.filter((it) => it.place === 'cas/cas/serviceValidate');
  expect(validations.length === 1, `${validations.length} tickets were validated`);

  await page.click('text=Quiz');
  const answers = [];
  const answer = async (button) => {
    answers.push(`answer ${answers.length + 1}`);
    await page.fill(`#page-${answers.length} input`, answers.at(-1));
    await page.click(`button[name=${button}]`);
  };
  while (!existsSync(`${SSO_DIR}/done`)) {
    if (Date.now() - seated > PAST_LIMIT_MS) writeFileSync(`${SSO_DIR}/overtime`, '');
    await answer('next');
    await waiter.expectWaiting();
    await pause(2000);
  }
  await answer('finish');
  const saved = await page.textContent('#review');
  expect(saved === `${answers}`, `of ${answers.length} answers, Moodle has: ${saved}`);
  await waiter.expectWaiting();
  await pupil.logOut('#goodbye');
  expect(pupil.stops.length === 0, `the pupil was stopped again: ${pupil.stops}`);

  await waiter.page.waitForSelector(CAS_PASSWORD, TURN);
  await pupil.seat('next');
  await pupil.queue(PORTAL);
  await waiter.leave();
  await pupil.expectPasswords();
  expectOneAtATime('msmith', 'rtyler', 'waiter', 'next');
  console.log(`${answers.length} answers saved`);
}

// Chromium fetches a page that it wants to prerender. That must begin no session.
async function speculate(browser) {
  const { page } = await computer(browser, 'speculator');
  await Promise.all([page.waitForResponse(`${PORTAL}/goodbye`), page.goto(SCHOOL)]);
  const cookies = await page.context().cookies();
  expect(cookies.length === 0, `a prerender has set ${cookies.map((it) => it.name)}`);
  await page.context().close();
}

async function latecomers(browser) {
  await speculate(browser);
  await pause(PAST_PREFETCH_MS);
  const [slow, quick, later] =
    await Promise.all(['rtyler', 'msmith', 'later'].map((user) => computer(browser, user)));
  await slow.page.goto(PORTAL);
  await slow.page.waitForSelector(SAML_PASSWORD);
  expect(slow.stops.length === 0, `the first user was stopped: ${slow.stops}`);
  await pause(PAST_LOAN_MS);
  await quick.page.goto(PORTAL);
  await quick.logInBySaml();
  await quick.logInByCas();
  await later.queue(`${MOODLE}/my/`);
  await pause(2000);

  // The answer finds the ENT full. At the user's turn, the provider needs no second password.
  await slow.typePassword('input#username', SAML_PASSWORD);
  await slow.page.waitForSelector('[data-state=waiting]');
  await slow.page.waitForSelector('#portal:text-is("rtyler")', TURN);
  await later.expectWaiting();

  // The limit has ended the other session. Its logout passes, but not the ordinary page after it.
  const from = requests.length;
  await quick.logOut('[data-state]');
  for (const request of requests.slice(from)) request.needsNoSlot = LOGOUT.includes(request.place);
  await quick.seat('next');
  await quick.queue(PORTAL);
  await slow.leave();
  await later.page.waitForSelector(CAS_PASSWORD, TURN);
  await later.leave();
  await quick.expectPasswords();
  expectOneAtATime('rtyler', 'msmith', 'rtyler', 'later', 'next');
}

async function openid(browser) {
  const users = ['rtyler', 'msmith', 'dwho', 'rtyler', 'holder'];
  const [late, linker, typist, slow, holder] =
    await Promise.all(users.map((user) => computer(browser, user)));
  for (const pupil of [late, linker]) {
    await pupil.logInByOpenId();
    await pupil.endSession();
  }
  await typist.expectClosed(MAIL);
  await typist.endSession();

  // While a pupil hesitates to confirm, her slot goes to a user who then keeps the ENT full.
  await slow.logInByOpenId();
  await holder.queue(MAIL);
  await slow.page.click('text=Log out');
  await slow.page.waitForSelector('form.confirm');
  await Promise.all([pause(PAST_LOGOUT_MS), holder.page.waitForSelector(CAS_PASSWORD, TURN)]);
  await slow.confirmLogout();

  await late.page.click('text=Log out');
  await late.confirmLogout();

  // The guide's link names Moodle, which this pupil has never opened.
  await linker.page.goto(MAIL);
  const [tab] = await Promise.all([
    linker.page.context().waitForEvent('page'),
    linker.page.click('text=Se déconnecter'),
  ]);
  await tab.waitForSelector('[data-state]');
  await tab.close();
  // A gate that expected room may have queued a pupil, who would take the next turn.
  for (const pupil of [slow, late, linker]) await pupil.leaveForGood();

  // A pupil sends her password and walks away. Her tab gets its turn without her.
  await typist.typePassword('input#userfield', CAS_PASSWORD);
  await typist.page.waitForSelector('[data-state=waiting]');
  await holder.leaveForGood();
  await typist.page.waitForSelector(CAS_PASSWORD, TURN);
  const posts = requests.filter((it) => it.user === typist.user && it.method === 'POST');
  expect(posts.length === 0, `the password has reached ${posts.map((it) => it.place)}`);

  // LemonLDAP::NG's CAS logout sends no frames, so the link closes only the provider.
  const checks = [[typist, MAIL], [late, MAIL, MARKS], [slow, MAIL, MARKS], [linker, MOODLE]];
  for (const [next, ...addresses] of checks) {
    await next.seat('next');
    for (const address of addresses) await next.expectClosed(address);
    await next.leaveForGood();
  }
}

const [key, cert] = ['key', 'pem'].map((ending) => readFileSync(`${SSO_DIR}/tls.${ending}`));
const servers = [
  http.createServer({ keepAliveTimeout: 0 }, forward).listen(COUNTER_PORT, '127.0.0.1'),
  // The identity provider is not behind the gates.
  https.createServer({ key, cert }, forward).listen(OUTSIDE_PORT, '127.0.0.1'),
];
let browser;
try {
  await Promise.all(servers.map((server) => once(server, 'listening')));
  browser = await launch([
    // Playwright's `ignoreHTTPSErrors` doesn't cover speculative requests.
    '--ignore-certificate-errors',
    // The guide's link has no port.
    `--host-resolver-rules=MAP *.localhost:443 127.0.0.1:${ENT_PORT}, `
      + 'MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND',
  ]);
  await { morning, latecomers, openid }[process.argv[2]](browser);
} catch (error) {
  console.error(history.join('\n'));
  for (const page of browser?.contexts().flatMap((context) => context.pages()) ?? []) {
    const text = await page.innerText('body').catch(String);
    console.error(`${page.url()} shows: ${text.replace(/\s+/g, ' ').slice(0, 400)}`);
  }
  for (const server of ['idp', 'portal', 'moodle', 'cas', 'mail', 'marks']) {
    if (!existsSync(`${SSO_DIR}/${server}.log`)) continue;
    const lines = readFileSync(`${SSO_DIR}/${server}.log`, 'utf8').split('\n');
    const errors = lines.filter((line) => /error|warn/i.test(line));
    console.error(`errors of ${server}:\n${errors.slice(-5).join('\n')}`);
  }
  throw error;
} finally {
  // The test waits for this file, even if a step has failed before it.
  writeFileSync(`${SSO_DIR}/overtime`, '');
  await browser?.close();
  for (const server of servers) server.close().closeAllConnections();
}
