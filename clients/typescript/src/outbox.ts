// Builds the `request` of a row in the outbox (docs/outbox.md).
import { invalid, missingCategory } from "./errors.js";
import { guardRecipient } from "./guards.js";
import { asItem, asNotification, type Recipients, type What } from "./notifications.js";
import type { Body } from "./operations.js";
import { asPlain, type Json } from "./values.js";

/** A request to the API. For a row in the outbox, build it with `outboxRequest`. */
export type NewNotification = Body<"POST /v1/notifications">;

/** U+0000 in JSON, which `jsonb` rejects. The group keeps an escaped backslash, which `u0000` may follow. */
const NUL = /(\\\\)|\\u0000/g;

/**
 * The `request` of a row in the table `tidings_outbox`, from the arguments of `send`. It calls nothing.
 *
 * PostgreSQL can store the result as `jsonb`: U+0000 is removed, and half an emoji becomes U+FFFD. For the followers of
 * a `topic`, `to` is `{ followers: true }`.
 *
 * @throws `Refused` if `to` or the content's `category` is missing, JSON cannot represent a value, or the row provides
 * an option.
 */
export function outboxRequest(to: Recipients, ...what: What): NewNotification {
  const blobs: Blob[] = [];
  const request = asPlain({ ...asNotification({ ...asItem(what), to }), signal: undefined }, blobs) as Json;
  if ((request.to ?? request.user_id) == null) {
    throw invalid("`to` has no value. For the followers of a topic, use `{ followers: true }`");
  }
  guardRecipient(request);
  if (request.content != null && request.category == null) throw missingCategory();
  if (blobs.length) throw invalid("A row cannot contain a `Blob`. Give its bytes, from `await blob.arrayBuffer()`");
  if (request.request_id != null) {
    throw invalid("Leave `request_id` out: the relay makes it from the row's id. Use `dedupe_key`");
  }
  if (request.send_at != null && request.replace_key == null) {
    throw invalid("`send_at` needs a `replace_key` here. Otherwise, use the row's column `send_at`");
  }
  // The relay also rejects these two fields if they are null.
  const storable = { ...request, request_id: undefined, send_at: request.send_at ?? undefined };
  return JSON.parse(JSON.stringify(storable).replace(NUL, "$1"));
}
