"""Cancels notifications after another service has withdrawn an inbox message, or removed a follower."""

import re
from contextlib import suppress
from http import HTTPStatus
from typing import Final
from uuid import UUID

import msgspec
from litestar import Request
from litestar.datastructures import State
from litestar.response.base import ASGIResponse

from tidings.contracts.codes import Status
from tidings.contracts.followers import ChangedFollowers
from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.access.credentials.visibility import if_visible_to
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.removals.worker import RemovalCanceller
from tidings.kit.errors import Conflict, NotFound
from tidings.kit.security.auth import Principal

REASON: Final = "The message in the inbox was withdrawn"
_REMOVAL: Final = re.compile(r"POST /v1/topics/.+|DELETE /v1/users/.+/topics/*", re.DOTALL)


async def cancel_for_removed(
    request: Request[Principal, None, State], response: ASGIResponse, removals: RemovalCanceller
) -> ASGIResponse:
    """Cancel the notifications of removed followers, and count them in the user service's response.

    Other responses do not change.

    Raises:
        Unavailable: PostgreSQL or Redis is not responding, so some may still be sent.
    """
    is_removal = _REMOVAL.fullmatch(f"{request.method} {request.scope['path']}")
    if response.status_code != HTTPStatus.OK or not is_removal:
        return response
    changed = msgspec.json.decode(response.body, type=ChangedFollowers)
    if not changed.user_ids:
        return response
    cancelled = await removals.apply(changed.user_ids, changed.topic, request.user)
    body = msgspec.json.encode(msgspec.structs.replace(changed, cancelled=cancelled))
    return ASGIResponse(body=body, media_type="application/json")


async def cancel_fallback(
    path: str,
    status: int,
    caller: Principal,
    *,
    search_store: SearchStore,
    canceller: Canceller,
    merged_users: MergedUsers,
) -> None:
    """Cancel the fallback (a later try on another channel) of an inbox message that the caller deleted.

    `status` is the inbox service's response to the DELETE of `path`. After a 404, the fallback is cancelled
    too if the message had reached the inbox: an earlier request may have deleted the message, and then failed
    to cancel.

    Raises:
        Unavailable: PostgreSQL or Redis is not responding, so the fallback may still be sent.
    """
    ids = _parse_inbox_item_path(path)
    if ids is None or status not in {HTTPStatus.NO_CONTENT, HTTPStatus.NOT_FOUND}:
        return
    user_id, notification_id = ids
    first = if_visible_to(caller, await search_store.notification(notification_id))
    if first is None or first.fallback_id is None or first.channel != INBOX:
        return
    user_ids = await merged_users.with_other_ids([str(user_id)])
    has_arrived = first.status in {Status.SENT, Status.DELIVERED} and first.user_id in user_ids
    if status == HTTPStatus.NO_CONTENT or has_arrived:
        with suppress(Conflict, NotFound):  # it is too late
            await canceller.cancel(first.fallback_id, REASON, caller)


def _parse_inbox_item_path(path: str) -> tuple[UUID, UUID] | None:
    match path.strip("/").split("/"):
        case ["v1", "users", user_id, part, item_id] if part == INBOX:
            with suppress(ValueError):
                return UUID(user_id), UUID(item_id)
    return None
