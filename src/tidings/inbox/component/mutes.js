// The topics that a person has muted.

/** The mutes of one person, while the list is open. `onChange` is called whenever they change. */
export class Mutes {
  #inbox;
  #onChange;
  #mutes = new Map();
  #loading = null;

  constructor(inbox, onChange) {
    this.#inbox = inbox;
    this.#onChange = onChange;
  }

  get all() {
    return [...this.#mutes.values()];
  }

  has(mute) {
    return this.#mutes.has(keyOf(mute));
  }

  /** Whether another mute already stops all that this one would stop. */
  hasWider(mute) {
    const includes = (one, name) => !one[name] || one[name] === mute[name];
    return this.all.some((one) =>
      keyOf(one) !== keyOf(mute) && covers(one.topic, mute.topic) && includes(one, "category") && includes(one, "channel")
    );
  }

  /** Whether this mute is in effect, itself or as part of a wider one. */
  applies(mute) {
    return this.has(mute) || this.hasWider(mute);
  }

  /** Load them once. After an error, the next call tries again. */
  load() {
    return (this.#loading ??= this.#inbox.mutes().then(
      (mutes) => {
        this.#mutes = new Map(mutes.map((mute) => [keyOf(mute), mute]));
        this.#onChange();
      },
      (error) => {
        this.#loading = null;
        throw error;
      },
    ));
  }

  /** Show the change immediately, and take it back if it cannot be saved. */
  async set(mute, isMuted) {
    await this.load();
    this.#put(mute, isMuted);
    try {
      await this.#inbox.changeMutes({ [isMuted ? "add" : "remove"]: [mute] });
    } catch (error) {
      this.#put(mute, !isMuted);
      throw error;
    }
  }

  #put(mute, isMuted) {
    if (isMuted) this.#mutes.set(keyOf(mute), mute);
    else this.#mutes.delete(keyOf(mute));
    this.#onChange();
  }
}

/** Whether a name stands for this topic. `acme/` covers both `acme` and `acme/page:17`. */
export function covers(name, topic) {
  return name.endsWith("/") ? topic.replace(/\/?$/, "/").startsWith(name) : topic === name;
}

function keyOf({ topic, category, channel }) {
  return JSON.stringify([topic, category ?? null, channel ?? null]);
}
