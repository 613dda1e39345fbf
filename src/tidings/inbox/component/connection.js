// Requests to the API, with the token of the person who is signed in.

const REQUEST_MS = 15_000;
const RENEW_MS = 30_000; // so long before a token expires, it is replaced
const PAUSES_MS = [1_000, 3_000, 10_000]; // before a change is sent again
const TEMPORARY = new Set([null, 408, 425, 429, 500, 502, 503, 504]);

/** An error with a stable `code`: `token_failed`, `unreachable`, `wrong_url`, or the `code` of the API's response. */
export class InboxError extends Error {
  constructor(code, message, { status = null, cause } = {}) {
    super(message, { cause });
    this.name = "InboxError";
    this.code = code;
    this.status = status;
  }

  static async of(response) {
    const problem = await response.json().catch(() => ({}));
    const message = problem.detail ?? `HTTP ${response.status}`;
    return new InboxError(problem.code ?? "unavailable", message, { status: response.status });
  }
}

/** Sends requests with the person's token, and replaces a token that has expired. */
export class Connection {
  #url;
  #getToken;
  #onPerson;
  #identity = null;
  #renewAt = Infinity;
  #person = null;
  #topic;
  /** Whether the newest token opens the person's preferences. */
  hasPreferences = false;

  /** `onPerson` gets the person's id whenever a token belongs to another person, and null if there is no token. */
  constructor({ url, getToken, topic }, onPerson) {
    this.#topic = topic;
    this.#url = `${String(url).replace(/\/+$/, "")}/v1/inbox`;
    this.#getToken = getToken;
    this.#onPerson = onPerson;
  }

  get person() {
    return this.#person;
  }

  /** Use a new token for the next request. */
  renew() {
    this.#identity = null;
  }

  /** Request a new token now. Resolves when it is known who is signed in, which may be nobody. */
  async check() {
    this.renew();
    await this.#identify().catch(() => {}); // the request that needs the token reports the error
  }

  /** Requests about messages get the `topic`. Others are only sent for the person whom they are `about`. */
  async send(path, { method = "GET", body, headers = {}, signal = AbortSignal.timeout(REQUEST_MS), about } = {}) {
    const filter = this.#topic && !about
      ? `${path.includes("?") ? "&" : "?"}topic=${encodeURIComponent(this.#topic)}`
      : "";
    for (let isRepeated = false; ; isRepeated = true) {
      const pending = this.#identify();
      const { token, person } = await pending;
      if (about && about !== person) throw new InboxError("token_failed", "Another person has signed in");
      const response = await this.#fetch(path + filter, {
        method,
        signal,
        headers: { ...headers, ...(body && { "Content-Type": "application/json" }), Authorization: `Bearer ${token}` },
        body: body && JSON.stringify(body),
        keepalive: method !== "GET", // a click often leaves the page
      });
      if (isForeign(path, response)) {
        const message = `${this.#url} is not an inbox of Tidings. Set \`url\` to the address of your gateway`;
        throw new InboxError("wrong_url", message, { status: response.status });
      }
      const isOutdated = response.status === 401 || person !== this.#person;
      if (!isOutdated && (response.ok || response.status === 304)) return response;
      if (!isOutdated || isRepeated) throw await InboxError.of(response);
      if (this.#identity === pending) this.#identity = null;
    }
  }

  async #fetch(path, options) {
    try {
      return await fetch(this.#url + path, { ...options, cache: "no-store", credentials: "omit" });
    } catch (error) {
      throw new InboxError("unreachable", `${this.#url} is not responding: ${error}`, { cause: error });
    }
  }

  /** The token with its person. If a newer token was requested in the meantime, only the newer one counts. */
  #identify() {
    if (this.#identity && Date.now() <= this.#renewAt) return this.#identity;
    this.#renewAt = Infinity;
    const pending = Promise.resolve().then(this.#getToken).then(identityOf).then(
      (identity) => {
        if (this.#identity !== pending) return this.#identify();
        // The computer's clock may be wrong, but it knows how long the token lasts.
        this.#renewAt = Date.now() + Math.max(identity.lifetime - RENEW_MS, identity.lifetime / 2);
        this.hasPreferences = identity.hasPreferences;
        this.#become(identity.person);
        return identity;
      },
      (error) => {
        if (this.#identity !== pending) return this.#identify();
        this.#identity = null;
        this.hasPreferences = false;
        this.#become(null);
        throw new InboxError("token_failed", `Could not get a token for the inbox: ${error}`, { cause: error });
      },
    );
    return (this.#identity = pending);
  }

  #become(person) {
    if (person === this.#person) return;
    this.#person = person;
    this.#onPerson(person);
  }
}

/** A token with its person, and its lifetime in milliseconds (RFC 7519, section 4.1). */
function identityOf(given) {
  const token = given?.access_token ?? given;
  if (typeof token !== "string") throw new Error("the response contains no `access_token`");
  const { sub, iat, exp, scope } = JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
  const hasPreferences = String(scope).split(" ").includes("preferences");
  return { token, person: sub, lifetime: (exp - iat) * 1_000, hasPreferences };
}

/** Whether another server has responded. Many applications return their start page for unknown paths. */
function isForeign(path, { ok, status, headers }) {
  return ok ? /^text\/html/.test(headers.get("Content-Type")) : status === 404 && path === "/counts";
}

/**
 * The address above the folder of this module; after a bundler, that is the own site.
 *
 * It is cut as text, because bundlers take a `URL` that is relative to the module for a file to include.
 */
export function defaultUrl() {
  return /^(https?:\/\/[^?#]+?)(?:\/[^/?#]*){1,2}(?:[?#]|$)/.exec(import.meta.url)?.[1] ?? "";
}

/** Retry a request after a temporary error. Setting a mark twice changes nothing. */
export async function save(connection, path, options) {
  for (const wait of [...PAUSES_MS, null]) {
    try {
      return await (await connection.send(path, options)).json();
    } catch (error) {
      if (wait === null || !TEMPORARY.has(error.status)) throw error;
      await pause(wait);
    }
  }
}

export function pause(milliseconds, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds);
    signal?.addEventListener("abort", () => { clearTimeout(timer); resolve(); });
    if (signal?.aborted) resolve();
  });
}

export async function tokenFrom(url) {
  const signal = AbortSignal.timeout(REQUEST_MS);
  const response = await fetch(url, { signal, cache: "no-store", headers: { Accept: "application/json" } });
  if (!response.ok) throw new Error(`${url} responded with HTTP ${response.status}`);
  return response.json().catch(() => {
    // The application may have redirected to its sign-in page.
    throw new Error(`${response.url} did not respond with JSON`);
  });
}
