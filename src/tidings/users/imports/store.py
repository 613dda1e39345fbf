"""SQL for imports, with few statements for each batch."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.base import is_slug
from tidings.contracts.channels import ADDRESS_KINDS, SINGLE_FIELDS
from tidings.contracts.readings import Reading
from tidings.contracts.users import ImportFault, NewSuppression, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict, NotFound, Unavailable, invalid_field
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.session_limits import lock_timeout_sql
from tidings.kit.postgres.session_plans import BY_KEY
from tidings.users.addresses import (
    FIELD_COLUMNS,
    NAMING_TYPES,
    USER_TYPES,
    address_columns,
    field_values,
    given_rows,
    naming_columns,
)
from tidings.users.audiences.members import add_members, lock_list
from tidings.users.audiences.store import AUDIENCE
from tidings.users.imports.batches import Stored, note
from tidings.users.imports.consent import Consent
from tidings.users.imports.formats import Row
from tidings.users.imports.overlaps import ImportForecast, Overlaps, at_former_addresses, replaced_details
from tidings.users.older_calls.inherited import details_of, unmark_inherited
from tidings.users.older_calls.placeholders import end_placeholders, settle_placeholders
from tidings.users.opt_outs.store import OptOuts
from tidings.users.people.identities import LOCK, attach_ids, find_ids
from tidings.users.people.rules import TOO_MANY_ATTRIBUTES, outgrows_limit
from tidings.users.people.store import Forget
from tidings.users.recipients.rules import key_of, updated
from tidings.users.suppressions.store import SuppressionStore

BATCH_TIMEOUT = 10.0
"""Time limit of a batch. It is longer than for a page, because imports run longer anyway."""
LOCK_PAUSES = (0, 0.1, 0.3, 1, 1, 1, 1, 1, 1)
"""The seconds before each attempt to store a batch that needs a locked row."""

_NO_USER = UUID(int=0)
_GIVEN = given_rows(USER_TYPES | {"readings": "jsonb"})


def _first_set(first: str, second: str, names: Sequence[str]) -> str:
    """Assignments of the columns of the row `first`, or of the row `second` where they are null."""
    return ", ".join(f"{name} = coalesce({first}.{name}, {second}.{name})" for name in names)


# Fields that a line leaves out do not change, because imports often have only a few columns.
IMPORT_USERS = f"""
    insert into users as kept (id, {FIELD_COLUMNS}, readings)
    select id, {FIELD_COLUMNS}, readings from {_GIVEN}
    on conflict (external_id) do update set
        name = merged_name(excluded.name, excluded.attributes, kept.name, kept.attributes),
        {_first_set("excluded", "kept", (*SINGLE_FIELDS, "locale", "time_zone"))},
        attributes = kept.attributes || excluded.attributes,
        readings = kept.readings || excluded.readings,
        updated_at = now()
    returning id, external_id
"""

_CHANGES_ADDRESS = " or ".join(
    f"users.{name} is distinct from coalesce(given.{name}, users.{name})" for name in SINGLE_FIELDS
)
_MOVING = f"""
    select users.id from {given_rows(NAMING_TYPES)} join users on users.external_id = given.external_id
    where {_CHANGES_ADDRESS}
"""
_STORED = f"select id, attributes, {address_columns('users')} from users where id = any($1)"

# An email address is only set if the user has none, so that it keeps its upper and lower case.
_OTHER_FIELDS = [name for name in SINGLE_FIELDS if name != "email"]
_UPDATE_KNOWN = f"""
    update users set
        name = merged_name(given.name, given.attributes, users.name, users.attributes),
        email = coalesce(users.email, given.email),
        {_first_set("given", "users", (*_OTHER_FIELDS, "locale", "time_zone"))},
        attributes = users.attributes || given.attributes,
        readings = users.readings || given.readings,
        updated_at = now()
    from {_GIVEN} where users.id = given.id
"""


@dataclass(frozen=True, slots=True)
class _Imported:
    """A user, merged from the lines of a batch."""

    person: NewUser
    consent: Consent
    readings: Mapping[str, Reading | None]


class ImportStore:
    """Stores many users at the same time."""

    def __init__(
        self, database: Database, forget: Forget, opt_outs: OptOuts, suppressions: SuppressionStore
    ) -> None:
        self._database = database
        self._forget = forget
        self._opt_outs = opt_outs
        self._suppressions = suppressions

    async def check_audience(self, audience_id: str) -> None:
        """Check that an import can add users to an audience.

        Raises:
            Unprocessable: there is no such audience, or it has a filter.
        """
        try:
            if not is_slug(audience_id):
                raise AUDIENCE.missing(audience_id)
            async with self._database.transaction() as connection:
                await lock_list(connection, audience_id)
        except NotFound as error:
            raise invalid_field("$.audience", error.detail, code="unknown_audience") from error
        except Conflict as error:
            raise invalid_field("$.audience", error.detail, code="audience_has_filter") from error

    async def store(
        self, rows: Sequence[Row], import_id: UUID, *, overlaps: Overlaps, actor: str, audience: str | None
    ) -> Stored:
        """Create or update users, and add them to an `audience`: all of them, or none.

        The `external_id` identifies a user; without it, the address does. The batch has one entry in the
        audit log, because its changes remain even if the import fails later.

        Raises:
            NotFound: the audience has been deleted.
            Unavailable: a row stays locked.
        """
        people = [one.person for one in _one_each(rows).values() if one.person.addresses]
        async with self._database.connection() as connection:
            await settle_placeholders(connection, people)
        async with self._transaction() as connection:
            rows, notes = await _compared(connection, rows, overlaps)
            for pause in LOCK_PAUSES:
                await asyncio.sleep(pause)
                with suppress(asyncpg.LockNotAvailableError):
                    # The rollback releases the locks on addresses, which all new recipients need.
                    async with connection.transaction():
                        new = await self._store(connection, rows, import_id, actor=actor, audience=audience)
                        await connection.execute(lock_timeout_sql(0))  # triggers take a lock at the commit
                        return _stored(rows, new, notes)
        message = "Another transaction in PostgreSQL has locked data of these users. Import the file again"
        raise Unavailable(message, code="database_unavailable")

    async def dry_run(
        self, rows: Sequence[Row], _import_id: UUID, *, overlaps: Overlaps, forecast: ImportForecast
    ) -> Stored:
        """The result that `store` would have."""
        people = list(_one_each(rows).values())
        # This is the order in which they are stored.
        people.sort(key=lambda one: (one.person.external_id is None, one.person.email is None))
        async with self._transaction() as connection:
            rows, notes = await _compared(connection, rows, overlaps)
            found = await find_ids(connection, [one.person for one in people])
        created = sum(forecast.creates(one.person, found.get(place)) for place, one in enumerate(people))
        for one in _only_ids(_rejected(rows)).values():
            forecast.creates(one.person, None)
        return _stored(rows, created, notes)

    async def count_new_suppressions(self, entries: Sequence[NewSuppression], *, seen: set[str]) -> int:
        """The number of entries that would be new. `seen` collects those of earlier batches."""
        by_key = {
            " ".join(kind.key(getattr(one, kind.name) or "") for kind in ADDRESS_KINDS): one
            for one in entries
        }
        unseen = [one for key, one in by_key.items() if key not in seen]
        seen.update(by_key)
        async with self._transaction() as connection:
            await connection.execute("savepoint forecast")
            added = await self._suppressions.add_all(connection, unseen)
            await connection.execute("rollback to forecast")
        return sum(is_new for _, is_new in added)

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[Connection]:
        async with self._database.transaction(limit=BATCH_TIMEOUT) as connection:
            # A plan from the first batches of a new installation can read all users for each line.
            await connection.execute(f"{BY_KEY}; discard plans")
            yield connection

    async def _store(
        self, connection: Connection, rows: list[Row], import_id: UUID, *, actor: str, audience: str | None
    ) -> int:
        by_key = _one_each(rows)
        proposed = {new_id(): key for key in by_key}
        people = sorted((one.person for one in by_key.values()), key=lambda one: one.external_id or "")
        await attach_ids(connection, people, gives_way=True)
        ids = await self._with_external_id(connection, proposed, by_key)
        given = {one: details_of(by_key[key].person) for key, one in ids.items() if one not in proposed}
        await unmark_inherited(connection, given)
        ids |= await self._with_address(connection, proposed, by_key)
        known = set(ids.values()).difference(proposed)
        owners = await self._refuse_at_addresses(connection, _rejected(rows))
        opted_out = await self._keep_consent(
            connection, [*((ids[key], one) for key, one in by_key.items()), *owners]
        )
        detail: dict[str, object] = {"created": len(set(ids.values()) - known), "updated": len(known)}
        detail |= {"opted_out": opted_out} if opted_out else {}
        if audience is not None:
            # This comes after the locks on users, as in an erasure, so that the two cannot deadlock.
            await add_members(connection, audience, set(ids.values()))
            detail["audience"] = audience
        await record(connection, actor, "users.imported", str(import_id), detail)
        if known:
            await self._forget(connection, known)
        return sum(proposed.get(user_id) == key for key, user_id in ids.items())

    async def _with_external_id(
        self, connection: Connection, proposed: Mapping[UUID, str], by_key: Mapping[str, _Imported]
    ) -> dict[str, UUID]:
        # The same order everywhere, so that two imports of the same users cannot deadlock.
        own = sorted(
            (
                (by_key[key].person.external_id, key, user_id)
                for user_id, key in proposed.items()
                if by_key[key].person.external_id is not None
            )
        )
        if not own:
            return {}
        columns = _columns([by_key[key] for _, key, _ in own])
        naming = naming_columns([by_key[key].person for _, key, _ in own])
        moving = [row["id"] for row in await connection.fetch(_MOVING, *naming)]
        ids = [user_id for *_, user_id in own]
        async with self._opt_outs.moving(connection, moving):
            rows = await connection.fetch(IMPORT_USERS, ids, *columns)
        keys = {external_id: key for external_id, key, _ in own}
        return {keys[row["external_id"]]: row["id"] for row in rows}

    async def _with_address(
        self, connection: Connection, proposed: Mapping[UUID, str], by_key: Mapping[str, _Imported]
    ) -> dict[str, UUID]:
        """Store the users without an external id: first those with an address, then all others."""
        others = {key: one for key in proposed.values() if not (one := by_key[key]).person.external_id}
        ids: dict[str, UUID] = {}
        for has_email in (True, False):
            some = {key: one for key, one in others.items() if bool(one.person.email) is has_email}
            known = await self._update_known(connection, some)
            new = {key: user_id for user_id, key in proposed.items() if key in some and key not in known}
            if new:
                await connection.execute(
                    IMPORT_USERS, list(new.values()), *_columns([some[key] for key in new])
                )
            ids |= known | new
        return ids

    async def _update_known(self, connection: Connection, people: Mapping[str, _Imported]) -> dict[str, UUID]:
        """Update the users who are stored with an address of a line."""
        found = await find_ids(connection, [one.person for one in people.values()])
        owners = {user_id: list(people)[place] for place, (user_id, _) in reversed(found.items())}
        rows = {row["id"]: row for row in await connection.fetch(LOCK, list(owners))} if owners else {}
        if not rows:
            return {}
        known = {user_id: people[owners[user_id]] for user_id in rows}
        moving = [
            user_id
            for user_id, one in known.items()
            if (one.person.email and not rows[user_id]["email"])
            or any(getattr(one.person, name) not in {None, rows[user_id][name]} for name in _OTHER_FIELDS)
        ]
        async with self._opt_outs.moving(connection, moving):
            await connection.execute(_UPDATE_KNOWN, list(known), *_columns(list(known.values())))
        return {owners[user_id]: user_id for user_id in known}

    async def _refuse_at_addresses(
        self, connection: Connection, rejected: Sequence[_Imported]
    ) -> list[tuple[UUID | None, _Imported]]:
        """Store the opt-outs of rejected lines at their addresses; returns each line with its user, if any.

        Such a line gives no user an address, because messages would then go to it.
        """
        people = [one.person for one in rejected]
        found = await find_ids(connection, people)
        if new := _only_ids(one for place, one in enumerate(rejected) if place not in found):
            await self._with_external_id(connection, {new_id(): key for key in new}, new)
            found = await find_ids(connection, people)
        await end_placeholders(connection, [user_id for user_id, _ in found.values()])
        owners = [(found[place][0] if place in found else None, one) for place, one in enumerate(rejected)]
        for user_id, one in owners:
            for address in one.person.addresses.values() if one.consent.refused else ():
                await self._opt_outs.note(connection, user_id or _NO_USER, one.consent.refused, address)
        if found:
            await self._forget(connection, {user_id for user_id, _ in found.values()})
        return owners

    async def _keep_consent(
        self, connection: Connection, people: Sequence[tuple[UUID | None, _Imported]]
    ) -> int:
        """Store opt-outs as the users' own choice, and put invalid addresses on the suppression list."""
        refused = [(user_id, choice) for user_id, one in people if user_id for choice in one.consent.refused]
        if refused:
            await self._opt_outs.refuse(connection, refused)
        # These entries never expire: the other service may have stopped sending to the address years ago.
        suppressed = [
            NewSuppression(email=one.person.email, reason=reason, source="import")
            for _, one in people
            if (reason := one.consent.suppressed) and one.person.email
        ]
        if suppressed:
            await self._suppressions.add_all(connection, suppressed)
        return len({user_id for user_id, _ in refused})


async def _compared(
    connection: Connection, rows: Sequence[Row], overlaps: Overlaps
) -> tuple[list[Row], list[ImportFault]]:
    """Compare rows with stored users: the rows, less attributes beyond the limit, and the warnings."""
    people = {row.line: row.person for row in rows if row.person and not row.faults}
    lines = list(people)
    found = await find_ids(connection, list(people.values()))
    ids = {lines[place]: user_id for place, (user_id, _) in found.items()}
    users = {row["id"]: dict(row) for row in await connection.fetch(_STORED, ids.values())} if ids else {}
    stored = {line: users[user_id] for line, user_id in ids.items() if user_id in users}
    notes = [one for line, person in people.items() for one in overlaps.notes(line, person, stored.get(line))]
    notes += await at_former_addresses(connection, rows, ids)
    notes += await replaced_details(connection, people, ids)
    fitted = {row.line: row for row in rows}
    for line, user in stored.items():
        if outgrows_limit(user["attributes"], changed := user["attributes"] | people[line].attributes):
            person = msgspec.structs.replace(people[line], attributes={})
            fitted[line] = replace(fitted[line], person=person, readings={})
            message = f"The line is accepted without its attributes. {TOO_MANY_ATTRIBUTES.message}"
            notes.append(note(Adjustment.DROPPED_CELLS, line, message, TOO_MANY_ATTRIBUTES.field))
        else:
            user["attributes"] = changed
    return list(fitted.values()), notes


def _stored(rows: Sequence[Row], created: int, notes: Sequence[ImportFault]) -> Stored:
    """If a user is in the batch twice, the second line counts as an update."""
    return Stored(created, sum(not row.faults for row in rows) - created, notes)


def _rejected(rows: Sequence[Row]) -> list[_Imported]:
    return [_Imported(row.person, row.consent, {}) for row in rows if row.person and row.faults]


def _only_ids(rejected: Iterable[_Imported]) -> dict[str, _Imported]:
    """Users with nothing but an id. They keep the opt-outs of lines that have no email address."""
    return {
        name: _Imported(NewUser(external_id=name), one.consent, {})
        for one in rejected
        if (name := one.person.external_id) and not one.person.email
    }


def _one_each(rows: Iterable[Row]) -> dict[str, _Imported]:
    """Merge the valid rows of each user in a batch. Later lines replace earlier ones."""
    known: dict[str, _Imported] = {}
    for row in rows:
        if row.person is None or row.faults:
            continue
        key = " ".join(key_of(row.person) or ("line", str(row.line)))
        person = row.person
        consent = row.consent
        readings = row.readings
        if earlier := known.get(key):
            person = updated(earlier.person, person)
            consent = earlier.consent | consent
            readings = {**earlier.readings, **readings}
        known[key] = _Imported(person, consent, readings)
    return known


def _columns(people: Sequence[_Imported]) -> list[list[object]]:
    rows = [(*field_values(one.person), one.readings) for one in people]
    return [list(column) for column in zip(*rows, strict=True)]
