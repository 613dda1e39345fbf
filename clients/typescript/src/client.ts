import { notConfigured, readSecret, type Settings } from "./configuration.js";
import { invalid, Refused } from "./errors.js";
import { type Gateway, HttpGateway, replaced } from "./gateway.js";
import { asNotifications, guardArguments, guardErasure, guardFollowers } from "./guards.js";
import {
  asBroadcast,
  asDefaults,
  asItem,
  asNotification,
  type BatchItem,
  type Recipients,
  type To,
  type UserName,
  type What,
  type WhatToBroadcast,
} from "./notifications.js";
import {
  type Abortable,
  type Body,
  draftCall,
  type Input,
  type Operation,
  type Parts,
  type Query,
  type Result,
  type Schemas,
  takesKey,
} from "./operations.js";
import { explainDuplicates, now, sleep } from "./retries.js";
import {
  asErasure,
  asIdentification,
  asSubscription,
  type Erasure,
  type SubscriptionOptions,
  type UserChanges,
} from "./users.js";
import { asId, asList, asUser, kindOf } from "./values.js";
import { logPartialSuccess } from "./warnings.js";

export type Accepted = Result<"POST /v1/notifications">;
export type Batch = Result<"POST /v1/notifications/batch">;
export type Notification = Result<"GET /v1/notifications/{notification_id}">;
export type Broadcast = Result<"GET /v1/broadcasts/{broadcast_id}">;
export type User = Result<"GET /v1/users/{user_id}">;
export type Choices = Result<"GET /v1/users/{user_id}/choices">;
export type Preferences = Result<"GET /v1/users/{user_id}/preferences">;
export type Subscription = Result<"POST /v1/audiences/{audience_id}/subscribe">;

/** The numbers of cancelled notifications, and of messages that were removed from inboxes. */
export interface Withdrawal {
  cancelled: number;
  withdrawn: number;
}

type WithdrawalOptions = { request_id?: string; topic?: string; user_id?: UserName; reason?: string } & Abortable;
type Users = UserName | Iterable<UserName>;
type Mute = Omit<Schemas["Mute"], "topic">;

/** Seconds between the first reads of `wait`. Later ones are two seconds apart. */
const POLL_SECONDS = [0.1, 0.1, 0.2, 0.4, 0.8];
/** For writes whose retry needs the first response. Others get no key, so that the gateway stores no response. */
const ONCE = { once: true };
/** The arguments of each method. Those in braces must be objects, because the client reads their fields. */
const ARGUMENTS: Record<keyof Tidings, string> = {
  send: "to, template, variables, options",
  sendToFollowers: "topic, template, variables, options",
  sendMany: "notifications, {defaults}",
  read: "id, {options}",
  find: "{filters}",
  wait: "id, {options}",
  cancel: "id, {options}",
  cancelMany: "which",
  withdraw: "{which}",
  sendBroadcast: "audience, template, variables, {options}",
  readBroadcast: "id",
  pauseBroadcast: "id",
  resumeBroadcast: "id, {options}",
  stopBroadcast: "id",
  identify: "externalId, {changes}",
  subscribe: "audience, to, {options}",
  unsubscribe: "audience, to, {options}",
  merge: "user, {options}",
  exportUser: "user",
  erase: "{person}",
  putUser: "externalId, details",
  updateUser: "user, changes",
  findUser: "externalId",
  eraseUser: "user, {options}",
  preferences: "user",
  choices: "user, {options}",
  choose: "user, changes, {options}",
  setPreferences: "user, changes, {options}",
  addDevice: "user, device",
  removeDevice: "user, token",
  addDestination: "user, destination, {options}",
  removeDestination: "user, id",
  changeFollowers: "topic, {changes}",
  mute: "user, topic, {options}",
  unmute: "user, topic, {options}",
  mutes: "user, {options}",
  inboxToken: "externalId, {options}",
  markInbox: "user, topic, {marks}",
  putCallbackEndpoint: "name, url, {options}",
  call: "operation, {input}",
};

/**
 * An installation of Tidings. One client is enough for a whole program. Use it only on a server.
 *
 * While the gateway is not responding, each call is retried for up to `patience` seconds, and takes effect once.
 * Once an outage has lasted longer, each call makes only one attempt.
 * A call fails with `Refused` or `Unavailable`. Probable mistakes that do not stop a call go to `console.warn`.
 */
export class Tidings {
  readonly #gateway: Gateway;

  static {
    guardArguments(this.prototype, ARGUMENTS);
  }

  constructor(settings: Settings = {}) {
    if (typeof settings === "string") {
      throw notConfigured("Give the settings as an object: `new Tidings({ url, apiKey })`");
    }
    this.#gateway = new HttpGateway(settings);
  }

  /**
   * Notify one recipient or a list, with a template or your own content. Once accepted, it will not be lost.
   *
   * For an account, call `identify` first, and send to `{ external_id }`. Name the event in `request_id`, such as
   * "receipt-17". You can then call again, even after a crash: it is sent once. By default, Tidings remembers a
   * `request_id` for 24 hours.
   *
   * Send password resets and codes with `priority: "critical"`. Your own content needs a `category`: see `Message`.
   * Without a `channel`, the template decides. For your own content, and with `also` or `fallback`, it is `email`.
   *
   * A recipient whose `external_id` has no value is a guest, and is found by address. On `inbox`, `chat` and `push`,
   * that can reach another user with the same address.
   *
   * For a reminder, give `send_at`, `expires_at`, and a `replace_key` in place of `request_id`. To move it, send it
   * again with that key for the same recipient; otherwise cancel by the key first.
   */
  async send(to: Recipients, ...what: What): Promise<Accepted> {
    return await this.#send({ ...asItem(what), to });
  }

  /** Notify the followers of a topic, except the `actor` and those who have muted it. */
  async sendToFollowers(topic: string, ...what: What): Promise<Accepted> {
    const item = { to: { followers: true } as const, ...asItem(what), topic };
    guardFollowers(item);
    return await this.#send(item);
  }

  /**
   * Send up to 1,000 notifications. Rejected ones are logged, and their entries in `items` have a `problem`.
   * With `all_or_nothing`, up to 100 are accepted together, and a rejected one throws.
   *
   * A large batch can take longer than `patience`, and may then be sent despite `Unavailable`. So give each
   * notification a `request_id`, set `patience` to 60, and repeat the call after that error.
   */
  async sendMany(
    notifications: Iterable<BatchItem>,
    { all_or_nothing, ...defaults }: BatchItem & { all_or_nothing?: boolean } = {},
  ): Promise<Batch> {
    const items = asNotifications(notifications)
      .map((one) => kindOf(one) === "Object" ? asNotification(one as BatchItem, defaults) : one);
    const body = { notifications: items, defaults: asDefaults(defaults), all_or_nothing: all_or_nothing || undefined };
    return await this.#ask("POST /v1/notifications/batch", { body, signal: defaults.signal }, ONCE)
      .catch((error) => explainDuplicates(error, items, defaults));
  }

  /** The current state of a notification, with its timeline. */
  read(id: string, { signal }: Abortable = {}): Promise<Notification> {
    return this.#ask("GET /v1/notifications/{notification_id}", { path: { notification_id: id }, signal });
  }

  /** A page of notifications, newest first. */
  find(filters: Query<"GET /v1/notifications"> & Abortable = {}): Promise<Result<"GET /v1/notifications">> {
    return this.#ask("GET /v1/notifications", { query: filters });
  }

  /** A notification once it is `settled`, or as it is after `seconds`. Needs the scope `notifications:read`. */
  async wait(id: string, { seconds = 60, signal }: { seconds?: number } & Abortable = {}): Promise<Notification> {
    const until = now() + seconds;
    for (let poll = 0;; poll++) {
      const found = await this.read(id, { signal });
      const pause = POLL_SECONDS[poll] ?? 2;
      if (found.settled || now() + pause > until) return found;
      await sleep(pause, signal);
    }
  }

  /** Cancel a notification. If it is too late, the call is refused with `already_sending` or `already_settled`. */
  cancel(
    id: string,
    options: { reason?: string } = {},
  ): Promise<Result<"POST /v1/notifications/{notification_id}/cancel">> {
    const path = { notification_id: id };
    return this.#ask("POST /v1/notifications/{notification_id}/cancel", { path, body: options });
  }

  /**
   * Cancel up to 1,000 notifications: by `request_ids`, `group_id` or `filter`. Repeat it while some are `left`.
   * To cancel a reminder, give `{ filter: { replace_key } }`.
   */
  cancelMany(which: Body<"POST /v1/notifications/cancel">): Promise<Result<"POST /v1/notifications/cancel">> {
    return this.#ask("POST /v1/notifications/cancel", { body: which });
  }

  /**
   * Cancel the matching notifications that wait, and remove the matching messages from inboxes.
   * Give a `request_id`, a `topic` or a prefix, a `user_id`, or several that must all match.
   * A `request_id` alone finds only what your API key has sent.
   * The request is repeated until nothing is left. After an error, you can safely call it again.
   */
  async withdraw({ reason, signal, ...filter }: WithdrawalOptions): Promise<Withdrawal> {
    if (!Object.keys(filter).length) throw invalid("Give a `request_id`, a `topic` or a `user_id`");
    if ("user_id" in filter) filter.user_id = asUser(filter.user_id, "user_id");
    const which = filter.request_id && Object.keys(filter).length === 1
      ? { request_ids: [filter.request_id] }
      : { filter };
    const body = { ...which, reason, withdraw: true };
    const total = { cancelled: 0, withdrawn: 0 };
    while (true) {
      const page = await this.#ask("POST /v1/notifications/cancel", { body, signal });
      total.cancelled += page.cancelled;
      total.withdrawn += page.withdrawn ?? 0;
      if (!page.left) return total;
    }
  }

  /**
   * Send a notification to everyone in an audience. With the same `request_id`, you get the same broadcast.
   * For a newsletter, name a list with a category: see `subscribe`.
   */
  async sendBroadcast(audience: string, ...what: WhatToBroadcast): Promise<Broadcast> {
    return await this.#ask("POST /v1/broadcasts", { body: { ...asBroadcast(asItem(what)), audience } });
  }

  /** A broadcast with its progress. */
  readBroadcast(id: string): Promise<Broadcast> {
    return this.#ask("GET /v1/broadcasts/{broadcast_id}", { path: { broadcast_id: id } });
  }

  /** Pause a broadcast. After a few seconds, it sends nothing until you resume it. */
  pauseBroadcast(id: string): Promise<Broadcast> {
    return this.#ask("POST /v1/broadcasts/{broadcast_id}/pause", { path: { broadcast_id: id } });
  }

  /** Continue a paused broadcast; with `newest_template`, in the newest version of its template. */
  resumeBroadcast(id: string, options: Query<"POST /v1/broadcasts/{broadcast_id}/resume"> = {}): Promise<Broadcast> {
    return this.#ask("POST /v1/broadcasts/{broadcast_id}/resume", { path: { broadcast_id: id }, query: options });
  }

  /** Stop a broadcast permanently. */
  stopBroadcast(id: string): Promise<Broadcast> {
    return this.#ask("DELETE /v1/broadcasts/{broadcast_id}", { path: { broadcast_id: id } });
  }

  /**
   * Create or change the account with your own id. Details that you leave out do not change.
   * Never give the `id` in Tidings here, because it would name a new user.
   * Once the owner has confirmed an address, give it with `confirmed: true`. The address then names this account,
   * which gets the history, the lists and the opt-outs of the guest there.
   *
   * The account's messages go to a new address immediately. So to change an address, `send` your link to
   * `{ external_id, email, confirmed: false }`, and call this once the new address is confirmed.
   */
  async identify(externalId: UserName, changes: UserChanges = {}): Promise<Result<"POST /v1/users/identify">> {
    const user = await this.#ask("POST /v1/users/identify", { body: asIdentification(externalId, changes) });
    for (const { id, reason } of user.unmerged_guests ?? []) {
      if (reason === "merge_off") continue; // the caller has asked for this
      console.warn(
        `Tidings has not merged the guest ${id} into the user ${user.id} (${reason}). For one person, call \`merge\``,
      );
    }
    return user;
  }

  /**
   * Add a person to a list, by address or id, and turn its category on, even after an opt-out.
   * This counts as the person's own choice. Any remaining `obstacle` is returned and logged.
   * Create the list first, with a `name` and its id as the `category`: `call("PUT /v1/audiences/{audience_id}", …)`.
   */
  async subscribe(audience: string, to: To | UserName, options: SubscriptionOptions = {}): Promise<Subscription> {
    const parts = { path: { audience_id: audience }, body: asSubscription(to, options) };
    const subscription = await this.#ask("POST /v1/audiences/{audience_id}/subscribe", parts);
    if (subscription.obstacle) {
      const { reason, message } = subscription.obstacle;
      console.warn(
        `The user ${subscription.user_id} has subscribed to ${audience}, but gets nothing (${reason}): ${message}`,
      );
    }
    return subscription;
  }

  /** Remove a person from a list, by address or id, and store an opt-out for its category. */
  async unsubscribe(audience: string, to: To | UserName, options: SubscriptionOptions = {}): Promise<Subscription> {
    const parts = { path: { audience_id: audience }, body: asSubscription(to, options) };
    return await this.#ask("POST /v1/audiences/{audience_id}/unsubscribe", parts);
  }

  /** Merge the user in `from` into `user`, whose details win. This cannot be undone: `dry_run` previews it. */
  async merge(
    user: UserName,
    { from, dry_run, ...rest }: { from: UserName; dry_run?: boolean } & Abortable,
  ): Promise<Result<"POST /v1/users/{user_id}/merge">> {
    // The gateway rejects other options, so a misspelt `dry_run` merges nothing.
    const parts = { body: { ...rest, from: asUser(from, "from") }, path: await this.#pathOf(user) };
    return await this.#ask(
      dry_run ? "POST /v1/users/{user_id}/merge/dry-run" : "POST /v1/users/{user_id}/merge",
      parts,
    );
  }

  /** All data about a person. It has their notifications if your key can read those. */
  async exportUser(user: UserName): Promise<Result<"GET /v1/users/{user_id}/export">> {
    return await this.#ask("GET /v1/users/{user_id}/export", { path: await this.#pathOf(user) });
  }

  /**
   * Erase the account with your own id, and the guests at the person's `addresses`. Either is enough.
   * If the person deletes the account, set `unsubscribe`. To say goodbye first, give the result of `send` as `after`.
   * Without `addresses` or `unsubscribe`, a guest at the account's address causes the error `guest_at_address`.
   */
  async erase(person: Erasure): Promise<Result<"POST /v1/users/erase">> {
    return await this.#ask("POST /v1/users/erase", { body: asErasure(person) }, ONCE);
  }

  /** Like `identify`, but clears the name, addresses, locale and time zone that you leave out. */
  async putUser(externalId: UserName, details: Body<"PUT /v1/users/external/{external_id}">): Promise<User> {
    const path = { external_id: asUser(externalId, "externalId") };
    return await this.#ask("PUT /v1/users/external/{external_id}", { path, body: details });
  }

  /** Like `identify`, but for a stored user, by either id. */
  async updateUser(user: UserName, changes: Body<"PATCH /v1/users/{user_id}">): Promise<User> {
    return await this.#ask("PATCH /v1/users/{user_id}", { path: await this.#pathOf(user), body: changes });
  }

  /** The user with your own id, if there is one. */
  async findUser(externalId: UserName): Promise<User | undefined> {
    const query = { external_id: asUser(externalId, "externalId") };
    return (await this.#ask("GET /v1/users", { query })).users[0];
  }

  /**
   * Like `erase`, but for one user, by either id. A guest at the account's address causes the error
   * `guest_at_address`, until you decide: `include_paired: true` erases the guest too, and `false` leaves the guest.
   */
  async eraseUser(user: UserName, options: { include_paired?: boolean } & Abortable = {}): Promise<void> {
    guardErasure(options);
    // After the look-up, an `external_id` cannot be taken for the `id` of another user.
    const path = { user_id: typeof user === "object" || isReserved(user) ? await this.#lookUp(user) : user };
    const parts = { path, query: { include_paired: options.include_paired }, signal: options.signal };
    await this.#ask("DELETE /v1/users/{user_id}", parts, ONCE);
  }

  /** A user's choices and opt-outs. */
  async preferences(user: UserName): Promise<Preferences> {
    return await this.#ask("GET /v1/users/{user_id}/preferences", { path: await this.#pathOf(user) });
  }

  /** Everything for a settings page. With a `topic` such as `acme/`, the switches that count there. */
  async choices(user: UserName, options: Query<"GET /v1/users/{user_id}/choices"> = {}): Promise<Choices> {
    const parts = { path: await this.#pathOf(user), query: { include_obstacles: true, ...options } };
    return await this.#ask("GET /v1/users/{user_id}/choices", parts);
  }

  /**
   * Save the choices that a user has made on your settings page. Other preferences do not change.
   * Turning a switch off stores an opt-out, which stays with the address. Turning it on ends the opt-out.
   * With a `topic` such as `acme/`, the switches only apply there, and are stored as mutes.
   */
  choose(
    user: UserName,
    changes: Body<"PATCH /v1/users/{user_id}/preferences">,
    options: { topic?: string } = {},
  ): Promise<Preferences> {
    return this.setPreferences(user, changes, { ...options, by: "recipient" });
  }

  /**
   * Change preferences as your own decision; `null` restores a default. For a user's choice, use `choose`.
   * Without `by: "recipient"`, this stores no opt-out and removes none.
   */
  async setPreferences(
    user: UserName,
    changes: Body<"PATCH /v1/users/{user_id}/preferences">,
    options: Query<"PATCH /v1/users/{user_id}/preferences"> = {},
  ): Promise<Preferences> {
    const parts = { path: await this.#pathOf(user), query: options, body: changes };
    return await this.#ask("PATCH /v1/users/{user_id}/preferences", parts);
  }

  /**
   * Register a device for push notifications, as an app does at each start. If the call may be late, add `written_at`,
   * the time of the sign-in. A later sign-in or sign-out then causes the error `outdated_sign_in`.
   */
  async addDevice(
    user: UserName,
    device: Body<"POST /v1/users/{user_id}/tokens">,
  ): Promise<Result<"POST /v1/users/{user_id}/tokens">> {
    return await this.#ask("POST /v1/users/{user_id}/tokens", { path: await this.#pathOf(user), body: device });
  }

  /** Remove a device by its token or its id, as at sign-out. Removing it twice is not an error. */
  async removeDevice(user: UserName, token: string): Promise<void> {
    const path = { ...await this.#pathOf(user), token_id: token };
    await this.#ask("DELETE /v1/users/{user_id}/tokens/{token_id}", { path });
  }

  /**
   * Add a chat destination. For a new `webhook` without a `secret`, the response contains a generated one.
   * To change a URL, set `replace`. The user then loses their other destinations of this provider.
   */
  async addDestination(
    user: UserName,
    destination: Body<"POST /v1/users/{user_id}/destinations">,
    { replace, ...rest }: { replace?: boolean | undefined } & Abortable = {},
  ): Promise<Result<"POST /v1/users/{user_id}/destinations">> {
    // The gateway rejects other options, so a misspelt `replace` does not leave the old URL in use.
    const query = { ...rest, replace: replace || undefined };
    const parts = { path: await this.#pathOf(user), query, body: destination };
    return await this.#ask("POST /v1/users/{user_id}/destinations", parts, ONCE);
  }

  /** Remove a chat destination from this user. Removing it twice is not an error. */
  async removeDestination(user: UserName, id: string): Promise<void> {
    const path = { ...await this.#pathOf(user), destination_id: id };
    await this.#ask("DELETE /v1/users/{user_id}/destinations/{destination_id}", { path });
  }

  /**
   * Add and remove up to 1,000 followers. Notifications about the topic that wait for removed ones are cancelled.
   * Store new users with `identify` first: unknown ids are not added, but logged and listed in `unknown`.
   */
  async changeFollowers(
    topic: string,
    { add = [], remove = [], ...rest }: { add?: Users; remove?: Users },
  ): Promise<Result<"POST /v1/topics/{topic}/followers">> {
    const ids = (users: Users) => asList(users).map((one) => asUser(one));
    const body = { ...rest, add: ids(add), remove: ids(remove) };
    return await this.#ask("POST /v1/topics/{topic}/followers", { path: { topic }, body }, ONCE);
  }

  /** Send a user nothing about a topic or a prefix. `category` and `channel` narrow the mute. */
  async mute(user: UserName, topic: string, options: Mute = {}): Promise<void> {
    const body = { add: [{ ...options, topic }] };
    await this.#ask("POST /v1/users/{user_id}/mutes", { path: await this.#pathOf(user), body });
  }

  /** Remove the mute with these arguments. */
  async unmute(user: UserName, topic: string, options: Mute = {}): Promise<void> {
    const body = { remove: [{ ...options, topic }] };
    await this.#ask("POST /v1/users/{user_id}/mutes", { path: await this.#pathOf(user), body });
  }

  /** A page of a user's mutes. */
  async mutes(
    user: UserName,
    page: Query<"GET /v1/users/{user_id}/mutes"> = {},
  ): Promise<Result<"GET /v1/users/{user_id}/mutes">> {
    return await this.#ask("GET /v1/users/{user_id}/mutes", { path: await this.#pathOf(user), query: page });
  }

  /** A token that opens the inbox of the user with your own id. Return it as JSON from your endpoint for the bell. */
  async inboxToken(
    externalId: UserName,
    options: { seconds?: number; preferences?: boolean } = {},
  ): Promise<Result<"POST /v1/tokens">> {
    const body = { ...options, recipient: asUser(externalId, "externalId") };
    return await this.#ask("POST /v1/tokens", { body });
  }

  /** Mark a user's inbox messages about a topic or a prefix, as if the user had done it in the bell. */
  async markInbox(
    user: UserName,
    topic: string,
    marks: Body<"POST /v1/users/{user_id}/inbox/mark">,
  ): Promise<Result<"POST /v1/users/{user_id}/inbox/mark">> {
    const parts = { path: await this.#pathOf(user), query: { topic: asId(topic, "topic") }, body: marks };
    return await this.#ask("POST /v1/users/{user_id}/inbox/mark", parts);
  }

  /** Add or update the endpoint with this name. Its `secret` is TIDINGS_CALLBACK_SECRET unless given. */
  async putCallbackEndpoint(
    name: string,
    url: string,
    options: Omit<Body<"PUT /v1/callback-endpoints/named/{name}">, "url"> = {},
  ): Promise<Result<"PUT /v1/callback-endpoints/named/{name}">> {
    const body = { ...options, url, secret: options.secret || readSecret("TIDINGS_CALLBACK_SECRET") || null };
    return await this.#ask("PUT /v1/callback-endpoints/named/{name}", { path: { name }, body }, ONCE);
  }

  /**
   * Call any operation of the API. A write gets an `Idempotency-Key`, unless it has its own key or is too large.
   * An import takes bytes, a text or a `Blob` as its `body`. Imports and event streams return the `Response`.
   */
  async call<O extends Operation>(
    operation: O,
    ...[input]: object extends Input<O> ? [input?: Input<O>] : [input: Input<O>]
  ): Promise<Result<O>> {
    return await this.#ask(operation, input ?? {}, { once: true, anyResponse: true });
  }

  async #pathOf(user: UserName): Promise<{ user_id: string }> {
    const name = asUser(user);
    return { user_id: isReserved(name) ? await this.#lookUp(name) : name };
  }

  async #lookUp(externalId: UserName): Promise<string> {
    const found = await this.findUser(externalId);
    if (!found) throw new Refused({ code: "unknown_user", status: 404, detail: "No user has this `external_id`" });
    return found.id;
  }

  #send(item: BatchItem): Promise<Accepted> {
    const body = asNotification(item);
    return this.#ask("POST /v1/notifications", { body }, ONCE).catch((error) => explainDuplicates(error, [body]));
  }

  async #ask<O extends Operation>(
    operation: O,
    parts: Parts,
    { once = false, anyResponse = false } = {},
  ): Promise<Result<O>> {
    // A test may remove its double before a blob has been read.
    const gateway = replaced.__tidingsFake ?? this.#gateway;
    const { refused, ...draft } = draftCall(operation, parts);
    const body = draft.body instanceof Promise ? await draft.body : draft.body;
    if (once && takesKey(operation, body)) draft.headers["idempotency-key"] ??= crypto.randomUUID();
    const result = await gateway.ask({ ...draft, body, anyResponse });
    for (const [index, { problem }] of refused) {
      Object.assign((result as Batch).items?.[index]?.problem ?? {}, { ...problem, errors: [] });
    }
    logPartialSuccess(operation, parts.body, result);
    return result as Result<O>;
  }
}

/** Whether an id is a word that other operations have below /v1/users. */
function isReserved(id: unknown): boolean {
  return id === "external" || id === "import" || id === "search";
}

/** The client that the environment configures. */
export const tidings: Tidings = new Tidings();
