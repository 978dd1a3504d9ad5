"use strict";
// The way to the gates: which one to call, and the pause after none has answered.

const { execFile } = require("node:child_process");
const { createHash, randomInt, X509Certificate } = require("node:crypto");
const { readFileSync } = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { connect } = require("node:net");
const { inspect, promisify } = require("node:util");

/** How long calls fail at once after no gate has answered. */
const PAUSE_MS = 2000;
/** Gates close an idle connection after about 10 s. Closing it first avoids most stale ones. */
const IDLE_MS = 5000;
/** Steps in which a timeout is counted. A TLS call needs fewer turns of the event loop. */
const TIMEOUT_TICKS = 20;
const ATTACH_WITHIN_MS = 30_000;
/** Time for the answer to a probe, beyond the time to connect. */
const PROBE_MS = 1000;
/** The gates' own limit. */
const MAX_CALL_BYTES = 512 << 10;

/**
 * @typedef {object} ClientOptions
 * @property {string[]} [gates] Addresses of the session API. Default: PREAU_GATES, or else the gate
 *   of this machine, for PREAU_NODES, PREAU_POOL and PREAU_REGION.
 * @property {string} [secretFile] File with the named gates' secret. Default: PREAU_SECRET_FILE.
 * @property {string} [caFile] PEM certificates to trust instead of the system's.
 * @property {number} [connectTimeoutMs] Time to connect to one gate. Default: 1,000.
 * @property {number} [timeoutMs] Time for a whole call to one gate. Default: 5,000.
 * @property {(line: string) => void} [log] Receives failures. Default: `console.warn`.
 */

/** The error of a call that no gate has answered. */
class UnavailableError extends Error {
  /** @override */
  name = "UnavailableError";
  /** Whether only this call has failed. That is no outage. */
  isRefused = false;
  /** Whether no gate takes this call, because of its size or its content. */
  isInvalid = false;
}

/** The named gates, or else the one of this machine. */
class Gates {
  secret = "";
  log;
  /** Settles once the gate of this machine has first started, or failed to. */
  started;
  #gates;
  #isLocal;
  /** @type {string | undefined} */
  #socket;
  /** @type {Promise<void> | undefined} */
  #attaching;
  #ca;
  #connectTimeoutMs;
  #timeoutMs;
  #agents;
  #current;
  #isDown = false;
  #pausedUntil = 0;
  #clockOffsetMs = Date.now() - performance.now();

  /** @param {ClientOptions} options */
  constructor(options) {
    const { PREAU_GATES, PREAU_SECRET_FILE = "", PREAU_CA_FILE } = process.env;
    const {
      gates = PREAU_GATES ? PREAU_GATES.split(",") : undefined,
      secretFile = PREAU_SECRET_FILE,
      caFile = PREAU_CA_FILE,
      connectTimeoutMs,
      timeoutMs,
      log,
      ...unknown
    } = options;
    refuseUnknown(unknown, "gates, secretFile, caFile, connectTimeoutMs, timeoutMs or log");
    this.#isLocal = gates === undefined;
    if (gates !== undefined) {
      if (!Array.isArray(gates) || gates.length === 0) {
        throw badOption("gates", gates, "give an array with at least one gate's address");
      }
      this.secret = readSecret(secretFile);
    }
    this.#gates = gates?.map(gateAddress) ?? ["http://local"];
    this.#ca = caFile ? certificates(caFile) : undefined;
    this.#connectTimeoutMs = milliseconds("connectTimeoutMs", connectTimeoutMs ?? 1000);
    this.#timeoutMs = milliseconds("timeoutMs", timeoutMs ?? 5000);
    this.log = callback("log", log ?? console.warn);
    const reuse = { keepAlive: true, timeout: IDLE_MS };
    this.#agents = { http: new http.Agent(reuse), https: new https.Agent(reuse) };
    this.#current = randomInt(this.#gates.length);
    this.started = this.#isLocal ? this.#attach() : Promise.resolve();
    this.started.catch((error) => this.log(`preau: ${error.message}`));
  }

  /** Requests that come at once share one start. */
  #attach() {
    const program = process.env.PREAU_PROGRAM || "preau";
    const flags = ["gate", "attach", "--output", "json"];
    this.#attaching ??= promisify(execFile)(program, flags, { timeout: ATTACH_WITHIN_MS })
      .then(
        ({ stdout }) => {
          const found = JSON.parse(stdout);
          [this.#socket, this.secret] = [found.socket, readSecret(found.secret_file)];
          // The gate stays for as long as a process lives that has connected.
          connect(found.socket).on("error", () => {}).end();
        },
        ({ stderr, message }) => {
          const cure = "install Préau's package, or set PREAU_PROGRAM to the path of `preau`";
          throw new Error(`can't start this machine's gate: ${stderr || `${message}; ${cure}`}`);
        },
      )
      .finally(() => (this.#attaching = undefined));
    return this.#attaching;
  }

  /** Returns the wall clock in seconds, as if it had not been set back since the last answer. */
  now() {
    return Math.max(Date.now(), performance.now() + this.#clockOffsetMs) / 1000;
  }

  /**
   * Tries each gate once, starting with the one that answered last.
   * @param {string} method
   * @param {Record<string, unknown>} request
   * @returns {Promise<any>}
   */
  async call(method, request) {
    // Users choose some of the text, and a gate refuses half a character.
    const body = JSON.stringify(request, (_, it) => it?.toWellFormed?.() ?? it);
    const [first, count] = [this.#current, this.#gates.length];
    const failure = new UnavailableError("no gate answers");
    if (Buffer.byteLength(body) > MAX_CALL_BYTES) {
      const message = `the call has more than ${MAX_CALL_BYTES} bytes`;
      throw Object.assign(failure, { message, isRefused: true, isInvalid: true });
    }
    const probeMs = this.#connectTimeoutMs + PROBE_MS;
    if (this.#isDown) {
      if (performance.now() < this.#pausedUntil) throw failure;
      // Only this call tries the gates, so that one page pays the timeouts and not all.
      this.#pausedUntil = performance.now() + count * (this.#timeoutMs + probeMs);
    }
    for (let tried = 0; tried < count; tried++) {
      const index = (first + tried) % count;
      const url = `${this.#gates[index]}/preau.v1.SessionService/${method}`;
      let problem;
      try {
        const { status = 0, text } = await this.#reach(url, body, this.#timeoutMs);
        const answer = parseObject(text);
        if (status === 200 && answer) {
          [this.#current, this.#isDown] = [index, false];
          this.#clockOffsetMs = Date.now() - performance.now();
          return answer;
        }
        failure.isRefused ||= status < 500;
        failure.isInvalid ||= status === 400 || status === 413;
        problem = `HTTP ${status}: ${answer?.message ?? "unreadable answer"}`;
      } catch (error) {
        const { message, code } = /** @type {NodeJS.ErrnoException} */ (error);
        problem = code === "ABORT_ERR" ? "timed out" : message || String(code);
      }
      this.log(`preau: ${url} failed: ${problem.replace(/\p{Cc}/gu, " ").slice(0, 300)}`);
    }
    failure.isRefused ||= await this.#probe(probeMs);
    [this.#isDown, this.#pausedUntil] = [!failure.isRefused, performance.now() + PAUSE_MS];
    throw failure;
  }

  /**
   * Returns whether a gate answers a call in which no user has had a say.
   * @param {number} timeoutMs
   */
  async #probe(timeoutMs) {
    for (const gate of this.#gates) {
      const url = `${gate}/preau.v1.SessionService/Touch`;
      const answer = await this.#reach(url, "{}", timeoutMs, false).catch(() => undefined);
      if (answer?.status && answer.status < 500) return true;
    }
    return false;
  }

  /**
   * @param {string} url
   * @param {string} body
   * @param {number} timeoutMs
   * @returns {Promise<{ status: number | undefined, text: string }>}
   */
  async #reach(url, body, timeoutMs, mayStart = this.#isLocal) {
    if (this.#isLocal && !this.#socket) await this.#attach();
    const deadline = new AbortController();
    const stopCountdown = countdown(timeoutMs, () => deadline.abort());
    try {
      return await this.#post(url, body, deadline.signal);
    } catch (error) {
      if (!mayStart || deadline.signal.aborted) throw error;
      await this.#attach();
      return await this.#reach(url, body, timeoutMs, false);
    } finally {
      stopCountdown();
    }
  }

  /**
   * @param {string} url
   * @param {string} body
   * @param {AbortSignal} deadline
   * @returns {Promise<{ status: number | undefined, text: string }>}
   */
  #post(url, body, deadline, reuse = true) {
    const secure = url.startsWith("https:");
    return new Promise((resolve, reject) => {
      const request = (secure ? https : http).request(url, {
        method: "POST",
        headers: { Authorization: `Bearer ${this.secret}` },
        socketPath: this.#socket,
        agent: reuse && this.#agents[secure ? "https" : "http"],
        ca: this.#ca,
        signal: deadline,
      });
      const giveUp = () => request.destroy(new Error("timed out while connecting"));
      const stopCountdown = countdown(this.#connectTimeoutMs, giveUp);
      request.on("socket", (socket) => {
        if (request.reusedSocket) stopCountdown();
        else socket.once(secure ? "secureConnect" : "connect", stopCountdown);
      });
      request.on("close", stopCountdown);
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
 * Calls `expire` after `ms`, and returns a function that cancels this.
 *
 * After a stall, Node runs timers before it reads sockets, so one `setTimeout` would take a busy
 * portal for a dead gate. Here a stall counts as one tick.
 * @type {(ms: number, expire: () => void) => () => void}
 */
function countdown(ms, expire) {
  let ticks = TIMEOUT_TICKS;
  const timer = setInterval(() => --ticks === 0 && expire(), Math.ceil(ms / TIMEOUT_TICKS));
  return () => clearInterval(timer);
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

/** @param {string} secretFile */
function readSecret(secretFile) {
  const secret = readOption("secretFile", secretFile).trim();
  if (/^[ -~]+$/.test(secret)) return secret;
  throw badOption("secretFile", secretFile, "put the secret in it, as one line of ASCII");
}

module.exports = { Gates, UnavailableError, badOption, callback, refuseUnknown, userKey };
