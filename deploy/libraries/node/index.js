"use strict";

const { createHmac, hash, timingSafeEqual } = require("node:crypto");
const { Gates, UnavailableError, badOption, callback, refuseUnknown, userKey } = require("./gates");

/** Most users that a gate takes in one Touch call. */
const TOUCH_BATCH = 1000;
const MAX_PROOFS = 100_000;
/** Longest form of the waiting page. */
const MAX_BODY_BYTES = 16_384;
/** Requests without any user after which a guard suspects its `user` callback. */
const ANONYMOUS_REQUESTS = 20;
/** @type {Verdict} */
const PASS = { passes: true, status: 0, headers: [], body: "" };
/** @type {Verdict} */
const UNAVAILABLE = {
  passes: false,
  status: 503,
  headers: ["retry-after: 5", "cache-control: no-store", "content-type: text/plain; charset=utf-8"],
  body:
    "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n" +
    "The portal is unavailable for the moment. Please try again shortly.\n",
};
/** @type {Verdict} */
const INVALID = {
  passes: false,
  status: 400,
  headers: ["cache-control: no-store", "content-type: text/plain; charset=utf-8"],
  body: "Cette requête est trop longue ou incorrecte.\nThis request is too long or invalid.\n",
};

/** @type {WeakMap<Client, InstanceType<typeof Gates>>} Lets a guard use its client's gates. */
const gatesOf = new WeakMap();

/**
 * @typedef {string | number} UserId The portal's own id of a user.
 * @typedef {import("node:http").IncomingMessage} IncomingMessage
 * @typedef {import("node:http").ServerResponse} ServerResponse
 *
 * @typedef {object} Verdict A gate's `CheckResponse`.
 * @property {boolean} passes
 * @property {number} status
 * @property {string[]} headers
 * @property {string} body
 * @property {string} [proof]
 *
 * @typedef {object} Answer A gate's `AcquireResponse`.
 * @property {boolean} admitted
 * @property {string} state
 * @property {number} ask_in_s
 * @property {number | null} left_s
 * @property {number | null} ahead
 * @property {number | null} wait_p50_s
 * @property {number | null} wait_p90_s
 * @property {string} wait_url
 * @property {string} reason
 * @property {string} token
 * @property {boolean} may_submit
 */

/** Client of the gates' session API. Create one per process. */
class Client {
  #gates;

  /** @param {import("./gates").ClientOptions} [options] */
  constructor(options = {}) {
    this.#gates = new Gates(options);
    gatesOf.set(this, this.#gates);
  }

  /** Rejects if the gate of this machine can't start, for example without `preau`. */
  async ready() {
    await this.#gates.started;
    return this;
  }

  /**
   * Lets a user in, or gives them a place in the queue. Rejects with `UnavailableError`.
   * @param {UserId} user
   * @param {{ userClass?: string, returnPath?: string, token?: string,
   *   atWork?: boolean }} [details]
   * @returns {Promise<Answer>}
   */
  async acquire(user, { userClass = "", returnPath = "/", token = "", atWork } = {}) {
    const request = { user: userKey(user), class: userClass, return_path: returnPath, token };
    return this.#gates.call("Acquire", { ...request, at_work: atWork });
  }

  /**
   * Keeps active users' sessions from becoming idle. Rejects with `UnavailableError`.
   * @template {UserId} Id
   * @param {Iterable<Id>} users
   * @returns {Promise<Map<Id, number>>} Seconds left of the sessions that end soon or have ended.
   */
  async touch(users) {
    const ids = new Map(Array.from(users, (id) => [userKey(id), id]));
    const keys = [...ids.keys()];
    const left = new Map();
    for (let start = 0; start < keys.length; start += TOUCH_BATCH) {
      const batch = { users: keys.slice(start, start + TOUCH_BATCH) };
      const { ending } = await this.#gates.call("Touch", batch);
      for (const { user, left_s } of ending) {
        if (ids.has(user)) left.set(ids.get(user), left_s);
      }
    }
    return left;
  }

  /**
   * Ends a user's session, or gives up their place. Never rejects.
   * @param {UserId | null | undefined} user
   * @returns {Promise<boolean>} Whether a gate has confirmed it.
   */
  async release(user) {
    try {
      await this.#gates.call("Release", { user: userKey(user) });
      return true;
    } catch {
      return false;
    }
  }
}

/**
 * @template {IncomingMessage} Request
 * @typedef {object} GuardOptions
 * @property {Client} [client] Default: `new Client()`.
 * @property {"admit" | "refuse"} [whenUnavailable] What a newcomer gets when no gate answers.
 * @property {(req: Request) => UserId | null | undefined | Promise<UserId | null | undefined>} user
 *   Returns the user's id. Without one (also 0, "0", false or ""), the request passes.
 * @property {(req: Request) => string | undefined | Promise<string | undefined>} [userClass]
 * @property {(req: Request) => boolean | undefined | Promise<boolean | undefined>} [atWork]
 *   Returns true during work such as a quiz, false on the page after it, and else nothing.
 * @property {(req: Request) => boolean | Promise<boolean>} [startsWork]
 *   Returns whether the request starts a clock, and so must never pass late.
 * @property {(req: Request) => object | undefined} [session] Only read. Default: `req.session`.
 */

/**
 * Returns a middleware for Express, Connect or `node:http`. It carries a request to a gate, and
 * the verdict back.
 * @template {IncomingMessage} Request
 * @param {GuardOptions<Request>} options
 */
function guard(options) {
  const { client = new Client(), whenUnavailable = "refuse", ...callbacks } = options;
  const { user, userClass, atWork, startsWork, session, ...unknown } = callbacks;
  refuseUnknown(unknown, "client, whenUnavailable, user, userClass, atWork, startsWork or session");
  if (!(client instanceof Client)) throw badOption("client", client, "pass a `new Client(…)`");
  if (whenUnavailable !== "admit" && whenUnavailable !== "refuse") {
    throw badOption("whenUnavailable", whenUnavailable, 'choose "admit" or "refuse"');
  }
  const gates = /** @type {InstanceType<typeof Gates>} */ (gatesOf.get(client));
  const userOf = callback("user", user);
  const classOf = callback("userClass", userClass ?? (() => ""));
  const workOf = callback("atWork", atWork ?? (() => undefined));
  const isStart = callback("startsWork", startsWork ?? (() => false));
  /** @type {(req: Request) => { id?: unknown } | void} */
  const sessionOf = callback("session", session ?? ((/** @type {any} */ req) => req.session));
  /** @type {Map<string, string>} Of clients that keep no cookie of ours, the oldest first. */
  const proofs = new Map();
  let [anonymous, secret, name] = [0, "", ""];

  /** @param {string} text */
  const sign = (text) => createHmac("sha256", gates.secret).update(text).digest("hex");

  function cookie() {
    if (secret !== gates.secret) [secret, name] = [gates.secret, sign("cookie").slice(0, 8)];
    return `preau-${name}=`;
  }

  /**
   * Returns the fields of a proof, if the gate has made it for this user and session.
   * @type {(names: string, proof: string) => string[]}
   */
  function open(names, proof) {
    const [mac, ...fields] = proof.split("~");
    const [shown, right] = [Buffer.from(mac), Buffer.from(sign(`${names}~${fields.join("~")}`))];
    return gates.secret && shown.length === right.length && timingSafeEqual(shown, right)
      ? fields
      : [];
  }

  /** @param {Request & { originalUrl?: string, baseUrl?: string, body?: unknown }} req */
  async function decide(req) {
    const id = await userOf(req);
    const key = id && id !== "0" ? userKey(id) : "";
    anonymous += key ? Infinity : 1;
    if (anonymous === ANONYMOUS_REQUESTS) {
      gates.log(`preau: no user in the first ${anonymous} requests; check the callback \`user\``);
    }
    const isRelayed = req.url?.startsWith("/preau/");
    if (!key && !isRelayed) return PASS;
    const marked = key ? await workOf(req) : undefined;
    const atWork = marked === undefined || marked === null ? undefined : Boolean(marked);
    const login = hash("sha256", String(sessionOf(req)?.id));
    const shown = req.headers.cookie?.split(cookie())[1]?.split(";")[0];
    const proof = shown || (proofs.get(key) ?? "");
    const [made, fresh, kept, work] = open(`${key}~${login}`, proof);
    const now = Date.now() / 1000;
    const isFresh = Number(made) <= now && now < Number(fresh);
    if (!isRelayed && isFresh && (atWork === undefined || work === String(+atWork))) return PASS;

    const headers = Object.entries(req.headers).filter(([name]) => name !== "authorization");
    const request = {
      user: key,
      class: key && (await classOf(req)),
      proof,
      session: login,
      unix_s: Math.floor(now),
      at_work: atWork,
      starts_work: Boolean(key && (await isStart(req))),
      method: req.method,
      uri: req.originalUrl ?? req.url,
      headers: headers.map(([name, value]) => `${name === ":authority" ? "host" : name}: ${value}`),
      body: isRelayed ? await readForm(req) : "",
      address: req.socket.remoteAddress,
      is_https: "encrypted" in req.socket,
      base: req.baseUrl,
    };
    try {
      /** @type {Verdict} */
      const verdict = await gates.call("Check", request);
      if (!shown && verdict.proof) {
        proofs.delete(key);
        proofs.set(key, verdict.proof);
        if (proofs.size > MAX_PROOFS) proofs.delete(proofs.keys().next().value ?? "");
      }
      return verdict;
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error;
      // A user whose session has ended could otherwise stay in by spoiling each call.
      if (error.isInvalid) return INVALID;
      const admits = whenUnavailable === "admit" && !error.isRefused;
      const isIn = Number(made) <= gates.now() && gates.now() < Number(kept);
      return !isRelayed && (admits || isIn) ? PASS : UNAVAILABLE;
    }
  }

  /** @type {(req: Request, res: ServerResponse) => Promise<boolean>} */
  async function passes(req, res) {
    const { passes, status, headers, body } = await decide(req);
    for (const line of headers) {
      const at = line.indexOf(": ");
      const name = line.slice(0, at);
      res[name === "set-cookie" ? "appendHeader" : "setHeader"](name, line.slice(at + 2));
    }
    if (!passes) res.writeHead(status).end(body);
    return passes;
  }

  /** @type {(req: Request, res: ServerResponse, next: (error?: unknown) => void) => void} */
  const middleware = (req, res, next) => void passes(req, res).then((ok) => ok && next(), next);
  return Object.assign(middleware, {
    /**
     * Forgets the user's verdict and releases them. Never rejects.
     * @param {Request & { res?: ServerResponse }} req
     * @param {UserId | null | undefined} id
     */
    async logout(req, id, res = req.res) {
      if (id && ["string", "number"].includes(typeof id)) proofs.delete(userKey(id));
      if (res && !res.headersSent) res.appendHeader("set-cookie", `${cookie()}; Path=/; Max-Age=0`);
      return client.release(id);
    },
  });
}

/** @param {IncomingMessage & { body?: any }} req */
async function readForm(req) {
  // The portal's own parser may have read it.
  if (req.readableEnded) return String(new URLSearchParams(req.body));
  let form = "";
  for await (const chunk of req) form = (form + chunk).slice(0, MAX_BODY_BYTES);
  return form;
}

module.exports = { Client, UnavailableError, guard };
