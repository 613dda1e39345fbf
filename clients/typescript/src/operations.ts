// The operations of the API: their types, which come from its description, and their requests.
import { invalid, Refused } from "./errors.js";
import type { Call } from "./gateway.js";
import { KEYS, UPLOADS } from "./generated/writes.js";
import { asNotifications, asObject, guardRecipient, guardRequest } from "./guards.js";
import type { components, paths } from "./schema.js";
import { asBytes, asId, asPlain, asUser, isBlob, type Json as Fields, kindOf, withBlobs } from "./values.js";

/** The types of the API by name, such as `Schemas["Notification"]`. */
export type Schemas = components["schemas"];

type Method = "get" | "post" | "put" | "patch" | "delete";
type Operations = {
  [
    One in {
      [P in keyof paths]: {
        [M in Method]: paths[P][M] extends { responses: unknown } ? [`${Uppercase<M>} ${P}`, paths[P][M]] : never;
      }[Method];
    }[keyof paths] as One[0]
  ]: One[1];
};
type JsonType = "application/json" | `${string}+json`;
type Values<T> = T[keyof T];
type Content<O extends Operation> = Operations[O] extends { requestBody?: { content: infer C } } ? C : never;
type Json<C> = Values<Pick<C, keyof C & JsonType>>;
type Success<R> = R extends { content: infer C } ? ([Json<C>] extends [never] ? Response : Json<C>) : undefined;
type Responses<O extends Operation> = Operations[O]["responses"];
type File<C> = C extends unknown ? (keyof C extends JsonType ? never : Blob | ArrayBuffer | ArrayBufferView | string)
  : never;

/** A method and a path, such as `GET /v1/notifications/{notification_id}`. */
export type Operation = keyof Operations;
/** The JSON that an operation takes. */
export type Body<O extends Operation> = Content<O> extends infer C ? (C extends unknown ? Json<C> : never) : never;
export type Query<O extends Operation> = NonNullable<Operations[O]["parameters"]["query"]>;
/** The JSON that an operation returns, or the `Response` if it returns a stream or a file. */
export type Result<O extends Operation> = Success<Responses<O>[keyof Responses<O> & (200 | 201 | 202 | 204)]>;
/** The parameters and the body of an operation. A file is bytes, a text, or a `Blob` with its `type`. */
export type Input<O extends Operation> =
  & Pick<Operations[O]["parameters"], "path" | "query">
  & (Operations[O] extends { requestBody: unknown } ? { body: Body<O> | File<Content<O>> }
    : { body?: Body<O> | File<Content<O>> })
  & { headers?: Record<string, string> }
  & Abortable;

export interface Abortable {
  /** Ends the call, which then throws the signal's `reason`. The gateway may already have carried it out. */
  signal?: AbortSignal | undefined;
}

/** An `Input` of any operation. */
export interface Parts extends Abortable {
  path?: object | undefined;
  query?: object | undefined;
  body?: unknown;
  headers?: Record<string, string> | undefined;
}

/** A call whose JSON may still wait for its blobs. */
export interface Draft extends Omit<Call, "body" | "anyResponse"> {
  body: Call["body"] | Promise<string>;
  /** The notifications of a batch that the client refuses, by index. */
  refused: Map<number, Refused>;
}

/** The request for an operation. Every call passes here. */
export function draftCall(operation: string, parts: Parts): Draft {
  const { path, query: givenQuery, body: givenBody, headers: givenHeaders, signal, ...others } = parts;
  const [other] = Object.entries(others).find(([, value]) => value !== undefined) ?? [];
  if (other) throw invalid(`\`${other}\` belongs in \`path\`, \`query\`, \`body\` or \`headers\``);
  try {
    const [method = "", pattern = ""] = operation.split(" ");
    const name = nameOf(operation);
    const [fields, ofBody] = takeSignal(givenBody);
    const [filters, ofQuery] = takeSignal(asObject(givenQuery, "query"));
    const query = asPlain(filters, []) as Fields;
    const blobs: Blob[] = [];
    const refused = new Map<number, Refused>();
    const file = asFile(name, fields);
    const isBatch = name.startsWith("POST /v1/notifications/batch");
    const plain = file ? undefined : isBatch ? asBatch(Object(fields), blobs, refused) : asPlain(fields, blobs);
    const body = /^POST \/v1\/notifications(\/dry-run)?$/.test(name) ? guardRecipient(Object(plain)) : plain;
    guardRequest(name, query, Object(body));
    const headers = new Headers(givenHeaders);
    if (body !== undefined && !headers.has("content-type")) headers.set("content-type", "application/json");
    return {
      method: method.toUpperCase(),
      path: pattern.replace(/{(\w+)}/g, (_, name) => inPath(name, Reflect.get(path ?? {}, name))),
      query: asQuery(query),
      headers: Object.fromEntries(headers),
      signal: signal ?? ofBody ?? ofQuery,
      refused,
      body: file ?? (blobs.length ? withBlobs(body, blobs).catch(cannotSend) : JSON.stringify(body)),
    };
  } catch (cause) {
    return cannotSend(cause);
  }
}

/** Whether the description of the API lets the client add an `Idempotency-Key` to a request. */
export function takesKey(operation: string, body: Call["body"] = ""): boolean {
  const name = nameOf(operation);
  const key = KEYS[name];
  // A newer gateway may have writes that this package does not know.
  if (!key) return key === undefined && !name.startsWith("GET ");
  if (key.overrides) return typeof body !== "string" || JSON.parse(body || "{}")?.[key.overrides] == null;
  return !key.bytes || (typeof body === "string" ? new TextEncoder().encode(body).length : body.size) <= key.bytes;
}

/** An operation as the description spells it. The gateway also accepts other spellings. */
function nameOf(operation: string): string {
  return operation.replace(/^\w+/, (method) => method.toUpperCase()).replace(/\/?(\?.*)?$/, "");
}

function cannotSend(cause: unknown): never {
  throw cause instanceof Refused ? cause : invalid(`This cannot be sent: ${(cause as Error).message}`);
}

/** Methods take a `signal` among their fields. It is not sent. */
function takeSignal(fields: unknown): [rest: unknown, signal?: AbortSignal] {
  if (!((fields as Abortable | undefined)?.signal instanceof AbortSignal)) return [fields];
  const { signal, ...rest } = fields as Abortable;
  return [rest, signal];
}

/** A batch with null for each notification that the client refuses. The gateway then rejects only that one. */
function asBatch({ notifications, ...rest }: Fields, blobs: Blob[], refused: Draft["refused"]): Fields {
  const batch = asPlain(rest, blobs) as Fields;
  batch.notifications = asNotifications(notifications).map((one, index) => {
    try {
      if (kindOf(one) !== "Object") throw invalid(`A notification must be an object, but its type is ${kindOf(one)}`);
      return guardRecipient(Object(asPlain(one, blobs)), Object(batch.defaults));
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      if (batch.all_or_nothing) throw invalid(`$.notifications[${index}]: ${error.problem.detail}`);
      refused.set(index, error);
      return null;
    }
  });
  return batch;
}

/** The file in a body. Without a type, its first bytes show its format. */
function asFile(operation: string, body: unknown): Blob | undefined {
  if (isBlob(body)) return body;
  if (!UPLOADS.includes(operation)) return undefined;
  const bytes = typeof body === "string" ? new TextEncoder().encode(body) : asBytes(body);
  if (!bytes) throw invalid("`body` must be a file: bytes, a text or a `Blob`");
  const start = new TextDecoder().decode(bytes.subarray(0, 8));
  const workbook = start.startsWith("PK\x03") && "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";
  return new Blob([bytes as BlobPart], {
    type: workbook || (/^\s*{/.test(start) ? "application/x-ndjson" : "text/csv"),
  });
}

function inPath(name: string, value: unknown): string {
  const text = asId(value, name);
  // `fetch` resolves dots even if they are encoded, and would call another operation.
  if ([".", ".."].includes(text)) throw invalid(`\`${name}\` cannot be "${text}"`);
  return encodeURIComponent(text);
}

function asQuery(parameters: Fields): string {
  const query = new URLSearchParams();
  for (const [name, given] of Object.entries(parameters)) {
    for (const one of [given ?? []].flat()) query.append(name, typeof one === "object" ? asUser(one, name) : `${one}`);
  }
  return String(query) && `?${query}`;
}
