// Refuses calls that would silently do more or less than their caller meant. No guard relies on types.
import type { Tidings } from "./client.js";
import { invalid } from "./errors.js";
import { type Json, kindOf } from "./values.js";

/** The arguments of each method. Those in braces must be objects, because the client reads their fields. */
const ARGUMENTS: Record<keyof Tidings, string> = {
  send: "to, template, variables, {options}",
  sendToFollowers: "topic, template, variables, {options}",
  sendMany: "notifications, {defaults}",
  read: "id, {options}",
  find: "{filters}",
  wait: "id, {options}",
  cancel: "id, {options}",
  cancelMany: "which",
  sendBroadcast: "audience, template, variables, {options}",
  readBroadcast: "id",
  pauseBroadcast: "id",
  resumeBroadcast: "id",
  stopBroadcast: "id",
  putUser: "externalId, details",
  updateUser: "user, changes",
  findUser: "externalId",
  eraseUser: "user, {options}",
  preferences: "user",
  setPreferences: "user, changes, {options}",
  addDevice: "user, device",
  removeDevice: "user, id",
  addDestination: "user, destination",
  removeDestination: "user, id",
  changeFollowers: "topic, {changes}",
  mute: "user, topic, {options}",
  unmute: "user, topic, {options}",
  mutes: "user, {options}",
  inboxToken: "externalId, {options}",
  putCallbackEndpoint: "name, url, {options}",
  call: "operation, {input}",
};
const RECIPIENTS = ["to", "user_id"];
const IDENTIFYING = /(^|_)id$|^(email|phone|address)$/;

/** Let each method check its arguments first. Its errors then reject its promise. */
export function guardArguments(methods: Tidings): void {
  for (const [name, signature] of Object.entries(ARGUMENTS)) {
    const method = Reflect.get(methods, name);
    const names = signature.split(", ");
    Reflect.set(methods, name, async function (this: Tidings, ...given: unknown[]) {
      // As a callback of `map`, a method also gets the index and the list.
      if (typeof given[1] === "number" && Array.isArray(given[2])) given.length = 1;
      // A lost option, such as `request_id`, would change what is sent.
      if (name.startsWith("send") && !given.slice(names.length).every(isEmpty)) {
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

/** The notifications of a batch. Any other value could become an empty notification, which reaches the followers. */
export function asNotifications(value: unknown): unknown[] {
  if (typeof value === "object" && Symbol.iterator in Object(value)) return [...value as Iterable<unknown>];
  throw invalid(`\`notifications\` must be a list or another synchronous iterable, but its type is ${kindOf(value)}`);
}

/** Refuse a field without a value, if the request would reach further without it. `given` is from `asPlain`. */
export function guardRequest(operation: string, query: Json, given: unknown): void {
  const body: Json = Object(given);
  if (/^POST \/v1\/notifications(\/dry-run)?$/.test(operation)) guardRecipient(body);
  if (operation === "POST /v1/tokens" && body.recipient == null) {
    const name = given == null ? "body" : lacking(body, ["recipient", "scopes"]);
    if (name) throw invalid(`\`${name}\` has no value. For a token with all scopes of the API key, leave it out`);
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

/** Refuse a notification whose recipient has no value, if the followers or the default recipient would get it. */
export function guardRecipient(own: Json, defaults: Json = {}): void {
  if (RECIPIENTS.some((name) => own[name] != null)) return;
  const hasDefault = RECIPIENTS.some((name) => defaults[name] != null);
  const name = lacking(own, RECIPIENTS) ?? (hasDefault ? undefined : lacking(defaults, RECIPIENTS));
  if (name && (hasDefault || (own.topic ?? defaults.topic))) {
    throw invalid(`\`${name}\` has no value. For the followers of a topic, use \`to: { followers: true }\``);
  }
}

function isEmpty(value: unknown): boolean {
  return value == null || kindOf(value) === "Object" && Object.values(value).every((one) => one == null);
}

function lacking(fields: Json, names: string[]): string | undefined {
  return names.find((name) => name in fields && fields[name] == null);
}
