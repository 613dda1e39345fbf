// The counts as they change, from a stream that the tabs of a browser share.

import { pause } from "./connection.js";

export const TICK_MS = 5_000;
// The server sends something every 20 seconds. Behind a proxy that buffers, nothing arrives.
const QUIET_MS = 45_000;
const HIDDEN_MS = 30_000;
const LONGEST_PAUSE_MS = 60_000;

/**
 * Reports the counts of one person as soon as they change.
 *
 * Browsers allow six connections to a host on HTTP/1.1. So one tab holds a stream and informs the others. A tab
 * that has received nothing for a while requests the counts, for example if there is no stream, or after sleep.
 */
export class Feed {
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

  /** Share the counts with the tabs of the same person and topic. */
  join({ person, topic }) {
    this.leave();
    const name = topic ? `${person} ${topic}` : person;
    this.#name = name;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }) => this.#hear(data);
    // Resets have their own channel, because they also concern tabs with another topic.
    this.#resets = new BroadcastChannel(`reset ${person}`);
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
