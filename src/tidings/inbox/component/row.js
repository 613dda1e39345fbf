// One message in the list.

import { button, icon, make } from "./dom.js";

const UNITS = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000]];
const LONGEST_AGO_MS = 7 * 86_400_000;

/** An item of the list. `act` contains the actions of its buttons. */
export class Row {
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
  #muted;
  #isUnfolded = false;
  #isReadLater = false;

  constructor(item, { texts, locale }, act) {
    this.#act = act;
    this.#texts = texts;
    this.#locale = locale;
    this.#unread = make("span", { class: "spoken" }, `${texts.unread}: `);
    this.#time = make("time", { part: "time", datetime: item.created_at });
    this.#muted = make("span", { part: "muted" }, texts.muted);
    this.#tools = {
      mute: button("tool", "", () => act.mute(!act.isMuted())),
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
      ...pictureOf(item),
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
          this.#muted,
          make("div", { part: "tools" }, ...Object.values(this.#tools)),
        ),
      ),
    );
  }

  /** Show what can change: the marks, the pressed buttons, the mute and the age. */
  show(item) {
    this.#item = item;
    const { read, unreadAgain, archive, restore } = this.#texts;
    const isUnread = !item.read_at;
    this.element.part = isUnread ? "item unread" : "item";
    this.#unread.hidden = !isUnread;
    describe(this.#tools.read, isUnread ? "read" : "unread", isUnread ? read : unreadAgain);
    describe(this.#tools.archive, item.archived_at ? "restore" : "archive", item.archived_at ? restore : archive);
    this.#actions.forEach((one, index) => one.part.toggle("pressed", Boolean(item.actions[index]?.pressed)));
    this.showMute();
    this.showTime();
  }

  showMute() {
    const isMuted = this.#act.isMuted();
    this.#muted.hidden = !isMuted;
    this.#tools.mute.hidden = !this.#act.canMute();
    describe(this.#tools.mute, isMuted ? "bell" : "mute", this.#texts[isMuted ? "unmute" : "mute"]);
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

/** The icon, if there is one. Its server does not learn which page shows it. */
function pictureOf({ icon: src }) {
  if (!/^https:\/\//i.test(src)) return [];
  const picture = make("img", { part: "icon", alt: "", loading: "lazy", referrerpolicy: "no-referrer", src });
  picture.addEventListener("error", () => picture.remove());
  return [picture];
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
