"""Notices lines that mean the same user as an earlier line, or that replace a stored address."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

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
