"""Decides which addresses an account keeps, although an imported line with its id has others."""

import dataclasses
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import suggest
from tidings.users.addresses import confirmed_in
from tidings.users.imports.advice import advise, at_line
from tidings.users.imports.reading.rows import Row
from tidings.users.imports.storing.gaps import StoredUser, former_addresses_in, only_fills_gaps

_KEPT_CONFIRMED = (
    "The account {!r} keeps its confirmed {}, and does not take {}. {}. If the address is new and confirmed, "
    "write yes in the line's confirmed column, or {}"
)
_KEPT_AGAINST_LIST = (
    "The account {!r} keeps its {}, and does not take {}, because a mailing list may be outdated. {}. If the "
    "file has your accounts' current addresses, read a column as confirmed, or {}"
)
_REST_IS_STORED = "The rest of the line is stored"
_STAYS_OFF_LIST = (
    f"{_REST_IS_STORED}, but it does not add the account to a list: the person may have unsubscribed at that "
    "address. If they have not, put the account's address into the line"
)


class KeptAddressRule:
    """Keeps outdated lines of one import from redirecting an account's messages, such as password resets.

    Only a confirmed address replaces a confirmed one. If the file `is_mailing_list`, a line without
    `confirmed` replaces no address that the account had before the import. If the line's email address is
    left out, the account does not join the list, because a file of unsubscribes would only stop that address.
    """

    def __init__(self, *, is_mailing_list: bool) -> None:
        self._is_mailing_list = is_mailing_list
        # Both contain hashes of an id with a field, because a file can have 250,000 lines.
        self._confirmed: dict[int, int] = {}
        self._filled: set[int] = set()

    def apply(self, row: Row, stored: StoredUser | None) -> Row:
        """The next row, without the addresses that its account does not take.

        An earlier line's confirmed address comes before the stored one, because it replaces that one.
        """
        person = row.person
        if person is None or person.external_id is None or row.faults:
            return row
        left_out: dict[str, str] = {}
        for kind, one in person.addresses.items():
            field = hash((person.external_id, kind.name))
            address = hash(kind.key(one))
            if self._is_mailing_list and not (stored and stored["external_id"] and stored[kind.name]):
                self._filled.add(field)
            kept = stored[kind.name] if stored and self._keeps_stored(person, stored, kind.name) else one
            if person.confirmed:
                self._confirmed[field] = address
            elif self._confirmed.get(field, hash(kind.key(kept))) != address:
                left_out[kind.name] = one
        if not left_out:
            return row
        consent = row.consent
        if "email" in left_out and consent.suppressed:  # it is not about the address that stays
            others = (*consent.other_suppressed, (left_out["email"], consent.suppressed))
            consent = dataclasses.replace(consent, suppressed=None, other_suppressed=others)
        person = replace(person, **dict.fromkeys(left_out))
        joins = not ("email" in left_out and self._is_mailing_list)
        return dataclasses.replace(row, person=person, consent=consent, left_out=left_out, joins_list=joins)

    def warn(
        self, line: int, person: NewUser, stored: StoredUser, left_out: Mapping[str, str]
    ) -> Iterator[ImportFault]:
        """Warn of left-out addresses. Former ones, and those that lose to a line, have their own warnings."""
        former = former_addresses_in(person, stored)
        for name, one in left_out.items():
            if name not in former and hash((person.external_id, name)) not in self._confirmed:
                is_confirmed = confirmed_in(stored).get(name)
                text = _KEPT_CONFIRMED if is_confirmed else _KEPT_AGAINST_LIST
                remedy = suggest("confirmed", "true" if is_confirmed else "false")
                stays_off_list = name == "email" and self._is_mailing_list
                rest = _STAYS_OFF_LIST if stays_off_list else _REST_IS_STORED
                message = text.format(person.external_id, name, one, rest, remedy)
                yield at_line(line, advise(message, remedy, field=f"$.{name}"), Adjustment.KEPT_DETAILS)

    def _keeps_stored(self, person: NewUser, stored: StoredUser, name: str) -> bool:
        if only_fills_gaps(person, stored) or name in former_addresses_in(person, stored):
            return False  # the line cannot replace the address anyway
        if confirmed_in(stored).get(name):
            return True
        # Among the lines of one file, the last wins, even if an earlier batch has stored the first.
        is_from_this_file = hash((person.external_id, name)) in self._filled
        return self._is_mailing_list and not isinstance(person.confirmed, bool) and not is_from_this_file
