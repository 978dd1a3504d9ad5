// What the tests of a full portal share: a user who takes the slot, and a look at the page.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { AXE, expect, violations } from './chromium.mjs';

// Joins the queue as an app, and stays active until it leaves.
export async function rival(base) {
  let status = await (await fetch(`${base}/preau/v1/arrive`, { method: 'POST' })).json();
  const call = (method) => fetch(`${base}/preau/v1/ticket`, {
    method, headers: { authorization: `Bearer ${status.token}` },
  });
  const poll = async () => { status = { ...status, ...await (await call('GET')).json() }; };
  await poll();
  const timer = setInterval(poll, 500).unref();
  return {
    async seated() {
      for (let i = 0; i < 300 && status.state !== 'seated'; i += 1) await pause(200);
      expect(status.state === 'seated', `the rival is ${status.state}`);
      return this;
    },
    leave() {
      clearInterval(timer);
      return call('DELETE');
    },
  };
}

// Saves a picture if SCREENSHOTS names a folder, and checks the accessibility of a part.
export async function look(page, name, part) {
  console.log(name);
  const folder = process.env.SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${name}.png`) });
  if (!part) return;
  await page.evaluate(readFileSync(AXE, 'utf8'));
  const found = await violations(page, part);
  expect(found.length === 0, found.join('\n'));
}
