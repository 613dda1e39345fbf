"""Rejects valid lines that would bring back an erased person, or make one user of two people."""

from collections.abc import Iterable, Sequence
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.users import NewUser
from tidings.contracts.users.imports import ImportProblem
from tidings.kit.errors import FieldFault
from tidings.kit.postgres.database import Connection
from tidings.users.imports.advice import advise
from tidings.users.imports.reading.rows import Row, at_fault, kept_note
from tidings.users.imports.storing.gaps import StoredUser, find_stored_users

_MEMBERS = """
    select user_id from audience_members join audiences on number = audience
    where audiences.id = $1 and user_id = any($2)
"""
_ERASED = (
    "A user with this {} was erased, and the file may be older than that. Remove the line. If the person "
    "has come back, add the user without an import"
)
_RETURNED = (
    "A user with this {} was erased and has come back, but the file may be older than that. Remove the "
    "line. If the person has subscribed again, add the user to the list without an import"
)
_SECOND_ADDRESS = (
    "Line {} has the same id with another {}. If they are two people, give each their own id. "
    "Otherwise keep only the line with the current {}"
)


class RejectionRule:
    """Decides about the lines of one import. It keeps hashes, because a file can have 250,000 lines."""

    def __init__(self) -> None:
        self._first: dict[int, tuple[int, int]] = {}
        """The first line and its address, for each id and kind of address."""

    async def reject(
        self, connection: Connection, rows: Sequence[Row], erased: set[str], audience: str | None
    ) -> dict[int, Row]:
        """The rejected rows of the next batch, by line. `erased` has the addresses of erased users."""
        valid = [(row, row.person) for row in rows if row.person and not row.faults]
        rejected = await _reject_erased_people(connection, valid, erased, audience)
        for row, person in valid:
            if row.line not in rejected and (fault := self._check_addresses(row.line, person)):
                # The id may be another person's.
                rejected[row.line] = _reject_row(row, person, fault, keeps_id=False)
        return rejected

    def _check_addresses(self, line: int, person: NewUser) -> FieldFault | None:
        """The error of a line whose id had another address in an earlier line."""
        if person.external_id is None:
            return None
        given = {}
        for kind, one in person.addresses.items():
            field = hash((person.external_id, kind.name))
            address = hash(kind.key(one))
            given[field] = self._first.get(field, (line, address))
            earlier_line, earlier_address = given[field]
            if earlier_address != address:
                message = _SECOND_ADDRESS.format(earlier_line, kind.noun, kind.noun)
                return advise(message, code=ImportProblem.SECOND_ADDRESS, field=f"$.{kind.name}")
        self._first |= given
        return None


def list_addresses(rows: Iterable[Row]) -> list[str]:
    """The addresses in valid rows."""
    return [one for row in rows if row.person and not row.faults for one in row.person.addresses.values()]


async def _reject_erased_people(
    connection: Connection, valid: Sequence[tuple[Row, NewUser]], erased: set[str], audience: str | None
) -> dict[int, Row]:
    """The rows that would undo an erasure, by line."""
    doubted = [(row, person) for row, person in valid if not erased.isdisjoint(person.addresses.values())]
    stored = await find_stored_users(connection, {row.line: person for row, person in doubted})
    outside = await _find_non_members(connection, {user["id"] for user in stored.values()}, audience)
    rejected = {}
    for row, person in doubted:
        user = stored.get(row.line)
        if fault := _describe_erasure(person, user, erased, joins=bool(user and user["id"] in outside)):
            # An unknown id would be stored again with its opt-outs.
            rejected[row.line] = _reject_row(row, person, fault, keeps_id=user is not None)
    return rejected


async def _find_non_members(connection: Connection, user_ids: set[UUID], audience: str | None) -> set[UUID]:
    """The users whom the import would add to its list."""
    if not (audience and user_ids):
        return set()
    return user_ids.difference(row["user_id"] for row in await connection.fetch(_MEMBERS, audience, user_ids))


def _describe_erasure(
    person: NewUser, stored: StoredUser | None, erased: set[str], *, joins: bool
) -> FieldFault | None:
    """The error of a line that stores an erased address again, or adds its present user to a list by it."""
    for kind, one in person.addresses.items():
        if one not in erased:
            continue
        if stored is None or kind.key(stored[kind.name] or "") != kind.key(one):
            text = _ERASED
        elif joins and person.external_id is None:
            text = _RETURNED
        else:
            continue
        return advise(text.format(kind.noun), code=ImportProblem.ERASED_ADDRESS, field=f"$.{kind.name}")
    return None


def _reject_row(row: Row, person: NewUser, fault: FieldFault, *, keeps_id: bool) -> Row:
    """The row with its error. Its opt-outs stay at its addresses, and with its id if it `keeps_id`."""
    consent = row.consent
    if not (consent.refused or (consent.suppressed and person.email)):
        return at_fault(row.line, [fault])
    owner = {kind.name: one for kind, one in person.addresses.items()}
    if keeps_id and person.external_id:
        owner["external_id"] = person.external_id
    return Row(row.line, replace(NewUser(), **owner), [fault], [kept_note(row.line, owner)], consent)
