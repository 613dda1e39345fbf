// The element <tidings-inbox>.

import { tokenFrom } from "./connection.js";
import { button, icon, iconButton, make } from "./dom.js";
import { Inbox } from "./inbox.js";
import { Mutes } from "./mutes.js";
import { makePanel, placePanel } from "./panel.js";
import { Preferences } from "./preferences.js";
import { Row } from "./row.js";
import { Rows } from "./rows.js";
import { styleSheet } from "./style.js";
import { languageOf, tabsIn } from "./texts.js";

const MANY = 100; // the server counts no further
const SWING = [0, 14, -12, 9, -6, 3, 0].map((degrees) => ({ rotate: `${degrees}deg` }));
const MINUTE_MS = 60_000;

/**
 * The bell, and the list that it opens.
 *
 * Events: `tidings-click` with `{ item, action, link, path }`, before a link is followed. If it is cancelled, the page
 * follows the link itself. `tidings-counts` with `{ unseen, unread }`, whenever they change. `tidings-message` with
 * `{ item }`, for each new message.
 */
// A server that renders pages has no HTMLElement, but imports the module.
export class TidingsInbox extends (globalThis.HTMLElement ?? Object) {
  static observedAttributes = ["badge", "lang", "tabs", "texts", "token-url", "topic", "url"];

  #getToken = null;
  #inbox = null;
  #unsubscribe = null;
  #isInPage = false;
  #ownTexts = null;
  #language = null;
  #pageWatcher = null;
  #parts = {};
  #rows = null;
  #counts = null;
  #reported = null;
  #opened = null;
  #mutes = null;
  #preferences = null;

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
    if (name === "lang" || name === "texts" || name === "tabs") this.#translate();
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
    const [url, topic] = [this.getAttribute("url") ?? undefined, this.getAttribute("topic")];
    const inbox = (this.#inbox = new Inbox({ getToken, url, topic }));
    inbox.onMessage((item) => this.#tell("tidings-message", { item }));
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
    this.#rows?.end();
    this.shadowRoot?.replaceChildren();
  }

  /** Build the bell and the list, unless they already have the right texts and tabs. */
  #translate() {
    if (!this.#inbox) return;
    const tag = this.lang || this.closest("[lang]")?.lang || document.documentElement.lang || navigator.language;
    const tabs = tabsIn(this.getAttribute("tabs"));
    const language = { ...languageOf(tag, this.#ownTexts ?? this.getAttribute("texts")), tabs };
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
      const filter = button("filter", texts[name], () => this.#open({ status: name }));
      filter.name = name;
      return filter;
    });
    const tabs = [["", texts.allCategories], ...this.#language.tabs].map(([category, name]) => {
      const tab = button("tab", make("bdi", {}, name), () => this.#open({ category: category || null }));
      tab.value = category;
      return tab;
    });
    const list = make("ul", { part: "list", "aria-labelledby": "heading" });
    const notice = make("div", { part: "notice", hidden: "" });
    const more = button("more", texts.more, () => this.#inbox.loadMore());
    const scroller = make("div", { part: "scroller" }, notice, list, more);
    const group = (part, buttons) => make("div", { part, role: "group", "aria-labelledby": "heading" }, ...buttons);
    const menus = make("div", {}, ...(tabs.length > 1 ? [group("tabs", tabs)] : []), group("filters", filters));
    const heading = make("p", { part: "heading", id: "heading" }, texts.title);
    const back = iconButton("back", "back", texts.back, () => this.#showPreferences(false));
    const settings = iconButton("settings", "preferences", texts.preferences, () => this.#showPreferences(true));
    back.hidden = true;
    const panel = makePanel(this.#language, [back, heading, readAll, settings], menus, problem, scroller);
    panel.addEventListener("beforetoggle", (event) => this.#toggle(event.newState === "open"));
    const root = this.shadowRoot ?? this.attachShadow({ mode: "open" });
    root.adoptedStyleSheets = [styleSheet()];
    root.replaceChildren(bell, status, panel);
    const frame = { heading, back, settings, readAll, menus, tabs, filters, scroller };
    this.#parts = { bell, badge, status, problem, panel, list, notice, more, ...frame };
    this.#rows = new Rows(list, scroller, {
      rowOf: (item) => this.#rowOf(item),
      onSeen: (ids) => this.#inbox?.markSeen(ids).catch(() => {}), // they are seen again when the list opens
    });
  }

  #toggle(isOpen) {
    if (!isOpen) {
      // Browsers do this only outside a shadow tree.
      const hadFocus = this.#parts.panel.contains(this.shadowRoot.activeElement);
      this.#leave();
      if (hadFocus) this.#parts.bell.focus();
      return;
    }
    const { signal } = (this.#opened = new AbortController());
    const clock = setInterval(() => this.#rows.forEach((row) => row.showTime()), MINUTE_MS);
    signal.addEventListener("abort", () => clearInterval(clock));
    for (const name of ["scroll", "resize"]) {
      globalThis.addEventListener(name, () => placePanel(this.#parts), { signal, capture: true, passive: true });
    }
    globalThis.addEventListener("popstate", () => this.#close(), { signal });
    placePanel(this.#parts);
    this.#open({});
  }

  /** Load the list with a change to its filter. A category that has lost its tab no longer applies. */
  #open(change) {
    const { status, category } = this.#inbox.getState();
    const hasTab = this.#language.tabs.some(([one]) => one === category);
    this.#rows.forEach((row) => row.fold());
    this.#inbox.open({ status, category: hasTab ? category : null, ...change });
  }

  /** Show the preferences in the place of the list, or the list again. */
  #showPreferences(isShown) {
    const { panel, back, settings, problem } = this.#parts;
    this.#preferences?.element.remove();
    const options = { topic: this.getAttribute("topic"), language: this.#language, attempt: (one) => this.#try(one) };
    this.#preferences = isShown ? new Preferences(this.#inbox, this.#ownMutes(), options) : null;
    if (isShown) panel.append(this.#preferences.element);
    problem.textContent = "";
    this.#showFrame(this.#inbox.getState());
    (isShown ? back : settings).focus();
  }

  #ownMutes() {
    return (this.#mutes ??= new Mutes(this.#inbox, () => {
      this.#rows.forEach((row) => row.showMute());
      this.#preferences?.update();
    }));
  }

  /** Preferences are loaded again for each opening, and for each person. */
  #forgetPreferences() {
    this.#preferences?.element.remove();
    this.#preferences = this.#mutes = null;
  }

  /** A wider mute also concerns other topics, so the person removes it in the preferences, which name it. */
  async #mute({ topic, category }, isMuted) {
    const [{ status }, { texts }, mutes] = [this.#parts, this.#language, this.#ownMutes()];
    await mutes.set({ topic }, isMuted);
    status.textContent = isMuted ? texts.muted : "";
    if (!isMuted && mutes === this.#mutes && mutes.applies({ topic, category })) this.#showPreferences(true);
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
    this.#forgetPreferences();
    this.#showFrame(this.#inbox.getState());
    this.#inbox.close();
  }

  #show(state) {
    this.#report(state.error);
    const focused = this.shadowRoot.activeElement;
    const place = this.#rows.placeOf(focused);
    if (state.counts.revision < 0 && this.#counts?.revision >= 0) this.#forgetPreferences();
    if (this.#opened && !this.#mutes && state.hasPreferences && state.items?.some((item) => item.topic)) {
      this.#ownMutes().load().catch(() => {}); // muting tries again, and shows the error
    }
    this.#showBadge();
    this.#showFrame(state);
    this.#rows.show(state.items ?? []);
    if (this.#opened) this.#rows.forEach((row) => row.measure());
    if (focused && !focused.checkVisibility()) (this.#rows.buttonNear(place, focused.name) ?? this.#parts.panel).focus();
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
  #showFrame({ counts, items, hasMore, status, category, error, hasPreferences }) {
    const { list, notice, more, readAll, filters, tabs, heading, back, settings, menus, scroller } = this.#parts;
    const isList = !this.#preferences;
    heading.textContent = this.#language.texts[isList ? "title" : "preferences"];
    back.hidden = isList;
    menus.hidden = scroller.hidden = !isList;
    settings.hidden = !isList || !hasPreferences || counts.revision < 0;
    for (const tab of tabs) tab.ariaPressed = String(tab.value === (category ?? ""));
    for (const filter of filters) filter.ariaPressed = String(filter.name === status);
    // The counts include all categories.
    const isAllRead = counts.unread === 0 || (!hasMore && items?.every((item) => item.read_at));
    readAll.hidden = !isList || status === "archived" || Boolean(isAllRead);
    more.hidden = !hasMore;
    list.ariaBusy = String(!items && !error);
    const kind = error ? "failed" : items?.length === 0 && !hasMore ? status : "";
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

  #rowOf(item) {
    return new Row(item, this.#language, {
      isFiltered: () => this.#inbox.getState().status === "unread",
      change: (changes) => this.#try(this.#inbox.change(item.id, changes)),
      canMute: () => Boolean(item.topic && this.#inbox.getState().hasPreferences),
      isMuted: () => Boolean(item.topic && this.#mutes?.applies({ topic: item.topic, category: item.category })),
      mute: (isMuted) => this.#try(this.#mute(item, isMuted)),
      follow: (event, action) => this.#follow(event, item, action),
    });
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

/** The part of an address that a router needs; null for another site. Routers read `//` as the start of a host. */
function pathOf(link) {
  const { origin, pathname, search, hash } = new URL(link);
  return origin === location.origin && !pathname.startsWith("//") ? pathname + search + hash : null;
}

function numberOf(count) {
  return count >= MANY ? `${MANY - 1}+` : String(count);
}
