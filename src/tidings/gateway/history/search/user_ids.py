"""Resolves an `external_id` or an address to our id of a user. The gateway and the inbox only store ours."""

from dataclasses import dataclass

from msgspec.structs import replace

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.followers import ParticipantQuery
from tidings.contracts.notifications import NotificationFilter
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.history.search.store import SearchStore
from tidings.kit.errors import Unavailable, invalid_field
from tidings.kit.ids import may_be_ours, normalize_id, uuid_of

UNAVAILABLE = "`database_unavailable`, or `users_unavailable`: The gateway cannot look up the `user_id`"
"""The 503 of an operation with a filter, for the API description."""


@dataclass(frozen=True, slots=True)
class UserIdResolver:
    """Finds the users that filters and paths name by `id` or `external_id`. Filters also take an address."""

    users: UsersClient
    notifications: SearchStore
    merged_users: MergedUsers

    async def find(self, name: str) -> str | None:
        """The `id` of a user; None if there is no such user, or the user is erased.

        Raises:
            Unavailable: the user service is not responding, and the name may be an `external_id`.
        """
        try:
            user_id = (await self.users.participants(ParticipantQuery(actor=name))).actor_id
        except (RemoteUnavailable, RemoteProblem) as error:
            user_id = uuid_of(name)
            # An `external_id` can be a UUID too, but no notification is stored under it.
            if user_id is None or not await self._has_notifications(str(user_id)):
                raise _users_unavailable_error(error) from error
        return None if user_id is None else str(user_id)

    async def find_for_filter(self, name: str, *, prefers_guest: bool = False) -> str | None:
        """Resolve the `id`, `external_id` or address in a filter to the user's `id`; None if it is unknown.

        The user is looked up, unless `name` looks like one of our ids and has notifications. If the user
        service is down, a name that only looks like one of our ids gives None instead of an error. New
        merges are fetched first, because a filter matches all ids of a person.

        An account's unconfirmed address is rejected. With `prefers_guest`, it means the guest who has it too.

        Raises:
            Unavailable: as `find`, if the name cannot be our id.
            Unprocessable: `shared_address` or `unconfirmed_address`.
        """
        await self.merged_users.feed.try_to_catch_up()
        if may_be_ours(name) and await self._has_notifications(normalize_id(name)):
            return normalize_id(name)
        try:
            return await self.find(name) or await self._find_by_address(name, prefers_guest=prefers_guest)
        except Unavailable:
            if may_be_ours(name):
                return None
            raise

    async def in_filter[Filter: (NotificationFilter, DeadLetterFilter)](
        self, wanted: Filter, *, prefers_guest: bool = False
    ) -> Filter:
        """Replace an `external_id` or an address in a filter with the user's `id`.

        An unknown id stays, because erased users still have notifications.

        Raises:
            Unavailable: as `find_for_filter`.
        """
        if wanted.user_id is None:
            return wanted
        found = await self.find_for_filter(wanted.user_id, prefers_guest=prefers_guest)
        # Another spelling of our id stays too, because notifications may be stored with it.
        is_own = found is not None and uuid_of(found) != uuid_of(wanted.user_id)
        return replace(wanted, user_id=found) if is_own else wanted

    async def _find_by_address(self, name: str, *, prefers_guest: bool) -> str | None:
        """The stored user whom `to` would name with this email address or phone number."""
        address = name.strip()
        if "@" not in address and not address.startswith("+"):
            return None
        try:
            found = await self.users.recipients.address_owner(address)
        except (RemoteUnavailable, RemoteProblem) as error:
            raise _users_unavailable_error(error) from error
        if found.shares_address:
            message = "Several users have this address or phone number. Give an `external_id` or an `id`"
            raise invalid_field("$.user_id", message, code="shared_address")
        # An empty list, or the guest's, would look as if nothing was sent to the account.
        if found.is_unconfirmed or (found.misses_account and not prefers_guest):
            message = (
                "An account has this address or phone number, but has not confirmed it, so the result would "
                "leave the account out. Give an `external_id` or an `id`, which GET /v1/users finds"
            )
            raise invalid_field("$.user_id", message, code="unconfirmed_address")
        return None if found.user_id is None else str(found.user_id)

    async def _has_notifications(self, user_id: str) -> bool:
        wanted = NotificationFilter(user_id=user_id)
        return bool(await self.notifications.page(wanted, None, before=None, limit=1))


def _users_unavailable_error(error: Exception) -> Unavailable:
    message = f"Cannot look up the user, because the user service is not responding: {error}"
    return Unavailable(message, code="users_unavailable", retry_after=2)
