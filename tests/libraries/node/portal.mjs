// Example portal on Express. Its login trusts any name.

import { randomUUID } from "node:crypto";
import { buffer } from "node:stream/consumers";
import express from "express";
import session from "express-session";

const EXEMPT = ["/health", "/login", "/logout", "/touch", "/expire"];
const port = Number(process.argv[2]);
const app = express();
app.use(
  session({ name: `node${port}`, secret: randomUUID(), resave: false, saveUninitialized: false }),
);

// Lets a test see a busy portal: the event loop stalls once the guard has begun its call.
app.use((req, res, next) => {
  const stall = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200);
  setImmediate(next);
  if (req.query.busy) setImmediate(stall);
});

import { Client, guard } from "preau-connector";

const client = await new Client().ready();
const preau = guard({
  client,
  whenUnavailable: process.env.PREAU_WHEN_UNAVAILABLE,
  user: (req) => (EXEMPT.includes(req.path) ? undefined : req.session.user),
  userClass: (req) => (req.session.user.startsWith("prof-") ? "teachers" : undefined),
  atWork: (req) => ({ "/quiz": true, "/marks": false })[req.path],
  startsWork: (req) => req.path === "/quiz" && "start" in req.query,
});
app.use(preau);

app.get("/logout", async (req, res) => {
  await preau.logout(req, req.session.user);
  req.session.destroy(() => res.end());
});

app.get("/health", (req, res) => res.end());
app.get("/login", (req, res) => {
  // The data moves to the new session id, as it does in the other portals.
  const kept = { ...req.session };
  req.session.regenerate(() => {
    Object.assign(req.session, kept, { user: req.query.user });
    res.end();
  });
});
app.all(["/", "/course", "/quiz", "/marks"], (req, res) => {
  res.type("text").send(`page of ${req.session.user ?? "nobody"}`);
});
app.get("/session", (req, res) => {
  res.send(Object.keys(req.session).filter((name) => name !== "cookie").join());
});
app.all("/save", async (req, res) => res.type("text").send(await buffer(req)));
app.get("/touch", async (req, res) => {
  // Express keeps only the first 1,000 parameters.
  const users = new URLSearchParams(req.url.split("?")[1]).getAll("user");
  await client.touch(users).then(
    (ending) => res.json(Object.fromEntries(ending)),
    () => res.status(503).end(),
  );
});
app.get("/expire", async (req, res) => {
  await client.release(req.query.user);
  res.end();
});

app.listen(port, "127.0.0.1", (error) => {
  if (error) throw error;
});
