// Times the middleware, on a request that needs no server.

import { guard } from "preau-connector";

let work = () => undefined;
const preau = guard({ user: () => "marie", atWork: () => work() });
const headers = { host: "ent.example", accept: "text/html", "user-agent": "x".repeat(100) };
const req = { method: "GET", url: "/", headers, socket: {}, session: { id: "1" } };
const res = { appendHeader: (_, cookie) => (headers.cookie = cookie.split(";")[0]) };
const request = () =>
  new Promise((resolve, reject) => preau(req, res, (error) => (error ? reject(error) : resolve())));

async function time(count) {
  const began = performance.now();
  for (let nth = 0; nth < count; nth++) await request();
  return ((performance.now() - began) / count) * 1000;
}

await request();
const cached = await time(100_000);
let isAtWork = false;
work = () => (isAtWork = !isAtWork);
console.log(`Node: ${cached.toFixed(1)} us cached, ${(await time(5000)).toFixed(0)} us with a call`);
