// New messages, for pages that show them without opening the list.

import { pause } from "./connection.js";

const MAX_ARRIVALS = 100;
const ARRIVALS_MS = 2_000; // the least time between two requests, because all tabs share the person's limit

/** Loads the messages of one person that arrive after the first counts, and passes each to `listeners` once. */
export class Arrivals {
  #connection;
  #listeners;
  #after = null;
  #newest = null;
  #isDue = false;
  #isLoading = false;
  #hasEnded = false;

  constructor(connection, listeners) {
    this.#connection = connection;
    this.#listeners = listeners;
  }

  note({ revision, newest }) {
    if (this.#after === null || this.#listeners.size === 0) this.#after = revision;
    else if (newest !== this.#newest && revision > this.#after) this.#isDue = true;
    this.#newest = newest;
    if (this.#isDue && !this.#isLoading) this.#load();
  }

  end() {
    this.#hasEnded = true;
  }

  async #load() {
    this.#isLoading = true;
    try {
      while (this.#isDue && !this.#hasEnded) {
        this.#isDue = false;
        const response = await this.#connection.send(`?after=${this.#after}&limit=${MAX_ARRIVALS}`);
        const { items, counts } = await response.json();
        this.#after = counts.revision;
        for (const item of items.toReversed()) {
          // An error of one listener must not stop the others.
          for (const listener of this.#listeners) queueMicrotask(() => this.#hasEnded || listener(item));
        }
        await pause(ARRIVALS_MS);
      }
    } catch {
      this.#isDue = true; // the next counts start another attempt
    }
    this.#isLoading = false;
  }
}
