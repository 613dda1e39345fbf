"""Notices lines that mean the same user as an earlier line, or that replace a stored address.

For a dry run, this also counts the users that an import would create.
"""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.users.imports.batches import note
from tidings.users.recipients.rules import key_of


class _Earlier(NamedTuple):
    """A line, with the hash of its first address."""

    line: int
    has_id: bool
    address: int | None


class Overlaps:
    """Remembers the lines of one import. It keeps hashes, because a file can have 250,000 lines."""

    def __init__(self) -> None:
        self._earlier: dict[int, _Earlier] = {}

    def notes(self, line: int, person: NewUser, stored: Mapping[str, Any] | None) -> Iterator[ImportFault]:
        """The warnings for the next line. `stored` has the addresses of the user that it finds."""
        key = key_of(person)
        if key is None:
            return
        addresses = [hash((kind.name, kind.key(one))) for kind, one in person.addresses.items()]
        address = next(iter(addresses), None)
        earlier = self._earlier.get(hash(key))
        if earlier is None and address and (same := self._earlier.get(address)) and not same.has_id:
            earlier = same
        has_id = person.external_id is not None or bool(earlier and earlier.has_id)
        this = _Earlier(line, has_id, address or (earlier.address if earlier else None))
        self._earlier |= dict.fromkeys([hash(key), *addresses], this)
        if earlier:
            yield _merged(earlier, this, f"$.{key[0]}")
            return
        for kind, new in person.addresses.items():
            if stored and stored[kind.name] and kind.key(stored[kind.name]) != kind.key(new):
                message = f"{new} replaces the stored {kind.noun} of this user. Their opt-outs apply to both"
                yield note(Adjustment.CHANGED_ADDRESSES, line, message, f"$.{kind.name}")


def _merged(earlier: _Earlier, this: _Earlier, path: str) -> ImportFault:
    if path == "$.external_id" and earlier.address and earlier.address != this.address:
        message = (
            f"Line {earlier.line} has the same external_id with another address. Both lines become one user, "
            "with the later address and the opt-outs of both. If they are two people, give each their own id"
        )
        return note(Adjustment.CONFLICTING_LINES, this.line, message, path)
    message = (
        f"Line {earlier.line} means the same user. The later values replace the earlier ones, and the "
        "opt-outs of both lines apply"
    )
    return note(Adjustment.MERGED_LINES, this.line, message, path)


class ImportForecast:
    """Remembers the lines of a dry run, because later lines can mean the same users.

    Writing and rolling back would leave a large table that PostgreSQL plans for as if it were empty.
    """

    def __init__(self) -> None:
        self._external_ids: set[str] = set()
        self._addresses: set[str] = set()
        self._named: set[UUID] = set()
        self._nameless: dict[str, NewUser] = {}

    def creates(self, person: NewUser, stored: tuple[UUID, str | None] | None) -> bool:
        """Whether a line adds a user. `stored` is the id and the external id of the user that it finds."""
        addresses = [one.lower() for one in person.addresses.values()]
        if person.external_id is not None:
            known = person.external_id in self._external_ids or self._names(addresses, person, stored)
            self._external_ids.add(person.external_id)
        else:
            known = bool(stored) or not self._addresses.isdisjoint(addresses[:1])
            known = known or self._takes(addresses, person)
            if not known:
                self._nameless |= dict.fromkeys(addresses, replace(person, attributes={}))
        self._addresses.update(addresses)
        return not known

    def _names(self, addresses: list[str], person: NewUser, stored: tuple[UUID, str | None] | None) -> bool:
        """Whether a line with an external id means a known user. A user gets only one such id."""
        if stored is None or (stored[1] is None and stored[0] in self._named):
            return self._takes(addresses, person)
        self._named.add(stored[0])
        return True

    def _takes(self, addresses: list[str], person: NewUser) -> bool:
        """Whether a line completes the user of an earlier line that had no external id."""
        for address in addresses:
            earlier = self._nameless.get(address)
            if earlier and not (earlier.email and person.email and address != person.email.lower()):
                for one in earlier.addresses.values():
                    self._nameless.pop(one.lower(), None)
                return True
        return False
