"""SQL for users. The service's database role can only access the schema `users`."""

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from hashlib import sha256
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
from msgspec.structs import asdict

from tidings.contracts.channels import SINGLE_FIELDS, SINGLE_KINDS
from tidings.contracts.decoding import convert
from tidings.contracts.push import normal_token
from tidings.contracts.topics import StoredMute
from tidings.contracts.users import NewUser, User, UserExport, UserPatch
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict, FieldFault, Gone, invalid_fields
from tidings.kit.http.resources import Resource
from tidings.kit.ids import new_id, now, uuid_of
from tidings.kit.postgres.database import DATABASE_TIMEOUT, Connection, Database
from tidings.users.addresses import (
    FIELD_COLUMNS,
    FIELDS,
    SUPPRESSIONS,
    confirmed_in,
    field_values,
    is_address,
)
from tidings.users.locks import lock_users
from tidings.users.merged_ids import MERGED_IDS, remaining_id
from tidings.users.older_calls.inherited import details_of, unmark_inherited, with_inherited
from tidings.users.older_calls.pairs import PAIRED, related_to
from tidings.users.older_calls.placeholders import settle_placeholders
from tidings.users.older_calls.takeovers import TAKEOVER_SECONDS, Takeovers
from tidings.users.opt_outs.rules import digests_of, opt_outs, with_opt_outs
from tidings.users.opt_outs.store import REFUSED, OptOuts
from tidings.users.people.destinations import DESTINATIONS_AS_JSON
from tidings.users.people.identities import attach_ids, find_ids, find_users, taken_ids
from tidings.users.people.rules import TOO_MANY_ATTRIBUTES, merged, outgrows_limit
from tidings.users.people.set_times import details_in, note_set_times
from tidings.users.people.topics import mutes_as_json, topics_of
from tidings.users.plans import by_key
from tidings.users.replies.store import replies_of

USER = Resource("user", code="unknown_user")

Forget = Callable[[Connection, Collection[UUID]], Awaitable[None]]

# `registered_at` is when a device was last seen, because its app registers again at every start.
DEVICE_AS_JSON = """
    json_build_object(
        'id', id, 'provider', provider, 'token', token, 'subscription', subscription, 'platform', platform,
        'locale', locale, 'time_zone', time_zone, 'created_at', created_at, 'last_seen', registered_at
    )
"""

_USER = f"""
    users.*, coalesce(
        (select json_agg({DEVICE_AS_JSON} order by id) from push_tokens where user_id = users.id), '[]'
    ) as tokens,
    {DESTINATIONS_AS_JSON} as destinations,
    {PAIRED} as paired_with,
    {MERGED_IDS} as merged,
    {REFUSED % "$2"} as refused
"""

_VALUES = ", ".join(f"${number}" for number, _ in enumerate(FIELDS, start=2))
_SET_FIELDS = f"({FIELD_COLUMNS}, updated_at) = ({_VALUES}, now())"

ADD_USER = f"insert into users (id, {FIELD_COLUMNS}) values ($1, {_VALUES})"

# A violated constraint would write the value, which may be an address, to PostgreSQL's log.
ADD_NEW_USER = f"{ADD_USER} on conflict (external_id) do nothing returning id"

PUT_USER = f"{ADD_USER} on conflict (external_id) do update set {_SET_FIELDS} returning id"
KNOWN_AS = "select coalesce(merged_into, id) from users where external_id = $1"
_NAMED = f"select coalesce((select coalesce(merged_into, id) from users where id = $2), ({KNOWN_AS}))"

SELECT_USER = f"select {_USER} from users where id = {remaining_id('$1')}"

_LOCK_KNOWN = "select * from users where external_id = $1 for no key update"

UPDATE_USER = f"update users set {_SET_FIELDS} where id = $1"

SELECT_PAGE = f"select {_USER} from users where {{}} order by created_at desc, id desc limit $1"

SELECT_REMOVED_DEVICES = """
    select id, provider, token, platform, reason, created_at, removed_at
    from removed_push_tokens where user_id = $1 order by removed_at, id
"""

SELECT_REMOVED_DESTINATIONS = "select * from removed_destinations where user_id = $1 order by removed_at, id"

SELECT_SUPPRESSIONS = f"""
    select * from {SUPPRESSIONS} where token_sha256 = any($1)
        or key = any(array(select key from destinations where user_id = $2))
        or {" or ".join(is_address(kind, f"${number}") for number, kind in enumerate(SINGLE_KINDS, start=3))}
    order by created_at, id
"""

SELECT_LISTS = """
    select audiences.id from audience_members join audiences on number = audience
    where user_id = $1 order by audiences.id
"""
_MUTES = f"select {mutes_as_json()} from users where id = $1"
_FORMER_ADDRESSES = "select coalesce(former_addresses, '{}') from users where id = $1"
_IS_ERASED = "select erased_at is not null from users where id = $1"


@dataclass(frozen=True, slots=True, kw_only=True)
class PageQuery:
    """The users on a page. Times are from (inclusive) and to (exclusive).

    `after`: the `created_at` and id of the last user on the previous page.
    """

    ids: tuple[UUID, ...] | None = None
    email: str | None = None
    phone: str | None = None
    locale: str | None = None
    external_id: str | None = None
    created_from: datetime | None = None
    created_to: datetime | None = None
    after: tuple[datetime, UUID] | None = None
    limit: int


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class UserStore:
    """Stores users.

    Code that changes a contact must call `forget` with the ids just before it commits. Then even a crash
    between the two leaves no outdated contact in a cache.
    """

    database: Database
    forget: Forget
    opt_outs: OptOuts
    takeovers: Takeovers

    async def add_user(self, new: NewUser, *, actor: str) -> User:
        """Store a user with these checked fields. A user who is taken over keeps the other fields.

        Raises:
            Conflict: another user has this external id.
        """
        user_id = new_id()
        async with self._storing(new) as (connection, taken_over):
            if taken_over is not None:
                given = {
                    name: value
                    for name, value in zip(FIELDS, field_values(new), strict=True)
                    if value is not None
                }
                return await self._change(connection, taken_over, given, actor=actor, also=["external_id"])
            if await connection.fetchval(ADD_NEW_USER, user_id, *field_values(new)) is None:
                raise _taken(new.external_id)
            await record(connection, actor, "user.created", str(user_id), {"fields": fields_given(new)})
            return await self._read(connection, user_id)

    async def put_user(self, new: NewUser, *, actor: str) -> tuple[User, bool]:
        """Store a user, or replace the fields of the user with this external id; returns whether it is new.

        Preferences, devices and details that were inherited from a guest stay.

        Raises:
            Unprocessable: the attributes would be too large.
        """
        proposed = new_id()
        async with self._storing(new) as (connection, taken_over):
            known = await connection.fetchrow(_LOCK_KNOWN, new.external_id)
            whole = new
            if known is not None:
                await self.opt_outs.take_over(connection, [known["id"]])
                whole = with_inherited(new, known)
                if outgrows_limit(new.attributes, whole.attributes):
                    raise invalid_fields([TOO_MANY_ATTRIBUTES])
                await unmark_inherited(connection, {known["id"]: details_of(new)})
            stored: UUID = await connection.fetchval(PUT_USER, proposed, *field_values(whole))
            if stored != proposed:
                await note_set_times(connection, {stored: dict.fromkeys(details_in(asdict(new)), now())})
                await self.opt_outs.spread(connection, [stored])
                await self.forget(connection, [stored])
            action = "user.created" if stored == proposed else "user.replaced"
            await record(connection, actor, action, str(stored), {"fields": fields_given(new)})
            return await self._read(connection, stored), stored in {proposed, taken_over}

    @asynccontextmanager
    async def _storing(self, new: NewUser) -> AsyncIterator[tuple[Connection, UUID | None]]:
        """A transaction that stores a user with unconfirmed addresses, and the user whom the id took over."""
        if not await self.takeovers.are_enabled(self.database):
            async with self.database.transaction() as connection:
                yield connection, None
            return
        limit = DATABASE_TIMEOUT
        if new.external_id and new.addresses:
            async with self.database.connection() as connection:
                await settle_placeholders(connection, [new])
                if any(name is None for _, name in (await find_ids(connection, [new])).values()):
                    limit = TAKEOVER_SECONDS  # the transaction may wait for the gateway
        async with self.database.transaction(limit=limit) as connection:
            attached = await attach_ids(connection, [new], prepare=self.takeovers.prepare)
            yield connection, next(iter(attached), None)

    async def named(self, name: str, *, only_external: bool = False) -> UUID:
        """The id of the user with this `id`, even if the user is erased, otherwise with this `external_id`.

        Raises:
            NotFound: there is no such user.
        """
        user_id = None if only_external else uuid_of(name)
        found: UUID | None = None if "\0" in name else await self.database.fetchval(_NAMED, name, user_id)
        return USER.found(found, name)

    async def user(self, user_id: UUID) -> User:
        """A user with preferences and devices. For an erased user, the remaining fields.

        Raises:
            NotFound: there is no such user.
        """
        async with self.database.connection() as connection:
            return await self._read(connection, user_id)

    async def read_user(self, connection: Connection, user_id: UUID) -> User:
        """The same, inside a transaction."""
        return await self._read(connection, user_id)

    async def id_of(self, name: str) -> UUID:
        """The id of the user with this `id` or `external_id`.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
        """
        async with by_key(self.database) as connection:
            found = (await find_users(connection, [name]))[name]
            if found is None and await connection.fetchval(_IS_ERASED, uuid_of(name)):
                raise erased_user(name)
        return USER.found(found, name)

    async def mutes(self, user_id: UUID) -> list[StoredMute]:
        """All mutes of a user, by topic."""
        async with by_key(self.database) as connection:
            return convert(await connection.fetchval(_MUTES, user_id) or [], list[StoredMute])

    async def page(self, query: PageQuery) -> list[User]:
        """A page of users, newest first, without erased ones."""
        wanted = {
            "id = any(${}::uuid[])": query.ids and [query.ids],
            "lower(email) = lower(${})": query.email,
            "phone = ${}": query.phone,
            "locale = ${}": query.locale,
            "external_id = ${}": query.external_id,
            "created_at >= ${}": query.created_from,
            "created_at < ${}": query.created_to,
            "(created_at, id) < (${}, ${})": query.after,
        }
        conditions = ["erased_at is null"]
        values: list[object] = [query.limit, self.opt_outs.keys]
        # Only the requested conditions: one statement for all combinations would have a good plan for none.
        for condition, value in wanted.items():
            if value is not None:
                operands = value if isinstance(value, tuple | list) else (value,)
                conditions.append(condition.format(*range(len(values) + 1, len(values) + 1 + len(operands))))
                values += operands
        rows = await self.database.fetch(SELECT_PAGE.format(" and ".join(conditions)), *values)
        return [_user(row) for row in rows]

    async def change_user(self, user_id: UUID, patch: UserPatch, *, actor: str) -> User:
        """Change the fields of a user that the patch contains, which were checked before.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
            Conflict: another user has this external id.
            Unprocessable: the attributes would be too large.
        """
        given = {name: getattr(patch, name) for name in FIELDS}
        given = {name: value for name, value in given.items() if value is not msgspec.UNSET}
        async with self.database.transaction() as connection:
            return await self._change(connection, user_id, given, actor=actor)

    async def _change(
        self,
        connection: Connection,
        user_id: UUID,
        given: dict[str, Any],
        *,
        actor: str,
        also: Sequence[str] = (),
    ) -> User:
        """Apply a patch. `also` names the fields that this transaction has changed before."""
        row = await lock_user(connection, user_id)
        times = dict.fromkeys(details_in(given), now())
        given["attributes"] = merged(row["attributes"], given.get("attributes", {}))
        if outgrows_limit(row["attributes"], given["attributes"]):
            raise invalid_fields([TOO_MANY_ATTRIBUTES])
        fields = NewUser(**{name: given.get(name, row[name]) for name in FIELDS})
        changed = [name for name in given if given[name] != row[name]]
        if "external_id" in changed and await taken_ids(connection, [fields.external_id]):
            raise _taken(fields.external_id)
        is_moving = any(name in changed for name in SINGLE_FIELDS)
        async with self.opt_outs.moving(connection, [user_id] if is_moving else []):
            await connection.execute(UPDATE_USER, user_id, *field_values(fields))
            await note_set_times(connection, {user_id: times})
            await unmark_inherited(connection, {user_id: times.keys()})
        if changed or also:
            await record(connection, actor, "user.changed", str(user_id), {"fields": [*also, *changed]})
        await self.forget(connection, [user_id])
        return await self._read(connection, user_id)

    async def export_user(self, user_id: UUID, *, with_replies: bool = True) -> UserExport:
        """All data about a user.

        Raises:
            NotFound: there is no such user.
        """
        async with self.database.transaction() as connection:
            user = await self._read(connection, user_id)
            removed = [dict(row) for row in await connection.fetch(SELECT_REMOVED_DEVICES, user_id)]
            tokens = [*(token.token for token in user.tokens), *(row["token"] for row in removed)]
            digests = [sha256(normal_token(token).encode()).digest() for token in tokens]
            addresses = [getattr(user, name) for name in SINGLE_FIELDS]
            suppressions = await connection.fetch(SELECT_SUPPRESSIONS, digests, user_id, *addresses)
            destinations = await connection.fetch(SELECT_REMOVED_DESTINATIONS, user_id)
            lists = await connection.fetch(SELECT_LISTS, user_id)
            topics = await topics_of(connection, user_id)
            mutes = await connection.fetchval(_MUTES, user_id)
            former_addresses = await connection.fetchval(_FORMER_ADDRESSES, user_id)
            related = await related_to(connection, user_id)
            replies = await replies_of(connection, user_id, user.phone) if with_replies else []
        found = {
            "user": user,
            "former_addresses": former_addresses,
            "related": related,
            "removed_tokens": removed,
            "removed_destinations": [dict(row) for row in destinations],
            "suppressions": [dict(row) for row in suppressions],
            "replies": replies,
            "audiences": [row["id"] for row in lists],
            "topics": topics,
            "mutes": mutes,
            "exported_at": now(),
        }
        return msgspec.convert(found, UserExport)

    async def _read(self, connection: Connection, user_id: UUID) -> User:
        return _user(USER.found(await connection.fetchrow(SELECT_USER, user_id, self.opt_outs.keys), user_id))


async def lock_user(connection: Connection, user_id: UUID) -> asyncpg.Record:
    """Lock a user's row until this transaction ends, and return it.

    For a merged user, it is the row of the remaining user, so continue with the `id` in the row.

    Raises:
        NotFound: there is no such user.
        Gone: the user is erased.
    """
    row = USER.found((await lock_users(connection, [user_id])).get(user_id), user_id)
    if row["erased_at"] is not None:
        raise erased_user(user_id)
    return row


def erased_user(user_id: object) -> Gone:
    """The error for a user who is erased and so can be neither reached nor changed."""
    return Gone(
        f"The user {user_id} was erased. You cannot send to them or store data about them", code="erased_user"
    )


def _user(row: asyncpg.Record) -> User:
    fields = dict(row)
    optional = {"confirmed": confirmed_in(fields), "merged_ids": row["merged"]}
    user = convert(fields | {name: value for name, value in optional.items() if value}, User)
    if not row["refused"]:
        return user
    return msgspec.structs.replace(
        user,
        preferences=with_opt_outs(user.preferences, row["refused"], user.tokens),
        opt_outs=opt_outs(row["refused"], digests_of(user.tokens)),
    )


def fields_given(new: NewUser) -> list[str]:
    """The names of the fields that have a value.

    The audit log must not contain values, because it outlives the user.
    """
    return [name for name in FIELDS if getattr(new, name)]


def _taken(external_id: str | None) -> Conflict:
    fault = FieldFault(field="$.external_id", message="Another user has this `external_id`")
    return Conflict(
        f"Another user already has the external id {external_id!r}", code="external_id_taken", errors=[fault]
    )
