"""Finds new callback endpoints that wait for events of notifications, although their API key cannot send."""

from urllib.parse import urlsplit
from uuid import UUID

from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.store import scopes_of
from tidings.kit.postgres.stores import SqlStore

_WRONG_KEY = (
    "The endpoint at {} only gets events about notifications of its own API key, “{}”, which cannot send any"
)
USE_SENDING_KEY = (
    "Add the endpoint with the key that sends, or with that key's id as `owner`. If you only need other "
    "events, list them in `events`"
)


class WrongKeyFinder(SqlStore):
    """Checks the endpoints of the last day."""

    async def find(self, endpoint_id: UUID | None = None) -> list[str]:
        """A sentence about each endpoint whose key cannot send."""
        rows = await self._database.fetch(_NEW_WITHOUT_EVENTS, endpoint_id)
        sending = {Scope.EVERYTHING, Scope.NOTIFICATIONS_WRITE}
        return [
            _WRONG_KEY.format(urlsplit(row["url"]).netloc, row["name"])
            for row in rows
            if sending.isdisjoint(scopes_of(row))
        ]


_NEW_WITHOUT_EVENTS = """
select endpoint.url, k.name, k.scopes, k.role, k.sandbox
from callback_endpoints endpoint join api_keys k on k.id::text = endpoint.owner
where ($1::uuid is null or endpoint.id = $1) and endpoint.status = 'active' and k.revoked_at is null
    and endpoint.created_at > now() - interval '1 day'
    and exists (select from unnest(endpoint.events) as event where event = '*' or event like 'notification.%')
    and not exists (
        select from callback_deliveries where endpoint_id = endpoint.id and notification_id is not null
    )
order by endpoint.id
"""
