// Refuses calls that would silently do more or less than their caller meant. No guard relies on types.
import { invalid } from "./errors.js";
import { FIELDS } from "./generated/writes.js";
import { type Json, kindOf } from "./values.js";

const RECIPIENTS = ["to", "user_id"];
const ADDRESSES = { email: "email", sms: "phone", push: "device" };
const IDENTIFYING = /(^|_)id$|^(email|phone|address)$/;

/** Let each method check its arguments first. Its errors then reject its promise. */
export function guardArguments(methods: object, signatures: Record<string, string>): void {
  for (const [name, signature] of Object.entries(signatures)) {
    const method = Reflect.get(methods, name);
    const names = signature.split(", ");
    Reflect.set(methods, name, async function (this: object, ...given: unknown[]) {
      // As a callback of `map`, a method also gets the index and the list.
      if (typeof given[1] === "number" && Array.isArray(given[2])) given.length = 1;
      // A lost option, such as `request_id` or `dry_run`, would change what is sent, cancelled, merged or erased.
      if (/^(send|cancelMany|withdraw|identify|merge|erase$)/.test(name) && !given.slice(names.length).every(isEmpty)) {
        throw invalid(`\`${name}(${signature})\` takes no further arguments`);
      }
      const checked = names.map((one, at) =>
        one.startsWith("{") ? asObject(given[at], `${one} of ${name}`) : given[at]
      );
      return await method.apply(this, checked);
    });
  }
}

/** An object with fields. Those of a text, a list or a promise would be lost without an error. */
export function asObject(value: unknown, name: string): Json {
  if (value == null || kindOf(value) === "Object") return (value ?? {}) as Json;
  throw invalid(`\`${name}\` must be an object with fields, but its type is ${kindOf(value)}`);
}

/** Refuse an unknown option of `eraseUser`. A misspelt `include_paired` would leave personal data stored. */
export function guardErasure(options: object): void {
  for (const [name, value] of Object.entries(options)) {
    if (value != null && !/^(include_paired|signal)$/.test(name)) {
      throw invalid(`\`eraseUser\` has no option \`${name}\``);
    }
  }
}

/** Refuse a recipient among the options of `sendToFollowers`, who would get the notification in their place. */
export function guardFollowers({ to, user_id }: { to?: unknown; user_id?: unknown }): void {
  if (user_id != null || (to != null && Object(to).followers !== true)) {
    throw invalid("`sendToFollowers` takes no recipient. Use `send` with a `topic`");
  }
}

/** The notifications of a batch. Any other value could become an empty notification, which gets the default recipient. */
export function asNotifications(value: unknown): unknown[] {
  if (Array.isArray(value)) return [...value];
  // A generator may change an object after it has yielded it.
  if (typeof value === "object" && Symbol.iterator in Object(value)) {
    return Array.from(value as Iterable<unknown>, (one) => copied(one));
  }
  throw invalid(`\`notifications\` must be a list or another synchronous iterable, but its type is ${kindOf(value)}`);
}

/** Refuse a field without a value, if the request would reach further without it. `body` is from `asPlain`. */
export function guardRequest(operation: string, query: Json, body: Json): void {
  if (operation === "POST /v1/schedules") guardOwnIds(Object(body.notification));
  for (const mute of operation.endsWith("/mutes") ? [body.add, body.remove].flat().map(Object) : []) {
    const name = ["category", "channel"].find((one) => one in mute && mute[one] === undefined);
    if (name) throw invalid(`\`${name}\` is undefined. For a mute that applies to all, leave it out or use \`null\``);
  }
  if (operation.endsWith("/preferences") && "topic" in query && !query.topic) {
    throw invalid("`topic` has no value. To choose for all topics, leave it out");
  }
  const isBulk = /^(?!GET ).*(cancel|dead-letters)/.test(operation);
  const isLeaving = /^DELETE .*\/topics$/.test(operation) && !query.topic && !query.prefix;
  for (const [name, value] of Object.entries({ ...query, ...(isBulk && body.filter as Json) })) {
    const isNeeded = isBulk || isLeaving || IDENTIFYING.test(name);
    if (Array.isArray(value) ? value.length === 0 : isNeeded && (value ?? "") === "") {
      throw invalid(`The filter \`${name}\` has no value. Give it one, or leave it out`);
    }
  }
}

/** A notification with `to: null` if it has no recipient. Throws if the default of its batch would stand in for one. */
export function guardRecipient(own: Json, defaults: Json = {}): Json {
  const isNamed = RECIPIENTS.some((name) => own[name] != null);
  const given = Object.fromEntries(Object.entries(own).filter(([, value]) => value !== undefined));
  guardOwnIds({
    ...defaults,
    ...(isNamed && { to: null }),
    ...(own.template_id != null && { content: null }),
    ...given,
  });
  if (isNamed) return own;
  // Every gateway rejects null, but one of 1.4 takes a request without `to` for one to the followers.
  if (RECIPIENTS.every((name) => defaults[name] == null)) return { ...own, to: null };
  // An unknown field may be a misspelt recipient. The gateway would reject it if it had a value.
  const name = lacking(own, [...RECIPIENTS, ...Object.keys(own).filter((one) => !["signal", ...FIELDS].includes(one))]);
  if (name) throw invalid(`\`${name}\` has no value. Name the recipient in \`to\`, or leave it out for the default`);
  return own;
}

/** Refuse an own id without a value if no channel uses the given address. Another user may have the same address. */
function guardOwnIds({ to, channel, also, fallback, content }: Json): void {
  const parts = Object.keys(Object(content)).filter((name) => Object(content)[name] != null);
  const channels = [channel ?? (also || fallback ? "email" : parts), also, Object(fallback).channel].flat();
  const name = ["inbox", "chat", "push"].find((name) => channels.includes(name));
  for (const one of [to].flat().map(Object).filter((one) => name && lacking(one, ["external_id"]))) {
    if (Object.entries(ADDRESSES).some(([used, field]) => channels.includes(used) && one[field])) continue;
    throw invalid(`\`external_id\` has no value. On the channel \`${name}\`, another user could get this`);
  }
}

/** A copy of dates, lists and plain objects. Other values, and one that contains itself, stay as they are. */
function copied(value: unknown, parents: unknown[] = []): unknown {
  if (value instanceof Date) return new Date(value);
  const isPlain = Array.isArray(value) || (value && [Object.prototype, null].includes(Object.getPrototypeOf(value)));
  if (!isPlain || parents.includes(value)) return value;
  const entries = Object.entries(value as object).map(([name, one]) => [name, copied(one, [...parents, value])]);
  return Object.assign(Array.isArray(value) ? [] : {}, Object.fromEntries(entries));
}

function isEmpty(value: unknown): boolean {
  const isUnused = ([name, one]: [string, unknown]) => one == null || name === "signal";
  return value == null || kindOf(value) === "Object" && Object.entries(value).every(isUnused);
}

function lacking(fields: Json, names: string[]): string | undefined {
  return names.find((name) => name in fields && fields[name] == null);
}
