// The test double's checks of requests. Most come from the description of the API.
import { invalidField } from "./errors.js";
import { BODIES, SHAPES } from "./generated/bodies.js";
import { type Json, kindOf } from "./values.js";

/** The part of JSON Schema that the description uses. */
export type Shape =
  & { $ref?: string; type?: string | string[]; enum?: unknown[]; const?: unknown; pattern?: string }
  & { properties?: Record<string, Shape>; required?: string[]; additionalProperties?: Shape; items?: Shape }
  & { [Name in "oneOf" | "anyOf" | "allOf"]?: Shape[] }
  & { [Name in `${"min" | "max"}${"Length" | "Items" | "imum"}`]?: number };

type Fault = [field: string, message: string];

const OFFSET = /:\d\d([.,]\d+)? ?([Z+-]|UTC|GMT)/i;

/** Throw `Refused` unless a body fits the description of its operation. */
export function checkBody(operation: string, body: unknown): void {
  const shape = BODIES[operation];
  const fault = shape && faultIn(body === undefined ? {} : body, shape, "$");
  if (fault) reject(...fault);
}

/** Throw `Refused` unless a notification names its recipients in exactly one way. */
export function checkRecipient({ to, user_id, topic }: Json): void {
  if ((to ?? user_id) == null) {
    const message = 'Name the recipient. To send to all followers of a topic, write `"to": {"followers": true}`';
    reject("$.to", message, "missing_recipient");
  }
  if (to != null && user_id != null) reject("$.to", "Give either `to` or `user_id`, not both");
  const isNamed = (one: Json | string) =>
    typeof one === "string" ? one.trim() : one.external_id ?? one.email ?? one.phone ?? one.device ?? one.destinations;
  const named = [to ?? user_id].flat() as Json[];
  if (Object(to).followers && !topic) reject("$.topic", "To send to followers, name their `topic`");
  if (!Object(to).followers && !named.every(isNamed)) reject("$.to", "Name a recipient");
}

/** Throw `Refused` unless a notification has either a template, or content for each of its channels. */
export function checkContent(notification: Json): void {
  const { template_id, variables, content, confidential, channel, also, fallback } = notification;
  if (content == null) {
    if (confidential) reject("$.confidential", "This is only for `content`. A template marks its secret variables");
    return;
  }
  if (template_id != null) reject("$.template_id", "Give either `template_id` or `content`, not both");
  if (Object.keys(variables ?? {}).length) reject("$.variables", "Only a template has variables");
  const parts = content as Record<string, Json | undefined>;
  for (const name of [channel, also, Object(fallback).channel].flat()) {
    if (name && !parts[name]) reject(`$.content.${name}`, "This part is missing");
  }
  if (parts.email && !parts.email.text && !parts.email.html) reject("$.content.email", "Give `text` or `html`");
}

/** Throw `Refused` for a channel that is named twice. */
export function checkChannels({ channel, also, fallback }: Json): void {
  const named = ((also ?? []) as unknown[]).map((one, index): [string, unknown] => [`$.also[${index}]`, one]);
  if (fallback) named.push(["$.fallback.channel", Object(fallback).channel]);
  const seen = new Set([channel]);
  for (const [field, one] of named) {
    if (seen.has(one)) reject(field, `The channel ${one} is named twice`, "repeated_channel");
    seen.add(one);
  }
}

/** Throw `Refused` for a broadcast in the category `general`, with a raw tag, or with a broken link to unsubscribe. */
export function checkBroadcast({ channel, content, category }: Json): void {
  if (category === "general") reject("$.notification.category", "Choose another category", "general_category");
  if (Object(content).fill_unsubscribe_url === false) return;
  for (const [name, text] of Object.entries(Object(Object(content)[`${channel ?? "email"}`]))) {
    const field = `$.notification.content.${channel ?? "email"}.${name}`;
    const [tag] = /{{(?! unsubscribe_url }})[^{}]+}}|{%[^{}]+%}|\*\|[^|*\s][^|*]*\|\*/.exec(`${text}`) ?? [];
    if (tag) reject(field, `Recipients would see \`${tag}\` unchanged. Use a template`, "unfilled_tag");
    if (/(https?:\/\/(www\.)?|mailto:){{/i.test(`${text}`)) {
      reject(field, "The tag is a whole URL, so put nothing before it", "broken_unsubscribe_link");
    }
  }
}

/** Throw `Refused` for two times to be sent, a missing or surplus offset, or keys that do not fit together. */
export function checkTime({ send_at, send_at_local, expires_at, dedupe_key, dedupe_seconds, replace_key }: Json): void {
  for (const [name, time] of Object.entries({ send_at, expires_at })) {
    if (time != null && !OFFSET.test(`${time}`)) reject(`$.${name}`, "The time needs a UTC offset", "naive_time");
  }
  if (replace_key != null && dedupe_key != null) reject("$.replace_key", "Give either `replace_key` or `dedupe_key`");
  if (/^\s+$/.test(`${replace_key}`)) reject("$.replace_key", "A `replace_key` needs more than white space");
  if (dedupe_seconds != null && dedupe_key == null) reject("$.dedupe_seconds", "This needs a `dedupe_key`");
  if (send_at_local == null) return;
  if (send_at != null) reject("$.send_at_local", "Give either `send_at` or `send_at_local`, not both");
  if (OFFSET.test(`${send_at_local}`)) reject("$.send_at_local", "A local time has no offset");
}

/** `isPart`: the shape adds rules to another one, which knows all fields. */
function faultIn(value: unknown, shape: Shape, path: string, isPart = false): Fault | undefined {
  if (shape.$ref) return faultIn(value, SHAPES[shape.$ref] ?? {}, path);
  const kind = kindOf(value).toLowerCase();
  const kinds = [shape.type ?? kind].flat();
  if (!kinds.includes(kind) && !(kinds.includes("integer") && Number.isInteger(value))) {
    return [path, `Expected ${kinds.join(" or ")}, got ${kind}`];
  }
  const allowed = "const" in shape ? [shape.const] : shape.enum;
  if (allowed && !allowed.includes(value)) return [path, `Expected one of ${JSON.stringify(allowed)}`];
  if (typeof value === "string" && (value.includes("\0") || !new RegExp(shape.pattern ?? "").test(value))) {
    return [path, "This text is not valid"];
  }
  const size = typeof value === "string" ? [...value].length : Array.isArray(value) ? value.length : value;
  const least = shape.minLength ?? shape.minItems ?? shape.minimum ?? -Infinity;
  const most = shape.maxLength ?? shape.maxItems ?? shape.maximum ?? Infinity;
  if (typeof size === "number" && (size < least || size > most)) return [path, `The limits are ${least} and ${most}`];
  const missing = kind === "object" && shape.required?.find((name) => !(name in (value as Json)));
  if (missing) return [`${path}.${missing}`, "This field is required"];
  for (const [name, one] of typeof value === "object" ? Object.entries(value ?? {}) : []) {
    const place = kind === "array" ? `${path}[${name}]` : `${path}.${name}`;
    const known = Object.hasOwn(shape.properties ?? {}, name) ? shape.properties?.[name] : undefined;
    const inner = known ?? shape.items ?? shape.additionalProperties;
    if (!inner && shape.properties && !isPart) return [place, explainUnknownField(name)];
    const fault = faultIn(one, inner || {}, place);
    if (fault) return fault;
  }
  const faults = (shape.oneOf ?? shape.anyOf ?? []).map((one) => faultIn(value, one, path, isPart));
  // The alternative that fits best has the deepest fault.
  if (faults.length && faults.every(Boolean)) return faults.sort((a, b) => b![0].length - a![0].length)[0];
  return shape.allOf?.map((one) => faultIn(value, one, path, true)).find(Boolean);
}

function explainUnknownField(name: string): string {
  if (name !== "from" && name !== "from_email") return "The API has no such field";
  return `Leave out \`${name}\` to send from \`TIDINGS_EMAIL_SENDER\`, or give another address in \`email.from\``;
}

function reject(field: string, message: string, code?: string): never {
  throw invalidField(field, message, code);
}
