"""Finds new callback endpoints that probably belong to another API key than the one that sends."""

from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.store import scopes_of
from tidings.kit.postgres.stores import SqlStore


@dataclass(frozen=True, slots=True)
class WrongKey:
    """An endpoint that waits for events of notifications, although its API key sends none.

    `sender_id` is a key that sends and has no endpoint. It is None if the endpoint's key cannot send at all.
    """

    endpoint_id: UUID
    sender_id: UUID | None

    @property
    def detail(self) -> str:
        """The problem. It names keys by id, because their names may be those of colleagues."""
        problem = f"The endpoint {self.endpoint_id} only gets events about notifications of its own API key"
        if self.sender_id is None:
            return f"{problem}, which cannot send any"
        return f"{problem}, which has sent none lately. The key {self.sender_id} sends, and has no endpoint"

    @property
    def remedy(self) -> str:
        add = "Add the endpoint with the key that sends, or with that key's id as `owner`"
        return add if self.sender_id else f"{add}. If you only need other events, list them in `events`"


class WrongKeyFinder(SqlStore):
    """Checks the endpoints of the last day. Older ones may just belong to a key that seldom sends."""

    async def find(self, endpoint_id: UUID | None = None) -> list[WrongKey]:
        """The endpoints whose key cannot send, or is an admin's key that leaves the sending to another one.

        An application's own key is not suspected, because it usually adds its endpoint before it sends.
        """
        found = []
        for row in await self._database.fetch(_NEW_WITHOUT_EVENTS, endpoint_id):
            scopes = scopes_of(row)
            if Scope.EVERYTHING in scopes:
                if sender_id := await self._database.fetchval(_OTHER_SENDER, row["owner"], row["sandbox"]):
                    found.append(WrongKey(row["id"], sender_id))
            elif Scope.NOTIFICATIONS_WRITE not in scopes:
                found.append(WrongKey(row["id"], None))
        return found


_NEW_WITHOUT_EVENTS = """
select endpoint.id, endpoint.owner, k.scopes, k.role, k.sandbox
from callback_endpoints endpoint join api_keys k on k.id::text = endpoint.owner
where ($1::uuid is null or endpoint.id = $1) and endpoint.status = 'active' and k.revoked_at is null
    and endpoint.created_at > now() - interval '1 day'
    and exists (select from unnest(endpoint.events) as event where event = '*' or event like 'notification.%')
    and not exists (
        select from callback_deliveries where endpoint_id = endpoint.id and notification_id is not null
    )
order by endpoint.id
"""
_OTHER_SENDER = """
with senders as (select owner from notifications order by id desc limit 1000)
select id from api_keys
where revoked_at is null and sandbox = $2 and id::text in (select owner from senders)
    and id::text not in (select owner from callback_endpoints) and $1 not in (select owner from senders)
order by id limit 1
"""
