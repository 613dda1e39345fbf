"""Keeps the audiences and senders that broadcasts still need from being deleted."""

from tidings.gateway.sending.broadcasts.states import IS_ONGOING
from tidings.kit.errors import Conflict
from tidings.kit.postgres.stores import SqlStore


class DeletionGuard(SqlStore):
    """Rejects the deletion of audiences and senders that broadcasts need. Test broadcasts do not count."""

    async def check_audience_unused(self, audience_id: str) -> None:
        """Check that no broadcast still has to read an audience.

        Raises:
            Conflict: `audience_in_use`.
        """
        ids = await self._list_broadcast_ids(_NEED_AUDIENCE, audience_id)
        if ids:
            message = f"These broadcasts have not read the audience yet: {ids}. Stop them, or wait for them"
            raise Conflict(message, code="audience_in_use")

    async def check_sender_unused(self, sender_id: str) -> None:
        """Check that all broadcasts that name a sender have ended.

        Raises:
            Conflict: `sender_in_use`.
        """
        if ids := await self._list_broadcast_ids(_NEED_SENDER, sender_id):
            message = f"These broadcasts come from the sender {sender_id}: {ids}. Stop them, or wait for them"
            raise Conflict(message, code="sender_in_use")

    async def _list_broadcast_ids(self, statement: str, needed: str) -> str:
        return ", ".join(str(row["id"]) for row in await self._database.fetch(statement, needed))


_NEED_AUDIENCE = f"""
select id from broadcasts
where {IS_ONGOING} and not sandbox
    and listing_at is not null and request ->> 'audience' = $1
order by id limit 10
"""  # noqa: S608 - a constant of ours
_NEED_SENDER = f"""
select id from broadcasts
where {IS_ONGOING} and not sandbox and message #>> '{{email,sender}}' = $1
order by id limit 10
"""  # noqa: S608 - a constant of ours
