"""SQL for categories."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import asyncpg
import msgspec

from tidings.contracts.broadcasts import USUAL_CATEGORY
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender
from tidings.contracts.users import Category, NewCategory
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict, Forbidden, invalid_field
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.parameters import NamedStatement
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal
from tidings.users.categories.rules import apply_request
from tidings.users.opt_outs.store import extend_opt_outs

BUILT_IN = frozenset({"transactional", "security"})
"""Always required, because services must be able to send such notifications."""
MAX_CATEGORIES = 200
"""A limit, because every look-up of contacts returns all categories, without their translations."""
PUT_SECONDS = 60.0
"""A new category can need an opt-out for each of many recipients."""
MAX_NAMED_AUDIENCES = 10

_OWN_COLUMNS = frozenset({Channel.EMAIL, Channel.PUSH})
"""The defaults for other channels are together in the column `channels`."""
_COLUMNS = ("id", "name", "description", "required", "translations", "sender", "digest", *_OWN_COLUMNS)
# The order lets a transaction that only allows index scans read the categories too.
_READ_ALL = """
    select id, name, description, required, email, push, channels, sender, digest from categories order by id
"""
_READ_TRANSLATED = "select * from categories"
_READ = "select * from categories where id = $1"
_PAGE = "select * from categories where $1::text is null or id > $1 order by id limit $2"
# Readers can continue. A second writer waits, so that it counts what the first one commits.
_ONE_WRITER = "lock table categories in share row exclusive mode"
_COUNT = "select count(*) from categories"
_PUT = NamedStatement("""
    insert into categories (
        id, name, description, required, email, push, channels, translations, sender, digest
    )
    values ($id, $name, $description, $required, $email, $push, $channels, $translations, $sender, $digest)
    on conflict (id) do update set
        name = excluded.name, description = excluded.description, required = excluded.required,
        email = excluded.email, push = excluded.push, channels = excluded.channels,
        translations = excluded.translations, sender = excluded.sender, digest = excluded.digest
""")
_SENDER_EXISTS = "select exists (select from senders where id = $1)"
_HOLD_AUDIENCES = "lock table audiences in share mode"
_AUDIENCES_WITH = "select id, name from audiences where category = $1 order by id"
_REMOVE = "delete from categories where id = $1"


class CategoryStore(SqlStore):
    """The kinds of notification that users can turn on and off."""

    def __init__(self, database: Database, forget_contacts: Callable[[Connection], Awaitable[None]]) -> None:
        super().__init__(database)
        self._forget_contacts = forget_contacts

    async def all(self) -> dict[str, Category]:
        """All categories by id, without translations; there are at most 200."""
        async with self._database.connection() as connection:
            return await categories_by_id(connection)

    async def translated(self) -> list[Category]:
        """All categories with their translations."""
        return [_to_category(row) for row in await self._database.fetch(_READ_TRANSLATED)]

    async def page(self, *, after: str | None, limit: int) -> list[Category]:
        """Categories by id, from the one that follows `after`."""
        return [_to_category(row) for row in await self._database.fetch(_PAGE, after, limit)]

    async def find(self, category_id: str) -> Category | None:
        """One category."""
        row = await self._database.fetchrow(_READ, category_id)
        return None if row is None else _to_category(row)

    async def put(self, category_id: str, new: NewCategory, caller: Principal) -> tuple[Category, bool]:
        """Add or change a category; returns whether it is new.

        Raises:
            Conflict: a built-in category would no longer be required, or there are 200 already.
            Forbidden: `sender_not_allowed`.
            Unprocessable: `unknown_sender`, or invalid fields.
        """
        if category_id in BUILT_IN and new.required is False:
            raise _built_in(category_id)
        async with self._database.transaction(timeout=PUT_SECONDS) as connection:
            await connection.execute(_ONE_WRITER)  # so no sender that is named here can be deleted meanwhile
            return await self._put_locked(connection, category_id, new, caller)

    async def add_missing(
        self, connection: Connection, category_id: str, new: NewCategory, caller: Principal
    ) -> Category:
        """Add a category in the caller's transaction, unless it exists. Raises the errors of `put`."""
        await connection.execute(_ONE_WRITER)
        if stored := await _read_category(connection, category_id):
            return stored
        category, _ = await self._put_locked(connection, category_id, new, caller)
        return category

    async def rename(
        self, connection: Connection, category_id: str, caller: Principal, *, old_name: str, new_name: str
    ) -> None:
        """Rename a category in the caller's transaction, if it has the old name and the caller may."""
        await connection.execute(_ONE_WRITER)
        stored = await _read_category(connection, category_id)
        if stored and stored.name == old_name:
            with suppress(Forbidden):
                await self._put_locked(connection, category_id, NewCategory(name=new_name), caller)

    async def _put_locked(
        self, connection: Connection, category_id: str, new: NewCategory, caller: Principal
    ) -> tuple[Category, bool]:
        stored = await _read_category(connection, category_id)
        category = apply_request(category_id, stored, new)
        _check_caller(caller, stored, category)
        await _check_sender(connection, category.sender)
        if stored is None and await connection.fetchval(_COUNT) >= MAX_CATEGORIES:
            raise Conflict(
                f"There are {MAX_CATEGORIES} categories, which is the limit. Delete one first",
                code="too_many_categories",
            )
        fields = msgspec.to_builtins(category)
        others = {channel: fields[channel] for channel in Channel if channel not in _OWN_COLUMNS}
        await connection.execute(*_PUT.bind(**{name: fields[name] for name in _COLUMNS}, channels=others))
        del fields["id"]
        action = "category.replaced" if stored else "category.created"
        await record(connection, caller.owner, action, category_id, fields)
        was_optional = stored is not None and not stored.required
        if not (was_optional or category.required) and await extend_opt_outs(connection, category):
            # The digest of an address does not lead back to its users.
            await self._forget_contacts(connection)
        return category, stored is None

    async def remove(self, category_id: str, caller: Principal) -> None:
        """Delete a category, if it exists. The choices that users made for it are kept.

        Raises:
            Conflict: `built_in_category`, or `category_in_use` by audiences, which the error names.
            Forbidden: `sender_not_allowed`.
        """
        if category_id in BUILT_IN:
            raise _built_in(category_id)
        async with self._database.transaction() as connection:
            await connection.execute(_HOLD_AUDIENCES)  # first, as in a change of an audience
            await connection.execute(_ONE_WRITER)
            stored = await _read_category(connection, category_id)
            if stored is None:
                return
            _check_caller(caller, stored, None)
            _check_unused(category_id, await connection.fetch(_AUDIENCES_WITH, category_id))
            await connection.execute(_REMOVE, category_id)
            await record(connection, caller.owner, "category.deleted", category_id)


async def categories_by_id(connection: Connection) -> dict[str, Category]:
    """All categories without translations, as the transaction of `connection` sees them."""
    return {row["id"]: _to_category(row) for row in await connection.fetch(_READ_ALL)}


async def _read_category(connection: Connection, category_id: str) -> Category | None:
    row = await connection.fetchrow(_READ, category_id)
    return None if row is None else _to_category(row)


def _check_caller(caller: Principal, stored: Category | None, new: Category | None) -> None:
    """An API key that is limited to senders changes only their categories. Without `new`, it deletes one."""
    if not caller.senders:
        return
    if stored and stored.sender is None and stored != new:
        message = f"All senders share the category {stored.id}, so a limited API key cannot change it"
        raise Forbidden(message, code="sender_not_allowed")
    for sender in (one.sender for one in (stored, new) if one and one.sender):
        if refusal := choose_sender(sender, None, caller.senders).refusal:
            raise Forbidden(refusal, code="sender_not_allowed")


def _check_unused(category_id: str, audiences: Sequence[asyncpg.Record]) -> None:
    """Reject the deletion of a category that new broadcasts would need."""
    names = ", ".join(f"{one['name']} ({one['id']})" for one in audiences[:MAX_NAMED_AUDIENCES])
    if len(audiences) > MAX_NAMED_AUDIENCES:
        names += f", and {len(audiences) - MAX_NAMED_AUDIENCES} more"
    if category_id == USUAL_CATEGORY:
        also = f", and for these audiences: {names}" if names else ""
        message = (
            f"The category {category_id} is built in. It is the default for broadcasts{also}. "
            "You can rename it, but not delete it"
        )
        raise Conflict(message, code="built_in_category")
    if names:
        message = (
            f"These audiences have the category {category_id}: {names}. "
            "First delete them, or give them another category"
        )
        raise Conflict(message, code="category_in_use")


async def _check_sender(connection: Connection, sender: str | None) -> None:
    if sender in {None, DEFAULT_SENDER} or await connection.fetchval(_SENDER_EXISTS, sender):
        return
    message = f"There is no sender {sender}. Add it with PUT /v1/senders/{sender}"
    raise invalid_field("$.sender", message, code="unknown_sender")


def _to_category(row: asyncpg.Record) -> Category:
    return msgspec.convert({**row, **row["channels"]}, Category)


def _built_in(category_id: str) -> Conflict:
    message = f"The category {category_id} is built in: it stays, and stays required"
    return Conflict(message, code="built_in_category")
