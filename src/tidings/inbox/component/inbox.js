// The class `Inbox`: the state of an inbox, without a design.

import { Arrivals } from "./arrivals.js";
import { Connection, defaultUrl, pause, save } from "./connection.js";
import { Feed, TICK_MS } from "./feed.js";

const PAGE = 20;
const MAX_IN_PAGE = 100;
const MAX_MUTES = 200; // in a page
const REFRESH_MS = 1_000; // the least time between two checks of who is signed in

const EMPTY = Object.freeze({
  counts: Object.freeze({ unseen: 0, unread: 0, revision: -1, newest: null }),
  items: null,
  hasMore: false,
  status: "all",
  category: null,
  error: null,
  hasPreferences: false,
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
  #topic;
  #arrivals = null;
  #messageListeners = new Set();
  #choosing = Promise.resolve();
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
  /** For each item's id, the last change that removes a mark, such as "Mark as unread". */
  #unmarking = new Map();
  #channel = null;

  /**
   * @param {object} options
   * @param {() => Promise<string | {access_token: string}>} options.getToken  a new token from the site's own backend
   * @param {string} [options.url]  the address of Tidings; by default where this module came from
   * @param {string} [options.topic]  a topic or prefix, to which the list and the counts are limited
   */
  constructor({ getToken, url = defaultUrl(), topic = null }) {
    this.#topic = topic || null;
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

  /** Call `listener` with each item that arrives while there are subscribers. Returns a function that ends this. */
  onMessage(listener) {
    this.#messageListeners.add(listener);
    return () => void this.#messageListeners.delete(listener);
  }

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
    const sent = this.#write("PATCH", `/${encodeURIComponent(id)}`, changes, (item) =>
      item.id === id ? { ...item, ...timesOf(changes) } : item,
    );
    if (Object.values(changes).includes(false)) this.#unmarking.set(id, this.#writing);
    return sent;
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
    const edit = (item) =>
      item.id === id ? { ...item, ...timesOf({ read: true }), actions: item.actions.map(press) } : item;
    // A click often leaves the page, so it only waits for changes that could undo it.
    const turn = this.#unmarking.get(id) ?? Promise.resolve();
    return this.#write("POST", `/${encodeURIComponent(id)}/click`, action ? { action } : {}, edit, turn);
  }

  /** The person's preferences, with the channels and categories, named in the language of `locale`. */
  choices(locale) {
    return this.#ask(`/choices?${new URLSearchParams({ ...(locale && { locale }), include_obstacles: true })}`);
  }

  /** Change preferences with a merge patch, such as `{ categories: { comments: { every: "day" } } }`. */
  changePreferences(patch) {
    return this.#ask("/preferences", { method: "PATCH", body: patch });
  }

  /** All mutes of the person. */
  async mutes() {
    const mutes = [];
    let cursor = null;
    do {
      const page = await this.#ask(`/mutes?${new URLSearchParams({ limit: MAX_MUTES, ...(cursor && { cursor }) })}`);
      mutes.push(...page.mutes);
      cursor = page.next_cursor;
    } while (cursor);
    return mutes;
  }

  /** The newest item about a topic, whatever the list shows; null if there is none outside the archive. */
  async newestAbout(topic) {
    // Not through `#ask`, where changes would wait for it.
    const connection = this.#connection;
    if (!connection.person) await connection.check();
    const page = await connection.send(`?${new URLSearchParams({ topic, limit: 1 })}`, { about: connection.person });
    return (await page.json()).items[0] ?? null;
  }

  /** Add and remove mutes: `{ add: [{ topic }], remove: [] }`. */
  changeMutes(changes) {
    return this.#ask("/mutes", { method: "POST", body: changes });
  }

  /** Send a request about preferences after those before it, for the person who is signed in now. */
  #ask(path, options) {
    const connection = this.#connection;
    const person = connection.person ?? connection.check().then(() => connection.person);
    const asked = this.#choosing.then(async () => {
      return (await connection.send(path, { ...options, about: await person })).json();
    });
    this.#choosing = asked.catch(() => {});
    return asked;
  }

  /** Changes that are on their way keep the previous connection, with its token. */
  #connect() {
    const connection = new Connection({ url: this.#url, getToken: this.#getToken, topic: this.#topic }, (person) => {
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
      this.#unmarking.clear();
    }
    this.#checking = null;
    this.#listed = -1;
    if (this.#view) this.#view.wanted = PAGE;
    this.#channel = person && { person: `tidings-inbox ${this.#url} ${person}`, topic: this.#topic };
    this.#arrivals?.end();
    this.#arrivals = person && new Arrivals(this.#connection, this.#messageListeners);
    if (person) this.#feed?.join(this.#channel);
    else this.#feed?.leave();
    this.#set({ ...EMPTY, status: this.#state.status, category: this.#state.category });
  }

  #count(counts) {
    const known = this.#state.counts;
    // An older response may arrive after a newer one.
    if (counts.revision < known.revision) return;
    this.#arrivals?.note(counts);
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
        const writing = this.#writing;
        await writing;
        if (connection !== this.#connection || !this.#view) return;
        // The list would not include a change that the person has made while we waited.
        if (writing !== this.#writing) continue;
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
      const page = await this.#page(view, Math.min(wanted - items.length, MAX_IN_PAGE), next);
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

  /** Show a change immediately, and send it after `turn`: usually all earlier ones, so that the last one wins. */
  #write(method, path, body, edit, turn = this.#writing) {
    const [connection, visit] = [this.#connection, this.#visit];
    const isCurrent = () => connection === this.#connection && visit === this.#visit;
    this.#changes += 1;
    if (this.#state.items) {
      const items = this.#state.items.map(edit).filter((item) => belongs(item, this.#state.status));
      this.#set({ items });
    }
    const sent = turn.then(async () => {
      const { counts } = await save(connection, path, { method, body });
      if (!isCurrent()) return;
      // A new revision loads the list again: it may come from another change, if this one had no effect.
      this.#feed?.share(counts);
    });
    this.#writing = Promise.all([this.#writing, sent.catch(() => { this.#listed = -1; })]).then(() => {});
    this.#writing.then(() => isCurrent() && this.#load());
    return sent;
  }

  #set(changes) {
    this.#state = Object.freeze({ ...this.#state, ...changes, hasPreferences: this.#connection.hasPreferences });
    this.#shown = this.#checking ? Object.freeze({ ...this.#state, items: null, hasMore: false }) : this.#state;
    for (const listener of this.#listeners) listener(this.#shown);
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
