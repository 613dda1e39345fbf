"""SQL for preferences, which are a column of the user."""

from collections.abc import Callable, Mapping, Sequence
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.decoding import convert
from tidings.contracts.digests import Frequency
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.users import Category, NewPreferences, OptOut, Preferences, sender_key
from tidings.kit.audit.store import record
from tidings.kit.http.entity_tags import require_tag, tag_of
from tidings.kit.postgres.database import Connection, Database
from tidings.users.categories.store import categories_by_id
from tidings.users.older_calls.pairs import paired_with
from tidings.users.opt_outs.rules import Choice, chosen
from tidings.users.opt_outs.store import OptOuts
from tidings.users.people.store import USER, Forget, erased_user, lock_user
from tidings.users.preferences.rules import faults_of, with_frequencies
from tidings.users.validation import refuse

_READ = "select preferences, erased_at from users where id = $1"
_SENDERS = "select id from senders union select $1"
_REPLACE = "update users set preferences = $2, updated_at = now() where id = $1"


class PreferencesStore:
    """Users' preferences. Each change locks the user, so that no change is lost.

    Opt-outs that recipients chose themselves are included, and callers cannot change those.
    """

    def __init__(self, database: Database, forget: Forget, opt_outs: OptOuts) -> None:
        self._database = database
        self._forget = forget
        self._opt_outs = opt_outs

    async def opt_outs_at(self, addresses: Sequence[str]) -> dict[str, list[OptOut]]:
        """The opt-outs that stay with these addresses."""
        return await self._opt_outs.at_addresses(self._database, addresses)

    async def of_address(self, address: str, preferences: Preferences) -> Preferences:
        """These preferences with the opt-outs of an address."""
        return chosen(preferences, await self._refused_at(address))

    async def refuse_at(
        self, address: str, refused: Sequence[Choice], *, erased_id: UUID, actor: str
    ) -> None:
        """Store opt-outs for the address of an erased user, which may get messages again."""
        held = await self._refused_at(address)
        async with self._database.transaction() as connection:
            await self._opt_outs.note(connection, erased_id, refused, address)
            if new := [_name(one) for one in refused if one not in held]:
                detail = {"fields": [], "refused": new}
                await record(connection, actor, "preferences.changed", str(erased_id), detail)

    async def _refused_at(self, address: str) -> list[Choice]:
        found = (await self.opt_outs_at([address])).get(address, ())
        return [Choice(channel=one.channel, category=one.category) for one in found]

    async def read(self, user_id: UUID) -> Preferences:
        """The preferences of a user.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
        """
        async with self._database.connection() as connection:
            row = USER.found(await connection.fetchrow(_READ, user_id), user_id)
            if row["erased_at"] is not None:
                raise erased_user(user_id)
            return chosen(_preferences(row), await self._opt_outs.read(connection, user_id))

    async def change(
        self,
        user_id: UUID,
        edit: Callable[[Preferences], NewPreferences],
        *,
        actor: str,
        if_match: str | None = None,
    ) -> Preferences:
        """Replace a user's preferences by the result of `edit`; returns the new ones.

        This is for changes by callers, so opt-outs that the recipient chose do not change.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
            PreconditionFailed: the preferences have changed since `if_match`.
            Unprocessable: names each invalid choice.
        """
        async with self._database.transaction() as connection:
            row = await lock_user(connection, user_id)
            refused = await self._opt_outs.read(connection, user_id)
            held = chosen(_preferences(row), refused)
            require_tag(if_match, tag_of(held))
            new = await _checked(connection, edit(held), held)
            stored = chosen(new, refused)
            await self._store(connection, user_id, _preferences(row), stored, actor=actor)
            return stored

    async def choose(
        self,
        user_id: UUID,
        choices_for: Callable[[Preferences], Sequence[Choice]],
        *,
        actor: str,
        edit: Callable[[Preferences], NewPreferences] | None = None,
        frequencies: Mapping[str, Frequency | None] | None = None,
        address: str | None = None,
        if_match: str | None = None,
    ) -> Preferences:
        """Turn switches as the recipient chose them; returns the new preferences.

        `edit` is for callers who change more than these. `address` got the message whose link the recipient
        followed. Raises the same errors as `change`.
        """
        async with self._database.transaction() as connection:
            row = await lock_user(connection, user_id)
            refused = await self._opt_outs.read(connection, user_id)
            held = chosen(_preferences(row), refused)
            require_tag(if_match, tag_of(held))
            choices = choices_for(held)
            # Recipients can only make valid choices. An opt-out is stored even if its category or sender is
            # deleted at the same time.
            new = await _checked(connection, edit(held), held) if edit else chosen(held, choices)
            new = with_frequencies(new, frequencies or {})
            await self._opt_outs.note(connection, user_id, choices, address)
            stored = chosen(new, await self._opt_outs.read(connection, user_id))
            # Without this field, the entry would look like one of the first release, which did not store it.
            detail = {"refused": [_name(one) for one in choices if not one.wanted and one not in refused]}
            await self._store(connection, user_id, _preferences(row), stored, actor=actor, detail=detail)
            return stored

    async def _store(
        self,
        connection: Connection,
        user_id: UUID,
        held: Preferences,
        new: Preferences,
        *,
        actor: str,
        detail: dict[str, list[str]] | None = None,
    ) -> None:
        stored = msgspec.to_builtins(new)
        before = msgspec.to_builtins(held)
        await connection.execute(_REPLACE, user_id, stored)
        changed = [name for name, value in stored.items() if value != before[name]]
        if changed or any((detail or {}).values()):
            noted = {"fields": changed, **(detail or {})}
            await record(connection, actor, "preferences.changed", str(user_id), noted)
        # Before the commit, so that a crash between the two leaves no outdated contact in the cache.
        await self._forget(connection, [user_id, *await paired_with(connection, user_id)])


async def _checked(connection: Connection, new: NewPreferences, held: Preferences) -> Preferences:
    known = await categories_by_id(connection) | await _senders(connection)
    refuse(faults_of(new, held=held, categories=known))
    return msgspec.convert(msgspec.to_builtins(new), Preferences)


async def _senders(connection: Connection) -> dict[str, Category]:
    """The senders as categories, which users can turn off in the same way."""
    rows = await connection.fetch(_SENDERS, DEFAULT_SENDER)
    return {(key := sender_key(row["id"])): Category(id=key, name=row["id"]) for row in rows}


def _preferences(row: asyncpg.Record) -> Preferences:
    return convert(row["preferences"], Preferences)


def _name(choice: Choice) -> str:
    return f"{choice.category}/{choice.channel}" if choice.category else choice.channel
