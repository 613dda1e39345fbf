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
        self._accounts: dict[str, bool] = {}
        """The external ids, each with whether a line has given it an email address."""
        self._addresses: dict[str, bool] = {}
        """The addresses that lead to a user, each with whether that is an account."""
        self._lone_phones: dict[str, str] = {}
        """The numbers that were added without an email address, each with its external id, if any."""

    def creates(self, person: NewUser, stored: tuple[UUID, str | None] | None) -> bool:
        """Whether a line adds a user. `stored` is the id and the external id of the user that it finds."""
        addresses = [one.lower() for one in person.addresses.values()]
        if name := person.external_id:
            is_known = bool(stored) or name in self._accounts
            is_account = True
            self._accounts[name] = self._accounts.get(name) or bool(person.email)
        else:
            earlier = next((one for one in addresses[:1] if one in self._addresses), None)
            if not (earlier or stored):
                earlier = self._claim_lone_phone(person.phone)
            is_known = bool(stored or earlier)
            is_account = bool(stored and stored[1]) or self._addresses.get(earlier or "", False)
        if leads_by_addresses(person, is_account=is_account):
            self._addresses |= dict.fromkeys(addresses, is_account)
            if person.phone and not (person.email or is_known):
                self._lone_phones[person.phone] = person.external_id or ""
        return not is_known

    def _claim_lone_phone(self, phone: str | None) -> str | None:
        """The number, if it leads to a user without an email address, who now gets one."""
        owner = self._lone_phones.pop(phone or "", None)
        return None if owner is None or self._accounts.get(owner) else phone
