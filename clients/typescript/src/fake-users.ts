// The users of the test double. It stores accounts and guests, but no members or opt-outs.
import { invalidField, Refused } from "./errors.js";
import { type Json, kindOf } from "./values.js";

type User = Json & { id: string; external_id?: string; confirmed?: Record<string, boolean>; merged_ids?: string[] };

/** The fields with an address, each with the channel that uses it. */
const CHANNELS: Record<string, string> = { email: "email", phone: "sms" };
const KINDS = Object.keys(CHANNELS);
const DETAILS = ["name", ...KINDS, "locale", "time_zone"];
const MISSING_IDS: unknown[] = ["None", "null", "undefined", "NaN", "[object Object]"];

/** Users in memory. Methods that return the API's response accept users that are not stored. */
export class FakeUsers {
  readonly #users = new Map<string, User>();
  /** The `id` that each external id has got. It may be that of a merged user. */
  readonly #ownIds = new Map<unknown, string>();
  /** The present and former addresses of each `id`, and whether they were confirmed. */
  readonly #addresses = new Map<string, Map<string, boolean>>();
  readonly #listCategories = new Map<string, unknown>();

  findOwn(externalId: unknown): User | undefined {
    return this.#findById(this.#ownIds.get(externalId));
  }

  find(name: string): User | undefined {
    return this.#findById(name) ?? this.findOwn(name);
  }

  put(external_id: string, details: Json): User {
    return this.identify({ ...Object.fromEntries(DETAILS.map((name) => [name, null])), ...details, external_id });
  }

  patch(name: string, changes: Json): User {
    checkDetails(changes, "$");
    return this.#change(this.find(name) ?? newAccount(name), changes, name);
  }

  identify({ external_id, ...changes }: Json): User {
    checkDetails({ ...changes, external_id }, "$");
    return this.#change(this.findOwn(external_id) ?? newAccount(`${external_id}`), changes, external_id);
  }

  /** Refuse wrong details, and a shared address that would choose the user for a channel. */
  checkRecipient(to: unknown, channels: unknown[], field: string): void {
    const named = asRecipient(to);
    checkDetails(named, field);
    const addresses = addressesIn(named);
    const [address] = addresses.values();
    const addressed = [...addresses.keys()].map((kind): unknown => CHANNELS[kind]);
    if (named.external_id != null || !address || channels.every((one) => addressed.includes(one))) return;
    if (this.#findOwners(address).filter((one) => hasAddress(one, address)).length > 1) {
      const message = 'Several accounts have this address. Name the user with {"external_id": …}';
      throw invalidField(field, message, "shared_address");
    }
  }

  /** Store the user whom `to` names, unless that user is unknown and has no address. */
  storeRecipient(to: unknown): User | undefined {
    const named = asRecipient(to);
    const addresses = addressesIn(named);
    const user = this.#findRecipient(to);
    if (named.external_id == null) {
      if (user?.external_id || !addresses.size) return user;
      const guest = { id: crypto.randomUUID(), ...user, ...Object.fromEntries(addresses) };
      this.#users.set(guest.id, guest);
      return guest;
    }
    if (!user && !addresses.size && !named.device) return undefined;
    // Only a confirmed address replaces another confirmed one.
    const given = [...DETAILS, "attributes", "confirmed", "merge"]
      .filter((name) => named[name] != null && (named.confirmed || !user?.confirmed?.[name]));
    const changes = Object.fromEntries(given.map((name) => [name, named[name]]));
    return this.#change(user ?? newAccount(`${named.external_id}`), changes, named.external_id);
  }

  putAudience(id: string, audience: Json): Json {
    if ("category" in audience) this.#listCategories.set(id, audience.category);
    return { id, filter: null, ...audience };
  }

  categoryOf(audience: string): string {
    return `${this.#listCategories.get(audience) ?? "marketing"}`;
  }

  subscribe(audience: string, { to, category, channel }: Json, subscribed: boolean): Json {
    checkDetails(asRecipient(to), "$.to");
    const addresses = addressesIn(asRecipient(to));
    channel ??= addresses.has("phone") && !addresses.has("email") ? "sms" : "email";
    const user = subscribed ? this.#storeSubscriber(to, channel) : this.#findRecipient(to);
    category ??= this.categoryOf(audience);
    return { user_id: user?.id ?? crypto.randomUUID(), audience, category, channel, subscribed, obstacle: null };
  }

  merge(name: string, from: string, { isDryRun = false } = {}): Json {
    const into = this.find(name) ?? newAccount(name);
    if (from === into.id || from === into.external_id) {
      throw new Refused({ code: "same_user", status: 422, detail: "A user cannot be merged with itself" });
    }
    const other = this.find(from) ?? newAccount(from);
    const lists = { discarded: [], audiences: [] };
    if (other === into) return { ...lists, user: into, merged_id: this.#ownIds.get(from) ?? from };
    const user = combineUsers(into, other);
    if (!isDryRun) {
      this.#store(other); // Its id and its addresses lead to the remaining user.
      this.#users.delete(other.id);
      this.#store(user);
    }
    return { ...lists, user, merged_id: other.id };
  }

  export(name: string): Json {
    return { user: this.find(name) ?? newAccount(name), exported_at: new Date().toISOString() };
  }

  /** Erase an account and the guests at some addresses. Returns the erased ids. */
  erase({ external_id, addresses, unsubscribe }: Json): string[] {
    const account = this.findOwn(external_id);
    const guests = this.#findGuests(((addresses ?? []) as string[]).map(normaliseAddress));
    if (account) {
      this.#checkErasure(account, external_id, { isDecided: Boolean(addresses || unsubscribe) });
      return this.#eraseUsers([account, ...guests]);
    }
    const name = `${external_id ?? ""}`.toLowerCase();
    const meant = [...this.#users.values()].filter((one) => idsOf(one).includes(name) || hasAddress(one, name));
    if (meant.some((one) => !guests.includes(one))) {
      const message = "This is the `id` or the address of a user. Put an address into `addresses`";
      throw invalidField("$.external_id", message, "not_an_external_id");
    }
    return this.#eraseUsers(guests);
  }

  delete(name: string, includePaired: string | null): void {
    const user = this.find(name);
    if (!user) return;
    this.#checkErasure(user, name, { isDecided: includePaired !== null });
    this.#eraseUsers([user, ...includePaired === "true" ? this.#findGuests(addressesIn(user).values()) : []]);
  }

  /** Store a subscriber. An address alone no longer names an account that has left it. */
  #storeSubscriber(to: unknown, channel: unknown): User | undefined {
    const named = asRecipient(to);
    const addresses = addressesIn(named);
    for (const address of named.external_id == null ? addresses.values() : []) {
      for (const one of this.#findOwners(address)) this.#addresses.get(one.id)?.set(address, hasAddress(one, address));
    }
    const before = this.#findRecipient(to);
    const user = this.storeRecipient(to);
    for (const [kind, address] of addresses) {
      if (before && user && CHANNELS[kind] === channel && !hasAddress(user, address)) {
        this.#store(before);
        const message = "The list's messages do not go to this address. Change it with `identify` first";
        throw invalidField(`$.to.${kind}`, message, "address_not_stored");
      }
    }
    return user;
  }

  #checkErasure(user: User, name: unknown, { isDecided }: { isDecided: boolean }): void {
    if (name !== user.id && name !== user.external_id) {
      const detail = `This user was merged into the user ${user.id}, so nothing was erased`;
      throw new Refused({ code: "merged_user", status: 409, detail });
    }
    if (user.external_id && !isDecided && this.#findGuests(this.#recallAddresses(user).keys()).length) {
      const detail = "Nothing was erased, because a guest has an address of this account. Name the confirmed " +
        "`addresses`, or `[]` to leave the guest. For `eraseUser`, give `include_paired`";
      throw new Refused({ code: "guest_at_address", status: 409, detail });
    }
  }

  #eraseUsers(users: User[]): string[] {
    for (const { id } of users) this.#users.delete(id);
    return users.flatMap(idsOf);
  }

  #findById(id = ""): User | undefined {
    return [...this.#users.values()].find((one) => idsOf(one).includes(id));
  }

  /** An address alone names the account that has confirmed it, and otherwise a guest. */
  #findRecipient(to: unknown): User | undefined {
    const named = asRecipient(to);
    if (named.external_id != null) return this.findOwn(named.external_id);
    const [address] = addressesIn(named).values();
    return address ? this.#findOwners(address)[0] ?? this.#findGuests([address])[0] : this.find(`${to}`);
  }

  #findOwners(address: string): User[] {
    return [...this.#users.values()].filter((one) => this.#recallAddresses(one).get(address));
  }

  #findGuests(addresses: Iterable<string>): User[] {
    const wanted = [...addresses];
    return [...this.#users.values()].filter((user) => !user.external_id && wanted.some((one) => hasAddress(user, one)));
  }

  #recallAddresses(user: User): Map<string, boolean> {
    return new Map(idsOf(user).reverse().flatMap((id) => [...this.#addresses.get(id) ?? []]));
  }

  #change(before: User, { confirmed, merge, ...given }: Json, name: unknown): User {
    const isMergedId = this.#ownIds.has(name) && name !== before.external_id;
    const changes = isMergedId ? changesFillingGaps(before, given) : given;
    let user = applyPatch({ attributes: {}, ...before }, changes) as User;
    if (!user.external_id) return this.#store(user);
    user.confirmed = {};
    for (const [kind, address] of addressesIn(user)) {
      const staysConfirmed = hasAddress(before, address) && before.confirmed?.[kind];
      user.confirmed[kind] = Boolean(staysConfirmed || (confirmed && kind in changes));
    }
    for (const guest of confirmed && merge !== false ? this.#findGuests(addressesIn(changes).values()) : []) {
      this.#users.delete(guest.id);
      const proved = KINDS.map((kind) => [kind, hasAddress(changes, `${guest[kind]}`)]);
      if (guest.id !== user.id) user = combineUsers(user, { ...guest, confirmed: Object.fromEntries(proved) });
    }
    return this.#store(user);
  }

  #store(user: User): User {
    this.#users.set(user.id, user);
    if (user.external_id) this.#ownIds.set(user.external_id, user.id);
    const known = this.#addresses.get(user.id) ?? new Map();
    for (const [kind, address] of addressesIn(user)) known.set(address, owns(user, kind));
    this.#addresses.set(user.id, known);
    return user;
  }
}

function newAccount(external_id: string): User {
  return { id: crypto.randomUUID(), external_id, confirmed: {} };
}

function idsOf(user: User): string[] {
  return [user.id, ...user.merged_ids ?? []];
}

function asRecipient(to: unknown): Json {
  if (typeof to !== "string") return Object(to);
  if (to.includes("@")) return { email: to };
  return to.startsWith("+") ? { phone: to } : {};
}

/** The addresses by their fields, as they are compared. */
function addressesIn(user: Json): Map<string, string> {
  return new Map(KINDS.filter((kind) => user[kind]).map((kind) => [kind, normaliseAddress(`${user[kind]}`)]));
}

function hasAddress(user: Json, address: string): boolean {
  return [...addressesIn(user).values()].includes(address);
}

function normaliseAddress(address: string): string {
  return address.replace(/^.*<|[>\s]/g, "").toLowerCase();
}

function checkDetails(named: Json, path: string): void {
  if (MISSING_IDS.includes(named.external_id)) {
    const message = "This is the text of a missing value. Send the id of the account, if there is one";
    throw invalidField(`${path}.external_id`, message);
  }
  if (named.confirmed && !addressesIn(named).size) {
    const message = "There is no address to confirm. Add the `email` or `phone`, or leave out `confirmed`";
    throw invalidField(`${path}.confirmed`, message);
  }
}

/** Whether the user has an address of this kind that is confirmed, or a guest's. */
function owns(user: User, kind: string): boolean {
  return Boolean(user[kind]) && user.confirmed?.[kind] !== false;
}

/** The changes that replace none of the user's details. */
function changesFillingGaps(user: User, changes: Json): Json {
  const gaps = Object.entries(changes).filter(([name, value]) => (user[name] ?? value) === value);
  return { ...Object.fromEntries(gaps), attributes: { ...Object(changes.attributes), ...Object(user.attributes) } };
}

/** The details of `user` win, except that a confirmed address replaces an unconfirmed one. */
function combineUsers(user: User, other: User): User {
  const merged = applyPatch(other, user) as User;
  for (const kind of KINDS) if (other.confirmed?.[kind] && !owns(user, kind)) merged[kind] = other[kind];
  const confirmed: Record<string, boolean> = {};
  for (const [kind, address] of addressesIn(merged)) {
    confirmed[kind] = [user, other].some((one) => owns(one, kind) && hasAddress(one, address));
  }
  return { ...merged, confirmed, merged_ids: [...user.merged_ids ?? [], ...other.merged_ids ?? [], other.id] };
}

/** An object after a JSON merge patch (RFC 7396). */
function applyPatch(stored: unknown, patch: Json): Json {
  const result = kindOf(stored) === "Object" ? { ...stored as Json } : {};
  for (const [name, value] of Object.entries(patch)) {
    if (value == null) delete result[name];
    else result[name] = kindOf(value) === "Object" ? applyPatch(result[name], value as Json) : value;
  }
  return result;
}
