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


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class KeptAddressRule:
    """Keeps outdated lines from redirecting an account's messages, such as password resets.

    Only a confirmed address replaces a confirmed one. If the file `is_mailing_list`, a line without
    `confirmed` replaces no address. If the line's email address is left out, the account does not join the
    list, because a file of unsubscribes would only stop that address.
    """

    is_mailing_list: bool

    def apply(self, row: Row, stored: StoredUser | None) -> Row:
        """The row without the addresses that its account does not take. It can be applied again."""
        person = row.person
        if person is None or person.external_id is None or stored is None or only_fills_gaps(person, stored):
            return row
        left_out = {
            kind.name: one
            for kind, one in person.addresses.items()
            if kind.key(stored[kind.name] or one) != kind.key(one)
            and self._keeps_stored(person, stored, kind.name)
        }
        if not left_out:
            return row
        consent = row.consent
        if "email" in left_out and consent.suppressed:  # it is not about the address that stays
            others = (*consent.other_suppressed, (left_out["email"], consent.suppressed))
            consent = dataclasses.replace(consent, suppressed=None, other_suppressed=others)
        person = replace(person, **dict.fromkeys(left_out))
        joins = row.joins_list and not ("email" in left_out and self.is_mailing_list)
        left_out |= row.left_out
        return dataclasses.replace(row, person=person, consent=consent, left_out=left_out, joins_list=joins)

    def warn(self, line: int, stored: StoredUser, left_out: Mapping[str, str]) -> Iterator[ImportFault]:
        """A warning for each address that is left out."""
        for name, one in left_out.items():
            is_confirmed = confirmed_in(stored).get(name)
            text = _KEPT_CONFIRMED if is_confirmed else _KEPT_AGAINST_LIST
            remedy = suggest("confirmed", "true" if is_confirmed else "false")
            rest = _STAYS_OFF_LIST if name == "email" and self.is_mailing_list else _REST_IS_STORED
            message = text.format(stored["external_id"], name, one, rest, remedy)
            yield at_line(line, advise(message, remedy, field=f"$.{name}"), Adjustment.KEPT_DETAILS)

    def _keeps_stored(self, person: NewUser, stored: StoredUser, name: str) -> bool:
        if person.confirmed or name in former_addresses_in(person, stored):
            return False  # a former address has its own rule
        return confirmed_in(stored).get(name) or (self.is_mailing_list and person.confirmed is not False)
