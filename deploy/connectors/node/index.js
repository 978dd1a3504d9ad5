"use strict";

const { createHash, randomInt, X509Certificate } = require("node:crypto");
const { readFileSync } = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { inspect } = require("node:util");

/** Most users that a gate takes in one Touch call. */
const TOUCH_BATCH = 1000;
/** How long calls fail at once after no gate has answered. */
const PAUSE_MS = 2000;
/** Gates close an idle connection after about 10 s. Closing it first avoids most stale ones. */
const IDLE_MS = 5000;
const UNAVAILABLE_RETRY_S = 5;
const UNAVAILABLE_TEXT =
  "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n" +
  "The portal is unavailable for the moment. Please try again shortly.\n";
const WAITING_TEXT =
  "Le portail est complet. Rechargez la page pour voir votre place.\n" +
  "The portal is full. Reload the page to see your place.\n";

/**
 * @typedef {string | number} UserId The portal's own id of a user.
 *
 * @typedef {object} ClientOptions
 * @property {string[]} gates Addresses of the gates' session API.
 * @property {string} secretFile File with the session API's secret.
 * @property {string} [caFile] PEM certificates to trust instead of the system's.
 * @property {number} [connectTimeoutMs] Time to connect to one gate. Default: 1,000.
 * @property {number} [timeoutMs] Time for a whole call to one gate. Default: 5,000.
 * @property {(line: string) => void} [log] Receives failures. Default: `console.warn`.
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
 *
 * @typedef {{ key: string, token: string, admitted: boolean, untilMs: number }} LastAnswer
 */

/** The error of a call that no gate has answered. */
class UnavailableError extends Error {
  /** @override */
  name = "UnavailableError";
}

/** Client of the gates' session API. Create one per process. */
class Client {
  #gates;
  #secret;
  #ca;
  #connectTimeoutMs;
  #timeoutMs;
  #log;
  #agents;
  #current;
  /** End of the pause on the monotonic clock; 0 while gates answer. */
  #pausedUntil = 0;

  /** @param {ClientOptions} options */
  constructor(options) {
    const { gates, secretFile, caFile, connectTimeoutMs, timeoutMs, log, ...unknown } = options;
    refuseUnknown(unknown, "gates, secretFile, caFile, connectTimeoutMs, timeoutMs or log");
    if (!Array.isArray(gates) || gates.length === 0) {
      throw badOption("gates", gates, "give an array with at least one gate's address");
    }
    this.#gates = gates.map(gateAddress);
    this.#secret = readOption("secretFile", secretFile).trim();
    if (!/^[ -~]+$/.test(this.#secret)) {
      throw badOption("secretFile", secretFile, "put the secret in it, as one line of ASCII");
    }
    this.#ca = caFile ? certificates(caFile) : undefined;
    this.#connectTimeoutMs = milliseconds("connectTimeoutMs", connectTimeoutMs ?? 1000);
    this.#timeoutMs = milliseconds("timeoutMs", timeoutMs ?? 5000);
    this.#log = callback("log", log ?? console.warn);
    const reuse = { keepAlive: true, timeout: IDLE_MS };
    this.#agents = { http: new http.Agent(reuse), https: new https.Agent(reuse) };
    this.#current = randomInt(gates.length);
  }

  /**
   * Lets a user in, or gives them a place in the queue. Rejects with `UnavailableError`.
   * @param {UserId} user
   * @param {{ userClass?: string, returnPath?: string, token?: string }} [details]
   * @returns {Promise<Answer>}
   */
  async acquire(user, { userClass = "", returnPath = "/", token = "" } = {}) {
    const request = { user: userKey(user), class: userClass, return_path: returnPath, token };
    return this.#call("Acquire", request, isAnswer);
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
      const { ending } = await this.#call("Touch", batch, isTouchAnswer);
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
      await this.#call("Release", { user: userKey(user) }, () => true);
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Tries each gate once, starting with the one that answered last.
   * @param {string} method
   * @param {Record<string, unknown>} request
   * @param {(answer: any) => boolean} isReadable
   * @returns {Promise<any>}
   */
  async #call(method, request, isReadable) {
    const [first, count, body] = [this.#current, this.#gates.length, JSON.stringify(request)];
    if (this.#pausedUntil) {
      if (performance.now() < this.#pausedUntil) throw new UnavailableError("no gate answers");
      // Only this call probes the gates, so that one page pays the timeouts and not all.
      this.#pausedUntil = performance.now() + count * this.#timeoutMs;
    }
    let invalid = false;
    for (let tried = 0; tried < count; tried++) {
      const index = (first + tried) % count;
      const url = `${this.#gates[index]}/preau.v1.SessionService/${method}`;
      let problem;
      try {
        const { status, text } = await this.#post(url, body, performance.now() + this.#timeoutMs);
        const answer = parseObject(text);
        if (status === 200 && answer && isReadable(answer)) {
          this.#current = index;
          this.#pausedUntil = 0;
          return answer;
        }
        invalid ||= status === 400;
        problem = `HTTP ${status}: ${answer?.message ?? "unreadable answer"}`;
      } catch (error) {
        const { message, code } = /** @type {NodeJS.ErrnoException} */ (error);
        problem = message || String(code);
      }
      this.#log(`preau: ${url} failed: ${problem.replace(/\p{Cc}/gu, " ").slice(0, 300)}`);
    }
    // One user's invalid request must not cut off all other users.
    this.#pausedUntil = invalid ? 0 : performance.now() + PAUSE_MS;
    // An unknown class is no outage, in which the user might pass the queue.
    if (invalid && request.class) return this.#call(method, { ...request, class: "" }, isReadable);
    throw new UnavailableError("no gate answers");
  }

  /**
   * @param {string} url
   * @param {string} body
   * @param {number} deadline
   * @returns {Promise<{ status: number | undefined, text: string }>}
   */
  #post(url, body, deadline, reuse = true) {
    const secure = url.startsWith("https:");
    return new Promise((resolve, reject) => {
      const request = (secure ? https : http).request(url, {
        method: "POST",
        headers: { "Content-Type": "application/json", Authorization: `Bearer ${this.#secret}` },
        agent: reuse && this.#agents[secure ? "https" : "http"],
        ca: this.#ca,
      });
      const giveUp = (/** @type {string} */ why) => request.destroy(new Error(why));
      const whole = setTimeout(giveUp, deadline - performance.now(), "timed out");
      const connect = setTimeout(giveUp, this.#connectTimeoutMs, "timed out while connecting");
      request.on("socket", (socket) => {
        if (request.reusedSocket) clearTimeout(connect);
        else socket.once(secure ? "secureConnect" : "connect", () => clearTimeout(connect));
      });
      request.on("close", () => [whole, connect].forEach(clearTimeout));
      request.on("error", (/** @type {NodeJS.ErrnoException} */ error) => {
        const stale = request.reusedSocket && ["ECONNRESET", "EPIPE"].includes(error.code ?? "");
        // The other idle connections may be stale too, so the second attempt opens a new one.
        if (stale) resolve(this.#post(url, body, deadline, false));
        else reject(error);
      });
      request.on("response", (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk) => (text += chunk));
        response.on("end", () => resolve({ status: response.statusCode, text }));
        response.on("error", reject);
      });
      request.end(body);
    });
  }
}

/**
 * @template {http.IncomingMessage} Request
 * @typedef {object} GuardOptions
 * @property {Client} client
 * @property {"admit" | "refuse"} whenUnavailable What happens to a user when no gate answers.
 * @property {(req: Request) => UserId | null | undefined | Promise<UserId | null | undefined>} user
 *   Returns the user's id. A request without one passes.
 * @property {(req: Request) => string | undefined | Promise<string | undefined>} [userClass]
 * @property {(req: Request) => object | undefined} [session] Default: `req.session`.
 */

/**
 * Returns a middleware for Express, Connect or `node:http` that sends waiting users to their page.
 * @template {http.IncomingMessage} Request
 * @param {GuardOptions<Request>} options
 */
function guard(options) {
  const { client, whenUnavailable, user, userClass, session, ...unknown } = options;
  refuseUnknown(unknown, "client, whenUnavailable, user, userClass or session");
  if (!(client instanceof Client)) throw badOption("client", client, "pass a `new Client(…)`");
  if (whenUnavailable !== "admit" && whenUnavailable !== "refuse") {
    throw badOption("whenUnavailable", whenUnavailable, 'choose "admit" or "refuse"');
  }
  const userOf = callback("user", user);
  const classOf = callback("userClass", userClass ?? (() => ""));
  /** @type {(req: Request) => { preau?: LastAnswer } | undefined} */
  const sessionOf = callback("session", session ?? ((/** @type {any} */ req) => req.session));

  /**
   * Returns whether the request passes. If it doesn't, the response has been sent.
   * @param {Request & { originalUrl?: string }} req
   * @param {http.ServerResponse} res
   */
  async function passes(req, res) {
    const id = await userOf(req);
    if (id === undefined || id === null || id === "") return true;
    const [key, store] = [userKey(id), sessionOf(req)];
    const last = store?.preau?.key === key ? store.preau : undefined;
    // Only an admission is reused: a user who comes back from the waiting page may be in by now.
    if (last?.admitted && Date.now() < last.untilMs) return true;

    const submission = !["GET", "HEAD", "OPTIONS"].includes(req.method ?? "");
    const returnPath = req.originalUrl ?? req.url;
    const details = { userClass: (await classOf(req)) ?? "", returnPath, token: last?.token };
    let answer;
    try {
      answer = await client.acquire(id, details);
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error;
      if (submission || last?.admitted || whenUnavailable === "admit") return true;
      return turnAway(res, 503, { "Retry-After": UNAVAILABLE_RETRY_S }, UNAVAILABLE_TEXT);
    }
    const { admitted, token, ask_in_s, wait_url } = answer;
    if (store) store.preau = { key, token, admitted, untilMs: Date.now() + ask_in_s * 1000 };
    if (admitted || submission) return true;
    return wait_url && isPage(req)
      ? turnAway(res, 303, { Location: wait_url }, "")
      : turnAway(res, 429, { "Retry-After": Math.max(1, ask_in_s) }, WAITING_TEXT);
  }

  /** @type {(req: Request, res: http.ServerResponse, next: (error?: unknown) => void) => void} */
  const middleware = (req, res, next) => void passes(req, res).then((ok) => ok && next(), next);
  return Object.assign(middleware, {
    /**
     * Forgets the session's last answer and releases the user. Never rejects.
     * @param {Request} req
     * @param {UserId | null | undefined} id
     */
    async logout(req, id) {
      try {
        delete sessionOf(req)?.preau;
      } catch {
        // The portal may have destroyed its session already. The slot must still be freed.
      }
      return client.release(id);
    },
  });
}

/** @param {http.IncomingMessage} req */
function isPage({ method, headers }) {
  // Browsers send Sec-Fetch-Mode over HTTPS only.
  const mode = headers["sec-fetch-mode"];
  const navigates = mode ? mode === "navigate" : headers.accept?.includes("text/html");
  return method !== "OPTIONS" && navigates;
}

/**
 * @param {http.ServerResponse} res
 * @param {number} status
 * @param {http.OutgoingHttpHeaders} headers
 * @param {string} text
 */
function turnAway(res, status, headers, text) {
  const common = { "Cache-Control": "no-store", "Content-Type": "text/plain; charset=utf-8" };
  res.writeHead(status, { ...common, ...headers }).end(text);
  return false;
}

/** @param {unknown} id */
function userKey(id) {
  // Any object would become "[object Object]", and all users would share one slot.
  if (id === "" || (typeof id !== "string" && typeof id !== "number")) {
    throw new TypeError("preau: a user id must be a number or a string that is not empty");
  }
  return createHash("sha256").update(String(id)).digest("hex");
}

/** @param {string} text */
function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return value?.constructor === Object ? value : undefined;
  } catch {
    return undefined;
  }
}

/** @param {any} answer */
function isAnswer({ admitted, ask_in_s, token, wait_url }) {
  const hasUrl = typeof wait_url === "string" && /^[!-~]*$/.test(wait_url);
  const hasToken = typeof token === "string";
  return typeof admitted === "boolean" && Number.isInteger(ask_in_s) && hasToken && hasUrl;
}

/** @param {any} answer */
function isTouchAnswer({ ending }) {
  return (
    Array.isArray(ending) &&
    ending.every((one) => typeof one?.user === "string" && Number.isInteger(one.left_s))
  );
}

/** @type {(field: string, value: unknown, cure: string) => Error} */
function badOption(field, value, cure) {
  const shown = inspect(value, { depth: 0 }).replace(/\/\/.*@/, "//***@");
  return new TypeError(`preau: option ${field} is ${shown}; ${cure}`);
}

/** @type {(unknown: object, known: string) => void} */
function refuseUnknown(unknown, known) {
  // The value stays out of the message: a misspelt `secret` option would hold the secret.
  const [field] = Object.keys(unknown);
  if (field) throw new TypeError(`preau: option ${field} is unknown; use ${known}`);
}

/** @param {string} gate */
function gateAddress(gate) {
  if (!/^\s*https?:\/\/[^\s@?#/][^\s@?#]*\s*$/.test(gate) || !URL.canParse(gate)) {
    throw badOption("gates", gate, "write each address as http://HOST:PORT or https://HOST:PORT");
  }
  return new URL(gate).href.replace(/\/+$/, "");
}

/** @type {(field: string, path: string) => string} */
function readOption(field, path) {
  try {
    return readFileSync(path, "utf8");
  } catch {
    throw badOption(field, path, "name a file that the portal can read");
  }
}

/** @param {string} caFile */
function certificates(caFile) {
  const pem = readOption("caFile", caFile);
  try {
    new X509Certificate(pem);
  } catch {
    throw badOption("caFile", caFile, "name a file with PEM certificates");
  }
  return pem;
}

/** @type {(field: string, value: number) => number} */
function milliseconds(field, value) {
  if (Number.isInteger(value) && value >= 1 && value <= 60_000) return value;
  throw badOption(field, value, "give 1 to 60000 milliseconds");
}

/** @type {<Callback>(field: string, value: Callback) => Callback} */
function callback(field, value) {
  if (typeof value === "function") return value;
  throw badOption(field, value, "pass a function");
}

module.exports = { Client, UnavailableError, guard };
