// The users of the test double. It stores accounts, but no guests, members or opt-outs.
import { Refused } from "./errors.js";
import { type Json, kindOf } from "./values.js";

type User = Json & { id: string; external_id: string; merged_ids?: string[] };

/** Accounts in memory. Methods that return the API's response accept users that are not stored. */
export class FakeUsers {
  readonly #users = new Map<string, User>();
  /** The external ids of merged users, each with the user's former `id`. */
  readonly #mergedIds = new Map<unknown, string>();
  readonly #listCategories = new Map<string, unknown>();

  findOwn(externalId: unknown): User | undefined {
    const mergedId = this.#mergedIds.get(externalId);
    return [...this.#users.values()].find((one) => one.external_id === externalId) ?? this.#findById(mergedId);
  }

  find(name: string): User | undefined {
    return this.#findById(name) ?? this.findOwn(name);
  }

  put(externalId: string, details: Json): User {
    const before = this.findOwn(externalId) ?? newUser(externalId);
    if (this.#isMergedId(externalId, before)) return this.#change(before, details, externalId);
    const { id, external_id, merged_ids } = before;
    const user = { ...details, id, external_id, confirmed: confirmedAfter(before, details) };
    return this.#store({ ...user, ...(merged_ids && { merged_ids }) });
  }

  patch(name: string, changes: Json): User {
    return this.#change(this.find(name) ?? newUser(name), changes, name);
  }

  identify({ external_id, merge: _, ...changes }: Json): User {
    const user = this.findOwn(external_id) ?? newUser(`${external_id}`);
    return this.#change({ confirmed: {}, ...user }, changes, external_id);
  }

  putAudience(id: string, audience: Json): Json {
    if ("category" in audience) this.#listCategories.set(id, audience.category);
    return { id, filter: null, ...audience };
  }

  categoryOf(audience: string): string {
    return `${this.#listCategories.get(audience) ?? "marketing"}`;
  }

  subscribe(audience: string, { to, category, channel }: Json, subscribed: boolean): Json {
    const name = `${Object(to).external_id ?? Object(to).email ?? Object(to).phone ?? to}`;
    return {
      user_id: this.find(name)?.id ?? crypto.randomUUID(),
      audience,
      category: category ?? this.categoryOf(audience),
      channel: channel ?? (name.startsWith("+") ? "sms" : "email"),
      subscribed,
      obstacle: null,
    };
  }

  merge(name: string, from: string, { isDryRun = false } = {}): Json {
    const into = this.find(name) ?? newUser(name);
    if (from === into.id || from === into.external_id) {
      throw new Refused({ code: "same_user", status: 422, detail: "A user cannot be merged with itself" });
    }
    const other = this.find(from) ?? newUser(from);
    const lists = { discarded: [], audiences: [] };
    if (other === into) return { ...lists, user: into, merged_id: this.#mergedIds.get(from) ?? from };
    const user: User = {
      ...applyPatch(other, applyPatch({}, into)) as User,
      merged_ids: [...into.merged_ids ?? [], ...other.merged_ids ?? [], other.id],
    };
    for (const kind of ["email", "phone"]) {
      if (Object(into.confirmed)[kind] === false && Object(other.confirmed)[kind]) {
        Object.assign(user, { [kind]: other[kind], confirmed: { ...Object(user.confirmed), [kind]: true } });
      }
    }
    if (!isDryRun) {
      this.#users.delete(other.id);
      this.#mergedIds.set(other.external_id, other.id);
      this.#store(user);
    }
    return { ...lists, user, merged_id: other.id };
  }

  export(name: string): Json {
    return { user: this.find(name) ?? newUser(name), exported_at: new Date().toISOString() };
  }

  /** Erase the user who was found by `name`. Returns the erased ids. */
  erase(user: User | undefined, name: unknown): string[] {
    if (!user) return [];
    if (name !== user.id && name !== user.external_id) {
      const detail = `This user was merged into the user ${user.id}, so nothing was erased`;
      throw new Refused({ code: "merged_user", status: 409, detail });
    }
    this.#users.delete(user.id);
    return [user.id, ...user.merged_ids ?? []];
  }

  #findById(id = ""): User | undefined {
    return this.#users.get(id) ?? [...this.#users.values()].find((one) => one.merged_ids?.includes(id));
  }

  #isMergedId(name: unknown, user: User): boolean {
    return this.#mergedIds.has(name) && name !== user.external_id;
  }

  #change(user: User, given: Json, name: unknown): User {
    const changes = this.#isMergedId(name, user) ? changesFillingGaps(user, given) : given;
    const attributes = applyPatch(user.attributes, Object(changes.attributes));
    return this.#store({ ...user, ...changes, attributes, confirmed: confirmedAfter(user, changes) });
  }

  #store(user: User): User {
    this.#users.set(user.id, user);
    return user;
  }
}

/** The changes that replace none of the user's details. */
function changesFillingGaps(user: User, changes: Json): Json {
  const gaps = Object.entries(changes).filter(([name, value]) => (user[name] ?? value) === value);
  const attributes = { ...Object(changes.attributes), ...Object(user.attributes) };
  return { ...Object.fromEntries(gaps), attributes, confirmed: changes.confirmed };
}

function newUser(external_id: string): User {
  return { id: crypto.randomUUID(), external_id };
}

/** The field `confirmed` of a user after a change. An unchanged address stays confirmed. */
function confirmedAfter(user: User, changes: Json): Json | undefined {
  if ((user.confirmed ?? changes.confirmed) == null) return undefined;
  const confirmed = { ...user.confirmed as Json };
  for (const kind of ["email", "phone"].filter((one) => one in changes)) {
    const staysConfirmed = changes[kind] === user[kind] && confirmed[kind];
    confirmed[kind] = changes[kind] ? Boolean(changes.confirmed || staysConfirmed) : undefined;
  }
  return confirmed;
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
