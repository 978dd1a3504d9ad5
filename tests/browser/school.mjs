// A school's technician at the console of `preau run`: observe, enforce, freeze, pause, a dead portal.
//
//   node school.mjs PREAU FOLDER NODE_PORT CONSOLE_PORT
//
// Saves pictures if SCREENSHOTS names a folder.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { AXE, expect, launch, violations } from './chromium.mjs';

const [preau, folder, nodePort, consolePort] = process.argv.slice(2);
const HOURS = ['close', 'open'].map((action, at) => `
[[pool.calendar]]
name = "${action}"
at = "${new Date(Date.now() + (at + 2) * 86_400_000).toISOString().slice(0, 10)} 08:00"
action = "${action}"${at ? '' : '\nreason = "Travaux"'}`).join('');

const portal = createServer((_, response) => response.end('cours')).listen(0, '127.0.0.1');
await once(portal, 'listening');
const command = (words, input) =>
  execFileSync(preau, [...words.split(' '), '--nodes', `127.0.0.1:${nodePort}`], { input });
let running;

async function start(settings) {
  if (running?.kill()) await once(running, 'exit');
  writeFileSync(join(folder, 'gate.toml'), settings);
  const flags = `run --restrict --capacity 2 --upstream http://127.0.0.1:${portal.address().port}
    --port ${nodePort} --console-port ${consolePort} --listen 127.0.0.1:0 --admin 127.0.0.1:0
    --config gate.toml --data data --output json`;
  const stdio = ['ignore', 'pipe', 'inherit'];
  running = spawn(preau, flags.split(/\s+/), { cwd: folder, stdio });
  const signal = AbortSignal.timeout(120_000);
  return JSON.parse((await once(createInterface(running.stdout), 'line', { signal }))[0]);
}

const browser = await launch();
const page = await browser.newPage({ locale: 'fr-FR' });
const errors = [];
page.on('pageerror', (error) => errors.push(error.message));
page.setDefaultTimeout(60_000);
const says = (selector, hasText) => page.locator(selector, { hasText }).waitFor();
const press = (name, part = page) => part.getByRole('button', { name, exact: true }).click();

async function visit(users, { listen }) {
  for (const user of users.flatMap((it) => [it, it])) await user.goto(`http://${listen}/`);
}

async function look(name, width) {
  await page.setViewportSize({ width, height: 720 });
  const faults = [...errors, ...await violations(page)];
  expect(!faults.length, `${name}: ${faults.join('\n')}`);
  const text = await page.locator('body').innerText();
  expect(!/undefined|\bNaN|\u202e|ecole|r[ée]gion|emprunte|borrows/iu.test(text), text);
  const used = await page.locator('html').evaluate((it) => it.scrollWidth);
  expect(used <= width, `${name} is ${used} px wide`);
  const path = process.env.SCREENSHOTS && join(process.env.SCREENSHOTS, `school-${name}.png`);
  if (path) await page.screenshot({ path, fullPage: true });
}

async function check(name) {
  for (const [language, tag, width] of [['English', 'en', 1_280], ['Français', 'fr', 320]]) {
    await press(language);
    await look(`${name}-${tag}`, width);
  }
}

async function act(action, label, reason) {
  await press(action);
  await page.getByLabel(label).fill(reason);
  for (const minutes of await page.getByLabel('Durée').all()) await minutes.fill('20');
  await page.getByText('Calcul de').waitFor({ state: 'detached' });
  await look(action.split(' ')[0], 320);
  await press(action, page.getByRole('dialog'));
}

try {
  const users = [await browser.newPage(), await browser.newPage(), await browser.newPage()];
  await page.addInitScript(readFileSync(AXE, 'utf8'));
  const observer = await start('observe = true');
  await page.goto(observer.console);
  await visit(users, observer);
  await says('#headline', 'Préau observe');
  await says('#cards', /portail3au plus 3.*attendu1.*conseillée4.*Rapide/);
  await check('observes');

  // The open page outlasts the restart.
  await visit(users, await start(''));
  command('apply -f -', command('export') + HOURS);
  await says('#headline', 'Le portail est complet');
  await says('#cards', /portail2pour 2 placesEn attente1/);
  await says('#week', 'fermeture');
  await check('full');

  running.kill('SIGSTOP');
  await says('#portal.stale', /Périmé\. Chiffres de .*, il y a/);
  await look('frozen', 320);
  expect(!/Rapide|Mettre en pause/.test(await page.innerText('main')), 'the page vouches for it');
  running.kill('SIGCONT');

  await act('Mettre en pause', 'Message', 'Travaux\u202e');
  await says('#headline', 'Le portail est en pause');
  await says('#place-text', /Retour à la normale à .*, dans (1\d|20)\sminutes/);
  await check('paused');
  const [{ caller }] = JSON.parse(command('audit --output json')).records;
  expect(caller === observer.admins.split(',')[0], `paused by "${caller}"`);
  await act('Revenir à la normale', 'Pourquoi', 'Réparé');
  await says('#headline', 'Le portail est complet');

  command('pool open ent --everyone');
  await says('#cards', 'sans limite');
  await act('Revenir à la normale', 'Pourquoi', 'Fini');
  await says('#cards', 'pour 2 places');

  portal.close().closeAllConnections();
  await says('#cards', 'En panne');
  await check('down');
} catch (error) {
  console.error(await page.locator('body').innerText());
  throw error;
} finally {
  running?.kill('SIGKILL');
  portal.close();
  await browser.close();
}
