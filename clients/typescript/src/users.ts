// The arguments of `identify`, `subscribe` and `erase`, and how they become fields of the API.
import { invalid } from "./errors.js";
import type { To, UserName } from "./notifications.js";
import type { Abortable, Body } from "./operations.js";
import { asList, asUser, type Id, type Json, kindOf } from "./values.js";

/** Changes to an account. `null` or an empty text clears a detail, and `attributes` are merged. */
export type UserChanges = Omit<Body<"POST /v1/users/identify">, "external_id"> & Abortable;
export type SubscriptionOptions = Omit<Body<"POST /v1/audiences/{audience_id}/subscribe">, "to"> & Abortable;

/** The person to erase: an account, the guests at some addresses, or both. */
export interface Erasure extends Abortable {
  external_id?: Id;
  /** Only addresses that the person has confirmed, or `[]` if there are none. Entries without a value are left out. */
  addresses?: string | Iterable<string | null | undefined> | null | undefined;
  /** Also stop optional messages to the guests who remain at the account's unconfirmed addresses. Needs a live key. */
  unsubscribe?: boolean | undefined;
  /** The result of `send`, or its `id`. Tidings waits for that notification for up to an hour. */
  after?: string | { id: string } | null | undefined;
}

const TEXT_FIELDS = ["name", "email", "phone", "locale", "time_zone"];

/** The request of `identify`. An empty text clears its field, because forms send no value that way. */
export function asIdentification(externalId: UserName, changes: UserChanges): Json {
  const fields: Json = { ...changes, external_id: asUser(externalId, "externalId") };
  for (const name of TEXT_FIELDS) if (fields[name] === "") fields[name] = null;
  return fields;
}

/** The request of `subscribe` or `unsubscribe`. */
export function asSubscription(to: To | UserName, options: SubscriptionOptions): Json {
  if (typeof to === "number" || typeof to === "bigint") return { ...options, to: { external_id: to } };
  return { ...options, to: kindOf(to) === "Object" ? to : asUser(to, "to") };
}

/** The request of `erase`. */
export function asErasure(erasure: Erasure): Json {
  if ("external_id" in erasure && (erasure.external_id ?? "") === "") {
    throw invalid("`external_id` has no value, so the account would stay. For a guest, give only `addresses`");
  }
  const addresses = asList(erasure.addresses).filter(Boolean);
  if (erasure.external_id === undefined && !addresses.length) {
    throw invalid("Name the person by `external_id`, by `addresses`, or by both");
  }
  return {
    ...erasure,
    external_id: erasure.external_id,
    // An empty list is a decision to leave the guests, which only the caller can make.
    addresses: erasure.addresses == null ? undefined : addresses,
    unsubscribe: erasure.unsubscribe || undefined,
    after: Object(erasure.after).id ?? erasure.after,
  };
}
