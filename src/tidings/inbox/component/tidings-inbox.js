/*
 * The inbox of Tidings for web pages: the element <tidings-inbox>, and the class `Inbox` without a design.
 *
 *     <script type="module" src="https://tidings.example.com/inbox/tidings-inbox.js"></script>
 *     <tidings-inbox token-url="/inbox-token"></tidings-inbox>
 *
 * The module has four parts: the connection, the class `Inbox`, the texts, and the element with its style.
 */

const PAGE = 20;
const MOST_IN_PAGE = 100;
const MANY = 100; // the server counts no further
const REQUEST_MS = 15_000;
const RENEW_MS = 30_000; // so long before a token expires, it is replaced
const REFRESH_MS = 1_000; // the least time between two checks of who is signed in
const TICK_MS = 5_000;
// The server sends something every 20 seconds. Behind a proxy that buffers, nothing arrives.
const QUIET_MS = 45_000;
const HIDDEN_MS = 30_000;
const LONGEST_PAUSE_MS = 60_000;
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
class Connection {
  #url;
  #getToken;
  #onPerson;
  #identity = null;
  #renewAt = Infinity;
  #person = null;

  /** `onPerson` gets the person's id whenever a token belongs to another person, and null if there is no token. */
  constructor(url, getToken, onPerson) {
    this.#url = `${String(url).replace(/\/+$/, "")}/v1/inbox`;
    this.#getToken = getToken;
    this.#onPerson = onPerson;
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

  async send(path, { method = "GET", body, headers = {}, signal = AbortSignal.timeout(REQUEST_MS) } = {}) {
    for (let isRepeated = false; ; isRepeated = true) {
      const pending = this.#identify();
      const { token, person } = await pending;
      const response = await this.#fetch(path, {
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
        this.#become(identity.person);
        return identity;
      },
      (error) => {
        if (this.#identity !== pending) return this.#identify();
        this.#identity = null;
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
  const { sub, iat, exp } = JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
  return { token, person: sub, lifetime: (exp - iat) * 1_000 };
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
function defaultUrl() {
  return /^(https?:\/\/[^?#]+?)(?:\/[^/?#]*){1,2}(?:[?#]|$)/.exec(import.meta.url)?.[1] ?? "";
}

/**
 * Reports the counts of one person as soon as they change.
 *
 * Browsers allow six connections to a host on HTTP/1.1. So one tab holds a stream and informs the others. A tab
 * that has received nothing for a while requests the counts, for example if there is no stream, or after sleep.
 */
class Feed {
  #connection;
  #onCounts;
  #onError;
  #onReset;
  #name = null;
  #channel = null;
  #resets = null;
  #ended = new AbortController();
  #turn = null;
  #attempt = null;
  #streamAt = 0;
  #askAt = 0;
  #failures = 0;
  #etag = null;
  #hiddenAt = isHidden() ? Date.now() : null;

  constructor(connection, { onCounts, onError, onReset }) {
    this.#connection = connection;
    this.#onCounts = onCounts;
    this.#onError = onError;
    this.#onReset = onReset;
    const { signal } = this.#ended;
    const timer = setInterval(() => this.#tick(), TICK_MS);
    signal.addEventListener("abort", () => clearInterval(timer));
    globalThis.document?.addEventListener("visibilitychange", () => this.#look(), { signal });
    globalThis.addEventListener?.("online", () => this.#wake(), { signal });
    // Browsers only keep a page for the way back if it has no stream.
    globalThis.addEventListener?.("pagehide", () => this.#letGo(), { signal });
    globalThis.addEventListener?.("pageshow", () => this.#look(), { signal });
    this.ask();
  }

  end() {
    this.#ended.abort();
    this.leave();
  }

  /** Share the counts with the tabs of the same person. */
  join(name) {
    this.leave();
    this.#name = name;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }) => this.#hear(data);
    // Resets have their own channel, because tabs with an older module take every message for counts.
    this.#resets = new BroadcastChannel(`reset ${name}`);
    this.#resets.onmessage = () => this.#onReset();
    this.#queueUp();
  }

  leave() {
    this.#letGo();
    this.#channel?.close();
    this.#resets?.close();
    this.#name = this.#channel = this.#resets = this.#etag = null;
  }

  /** Tell the other tabs of the person to forget them. */
  shareReset() {
    this.#resets?.postMessage(null);
  }

  /** Pass on counts that this tab got from the server. `null` only means that the server is responding. */
  share(counts) {
    this.#hear(counts);
    this.#channel?.postMessage(counts);
  }

  /** Request the counts now. */
  async ask() {
    this.#askAt = Date.now() + QUIET_MS;
    try {
      const headers = this.#etag ? { "If-None-Match": this.#etag } : {};
      const response = await this.#connection.send("/counts", { headers });
      const name = this.#name;
      const counts = response.status === 304 ? null : await response.json();
      if (name !== this.#name || this.#ended.signal.aborted) return;
      this.#etag = response.headers.get("ETag");
      this.share(counts);
    } catch (error) {
      if (this.#ended.signal.aborted) return;
      this.#failures += 1;
      this.#etag = null; // the next success must bring the counts, which end the error
      this.#askAt = Date.now() + Math.min(TICK_MS * 2 ** this.#failures, LONGEST_PAUSE_MS);
      this.#onError(error);
    }
  }

  #hear(counts) {
    this.#failures = 0;
    this.#askAt = Date.now() + QUIET_MS;
    if (counts) this.#onCounts(counts);
  }

  /** Compares times instead of waiting for a timer, because timers stop while a computer sleeps. */
  #tick() {
    const now = Date.now();
    if (this.#hiddenAt !== null) {
      if (now - this.#hiddenAt > HIDDEN_MS) this.#letGo();
      return;
    }
    if (this.#attempt && now - this.#streamAt > QUIET_MS) this.#attempt.abort();
    if (now >= this.#askAt) this.ask();
  }

  #look() {
    this.#hiddenAt = isHidden() ? Date.now() : null;
    if (this.#hiddenAt !== null) return;
    this.#queueUp();
    this.#tick();
  }

  /** Leave the stream to another tab. */
  #letGo() {
    this.#turn?.abort();
    this.#turn = null;
  }

  #wake() {
    this.#attempt?.abort();
    this.ask();
  }

  /** Wait for the stream's turn. Without Web Locks, on a page without HTTPS, the tab only requests counts. */
  #queueUp() {
    if (this.#turn || !this.#channel || this.#hiddenAt !== null || !globalThis.navigator?.locks) return;
    const { signal } = (this.#turn = new AbortController());
    navigator.locks.request(this.#name, { signal }, () => this.#listen(signal)).catch(() => {});
  }

  async #listen(signal) {
    for (let failures = 0; !signal.aborted; failures += 1) {
      this.#attempt = new AbortController();
      this.#streamAt = Date.now();
      const attempt = AbortSignal.any([signal, this.#attempt.signal]);
      try {
        const response = await this.#connection.send("/stream", { signal: attempt });
        for await (const counts of countsIn(response.body)) {
          if (signal.aborted) break;
          failures = 0;
          this.#streamAt = Date.now();
          this.share(counts);
        }
      } catch {
        // The stream was interrupted. `ask` reports a server that is not responding.
      }
      // After a restart of the server, not all browsers return at the same moment.
      await pause(Math.random() * Math.min(2_000 * 2 ** failures, LONGEST_PAUSE_MS), attempt);
    }
    if (!this.#turn) this.#attempt = null;
  }
}

/** The counts in a stream of server-sent events, and `null` for a heartbeat. */
async function* countsIn(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const events = (rest + value).split(/\r?\n\r?\n/);
    rest = events.pop();
    for (const event of events) {
      const data = /^event: ?counts$/m.test(event) && /^data: ?(.*)$/m.exec(event);
      yield data ? JSON.parse(data[1]) : null;
    }
  }
}

function isHidden() {
  return globalThis.document?.visibilityState === "hidden";
}

function pause(milliseconds, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds);
    signal?.addEventListener("abort", () => { clearTimeout(timer); resolve(); });
    if (signal?.aborted) resolve();
  });
}

const EMPTY = Object.freeze({
  counts: Object.freeze({ unseen: 0, unread: 0, revision: -1, newest: null }),
  items: null,
  hasMore: false,
  status: "all",
  category: null,
  error: null,
});

/**
 * One person's inbox without a design, for React, Vue, Svelte and others.
 *
 * It is connected as long as it has subscribers, and forgets the person afterwards. The list is only loaded between
 * `open` and `close`.
 */
export class Inbox {
  #connection;
  #getToken;
  #url;
  #visit = 0; // increases when a person is forgotten, so that late responses are dropped
  #refreshing = null;
  #feed = null;
  #listeners = new Set();
  #state = EMPTY;
  #shown = EMPTY; // the state for subscribers, which has no items during a check
  #checking = null;
  #view = null;
  #listed = -1; // the revision of the list that is shown
  #loading = null; // the connection over which the list is being loaded
  #changes = 0;
  #writing = Promise.resolve();
  #channel = null;

  /**
   * @param {object} options
   * @param {() => Promise<string | {access_token: string}>} options.getToken  a new token from the site's own backend
   * @param {string} [options.url]  the address of Tidings; by default where this module came from
   */
  constructor({ getToken, url = defaultUrl() }) {
    this.#url = String(url);
    this.#getToken = getToken;
    this.#connect();
  }

  /** The current state. It is the same object until something changes. */
  getState = () => this.#shown;

  /** The state for rendering on a server, which is always empty. */
  getServerState = () => EMPTY;

  /** Call `listener` immediately and after each change. Returns a function that ends the subscription. */
  subscribe = (listener) => {
    this.#listeners.add(listener);
    if (!this.#feed) {
      this.#connection.renew();
      this.#startFeed();
    }
    listener(this.#shown);
    return () => {
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
      this.#feed.end();
      this.#feed = null;
      // React may subscribe again with each render. An empty state in between would make it render without end.
      queueMicrotask(() => this.#feed || this.#forget());
    };
  };

  /** Forget the person and their token in all tabs, after a sign-out or a sign-in. Subscribers stay connected. */
  reset() {
    this.#feed?.shareReset();
    this.#forget();
  }

  /** Check with a new token who is signed in. The state stays if the person is the same. */
  refresh() {
    if (this.#refreshing) {
      this.#refreshing.isDue = true;
      return;
    }
    const refreshing = (this.#refreshing = { isDue: false });
    this.#connection.renew();
    Promise.all([this.#feed?.ask(), pause(REFRESH_MS)]).then(() => {
      this.#refreshing = null;
      if (refreshing.isDue) this.refresh();
    });
  }

  /** Check who is signed in, load their list, and keep it up to date. `status` is `all`, `unread`, `read` or `archived`. */
  open({ status = "all", category = null } = {}) {
    const isSame = status === this.#state.status && category === this.#state.category;
    this.#view = { status, category, wanted: PAGE };
    this.#listed = -1;
    this.#check();
    if (!isSame) this.#set({ status, category, items: null, hasMore: false });
    else if (this.#shown.items) this.#set({});
    return this.#load();
  }

  /** Load as many items again as are in the list. */
  loadMore() {
    if (!this.#view || !this.#state.hasMore) return Promise.resolve();
    this.#view.wanted *= 2;
    this.#listed = -1;
    return this.#load();
  }

  close() {
    this.#view = null;
  }

  /** Try again after an error. */
  retry() {
    return Promise.all([this.#feed?.ask(), this.#load()]);
  }

  /** Change one item: `{ seen, read, archived }`, each `true` or `false`. */
  change(id, changes) {
    return this.#write("PATCH", `/${encodeURIComponent(id)}`, changes, (item) =>
      item.id === id ? { ...item, ...timesOf(changes) } : item,
    );
  }

  /** Mark the items that were on the screen. */
  markSeen(ids) {
    const shown = new Set(ids);
    return this.#write("POST", "/mark", { seen: true, ids: [...shown] }, (item) =>
      shown.has(item.id) ? { ...item, ...timesOf({ seen: true }) } : item,
    );
  }

  /** Mark the whole list as read, except items that have arrived since it was loaded. */
  markAllRead() {
    const newest = this.#shown.items?.[0];
    if (!newest) return Promise.resolve();
    const { category } = this.#state;
    const body = { read: true, up_to: newest.id, ...(category && { category }) };
    return this.#write("POST", "/mark", body, (item) => ({ ...item, ...timesOf({ read: true }) }));
  }

  /** Report that the person opened the item's link, or pressed one of its buttons. */
  click(id, action) {
    const press = (one) => (one.id === action ? { ...one, pressed: true } : one);
    return this.#write("POST", `/${encodeURIComponent(id)}/click`, action ? { action } : {}, (item) =>
      item.id === id ? { ...item, ...timesOf({ read: true }), actions: item.actions.map(press) } : item,
    );
  }

  /** Changes that are on their way keep the previous connection, with its token. */
  #connect() {
    const connection = new Connection(this.#url, this.#getToken, (person) => {
      if (connection === this.#connection) this.#meet(person);
    });
    this.#connection = connection;
  }

  #forget() {
    this.#feed?.end();
    this.#connect();
    this.#meet(null);
    if (this.#feed) this.#startFeed();
  }

  /** Hold the items back until a new token confirms the person, because someone else may have signed in. */
  async #check() {
    const checking = (this.#checking = this.#connection.check());
    await checking;
    if (this.#checking !== checking) return;
    this.#checking = null;
    if (this.#state.items) this.#set({});
  }

  #startFeed() {
    this.#feed = new Feed(this.#connection, {
      onCounts: (counts) => this.#count(counts),
      onError: (error) => this.#set({ error }),
      onReset: () => this.#forget(),
    });
    if (this.#channel) this.#feed.join(this.#channel);
  }

  /** Forget the previous person. `person` is the next one, or null. */
  #meet(person) {
    if (this.#channel) {
      this.#visit += 1;
      this.#writing = Promise.resolve();
    }
    this.#checking = null;
    this.#listed = -1;
    if (this.#view) this.#view.wanted = PAGE;
    this.#channel = person && `tidings-inbox ${this.#url} ${person}`;
    if (person) this.#feed?.join(this.#channel);
    else this.#feed?.leave();
    this.#set({ ...EMPTY, status: this.#state.status, category: this.#state.category });
  }

  #count(counts) {
    const known = this.#state.counts;
    // An older response may arrive after a newer one.
    if (counts.revision < known.revision) return;
    const isNew = Object.keys(known).some((name) => counts[name] !== known[name]);
    if (isNew || this.#state.error) this.#set({ counts: isNew ? Object.freeze(counts) : known, error: null });
    this.#load();
  }

  /** Load the list until it is as new as the counts. */
  async #load() {
    const connection = this.#connection;
    if (this.#loading === connection) return;
    this.#loading = connection;
    try {
      for (;;) {
        await this.#writing;
        if (connection !== this.#connection || !this.#view) return;
        if (this.#listed >= 0 && this.#listed >= this.#state.counts.revision) return;
        if (!(await this.#loadOnce())) await pause(TICK_MS / 10);
      }
    } catch (error) {
      if (connection === this.#connection) this.#set({ error });
    } finally {
      if (this.#loading === connection) this.#loading = null;
    }
  }

  /** Returns false if something has changed in the meantime. */
  async #loadOnce() {
    const [view, changes, wanted] = [this.#view, this.#changes, this.#view.wanted];
    const [connection, visit] = [this.#connection, this.#visit];
    const items = [];
    let [next, revision] = [null, Infinity];
    do {
      const page = await this.#page(view, Math.min(wanted - items.length, MOST_IN_PAGE), next);
      if (connection !== this.#connection || visit !== this.#visit) return true;
      items.push(...page.items);
      next = page.next;
      revision = Math.min(revision, page.counts.revision);
      this.#count(page.counts);
    } while (next && items.length < wanted);
    if (view !== this.#view || visit !== this.#visit) return true;
    // The response may not include what the person has done since.
    if (changes !== this.#changes) return false;
    this.#listed = revision;
    this.#set({ items, hasMore: Boolean(next), error: null });
    return revision >= this.#state.counts.revision;
  }

  async #page({ status, category }, limit, before) {
    const query = new URLSearchParams({ status, limit, ...(category && { category }), ...(before && { before }) });
    return (await this.#connection.send(`?${query}`)).json();
  }

  /** Show a change immediately, and send it after those before it, so that the last one wins. */
  #write(method, path, body, edit) {
    const [connection, visit] = [this.#connection, this.#visit];
    const isCurrent = () => connection === this.#connection && visit === this.#visit;
    this.#changes += 1;
    if (this.#state.items) {
      const items = this.#state.items.map(edit).filter((item) => belongs(item, this.#state.status));
      this.#set({ items });
    }
    const sent = this.#writing.then(async () => {
      const { counts } = await save(connection, path, { method, body });
      if (!isCurrent()) return;
      // If nothing else has changed, the list is complete without loading it again.
      if (counts.revision <= this.#listed + 1) this.#listed = counts.revision;
      this.#feed?.share(counts);
    });
    this.#writing = sent.catch(() => { this.#listed = -1; });
    this.#writing.then(() => isCurrent() && this.#load());
    return sent;
  }

  #set(changes) {
    this.#state = Object.freeze({ ...this.#state, ...changes });
    this.#shown = this.#checking ? Object.freeze({ ...this.#state, items: null, hasMore: false }) : this.#state;
    for (const listener of this.#listeners) listener(this.#shown);
  }
}

/** Retry a request after a temporary error. Setting a mark twice changes nothing. */
async function save(connection, path, options) {
  for (const wait of [...PAUSES_MS, null]) {
    try {
      return await (await connection.send(path, options)).json();
    } catch (error) {
      if (wait === null || !TEMPORARY.has(error.status)) throw error;
      await pause(wait);
    }
  }
}

function timesOf(changes) {
  const now = new Date().toISOString();
  const implied = changes.read || changes.archived ? { seen: true, ...changes } : changes;
  return Object.fromEntries(Object.entries(implied).map(([name, isSet]) => [`${name}_at`, isSet ? now : null]));
}

function belongs(item, status) {
  if ((status === "archived") !== Boolean(item.archived_at)) return false;
  return status === "unread" ? !item.read_at : status === "read" ? Boolean(item.read_at) : true;
}

const TEXTS = {
  en: {
    title: "Notifications", unread: "Unread", all: "All", archived: "Archive", readAll: "Mark all as read",
    read: "Mark as read", unreadAgain: "Mark as unread", archive: "Move to archive", restore: "Restore from archive",
    close: "Close", more: "Show more", empty: "No notifications yet", allRead: "No unread notifications",
    emptyArchive: "The archive is empty", failed: "Could not load your notifications", retry: "Try again",
    notSaved: "Could not save the change", arrived: "New notification",
    unfold: "Read more", fold: "Show less",
  },
  de: {
    title: "Benachrichtigungen", unread: "Ungelesen", all: "Alle", archived: "Archiv",
    readAll: "Alle als gelesen markieren", read: "Als gelesen markieren", unreadAgain: "Als ungelesen markieren",
    archive: "Archivieren", restore: "Aus dem Archiv holen", close: "Schließen", more: "Mehr anzeigen",
    empty: "Noch keine Benachrichtigungen", allRead: "Keine ungelesenen Benachrichtigungen",
    emptyArchive: "Das Archiv ist leer", failed: "Die Benachrichtigungen konnten nicht geladen werden",
    retry: "Erneut versuchen", notSaved: "Die Änderung konnte nicht gespeichert werden",
    arrived: "Neue Benachrichtigung",
    unfold: "Weiterlesen", fold: "Weniger anzeigen",
  },
  es: {
    title: "Notificaciones", unread: "No leídas", all: "Todas", archived: "Archivo",
    readAll: "Marcar todo como leído", read: "Marcar como leída", unreadAgain: "Marcar como no leída",
    archive: "Archivar", restore: "Sacar del archivo", close: "Cerrar", more: "Mostrar más",
    empty: "Aún no hay notificaciones", allRead: "No hay notificaciones sin leer",
    emptyArchive: "El archivo está vacío", failed: "No se pudieron cargar las notificaciones",
    retry: "Reintentar", notSaved: "No se pudo guardar el cambio", arrived: "Nueva notificación",
    unfold: "Leer más", fold: "Mostrar menos",
  },
  fr: {
    title: "Notifications", unread: "Non lues", all: "Toutes", archived: "Archives",
    readAll: "Tout marquer comme lu", read: "Marquer comme lue", unreadAgain: "Marquer comme non lue",
    archive: "Archiver", restore: "Sortir des archives", close: "Fermer", more: "Afficher plus",
    empty: "Aucune notification pour l’instant", allRead: "Aucune notification non lue",
    emptyArchive: "Les archives sont vides", failed: "Impossible de charger les notifications",
    retry: "Réessayer", notSaved: "Impossible d’enregistrer la modification", arrived: "Nouvelle notification",
    unfold: "Lire la suite", fold: "Afficher moins",
  },
  pt: {
    title: "Notificações", unread: "Não lidas", all: "Todas", archived: "Arquivo",
    readAll: "Marcar tudo como lido", read: "Marcar como lida", unreadAgain: "Marcar como não lida",
    archive: "Arquivar", restore: "Retirar do arquivo", close: "Fechar", more: "Mostrar mais",
    empty: "Ainda não há notificações", allRead: "Não há notificações por ler",
    emptyArchive: "O arquivo está vazio", failed: "Não foi possível carregar as notificações",
    retry: "Tentar novamente", notSaved: "Não foi possível guardar a alteração", arrived: "Nova notificação",
    unfold: "Ler mais", fold: "Mostrar menos",
  },
  ar: {
    title: "الإشعارات", unread: "غير المقروءة", all: "الكل", archived: "الأرشيف",
    readAll: "تحديد الكل كمقروء", read: "تحديد كمقروء", unreadAgain: "تحديد كغير مقروء",
    archive: "نقل إلى الأرشيف", restore: "إخراج من الأرشيف", close: "إغلاق", more: "عرض المزيد",
    empty: "لا توجد إشعارات بعد", allRead: "لا توجد إشعارات غير مقروءة",
    emptyArchive: "الأرشيف فارغ", failed: "تعذّر تحميل الإشعارات",
    retry: "إعادة المحاولة", notSaved: "تعذّر حفظ التغيير", arrived: "إشعار جديد",
    unfold: "قراءة المزيد", fold: "عرض أقل",
  },
};

const ICONS = {
  bell: "M4.8 17.3c1.5-1.8 2-3.7 2-6.6a5.2 5.2 0 0 1 10.4 0c0 2.9.5 4.8 2 6.6ZM9.9 20.3a2.3 2.3 0 0 0 4.2 0M12 3.3v2",
  read: "m5 12.5 4.5 4.5L19 7.5",
  unread: "M12 6.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11Z",
  archive: "M4.5 5.5h15v4h-15ZM6 9.5v9h12v-9M10 13h4",
  restore: "M9 6 4.5 10.5 9 15M5 10.5h9a4.5 4.5 0 0 1 0 9h-3",
  close: "m6.5 6.5 11 11M17.5 6.5l-11 11",
};

/** On screens that are so narrow, the list covers the page. */
const NARROW = "(max-width: 480px)";

const STYLE = `
:host {
  --accent: var(--tidings-accent, light-dark(#2457d6, #9db8ff));
  --badge: var(--tidings-badge, #c9302c);
  --badge-text: var(--tidings-badge-text, #fff);
  --background: var(--tidings-background, light-dark(#fff, #1d1f24));
  --text: var(--tidings-text, light-dark(#1b1d22, #eceef2));
  --quiet: var(--tidings-quiet, light-dark(#5c626e, #a4abb8));
  --line: var(--tidings-line, light-dark(#e4e6eb, #34373f));
  --hover: var(--tidings-hover, light-dark(#f4f5f8, #282b32));
  --radius: var(--tidings-radius, 12px);
  --width: min(var(--tidings-width, 400px), 100vw - 16px);
  display: inline-block;
  font: var(--tidings-font, 14px/1.45 system-ui, sans-serif);
}
:host([hidden]), [hidden] { display: none !important; }
* { box-sizing: border-box; }
p, ul { margin: 0; padding: 0; list-style: none; }
a { color: inherit; text-decoration: none; }
button {
  appearance: none; border: 0; padding: 0; border-radius: 6px; background: none; color: inherit; font: inherit;
  text-align: start; cursor: pointer;
}
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
svg {
  display: block; width: 18px; height: 18px; fill: none; stroke: currentColor; stroke-width: 1.7;
  stroke-linecap: round; stroke-linejoin: round;
}
.spoken { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); white-space: nowrap; }

[part~="bell"] {
  position: relative; display: grid; place-items: center; min-width: 40px; min-height: 40px; border-radius: 20px;
}
[part~="bell"] svg { width: 24px; height: 24px; }
/* The bar around the bell may have any text style. "all" leaves the direction and the variables alone. */
[part~="badge"], [part~="panel"] {
  all: initial; box-sizing: border-box; color-scheme: inherit; font: inherit; visibility: inherit;
}
[part~="badge"] {
  cursor: inherit; white-space: nowrap;
  position: absolute; inset-block-start: 0; inset-inline-start: 21px; min-width: 18px; padding: 0 5px;
  border-radius: 9px; background: var(--badge); color: var(--badge-text); font-size: 11px; font-weight: 600;
  line-height: 18px; text-align: center; font-variant-numeric: tabular-nums;
}

[part~="panel"] {
  display: none; position: fixed; inset: var(--top, auto) auto var(--bottom, auto) auto;
  left: clamp(8px, var(--x, 0px), 100vw - var(--width) - 8px);
  width: var(--width); max-height: min(var(--space, 100vh), 620px); margin: 0; padding: 0; flex-direction: column;
  overflow: hidden; border: 1px solid var(--line); border-radius: var(--radius); background: var(--background);
  color: var(--text); box-shadow: 0 12px 32px rgb(0 0 0 / 0.16), 0 2px 6px rgb(0 0 0 / 0.08);
}
[part~="panel"]:popover-open { display: flex; }
[part~="header"] { display: flex; align-items: center; gap: 8px; padding-block: 14px 6px; padding-inline: 16px 12px; }
[part~="heading"] { flex: 1; font-size: 16px; font-weight: 600; }
[part~="read-all"] { padding: 4px; color: var(--accent); font-size: 13px; }
[part~="close"] { display: none; padding: 8px; }
[part~="filters"] { display: flex; gap: 4px; padding: 4px 6px 10px; border-block-end: 1px solid var(--line); }
[part~="filter"] { padding: 3px 10px; border-radius: 14px; color: var(--quiet); font-size: 13px; }
[part~="filter"][aria-pressed="true"] { background: var(--hover); color: var(--text); font-weight: 600; }

[part~="problem"] { padding: 8px 16px; background: var(--badge); color: var(--badge-text); font-size: 13px; }
[part~="problem"]:empty { padding: 0; }

[part~="scroller"] { flex: 1; overflow-y: auto; overscroll-behavior: contain; }
[part~="list"][aria-busy="true"] { height: 160px; }
[part~="item"] {
  position: relative; display: flex; gap: 12px; padding-block: 12px 8px; padding-inline: 32px 12px;
  overflow-wrap: anywhere;
}
[part~="item"] + [part~="item"] { border-block-start: 1px solid var(--line); }
[part~="unread"]::before {
  content: ""; position: absolute; inset-block-start: 18px; inset-inline-start: 16px; width: 8px; height: 8px;
  border-radius: 50%; background: var(--accent);
}
[part~="text"] { flex: 1; min-width: 0; }
[part~="unread"] [part~="title"] { font-weight: 600; }
[part~="link"]::after { content: ""; position: absolute; inset: 0; }
[part~="link"]:focus-visible { outline: none; }
[part~="link"]:focus-visible::after { outline: 2px solid var(--accent); outline-offset: -2px; border-radius: 4px; }
[part~="body"] {
  display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 3; overflow: hidden; color: var(--quiet);
  white-space: pre-line;
}
[part~="body"].unfolded { display: block; }
[part~="unfold"] { position: relative; padding-block: 3px; color: var(--accent); font-size: 13px; }
[part~="actions"] { display: flex; flex-wrap: wrap; gap: 8px; margin-block: 8px 4px; }
[part~="action"] {
  position: relative; padding: 4px 12px; border: 1px solid var(--line); border-radius: 6px;
  background: var(--background); font-size: 13px; font-weight: 600;
}
[part~="pressed"] { border-color: var(--accent); color: var(--accent); }
[part~="pressed"]::before { content: "✓"; margin-inline-end: 6px; }
[part~="details"] { display: flex; align-items: center; min-height: 28px; color: var(--quiet); font-size: 12px; }
[part~="tools"] { position: relative; display: flex; gap: 4px; margin-inline-start: auto; }
[part~="tool"] { padding: 5px; }

[part~="notice"] {
  display: grid; justify-items: center; gap: 12px; padding: 48px 24px; color: var(--quiet); text-align: center;
}
[part~="notice"] svg { width: 40px; height: 40px; stroke-width: 1; }
[part~="more"], [part~="retry"] {
  display: block; margin: 12px auto; padding: 6px 16px; border: 1px solid var(--line); border-radius: 6px;
  color: var(--text); font-size: 13px; font-weight: 600;
}

@media (hover: hover) {
  [part~="bell"]:hover { background: color-mix(in srgb, currentColor 10%, transparent); }
  [part~="read-all"]:hover { text-decoration: underline; }
  [part~="filter"]:hover, [part~="tool"]:hover { color: var(--text); }
  [part~="action"]:hover, [part~="more"]:hover, [part~="retry"]:hover { border-color: var(--quiet); }
  [part~="item"]:is(:hover, :focus-within) { background: var(--hover); }
  [part~="item"]:not(:hover, :focus-within) [part~="tools"] { opacity: 0; }
}
@media ${NARROW} {
  [part~="panel"] { inset: 0; width: 100%; height: 100%; max-height: none; border: 0; border-radius: 0; }
  [part~="close"] { display: block; }
}
`;

const SWING = [0, 14, -12, 9, -6, 3, 0].map((degrees) => ({ rotate: `${degrees}deg` }));
const UNITS = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000]];
const LONGEST_AGO_MS = 7 * 86_400_000;
const MINUTE_MS = 60_000;
/** The room that the list needs below the bell. With less, it opens above, if there is more. */
const ENOUGH_PX = 400;

/**
 * The bell, and the list that it opens.
 *
 * Events: `tidings-click` with `{ item, action, link, path }`, before a link is followed. If it is cancelled, the page
 * follows the link itself. `tidings-counts` with `{ unseen, unread }`, whenever they change.
 */
// A server that renders pages has no HTMLElement, but imports the module.
export class TidingsInbox extends (globalThis.HTMLElement ?? Object) {
  static observedAttributes = ["badge", "lang", "texts", "token-url", "url"];

  #getToken = null;
  #inbox = null;
  #unsubscribe = null;
  #isInPage = false;
  #ownTexts = null;
  #language = null;
  #pageWatcher = null;
  #parts = {};
  #rows = new Map();
  #counts = null;
  #reported = null;
  #watcher = null;
  #sizes = null;
  #opened = null;

  /** The inbox without its design; null until the element is in the page and knows where to get tokens. */
  get inbox() {
    return this.#inbox;
  }

  /** An async function that returns a token. It replaces the attribute `token-url`. */
  get getToken() {
    return this.#getToken;
  }

  // Frameworks set a new function with each render, which may or may not belong to another person.
  set getToken(getToken) {
    const before = this.#getToken;
    this.#getToken = getToken ?? null;
    if (this.#getToken === before) return;
    if (this.#inbox && getToken) this.#inbox.refresh();
    else this.#restart();
  }

  /** Own texts by name, as an object or as JSON. They replace the attribute `texts`. */
  get texts() {
    return this.#ownTexts;
  }

  set texts(texts) {
    this.#ownTexts = texts ?? null;
    this.#translate();
  }

  /** Forget the person in all tabs, and request a new token. Call it after a sign-out or a sign-in. */
  reset() {
    this.#close();
    this.#inbox?.reset();
  }

  connectedCallback() {
    // Frameworks may set a property before the element is defined. It then hides the setter.
    for (const name of ["getToken", "texts"].filter((one) => Object.hasOwn(this, one))) {
      const early = this[name];
      delete this[name];
      this[name] = early;
    }
    this.#isInPage = true;
    this.#restart();
  }

  disconnectedCallback() {
    this.#isInPage = false;
    this.#stop();
  }

  attributeChangedCallback(name, before, value) {
    if (name === "lang" || name === "texts") this.#translate();
    else if (name === "badge") this.#showBadge();
    else if (before === value) this.#inbox?.refresh();
    else this.#restart();
  }

  #restart() {
    const wasCounted = this.#counts?.revision >= 0;
    this.#stop();
    if (!this.#isInPage) return;
    const url = this.getAttribute("token-url");
    if (this.#getToken || url) this.#start(() => (this.#getToken ? this.#getToken() : tokenFrom(url)));
    if (wasCounted) this.#tell("tidings-counts", { unseen: 0, unread: 0 });
  }

  #start(getToken) {
    const inbox = (this.#inbox = new Inbox({ getToken, url: this.getAttribute("url") ?? undefined }));
    this.#translate();
    this.#pageWatcher = new MutationObserver(() => this.#translate());
    this.#pageWatcher.observe(document, { subtree: true, attributeFilter: ["lang"] });
    this.#unsubscribe = inbox.subscribe((state) => this.#show(state));
  }

  #stop() {
    this.#clear();
    this.#unsubscribe?.();
    this.#pageWatcher?.disconnect();
    this.#inbox = this.#unsubscribe = this.#counts = this.#language = null;
  }

  /** Remove the bell and the list. */
  #clear() {
    this.#close();
    this.#watcher?.disconnect();
    this.#sizes?.disconnect();
    this.#rows.clear();
    this.shadowRoot?.replaceChildren();
  }

  /** Build the bell and the list, unless they already have the right texts. */
  #translate() {
    if (!this.#inbox) return;
    const tag = this.lang || this.closest("[lang]")?.lang || document.documentElement.lang || navigator.language;
    const language = languageOf(tag, this.#ownTexts ?? this.getAttribute("texts"));
    if (JSON.stringify(language) === JSON.stringify(this.#language)) return;
    this.#clear();
    this.#language = language;
    this.#build();
    this.#show(this.#inbox.getState());
  }

  #build() {
    const { texts } = this.#language;
    const badge = make("span", { part: "badge", dir: "ltr", hidden: "" });
    const bell = make(
      "button",
      { part: "bell", type: "button", popovertarget: "panel", "aria-haspopup": "dialog" },
      make("slot", {}, icon("bell")),
      badge,
    );
    const status = make("p", { class: "spoken", role: "status" });
    const problem = make("p", { part: "problem", "aria-live": "assertive" });
    const readAll = button("read-all", texts.readAll, () => this.#try(this.#inbox.markAllRead()));
    const filters = ["all", "unread", "archived"].map((name) => {
      const filter = button("filter", texts[name], () => this.#open(name));
      filter.name = name;
      return filter;
    });
    const list = make("ul", { part: "list", "aria-labelledby": "heading" });
    list.addEventListener("keydown", (event) => this.#move(event));
    const notice = make("div", { part: "notice", hidden: "" });
    const more = button("more", texts.more, () => this.#inbox.loadMore());
    const scroller = make("div", { part: "scroller" }, notice, list, more);
    const panel = this.#panel(readAll, filters, problem, scroller);
    const root = this.shadowRoot ?? this.attachShadow({ mode: "open" });
    root.adoptedStyleSheets = [styleSheet()];
    root.replaceChildren(bell, status, panel);
    this.#parts = { bell, badge, status, problem, panel, readAll, filters, list, notice, more };
    this.#watcher = new IntersectionObserver((entries) => this.#see(entries), { root: scroller, threshold: 0.5 });
    this.#sizes = new ResizeObserver(() => requestAnimationFrame(() => this.#rows.forEach((row) => row.measure())));
    this.#sizes.observe(list);
  }

  #panel(readAll, filters, problem, scroller) {
    const { texts: { title, close }, locale, isRtl } = this.#language;
    const panel = make(
      "div",
      { part: "panel", id: "panel", popover: "", role: "dialog", "aria-labelledby": "heading" },
      make(
        "div",
        { part: "header" },
        make("p", { part: "heading", id: "heading" }, title),
        readAll,
        make("button", { part: "close", type: "button", popovertarget: "panel", "aria-label": close }, icon("close")),
      ),
      make("div", { part: "filters", role: "group", "aria-labelledby": "heading" }, ...filters),
      problem,
      scroller,
    );
    panel.lang = locale;
    if (isRtl) panel.dir = "rtl";
    panel.tabIndex = -1;
    panel.autofocus = true;
    panel.addEventListener("beforetoggle", (event) => this.#toggle(event.newState === "open"));
    panel.addEventListener("keydown", (event) => this.#keepFocus(event));
    return panel;
  }

  #toggle(isOpen) {
    if (!isOpen) {
      this.#leave();
      // Browsers do this only outside a shadow tree.
      if (this.#parts.panel.contains(this.shadowRoot.activeElement)) this.#parts.bell.focus();
      return;
    }
    const { signal } = (this.#opened = new AbortController());
    const clock = setInterval(() => this.#rows.forEach((row) => row.showTime()), MINUTE_MS);
    signal.addEventListener("abort", () => clearInterval(clock));
    for (const name of ["scroll", "resize"]) {
      globalThis.addEventListener(name, () => this.#place(), { signal, capture: true, passive: true });
    }
    globalThis.addEventListener("popstate", () => this.#close(), { signal });
    this.#place();
    this.#open(this.#inbox.getState().status);
  }

  #open(status) {
    this.#rows.forEach((row) => row.fold());
    this.#inbox.open({ status });
  }

  #close() {
    if (this.#opened && this.#parts.panel.matches(":popover-open")) this.#parts.panel.hidePopover();
    this.#leave();
  }

  /** End what only runs while the list is open. */
  #leave() {
    if (!this.#opened) return;
    this.#opened.abort();
    this.#opened = null;
    this.#rows.forEach((row) => row.fold());
    this.#parts.problem.textContent = "";
    this.#inbox.close();
  }

  /** If the list covers the page, Tab stays in the list. */
  #keepFocus(event) {
    if (event.key !== "Tab" || !matchMedia(NARROW).matches) return;
    const { panel } = this.#parts;
    const stops = [...panel.querySelectorAll("a, button")].filter((one) => one.checkVisibility());
    const [from, to] = event.shiftKey ? [[panel, stops[0]], stops.at(-1)] : [[stops.at(-1)], stops[0]];
    if (!from.includes(event.target)) return;
    event.preventDefault();
    to.focus();
  }

  /** Put the list below the bell, or above if there is more room. The style sheet keeps it on the screen. */
  #place() {
    const { bell, panel } = this.#parts;
    const { left, right, top, bottom } = bell.getBoundingClientRect();
    const [below, above] = [innerHeight - bottom - 16, top - 16];
    const isBelow = below >= Math.min(ENOUGH_PX, above);
    const isRtl = getComputedStyle(this).direction === "rtl";
    const position = {
      "--x": isRtl ? `${left}px` : `calc(${right}px - var(--width))`,
      "--top": isBelow ? `${bottom + 8}px` : "auto",
      "--bottom": isBelow ? "auto" : `${innerHeight - top + 8}px`,
      "--space": `${isBelow ? below : above}px`,
    };
    for (const [name, value] of Object.entries(position)) panel.style.setProperty(name, value);
  }

  #show(state) {
    this.#report(state.error);
    const focused = this.shadowRoot.activeElement;
    const rows = [...this.#parts.list.children];
    this.#showBadge();
    this.#showFrame(state);
    this.#showItems(state.items ?? []);
    if (focused && !focused.checkVisibility()) {
      this.#focusAfter(focused, rows.findIndex((row) => row.contains(focused)));
    }
    this.#announce(state.counts);
  }

  /** Tell the developer of the page what to correct. The browser reports only responses that are errors. */
  #report(error) {
    if (!["token_failed", "wrong_url"].includes(error?.code) || error.message === this.#reported) return;
    this.#reported = error.message;
    console.warn(error.message);
  }

  #showBadge() {
    if (!this.#inbox) return;
    const { counts } = this.#inbox.getState();
    const { bell, badge } = this.#parts;
    const { title, unread } = this.#language.texts;
    const [shown, spoken] = [counts[this.getAttribute("badge")] ?? counts.unread, counts.unread].map(numberOf);
    badge.textContent = shown;
    badge.hidden = shown === "0";
    bell.ariaLabel = spoken === "0" ? title : `${title}. ${unread}: ${spoken}`;
  }

  /** Report new counts to the page, and a new message to the person. Counts that are not known yet are no news. */
  #announce(counts) {
    const before = this.#counts;
    this.#counts = counts;
    if (before === counts || (!before && counts.revision < 0)) return;
    const { bell, status } = this.#parts;
    const { unread, arrived } = this.#language.texts;
    if (counts.revision < 0) status.textContent = "";
    this.#tell("tidings-counts", { unseen: counts.unseen, unread: counts.unread });
    const hasArrived = before?.revision >= 0 && counts.newest !== before.newest;
    if (!hasArrived || counts.unseen < Math.min(before.unseen + 1, MANY)) return;
    status.textContent = `${arrived}. ${unread}: ${numberOf(counts.unread)}`;
    if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    bell.querySelector("slot").assignedElements({ flatten: true })[0]?.animate(SWING, 900);
  }

  /** Everything around the items. */
  #showFrame({ counts, items, hasMore, status, error }) {
    const { list, notice, more, readAll, filters } = this.#parts;
    for (const filter of filters) filter.ariaPressed = String(filter.name === status);
    readAll.hidden = status === "archived" || counts.unread === 0;
    more.hidden = !hasMore;
    list.ariaBusy = String(!items && !error);
    const kind = error ? "failed" : items?.length === 0 ? status : "";
    if (notice.dataset.kind !== kind) notice.replaceChildren(...this.#notice(kind));
    notice.dataset.kind = kind;
    notice.hidden = kind === "";
  }

  #notice(kind) {
    const { failed, retry, empty, allRead, emptyArchive } = this.#language.texts;
    if (kind === "") return [];
    if (kind !== "failed") {
      const text = { all: empty, unread: allRead, archived: emptyArchive }[kind];
      return [icon(kind === "archived" ? "archive" : "bell"), make("p", {}, text)];
    }
    return [make("p", {}, failed), button("retry", retry, () => this.#inbox.retry())];
  }

  #showItems(items) {
    const { list } = this.#parts;
    const gone = new Map(this.#rows);
    items.forEach((item, index) => {
      const row = this.#rows.get(item.id) ?? this.#add(item);
      gone.delete(item.id);
      row.show(item);
      // An element that is moved loses the focus.
      if (list.children[index] !== row.element) list.insertBefore(row.element, list.children[index] ?? null);
    });
    for (const [id, { element }] of gone) {
      this.#watcher.unobserve(element);
      this.#rows.delete(id);
      element.remove();
    }
    if (this.#opened) this.#rows.forEach((row) => row.measure());
  }

  #add(item) {
    const row = new Row(item, this.#language, {
      isFiltered: () => this.#inbox.getState().status === "unread",
      change: (changes) => this.#try(this.#inbox.change(item.id, changes)),
      follow: (event, action) => this.#follow(event, item, action),
    });
    this.#rows.set(item.id, row);
    this.#watcher.observe(row.element);
    return row;
  }

  /** After an item was archived with the keyboard, the same button of the next one gets the focus. */
  #focusAfter(focused, place) {
    const { list, panel } = this.#parts;
    const next = place < 0 ? null : list.children[Math.min(place, list.children.length - 1)];
    (next?.querySelector(`[name="${focused.name}"]`) ?? panel).focus();
  }

  /** The arrow keys lead from item to item, past the buttons in between. */
  #move(event) {
    const rows = [...this.#parts.list.children];
    const current = rows.findIndex((row) => row.contains(event.target));
    const index = { ArrowDown: current + 1, ArrowUp: current - 1, Home: 0, End: rows.length - 1 }[event.key];
    if (index === undefined || !rows[index]) return;
    event.preventDefault();
    rows[index].querySelector('[part~="link"]').focus();
  }

  /** Items count as seen once half of them has been on the screen. */
  #see(entries) {
    const items = new Map(this.#inbox?.getState().items?.map((item) => [item.id, item]));
    const seen = entries
      .filter(({ isIntersecting, target }) => isIntersecting && items.get(target.id)?.seen_at === null)
      .map(({ target }) => target.id);
    if (seen.length > 0) this.#inbox.markSeen(seen).catch(() => {}); // they are seen again when the list opens
  }

  #follow(event, item, action) {
    const link = event.currentTarget.href ?? null;
    const isPlain = event.button === 0 && !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
    const path = link && isPlain ? pathOf(link) : null;
    // The click is reported first, because a router may remove the element.
    this.#try(this.#inbox.click(item.id, action?.id));
    if (!this.#tell("tidings-click", { item, action: action ?? null, link, path })) event.preventDefault();
    // The link may lead to a place on this page, which the list would cover.
    if (event.defaultPrevented || (link && isPlain)) this.#close();
  }

  /** Returns false if the page has cancelled the event. */
  #tell(name, detail) {
    return this.dispatchEvent(new CustomEvent(name, { detail, bubbles: true, composed: true, cancelable: true }));
  }

  async #try(change) {
    const [{ problem }, { texts }] = [this.#parts, this.#language];
    problem.textContent = "";
    try {
      await change;
    } catch {
      problem.textContent = texts.notSaved;
      if (!this.#opened) this.#parts.status.textContent = texts.notSaved;
    }
  }
}

/** The texts for a language tag, with the page's `own` ones. Times are written in the language of the texts. */
function languageOf(tag, own) {
  const short = tag.split("-")[0].toLowerCase();
  const [isKnown, given] = [Object.hasOwn(TEXTS, short), ownTextsIn(own)];
  const locale = (isKnown || Object.keys(given).length > 0) && isLocale(tag) ? tag : "en";
  return { texts: { ...TEXTS[isKnown ? short : "en"], ...given }, locale, isRtl: short === "ar" };
}

function ownTextsIn(own) {
  let entries = [];
  try {
    entries = Object.entries((typeof own === "string" ? JSON.parse(own || "{}") : own) ?? {});
  } catch (error) {
    console.warn(`The \`texts\` of the inbox are not valid JSON: ${error}`);
  }
  const unknown = entries.map(([name]) => name).filter((name) => !Object.hasOwn(TEXTS.en, name));
  if (unknown.length > 0) {
    console.warn(`The inbox has no text ${unknown.join(", ")}. Its \`texts\` are ${Object.keys(TEXTS.en).join(", ")}`);
  }
  const usable = entries.filter(([name, text]) => !unknown.includes(name) && text && typeof text === "string");
  return Object.fromEntries(usable);
}

/** An item of the list. `act` contains the actions of its buttons. */
class Row {
  #texts;
  #locale;
  #item;
  #unread;
  #time;
  #tools;
  #act;
  #link;
  #body;
  #unfold;
  #actions;
  #isUnfolded = false;
  #isReadLater = false;

  constructor(item, { texts, locale }, act) {
    this.#act = act;
    this.#texts = texts;
    this.#locale = locale;
    this.#unread = make("span", { class: "spoken" }, `${texts.unread}: `);
    this.#time = make("time", { part: "time", datetime: item.created_at });
    this.#tools = {
      read: button("tool", "", () => act.change({ read: !this.#item.read_at })),
      archive: button("tool", "", () => act.change({ archived: !this.#item.archived_at })),
    };
    for (const [name, tool] of Object.entries(this.#tools)) tool.name = name;
    this.#link = this.#title(item);
    this.#body = make("p", { part: "body" }, make("bdi", {}, item.body));
    this.#unfold = button("unfold", texts.unfold, () => this.#toggle());
    this.#unfold.hidden = true;
    this.#actions = actionsOf(item, act);
    this.element = make(
      "li",
      { id: item.id },
      make(
        "div",
        { part: "text" },
        make("p", { part: "title" }, this.#link),
        ...(item.body ? [this.#body, this.#unfold] : []),
        ...(this.#actions.length > 0 ? [make("div", { part: "actions" }, ...this.#actions)] : []),
        make(
          "div",
          { part: "details" },
          this.#time,
          make("div", { part: "tools" }, this.#tools.read, this.#tools.archive),
        ),
      ),
    );
  }

  /** Show what can change: the marks, the pressed buttons and the age. */
  show(item) {
    this.#item = item;
    const { read, unreadAgain, archive, restore } = this.#texts;
    const isUnread = !item.read_at;
    this.element.part = isUnread ? "item unread" : "item";
    this.#unread.hidden = !isUnread;
    describe(this.#tools.read, isUnread ? "read" : "unread", isUnread ? read : unreadAgain);
    describe(this.#tools.archive, item.archived_at ? "restore" : "archive", item.archived_at ? restore : archive);
    this.#actions.forEach((one, index) => one.part.toggle("pressed", Boolean(item.actions[index]?.pressed)));
    this.showTime();
  }

  showTime() {
    this.#time.textContent = ageOf(new Date(this.#item.created_at), this.#locale);
  }

  /** Offer to unfold the text if it is cut off. */
  measure() {
    if (!this.#isUnfolded) this.#unfold.hidden = this.#body.scrollHeight <= this.#body.clientHeight + 1;
  }

  fold() {
    this.#setUnfolded(false);
    const isDue = this.#isReadLater && !this.#item.read_at;
    this.#isReadLater = false;
    if (isDue) this.#act.change({ read: true });
  }

  /** The title is a link. Without an address, it is a button that marks the item as read and shows all its text. */
  #title(item) {
    const content = make("span", {}, this.#unread, make("bdi", {}, item.title));
    const href = linkOf(item.link);
    const link = linked("link", href, content, (event) => (href ? this.#act.follow(event) : this.#toggle()));
    if (!href) link.ariaExpanded = "false";
    return link;
  }

  /** In a list of unread items, the mark would remove the text. It waits until the text is folded again. */
  #toggle() {
    if (this.#isUnfolded) return this.fold();
    this.#isReadLater = !this.#unfold.hidden && this.#act.isFiltered();
    this.#setUnfolded(true);
    if (!this.#isReadLater && !this.#item.read_at) this.#act.change({ read: true });
  }

  #setUnfolded(isUnfolded) {
    this.#isUnfolded = isUnfolded;
    this.#body.classList.toggle("unfolded", isUnfolded);
    this.#unfold.textContent = isUnfolded ? this.#texts.fold : this.#texts.unfold;
    if (!this.#link.href) this.#link.ariaExpanded = String(isUnfolded);
  }
}

/** Buttons below the text. A button without a link opens the link of the item. */
function actionsOf(item, { follow }) {
  return (item.actions ?? []).map((action) => {
    const content = make("bdi", {}, action.title);
    return linked("action", linkOf(action.link ?? item.link), content, (event) => follow(event, action));
  });
}

/** A link that reports clicks, also those that open a new tab; a button if there is no address. */
function linked(part, href, content, onClick) {
  if (!href) return button(part, content, onClick);
  const link = make("a", { part, href }, content);
  link.addEventListener("click", onClick);
  link.addEventListener("auxclick", (event) => event.button === 1 && onClick(event));
  return link;
}

function describe(tool, picture, label) {
  if (tool.ariaLabel === label) return;
  tool.ariaLabel = tool.title = label;
  tool.replaceChildren(icon(picture));
}

/** The address of a link to a page; null for anything else, such as `javascript:`. */
function linkOf(text) {
  if (!text || !URL.canParse(text, document.baseURI)) return null;
  const { protocol, href } = new URL(text, document.baseURI);
  return protocol === "https:" || protocol === "http:" ? href : null;
}

/** The part of an address that a router needs; null for another site. Routers read `//` as the start of a host. */
function pathOf(link) {
  const { origin, pathname, search, hash } = new URL(link);
  return origin === location.origin && !pathname.startsWith("//") ? pathname + search + hash : null;
}

function ageOf(date, locale) {
  const age = Math.max(Date.now() - date, 0);
  if (age > LONGEST_AGO_MS) {
    const year = date.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
    return date.toLocaleDateString(locale, { day: "numeric", month: "short", year });
  }
  const [unit, length] = UNITS.find(([, one]) => age >= one) ?? ["second", Infinity]; // "now"
  const format = new Intl.RelativeTimeFormat(locale, { numeric: "auto", style: "short" });
  return format.format(-Math.floor(age / length), unit);
}

function numberOf(count) {
  return count >= MANY ? `${MANY - 1}+` : String(count);
}

function isLocale(tag) {
  try {
    return Intl.getCanonicalLocales(tag).length === 1;
  } catch {
    return false;
  }
}

async function tokenFrom(url) {
  const signal = AbortSignal.timeout(REQUEST_MS);
  const response = await fetch(url, { signal, cache: "no-store", headers: { Accept: "application/json" } });
  if (!response.ok) throw new Error(`${url} responded with HTTP ${response.status}`);
  return response.json().catch(() => {
    // The application may have redirected to its sign-in page.
    throw new Error(`${response.url} did not respond with JSON`);
  });
}

/** An element with attributes and content. Text is always text, never HTML. */
function make(name, attributes, ...content) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...content);
  return element;
}

function button(part, content, onClick) {
  const element = make("button", { part, type: "button" }, content);
  element.addEventListener("click", onClick);
  return element;
}

function icon(name) {
  const [svg, path] = ["svg", "path"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", ICONS[name]);
  svg.append(path);
  return svg;
}

/** Strict content policies allow style sheets from a script, but no `style` elements. */
function styleSheet() {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(STYLE);
  return sheet;
}

if (globalThis.customElements && !customElements.get("tidings-inbox")) {
  customElements.define("tidings-inbox", TidingsInbox);
}
