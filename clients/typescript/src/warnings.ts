// Logs the probable mistakes in responses, because few applications read the result of a call that worked.
import { now } from "./retries.js";
import type { components } from "./schema.js";
import { asList, type Json } from "./values.js";

const PERIOD_SECONDS = 3600;
/** The limit for each code, so that messages with changing ids or counts hide no other warning. */
const MAX_LOGGED = 100;
/** The calls whose body's warnings are logged. The caller of a dry run reads them. */
const SENDING = /^POST \/v1\/(notifications|broadcasts|schedules)\b(?!.*dry[-_]run(?!=false))/;

/** The messages that this process has logged in the current hour, by code. */
const recent = new Map<string, Set<string>>();
let forgetAt = 0;

/** Log the warnings of the header `Tidings-Warning`. Unreadable ones are ignored, because the call has succeeded. */
export function logHeader(warnings: unknown): void {
  for (const { code, field, message } of objectsIn(warnings)) {
    console.warn(`Tidings warns of ${code} at ${field}: ${message}`);
  }
}

/** Log each warning in the response to a send or a cancel, once an hour. `request` is the method and the URL. */
export function logBody(request: string, body: unknown): void {
  if (!SENDING.test(request)) return;
  for (const { id, warnings } of objectsIn([body, ...objectsIn(Object(body).items)])) {
    const suffix = id ? ` (id ${id})` : "";
    for (const { code, field, message } of objectsIn(warnings)) {
      if (isNew(`${code}`, `${message}`)) console.warn(`Tidings warns of ${code} at ${field}: ${message}${suffix}`);
    }
  }
}

/** Log one line if a call has succeeded only in part. Ids and the messages of errors may contain addresses. */
export function logPartialSuccess(operation: string, request: unknown, result: unknown): void {
  if (operation === "POST /v1/notifications/batch") logRejected(objectsIn(Object(result).items));
  if (/^POST \/v1\/topics\/.+\/followers$/.test(operation)) logUnknown(request, result, "followers of a topic");
  if (/^POST \/v1\/audiences\/.+\/members$/.test(operation)) logUnknown(request, result, "members of a list");
}

function logRejected(items: Partial<components["schemas"]["BatchItem"]>[]): void {
  const rejected = items.filter((one) => one.problem);
  const { index, problem } = rejected[0] ?? {};
  if (!problem) return;
  const field = problem.errors?.[0]?.field;
  console.warn(
    `Tidings has rejected ${rejected.length} of a batch's ${items.length} notifications, first at index ${index} ` +
      `(${problem.code}${field ? ` at ${field}` : ""}). Read the \`problem\` of each entry in \`items\``,
  );
}

function logUnknown(request: unknown, result: unknown, target: string): void {
  // Removing an unknown user is ordinary, as after an erasure.
  const added = asList<unknown>(Object(request).add ?? []).map(String);
  const count = asList<string>(Object(result).unknown ?? []).filter((id) => added.includes(id)).length;
  if (!count) return;
  console.warn(
    `Tidings has not added ${count} of ${added.length} users to the ${target}, because no user has their ids. ` +
      "Store them with `identify` first. `unknown` in the result lists the ids",
  );
}

function isNew(code: string, message: string): boolean {
  if (now() >= forgetAt) {
    recent.clear();
    forgetAt = now() + PERIOD_SECONDS;
  }
  const messages = recent.get(code) ?? new Set();
  if (messages.has(message) || messages.size >= MAX_LOGGED) return false;
  recent.set(code, messages.add(message));
  return true;
}

function objectsIn(list: unknown): Json[] {
  return Array.isArray(list) ? list.map(Object) : [];
}
