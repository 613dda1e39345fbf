// The `replace_key`s of the test double. Only requests with a future time wait, and the last one wins.
import type { Json } from "./values.js";

/** A request as JSON: its times and metadata in `details`, and the rest in `message`. */
export interface Compared {
  message: string;
  details: string;
  isDue: boolean;
}

/** A request that is the latest one with its key for the recipients in `names`. */
interface Latest {
  compared: Compared;
  names: Set<string>;
  notification: Json;
}

export class FakeReplacements {
  readonly #latest: Latest[] = [];

  /** The recipients whose latest request is the same and is not cancelled, each with the response. */
  findSame({ message, details, isDue }: Compared): { name: string; response: Json }[] {
    return this.#latest
      .filter((one) => one.compared.message === message && one.notification.status !== "cancelled")
      .filter((one) => one.compared.details === details || (isDue && !isWaiting(one.notification)))
      .flatMap(({ names, notification: { id, accepted_at } }) =>
        [...names].map((name) => ({ name, response: { id, accepted_at, status: "accepted" } }))
      );
  }

  /** Make a request the latest for some recipients. Returns the ids that this cancels. */
  add(compared: Compared, names: string[], notification: Json): unknown[] {
    const replaced = [];
    for (const one of this.#withKey(notification.replace_key)) {
      const shared = names.filter((name) => one.names.delete(name));
      // One notification of the fake stands for all recipients of its request.
      if (shared.length && !one.names.size && isWaiting(one.notification)) {
        one.notification.status = "cancelled";
        replaced.push(one.notification.id);
      }
    }
    this.#latest.push({ compared, names: new Set(names), notification });
    return replaced;
  }

  /** Cancel the waiting notifications with a key. Returns the response. */
  cancel(key: unknown): Json {
    const waiting = this.#withKey(key).map((one) => one.notification).filter(isWaiting);
    for (const one of waiting) one.status = "cancelled";
    const items = waiting.map(({ id, request_id, status }) => ({ id, request_id, status }));
    return { cancelled: items.length, refused: 0, left: 0, unknown: [], items };
  }

  #withKey(key: unknown): Latest[] {
    return this.#latest.filter((one) => one.notification.replace_key === key);
  }
}

export function hasFutureTime({ send_at, send_at_local }: { send_at?: unknown; send_at_local?: unknown }): boolean {
  return send_at_local != null || Date.parse(`${send_at}`) > Date.now();
}

function isWaiting(notification: Json): boolean {
  return hasFutureTime(notification) && notification.status !== "cancelled";
}
