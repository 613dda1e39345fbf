"""Counts the users that an import would create, for its dry run."""

from uuid import UUID

from tidings.contracts.users import NewUser


def leads_by_addresses(person: NewUser, *, is_account: bool) -> bool:
    """Whether the addresses in a line lead to its user afterwards. `is_account` is about the stored user."""
    return bool(person.confirmed) if person.external_id else not is_account


class ImportForecast:
    """Remembers the lines of a dry run, because later lines can mean the same users.

    Writing and rolling back would leave a large table that PostgreSQL plans for as if it were empty.
    """

    def __init__(self) -> None:
        self._external_ids: set[str] = set()
        self._addresses: dict[str, bool] = {}
        """The addresses that lead to a user, each with whether that is an account."""
        self._lone_phones: set[str] = set()
        """Those of users without an email address, whom a line with any email address finds."""

    def creates(self, person: NewUser, stored: tuple[UUID, str | None] | None) -> bool:
        """Whether a line adds a user. `stored` is the id and the external id of the user that it finds."""
        addresses = [one.lower() for one in person.addresses.values()]
        if person.external_id is None:
            earlier = next((one for one in addresses[:1] if one in self._addresses), None)
            if not (earlier or stored) and person.phone in self._lone_phones:
                earlier = person.phone
                self._lone_phones.remove(person.phone)
            is_known = bool(stored or earlier)
            is_account = bool(stored and stored[1]) or self._addresses.get(earlier or "", False)
        else:
            is_known = bool(stored) or person.external_id in self._external_ids
            is_account = True
            self._external_ids.add(person.external_id)
        if leads_by_addresses(person, is_account=is_account):
            self._addresses |= dict.fromkeys(addresses, is_account)
            if person.phone and not (person.email or is_known):
                self._lone_phones.add(person.phone)
        return not is_known
