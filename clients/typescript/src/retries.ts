// Decides when a call without a response is retried, and when it fails. All times are seconds.
import { Unavailable } from "./errors.js";
import type { Json } from "./values.js";

const FIRST_PAUSE = 0.1;
const LONGEST_PAUSE = 2;
const LONGEST_ATTEMPT = 10;
/** The fields with which a caller has decided what a second call does. */
const KEYS = ["request_id", "dedupe_key", "replace_key"];

export function now(): number {
  return performance.now() / 1000;
}

/** Ends early if `signal` is aborted. */
export function sleep(seconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, signal?.aborted ? 0 : seconds * 1000);
    signal?.addEventListener("abort", end);
    function end(): void {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    }
  });
}

/**
 * The time since which the gateway has been failing, for all calls of a client.
 *
 * Calls wait for `patience` from the first failure, and then fail immediately: if each request of a web
 * application waited, the application would be down too. After as long without a failure, a new outage begins.
 */
export class Outage {
  #began: number | undefined;
  #last = 0;

  constructor(readonly patience: number) {}

  end(): void {
    this.#began = undefined;
  }

  giveUp(): void {
    this.#began = this.#last - this.patience;
  }

  /** Record a failure. Returns the time until which calls are retried. */
  failed(at: number): number {
    if (this.#began === undefined || at - this.#last > this.patience) this.#began = at;
    this.#last = at;
    return this.#began + this.patience;
  }
}

/** The attempts of one call. */
export class Attempts {
  readonly #until: number;
  #pause = FIRST_PAUSE;

  constructor(readonly outage: Outage) {
    this.#until = now() + outage.patience;
  }

  /** The time that the next attempt may take. */
  seconds(): number {
    return Math.min(Math.max(this.#until - now(), 1), LONGEST_ATTEMPT);
  }

  /** The pause before the next attempt. Throws `trouble` if that would be too late. */
  pauseAfter(trouble: Unavailable): number {
    const at = now();
    // The gateway only asks for patience, or it is a file's server that is down.
    const isWell = (trouble.status > 0 && trouble.status < 500) || trouble.code === "attachment_unavailable";
    if (isWell) this.outage.end();
    const until = isWell ? this.#until : Math.min(this.#until, this.outage.failed(at));
    const pause = trouble.retry_after || this.#pause * (0.5 + Math.random() / 2);
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
    if (at + pause <= until) return pause;
    if (!isWell) this.outage.giveUp();
    throw trouble;
  }
}

/** Throw an error again. `Unavailable` then says that another call may send a duplicate, if a request has no key. */
export function explainDuplicates(error: unknown, requests: unknown[], defaults: Json = {}): never {
  const hasKey = (one: Json) => KEYS.some((name) => one[name] === undefined ? defaults[name] : one[name]);
  if (!(error instanceof Unavailable) || error.code === "rate_limited" || requests.map(Object).every(hasKey)) {
    throw error;
  }
  const detail = `${error.problem.detail.replace(/\.$/, "")}. Tidings may have accepted the request, so another call ` +
    'may send it twice. To prevent that, always give each notification a `request_id`, such as "receipt-17"';
  throw new Unavailable({ ...error.problem, detail }, error);
}
