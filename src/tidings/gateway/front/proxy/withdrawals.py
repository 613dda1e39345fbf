"""Cancels notifications after another service has withdrawn an inbox message, or removed a follower."""

from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

import msgspec
from litestar.response.base import ASGIResponse

from tidings.contracts.codes import Status
from tidings.contracts.followers import ChangedFollowers
from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.access.credentials.visibility import if_visible_to
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.removals.worker import RemovalCanceller
from tidings.kit.errors import Conflict, NotFound
from tidings.kit.ids import uuid_of

REASON: Final = "The message in the inbox was withdrawn"


@dataclass(frozen=True, slots=True)
class Withdrawals:
    """Cancels the notifications of withdrawn messages and removed followers.

    If PostgreSQL or Redis is down, the steps raise `Unavailable`: the notifications may still be sent.
    """

    notifications: SearchStore
    canceller: Canceller
    removals: RemovalCanceller
    merged_users: MergedUsers

    async def cancel_for_removed(self, call: Call[None], response: ASGIResponse) -> ASGIResponse:
        """Cancel the notifications of removed followers, and count them in the user service's response."""
        if response.status_code != HTTPStatus.OK:
            return response
        changed = msgspec.json.decode(response.body, type=ChangedFollowers)
        if not changed.user_ids:
            return response
        cancelled = await self.removals.apply(changed.user_ids, changed.topic, call.caller)
        body = msgspec.json.encode(msgspec.structs.replace(changed, cancelled=cancelled))
        return ASGIResponse(body=body, media_type="application/json")

    async def cancel_fallback(self, call: Call[None], response: ASGIResponse) -> ASGIResponse:
        """Cancel the fallback of an inbox message that the caller deleted.

        After a 404, the fallback is cancelled too if the message had reached the inbox: an earlier request
        may have deleted the message, and then failed to cancel.
        """
        user_id = uuid_of(call.ids["user_id"])
        item_id = uuid_of(call.ids["item_id"])
        is_gone = response.status_code in {HTTPStatus.NO_CONTENT, HTTPStatus.NOT_FOUND}
        if user_id is None or item_id is None or not is_gone:
            return response
        first = if_visible_to(call.caller, await self.notifications.notification(item_id))
        if first is None or first.fallback_id is None or first.channel != INBOX:
            return response
        user_ids = await self.merged_users.with_other_ids([str(user_id)])
        has_arrived = first.status in {Status.SENT, Status.DELIVERED} and first.user_id in user_ids
        if response.status_code == HTTPStatus.NO_CONTENT or has_arrived:
            with suppress(Conflict, NotFound):  # it is too late
                await self.canceller.cancel(first.fallback_id, REASON, call.caller)
        return response
