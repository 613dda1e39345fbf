// The preferences inside the list.

import { button, make } from "./dom.js";
import { covers } from "./mutes.js";
import { Obstacles } from "./obstacles.js";

const FREQUENCIES = ["now", "hour", "day", "week"];
const DURATIONS = { s: "second", m: "minute", h: "hour", d: "day" };
const BARE_ID = /[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}|^[0-9/]+$/i; // as on the recipients' pages
const MAX_LOOK_UPS = 20; // of the messages that name mutes

/**
 * Switches for channels and categories, the frequency of digests, and muted topics. Each change is saved immediately.
 *
 * In a bell with a `topic`, the switches can also apply to that topic alone. They are then stored as mutes.
 */
export class Preferences {
  element = make("div", { part: "preferences" });
  #inbox;
  #mutes;
  #topic;
  #texts;
  #locale;
  #attempt;
  #choices = null;
  #obstacles = null;
  #changes = 0;
  #saving = 0;
  #updates = [];

  /** `attempt` gets the promise of each change, and tells the person if it fails. */
  constructor(inbox, mutes, { topic, language, attempt }) {
    this.#inbox = inbox;
    this.#mutes = mutes;
    this.#topic = topic;
    this.#texts = language.texts;
    this.#locale = language.locale;
    this.#attempt = attempt;
    this.element.tabIndex = -1;
    this.#load();
  }

  /** Show the current values. The controls stay, so that they keep the focus. */
  update() {
    for (const update of this.#updates) update();
  }

  async #load() {
    this.element.ariaBusy = "true";
    try {
      [this.#choices] = await Promise.all([this.#inbox.choices(this.#locale), this.#mutes.load()]);
      this.#obstacles = new Obstacles(this.#choices);
      this.#build();
    } catch {
      const retry = button("retry", this.#texts.retry, () => {
        this.element.focus();
        this.#load();
      });
      const message = make("p", { role: "alert" }, this.#texts.preferencesFailed);
      this.element.replaceChildren(make("div", { part: "notice" }, message, retry));
    }
    this.element.ariaBusy = "false";
  }

  #build() {
    const sections = make("div", {});
    const places = [["everywhere", null], ["here", this.#topic]].map(([name, topic]) => {
      return button("filter", this.#texts[name], () => show(topic));
    });
    const show = (topic) => {
      places.forEach((place, index) => (place.ariaPressed = String(Boolean(index) === Boolean(topic))));
      this.#updates = [];
      sections.replaceChildren(...this.#sections(topic));
      this.update();
    };
    const group = make("div", { part: "filters", role: "group", "aria-labelledby": "heading" }, ...places);
    this.element.replaceChildren(...(this.#topic ? [group] : []), sections);
    show(null);
  }

  /** The person's newsletters come first. Other lists and channels without an address are folded away. */
  #sections(topic) {
    const { channels, categories, newsletters = [], other_newsletters: otherIds = [] } = this.#choices;
    const withAddress = Object.keys(channels).filter((one) => this.#obstacles.hasAddress(one));
    const usable = withAddress.length > 0 ? withAddress : Object.keys(channels);
    const folded = Object.keys(channels).filter((one) => !usable.includes(one));
    const optional = categories.filter((one) => !one.required);
    const own = optional.filter((one) => newsletters.includes(one.id));
    const unrelated = optional.filter((one) => otherIds.includes(one.id));
    const others = optional.filter((one) => !own.includes(one) && !unrelated.includes(one));
    const isPlain = usable.length === 1;
    const row = (category) => {
      const switches = this.#switches(topic, category, usable, isPlain);
      return section(category, switches, ...(category.digest && !topic ? [this.#frequency(category)] : []));
    };
    const everything = (some) => section({ name: this.#texts.channels }, this.#switches(topic, null, some));
    const heading = (text) => make("p", { part: "subheading", role: "heading", "aria-level": 2 }, this.#texts[text]);
    const fold = (part, text, content) => make("details", { part }, make("summary", {}, this.#texts[text]), ...content);
    const otherChannels = () => [
      ...this.#hints(folded),
      ...[...own, ...others, ...unrelated].map((one) => section(one, this.#switches(topic, one, folded))),
      everything(folded),
    ];
    return [
      ...(topic ? [make("p", { part: "hint" }, this.#texts.hereExplained)] : []),
      ...this.#hints(usable),
      ...(own.length > 0 ? [heading("newsletters"), ...own.map(row), heading("otherMessages")] : []),
      ...others.map(row),
      ...categories.filter((one) => one.required).map((one) => section(one, this.#describeRequired(one))),
      isPlain ? this.#allButton(topic, usable[0]) : everything(usable),
      ...this.#muted(),
      ...(unrelated.length > 0 ? [fold("other-newsletters", "otherNewsletters", unrelated.map(row))] : []),
      ...(folded.length > 0 ? [fold("other-channels", "otherChannels", otherChannels())] : []),
    ];
  }

  /** A line for each kind of obstacle, with those of the `channels` that have it. */
  #hints(channels) {
    return ["blocked", "noAddress"].map((text) => {
      const line = make("p", { part: "hint" });
      this.#updates.push(() => {
        const names = channels.filter((one) => this.#obstacles.hint(one) === text).map((one) => this.#choices.channels[one]);
        line.hidden = names.length === 0;
        line.textContent = line.hidden ? "" : `${names.join(" · ")}: ${this.#texts[text]}`;
      });
      return line;
    });
  }

  /** A category's switches, or without a category those of whole channels. A plain switch has no caption. */
  #switches(topic, category, channels, isPlain = false) {
    const switches = channels.map((channel) => {
      const input = make("input", { type: "checkbox", role: "switch", ...(isPlain && { "aria-label": category.name }) });
      input.addEventListener("change", () => this.#turn(topic, category, channel, input.checked));
      this.#updates.push(() => Object.assign(input, this.#stateOf(topic, category, channel)));
      return make("label", { part: "switch" }, input, isPlain ? "" : this.#choices.channels[channel]);
    });
    return make("div", { part: "switches" }, ...switches);
  }

  /** The button that replaces the switch of the only channel. */
  #allButton(topic, channel) {
    const state = () => this.#stateOf(topic, null, channel);
    const toggle = button("all", "", () => this.#turn(topic, null, channel, !state().checked));
    this.#updates.push(() => {
      toggle.textContent = this.#texts[state().checked ? "allOff" : "allOn"];
      toggle.hidden = state().disabled;
    });
    return toggle;
  }

  #stateOf(topic, category, channel) {
    const mute = muteOf(topic, category, channel);
    const isChannelOn = this.#chosen(null)[channel];
    const isChosen = isChannelOn && (!category || (this.#chosen(category)[channel] ?? category[channel]));
    const isOn = isChosen && !this.#obstacles.reason(category, channel);
    const isLocked = topic ? !isOn || this.#mutes.hasWider(mute) : category && !isChannelOn;
    return {
      disabled: Boolean(isLocked) || this.#obstacles.locks(category, channel),
      checked: isOn && !isLocked && !(topic && this.#mutes.has(mute)),
    };
  }

  #turn(topic, category, channel, isOn) {
    if (topic) this.#attempt(this.#mutes.set(muteOf(topic, category, channel), !isOn));
    else this.#choose(category, channel, isOn);
  }

  /** A required category is always on, unless an address is blocked. */
  #describeRequired(category) {
    const blocked = Object.entries(this.#choices.channels).filter(([one]) => this.#obstacles.locks(category, one));
    const names = blocked.map(([, name]) => name).join(" · ");
    return make("p", { part: "always" }, names ? `${names}: ${this.#texts.blocked}` : this.#texts.always);
  }

  #frequency(category) {
    const { every } = category.digest;
    const options = FREQUENCIES.map((value) => make("option", { value }, this.#texts[value]));
    const isNamed = FREQUENCIES.includes(every);
    if (!isNamed) {
      const time = Number.parseInt(every).toLocaleString(this.#locale, { style: "unit", unit: DURATIONS[every.at(-1)] });
      options.unshift(make("option", { value: "" }, `${this.#texts.usual} (${time})`));
    }
    const select = make("select", {}, ...options);
    select.addEventListener("change", () => this.#choose(category, "every", select.value || null));
    this.#updates.push(() => (select.value = this.#chosen(category).every ?? (isNamed ? every : "")));
    return make("label", { part: "frequency" }, this.#texts.frequency, select);
  }

  /** The mutes that concern this bell and have no switch. A mute that is removed stays listed, to undo that. */
  #muted() {
    const own = this.#topic;
    const isNear = ({ topic }) => !own || covers(own, topic) || covers(topic, own);
    const mutes = this.#mutes.all.filter((mute) => isNear(mute) && !(mute.topic === own && mute.channel));
    const rows = mutes.map((mute, index) => {
      const toggle = button("unmute", "", () => this.#attempt(this.#mutes.set(mute, !this.#mutes.has(mute))));
      toggle.setAttribute("aria-describedby", `mute-${index}`);
      this.#updates.push(() => (toggle.textContent = this.#texts[this.#mutes.has(mute) ? "unmute" : "undo"]));
      const name = make("bdi", { id: `mute-${index}` }, this.#nameOf(mute));
      if (index < MAX_LOOK_UPS && !mute.topic.endsWith("/")) {
        this.#inbox.newestAbout(mute.topic).then((item) => (name.textContent = this.#nameOf(mute, item)), () => {});
      }
      return make("li", { part: "mute" }, name, toggle);
    });
    return rows.length > 0 ? [section({ name: this.#texts.mutes }, make("ul", {}, ...rows))] : [];
  }

  /** Topics are names for programs, so the title and date of a message are better, if there is one. */
  #nameOf({ topic, category, channel }, item = this.#inbox.getState().items?.find((one) => one.topic === topic)) {
    const { categories, channels } = this.#choices;
    const kind = categories.find((one) => one.id === category)?.name ?? category;
    const day = item && new Date(item.created_at).toLocaleDateString(this.#locale, { dateStyle: "medium" });
    const name = BARE_ID.test(topic) ? `${this.#texts.muted} …${topic.replace(/\/$/, "").slice(-4)}` : topic;
    return [item?.title ?? name, day, kind, channels[channel] ?? channel].filter(Boolean).join(" · ");
  }

  /** The person's choices about a category, or about whole channels. */
  #chosen(category) {
    const { preferences } = this.#choices;
    if (!category) return preferences;
    if (!Object.hasOwn(preferences.categories, category.id)) preferences.categories[category.id] = {};
    return preferences.categories[category.id];
  }

  #choose(category, name, value) {
    const [chosen, change] = [this.#chosen(category), { [name]: value }];
    const before = chosen[name];
    chosen[name] = value;
    this.update();
    this.#attempt(this.#save(category ? { categories: { [category.id]: change } } : change).catch((error) => {
      chosen[name] = before;
      this.update();
      throw error;
    }));
  }

  /** Save a change, and read its effect, because it can end an obstacle or reveal the next one. */
  async #save(patch) {
    this.#changes += 1;
    this.#saving += 1;
    await this.#inbox.changePreferences(patch).finally(() => (this.#saving -= 1));
    if (this.#saving > 0) return;
    const changes = this.#changes;
    // The change is saved, so it must not be undone if this request fails.
    const choices = await this.#inbox.choices(this.#locale).catch(() => null);
    if (!choices || changes !== this.#changes) return;
    this.#choices.preferences = choices.preferences;
    this.#obstacles = new Obstacles(choices);
    this.update();
  }
}

function muteOf(topic, category, channel) {
  return { topic, channel, ...(category && { category: category.id }) };
}

function section({ name, description }, ...content) {
  const legend = make("p", { part: "legend" }, make("bdi", {}, name));
  const about = description ? make("p", { part: "hint" }, make("bdi", {}, description)) : "";
  const what = make("div", { class: "what" }, legend, about);
  return make("div", { part: "section", role: "group", "aria-label": name }, what, ...content);
}
