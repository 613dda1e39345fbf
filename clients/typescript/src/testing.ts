/** A test double for your unit tests: `fakeTidings()` replaces the gateway for all clients. */
import { invalidField, missingCategory, Refused, type TidingsError, Unavailable } from "./errors.js";
import { type Compared, FakeReplacements, hasFutureTime } from "./fake-replacements.js";
import { FakeTemplates, type TemplatesFile } from "./fake-templates.js";
import { FakeUsers } from "./fake-users.js";
import { type Call, type Gateway, replaced } from "./gateway.js";
import type { Operation, Schemas } from "./operations.js";
import { checkBody, checkBroadcast, checkChannels, checkContent, checkRecipient, checkTime } from "./shapes.js";
import { type Json, kindOf } from "./values.js";

type Request = Schemas["NotificationRequest"];
type Fields = Partial<Pick<Request, keyof Request>>;
type UsedKey = { key: string; name: string; until: number; response: Json };

/** A call to the API. `path` has no query, and `body` is the decoded JSON. */
export interface RecordedCall {
  method: string;
  path: string;
  body: unknown;
}

/** The fields of an accepted request to the API, their defaults, and the notification's `id`. */
export type SentNotification = Fields & { id: string };

/** The fields of a request for a broadcast, their defaults, and its `id`. */
export type SentBroadcast = Schemas["BroadcastRequest"] & { id: string };

/** The settings of the test double. */
export interface FakeSettings {
  /**
   * The folder of `tidings templates pull`, usually `"templates"`, or its imported `test-double.json`. With it, the
   * double rejects an unknown template and a missing variable, as the gateway does. Without it, both pass.
   */
  templates?: string | TemplatesFile;
}

/** The defaults of a batch that do not apply to a notification with one of these fields. */
const INSTEAD: Record<string, string[]> = {
  template_id: ["content", "category", "confidential"],
  content: ["template_id", "variables"],
  user_id: ["to"],
  to: ["user_id"],
};
const SEND = "POST /v1/notifications";
const PROGRESS = { people: 0, complete: true, waiting: 0, sent: 0, delivered: 0, failed: 0, skipped: 0, on_hold: 0 };
const PREFERENCES = {
  email: true,
  push: true,
  inbox: true,
  sms: true,
  chat: true,
  quiet_hours: [],
  frequency_caps: [],
};

/**
 * A gateway in memory. It accepts unknown users, and checks templates only if it has their folder.
 *
 * It rejects malformed requests as the gateway does, and imitates idempotency, `replace_key`, and the
 * storing, merging and erasing of users. `read` and `wait` report `sent`.
 *
 * It does not check the values of variables, or whether a category exists. It applies no opt-outs or mutes,
 * and has no followers, members or inboxes: check such requests in `calls`. A call that it does not imitate,
 * such as `choices`, fails with `not_faked` until you set its response with `respond`.
 */
class FakeTidings {
  readonly sent: SentNotification[] = [];
  readonly broadcasts: SentBroadcast[] = [];
  /** All calls, including those that failed. */
  readonly calls: RecordedCall[] = [];

  readonly #before: Gateway | undefined = replaced.__tidingsFake;
  readonly #responses = new Map<string, unknown>();
  readonly #requests = new Map<string, { request: string; response: Json }>();
  readonly #stored = new Map<string, Json>();
  readonly #keys: UsedKey[] = [];
  readonly #replacements = new FakeReplacements();
  readonly #users = new FakeUsers();
  readonly #mutes = new Map<unknown, Set<string>>();
  readonly #templates: FakeTemplates | undefined;
  #failure: TidingsError | undefined;

  constructor({ templates }: FakeSettings) {
    this.#templates = templates === undefined ? undefined : new FakeTemplates(templates);
    replaced.__tidingsFake = { ask: (call) => Promise.resolve(this.#answer(call)) };
  }

  /** Let all calls throw `Refused`, until `recover`. */
  refuse(code = "invalid_request", status = 422): void {
    this.#failure = new Refused({ code, status, detail: "The fake refuses all calls" });
  }

  /** Let all calls throw `Unavailable` without waiting, until `recover`. */
  beUnavailable(): void {
    this.#failure = new Unavailable({ code: "no_answer", detail: "The fake is unavailable" });
  }

  recover(): void {
    this.#failure = undefined;
  }

  /** Set the response to a call, such as `"GET", "/v1/topics/issue:17/followers"`. */
  respond(method: string, path: string, body: unknown): void {
    this.#responses.set(`${method.toUpperCase()} ${path}`, body);
  }

  /** Let clients call their gateway again. */
  restore(): void {
    replaced.__tidingsFake = this.#before;
  }

  #answer(call: Call): unknown {
    call.signal?.throwIfAborted();
    const body = typeof call.body === "string" ? JSON.parse(call.body) : call.body;
    const path = decodeURIComponent(call.path);
    this.calls.push({ method: call.method, path, body });
    if (this.#failure) throw this.#failure;
    const topic = new URLSearchParams(call.query).get("topic");
    if (topic && !topic.endsWith("/") && /\/(choices|preferences)$/.test(call.path)) {
      const message = "Give a prefix, which ends with `/`, such as `acme/`. For a single topic, use `mute`";
      throw invalidField("$.topic", message);
    }
    const name = `${call.method} ${path}`;
    if (this.#responses.has(name)) return this.#responses.get(name);
    const response = this.#usual(call, body);
    // A copy, which later calls do not change.
    return response && JSON.parse(JSON.stringify(response));
  }

  #usual({ method, path, query, headers }: Call, body: Json): Json | undefined {
    let name = "";
    /** Whether this is the call's operation. If so, its body must be valid. */
    const is = (operation: Operation): boolean => {
      const found = new RegExp(`^${operation.replace(/{\w+}/g, "([^/]+)")}$`).exec(`${method} ${path}`);
      name = decodeURIComponent(found?.[1] ?? "");
      if (found) checkBody(operation, body);
      return found !== null;
    };
    const id = crypto.randomUUID();
    const created_at = new Date().toISOString();
    if (`${method} ${path}` === SEND) return this.#accept(this.#checked(body));
    if (`${method} ${path}` === "POST /v1/notifications/batch") return this.#acceptBatch(body);
    if (is("GET /v1/notifications/{notification_id}")) return this.#find(name, "notification");
    if (is("POST /v1/notifications/{notification_id}/cancel")) {
      return { ...this.#find(name, "notification", "cancelled"), left: 0, warnings: [] };
    }
    if (is("POST /v1/notifications/cancel") && `${Object.keys(Object(body.filter))}` === "replace_key") {
      return this.#replacements.cancel(Object(body.filter).replace_key);
    }
    if (is("POST /v1/notifications/cancel") && body.withdraw) {
      return { cancelled: 0, withdrawn: 0, refused: 0, left: 0, unknown: [], items: [] };
    }
    if (is("POST /v1/users/{user_id}/inbox/mark")) {
      return { counts: { unseen: 0, unread: 0, revision: 0, newest: null } };
    }
    if (is("POST /v1/broadcasts")) return this.#broadcast(body as Schemas["BroadcastRequest"], headers);
    if (is("GET /v1/broadcasts/{broadcast_id}")) return this.#find(name, "broadcast");
    if (is("POST /v1/broadcasts/{broadcast_id}/pause")) return this.#find(name, "broadcast", "paused");
    if (is("POST /v1/broadcasts/{broadcast_id}/resume")) return this.#find(name, "broadcast", "running");
    if (is("DELETE /v1/broadcasts/{broadcast_id}")) return this.#find(name, "broadcast", "stopped");
    if (is("POST /v1/users/identify")) return this.#users.identify(body);
    if (is("PUT /v1/audiences/{audience_id}")) return this.#users.putAudience(name, body);
    if (is("POST /v1/audiences/{audience_id}/subscribe")) return this.#users.subscribe(name, body, true);
    if (is("POST /v1/audiences/{audience_id}/unsubscribe")) return this.#users.subscribe(name, body, false);
    if (is("POST /v1/users/{user_id}/merge")) return this.#users.merge(name, `${body.from}`);
    if (is("POST /v1/users/{user_id}/merge/dry-run")) {
      return this.#users.merge(name, `${body.from}`, { isDryRun: true });
    }
    if (is("GET /v1/users/{user_id}/export")) return this.#users.export(name);
    if (is("POST /v1/users/erase")) {
      const mutes = this.#mutesOf(`${body.external_id ?? ""}`);
      const erased = this.#users.erase(body);
      mutes.clear();
      return { erased };
    }
    if (is("PUT /v1/users/external/{external_id}")) return this.#users.put(name, body);
    if (is("PATCH /v1/users/{user_id}")) return this.#users.patch(name, body);
    if (is("GET /v1/users")) {
      const user = this.#users.findOwn(new URLSearchParams(query).get("external_id"));
      return { users: user ? [user] : [] };
    }
    if (is("DELETE /v1/users/{user_id}")) {
      const mutes = this.#mutesOf(name);
      this.#users.delete(name, new URLSearchParams(query).get("include_paired"));
      return void mutes.clear();
    }
    if (is("POST /v1/users/{user_id}/tokens")) {
      const { written_at, ...device } = body;
      return { ...device, id, created_at, last_seen: written_at ?? created_at };
    }
    if (is("DELETE /v1/users/{user_id}/tokens/{token_id}")) return undefined;
    if (is("POST /v1/users/{user_id}/destinations")) {
      return { id, provider: body.provider, name: body.name ?? null, shown: "fake", created_at };
    }
    if (is("DELETE /v1/users/{user_id}/destinations/{destination_id}")) return undefined;
    if (is("PATCH /v1/users/{user_id}/preferences")) {
      const topic = new URLSearchParams(query).get("topic");
      if (topic) this.#chooseIn(topic, this.#mutesOf(name), body);
      return { ...PREFERENCES, ...withoutNull(body), categories: withoutNull(body.categories ?? {}) };
    }
    if (is("GET /v1/users/{user_id}/mutes")) {
      return { mutes: [...this.#mutesOf(name)].map((one) => JSON.parse(one)), next_cursor: null };
    }
    const { add = [], remove = [] } = Object(body) as Record<string, Json[]>;
    if (is("POST /v1/users/{user_id}/mutes")) {
      for (const one of add) this.#mutesOf(name).add(sorted({ category: null, channel: null, ...one }));
      for (const one of remove) this.#mutesOf(name).delete(sorted({ category: null, channel: null, ...one }));
      return { added: add.length, removed: remove.length };
    }
    if (is("POST /v1/topics/{topic}/followers")) {
      return { added: add.length, removed: remove.length, unknown: [], cancelled: 0 };
    }
    if (`${method} ${path}` === "POST /v1/tokens" && body?.scopes == null && body?.recipient === undefined) {
      throw invalidField("$.scopes", "List the `scopes`, or name a `recipient`", "missing_scopes");
    }
    if (is("POST /v1/tokens") || is("POST /v1/tokens/inbox")) {
      return { access_token: "fake-inbox-token", token_type: "Bearer", expires_in: body?.seconds ?? 900, scope: "" };
    }
    if (is("PUT /v1/callback-endpoints/named/{name}")) return { ...body, id, name, status: "active" };
    const detail = `Set a response: \`fake.respond("${method}", "${decodeURIComponent(path)}", …)\``;
    throw new Refused({ code: "not_faked", detail });
  }

  #checked(request: Fields): Fields {
    // In these fields, null stands for the default.
    for (const name of ["priority", "variables", "metadata"] as const) {
      if (request?.[name] === null) delete request[name];
    }
    const isLost = kindOf(request) === "Object" && (request.to ?? request.user_id) == null;
    // The description requires a recipient and a category too, but the gateway has codes of its own for them.
    const withRecipient = isLost ? { ...request, to: [] } : request;
    checkBody(SEND, request?.content ? { ...withRecipient, category: request.category ?? "general" } : withRecipient);
    checkContent(request);
    if (request.content && request.category == null) throw missingCategory();
    checkChannels(request);
    checkRecipient(request);
    checkTime(request);
    if (request.request_id) this.#earlier(`notification ${request.request_id}`, request);
    this.#templates?.check(request);
    const channels = [request.channel, ...request.also ?? [], request.fallback?.channel].filter(Boolean);
    for (const [index, to] of [request.to].flat().entries()) {
      this.#users.checkRecipient(to, channels, Array.isArray(request.to) ? `$.to[${index}]` : "$.to");
    }
    return request;
  }

  /** The response to an earlier request with this key. */
  #earlier(key: string, request: object): Json | undefined {
    const earlier = this.#requests.get(key);
    if (!earlier || earlier.request === sorted({ ...request, written_at: undefined })) return earlier?.response;
    const detail = "This `request_id` was used for another request";
    throw new Refused({ code: "idempotency_key_reused", status: 422, detail });
  }

  #accept(request: Fields): Json {
    const request_id = request.request_id ?? crypto.randomUUID();
    const earlier = this.#earlier(`notification ${request_id}`, request);
    const replacing = request.replace_key ? this.#withoutSame(request) : [];
    if (earlier && !replacing.length) return earlier;
    const response: Json = { ...this.#respond(request), request_id };
    const whole = sorted({ ...request, written_at: undefined });
    this.#requests.set(`notification ${request_id}`, { request: whole, response });
    if (response.deduplicated) return response;
    const [status, at] = [response.status === "accepted" ? "sent" : "suppressed", response.accepted_at];
    const usual = { channel: "email", user_id: crypto.randomUUID(), template_id: "inline-content", priority: "normal" };
    const finished = { status, settled: true, updated_at: at, timeline: [{ status, at }] };
    const notification = { ...usual, ...request, ...response, ...finished };
    this.#stored.set(`notification ${response.id}`, notification);
    const replaced = replacing.length ? this.#replacements.add(compared(request), replacing, notification) : [];
    if (replaced.length) response.replaced = replaced;
    this.sent.push({ ...completed(request), id: `${response.id}` });
    for (const to of [request.to].flat()) this.#users.storeRecipient(to);
    return response;
  }

  /** The recipients of a request with a `replace_key`, without those whose latest request is the same. */
  #withoutSame(request: Fields): string[] {
    const same = this.#replacements.findSame(compared(request));
    return [...namesOf(request)].filter((name) => !same.some((one) => one.name === name));
  }

  #respond(request: Fields): Json {
    const { to, topic, actor, dedupe_key: key, dedupe_seconds } = request;
    const isEvent = Array.isArray(to) || (topic ?? actor) != null;
    const names = namesOf(request);
    const holders = request.replace_key
      ? this.#replacements.findSame(compared(request))
      : this.#keys.filter((one) => one.key === key && Date.now() < one.until);
    const own = holders.filter(({ name }) => names.has(name));
    const fresh = [...names].filter((name) => !own.some((one) => one.name === name));
    const count = isEvent && !Object(to).followers ? { recipients: fresh.length } : {};
    if (names.size && !fresh.length) return { ...own[0]?.response, ...count, deduplicated: true };
    const status = fresh.length ? "accepted" : "suppressed";
    const response = { id: crypto.randomUUID(), status, accepted_at: new Date().toISOString() };
    const until = Date.now() + 1_000 * (dedupe_seconds ?? 3_600);
    if (key) this.#keys.push(...fresh.map((name) => ({ key, name, until, response })));
    return { ...response, ...count };
  }

  #acceptBatch(batch: Json): Json {
    const notifications = batch.notifications as unknown[];
    const defaults = withoutNull(batch.defaults ?? {});
    // An invalid notification does not make the batch invalid.
    checkBody("POST /v1/notifications/batch", { ...batch, defaults, notifications: notifications.map(() => ({})) });
    const read = (own: unknown) =>
      this.#checked((kindOf(own) === "Object" ? withDefaults(own as Json, defaults) : own) as Fields);
    if (batch.all_or_nothing) notifications.forEach(read);
    const items = notifications.map((own, index) => {
      try {
        return { ...this.#accept(read(own)), index, problem: undefined };
      } catch (error) {
        return { index, problem: (error as Refused).problem };
      }
    });
    const refused = items.filter((one) => one.problem).length;
    return { accepted: items.length - refused, refused, items };
  }

  #broadcast(request: Schemas["BroadcastRequest"], headers: Call["headers"]): Json {
    const notification = { ...request.notification };
    checkContent(notification);
    if (notification.content) notification.category ??= this.#users.categoryOf(request.audience);
    checkBroadcast(notification);
    this.#templates?.check(notification);
    const name = headers["idempotency-key"] ?? request.request_id;
    if (!name) {
      throw new Refused({ code: "missing_request_id", status: 422, detail: "A broadcast needs a `request_id`" });
    }
    const key = `broadcast ${name}`;
    const earlier = this.#earlier(key, request);
    if (earlier) return earlier;
    const id = crypto.randomUUID();
    const whole = { ...request, id, notification, skip_one_off: request.skip_one_off ?? true };
    const response = { ...whole, status: "running", progress: PROGRESS, warnings: [] };
    this.#requests.set(key, { request: sorted(request), response });
    this.#stored.set(`broadcast ${id}`, response);
    this.broadcasts.push(whole);
    return response;
  }

  /** A notification or a broadcast, which first gets the `status` if there is one. */
  #find(id: string, kind: string, status?: string): Json {
    const found = this.#stored.get(`${kind} ${id}`);
    if (found) return Object.assign(found, status && { status });
    const detail = `The fake has not accepted a ${kind} with this id`;
    throw new Refused({ code: `unknown_${kind}`, status: 404, detail });
  }

  /** Store the switches for a topic as mutes. */
  #chooseIn(topic: string, mutes: Set<string>, { categories, ...channels }: Json): void {
    const general = ["quiet_hours", "frequency_caps"].find((one) => one in channels);
    if (general) throw invalidField(`$.${general}`, "This applies to all topics. Send it in a request without `topic`");
    for (const [category, switches] of [[null, channels], ...Object.entries(Object(categories))]) {
      for (const channel of ["email", "push", "inbox", "sms", "chat"]) {
        const isOn = switches === null || Object(switches)[channel];
        if (isOn === false) mutes.add(sorted({ topic, category, channel }));
        else if (isOn !== undefined) mutes.delete(sorted({ topic, category, channel }));
      }
    }
  }

  #mutesOf(name: string): Set<string> {
    const key = this.#users.find(name)?.external_id ?? name;
    return this.#mutes.get(key) ?? this.#mutes.set(key, new Set()).get(key)!;
  }
}

function withDefaults(own: Json, defaults: Json): Json {
  const unwanted = Object.keys(withoutNull(own)).flatMap((name) => INSTEAD[name] ?? []);
  const shared = Object.fromEntries(Object.entries(defaults).filter(([name]) => !unwanted.includes(name)));
  const request = { ...shared, ...own };
  for (const name of ["variables", "metadata"]) {
    if (shared[name] && kindOf(own[name]) === "Object") request[name] = { ...shared[name], ...own[name] as Json };
  }
  if (shared.email && kindOf(own.email) === "Object") {
    request.email = withoutNull({ ...shared.email, ...own.email as Json });
  }
  return withoutNull(request);
}

/** A request with the defaults that decide who can read it, and whether its fallback is sent. */
function completed(request: Fields): Fields {
  const { content, category, confidential, fallback } = request;
  return {
    ...request,
    ...(content && category === "security" && { confidential: confidential ?? true }),
    ...(fallback && { fallback: { unless: "reached", ...fallback } }),
  };
}

/** A name for each recipient of a request. The followers of a topic have one together. */
function namesOf({ to, user_id, topic, actor }: Fields): Set<string> {
  const names = new Set([Object(to).followers ? { topic } : to ?? user_id].flat().map(nameOf));
  if (actor != null) names.delete(nameOf(actor));
  return names;
}

/** A request as it is compared with the latest one that has its `replace_key`. */
function compared(request: Fields): Compared {
  const { send_at, send_at_local, expires_at, metadata, ...rest }: Json = { ...request };
  const instants = [send_at, expires_at].map((time) => Date.parse(`${time}`));
  return {
    message: sorted({ ...rest, request_id: undefined, written_at: undefined, to: undefined, user_id: undefined }),
    details: sorted({ instants, send_at_local, metadata }),
    isDue: !hasFutureTime({ send_at, send_at_local }),
  };
}

function nameOf(user: unknown): string {
  const name = Object(user).external_id ?? Object(user).email ?? user;
  return kindOf(name) === "Object" ? sorted(name) : `${name}`;
}

function withoutNull(fields: object): Json {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
}

/** JSON in which the order of fields does not matter. */
function sorted(request: object): string {
  return JSON.stringify(request, (_, value) => {
    if (typeof value !== "object" || !value || Array.isArray(value)) return value;
    return Object.fromEntries(Object.keys(value).sort().map((name) => [name, value[name]]));
  });
}

export type { FakeTidings };

/** Replace the gateway for all clients, until `restore`. The fake needs no settings. */
export function fakeTidings(settings: FakeSettings = {}): FakeTidings {
  return new FakeTidings(settings);
}
