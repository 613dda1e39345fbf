"""Counts the users that an import would create, for a dry run."""

from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.users import NewUser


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
