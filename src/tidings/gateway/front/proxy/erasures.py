"""Looks up the notification in `after` of an erasure, because the user service cannot see notifications."""

from contextlib import suppress
from dataclasses import replace
from http import HTTPStatus
from typing import Final
from uuid import UUID

import msgspec
from litestar import Request
from litestar.datastructures import State
from litestar.response.base import ASGIResponse

from tidings.contracts.codes import Status
from tidings.contracts.scopes import Scope
from tidings.contracts.users.erasures import LAST_NOTIFICATIONS_HEADER, ErasureResult, NewErasure
from tidings.contracts.warnings import WARNING_HEADER, RequestWarning, warning_headers
from tidings.gateway.front.proxy.forwarding import ForwardingPolicy, buffer_body, decode_body
from tidings.kit.errors import Unavailable, invalid_field
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

MAX_LAST_NOTIFICATIONS: Final = 100
"""Their ids must fit into a header."""

# A group contains the notifications of one request: its other channels, fallbacks and recipients.
_OF_SAME_REQUEST = """
with named as (
    select id, status, group_id, user_id from notifications
    where id = $1 and (not $2 or (message ->> 'sandbox')::boolean)
)
select id, status from named union (
    select other.id, other.status from named join notifications other using (group_id)
    order by other.user_id <> named.user_id, other.id limit $3
)
"""
_IS_ANY_DUE = """
select exists (
    select from notifications
    where user_id = any($1) and status in ('accepted', 'queued', 'retrying') and broadcast_id is null
        and (not $2 or (message ->> 'sandbox')::boolean) and id <> all($3)
)
"""
_STOPPED = RequestWarning(
    code="notification_stopped",
    field="$.after",
    message="The person is erased, so a notification that was due may not arrive. An erasure only waits "
    "for the notification whose id is in `after`, such as a goodbye. Let others finish before you erase",
)


class LastNotifications(SqlStore):
    """Finds the notifications for which an erasure waits."""

    async def add_to_policy(
        self, request: Request[Principal, None, State], policy: ForwardingPolicy
    ) -> ForwardingPolicy:
        """The policy that forwards an erasure with these notifications. Other requests keep their policy.

        Raises:
            Unprocessable: `unknown_notification`.
            ContentTooLarge: the body is too large.
        """
        if not _is_erasure(request) or not request.user.may(Scope.USERS_WRITE):
            return policy
        policy = await buffer_body(request, policy)
        headers = dict(policy.headers)
        erasure = decode_body(NewErasure, policy.body or b"")
        if erasure and erasure.after:
            awaited = await self._find_awaited(erasure.after, request.user)
            headers[LAST_NOTIFICATIONS_HEADER] = msgspec.json.encode(awaited).decode()
        return replace(policy, headers=headers)

    async def warn_of_stopped(
        self, request: Request[Principal, None, State], policy: ForwardingPolicy, response: ASGIResponse
    ) -> None:
        """Add a warning to the response if an erasure stops a due notification, apart from `after`."""
        if not _is_erasure(request) or response.status_code != HTTPStatus.OK:
            return
        awaited = msgspec.json.decode(policy.headers.get(LAST_NOTIFICATIONS_HEADER, "[]"), type=list[UUID])
        user_ids = [str(one) for one in msgspec.json.decode(response.body, type=ErasureResult).erased]
        with suppress(Unavailable):  # the erasure is done, and a retry would not list its users
            if await self._database.fetchval(_IS_ANY_DUE, user_ids, request.user.sandbox, awaited):
                listed = response.headers.get(WARNING_HEADER, "[]")
                others = msgspec.json.decode(listed, type=list[RequestWarning])
                response.headers.update(warning_headers([_STOPPED, *others]))

    async def _find_awaited(self, after: UUID, caller: Principal) -> list[UUID]:
        """All notifications of the same request as `after`; none if they are all finished."""
        rows = await self._database.fetch(_OF_SAME_REQUEST, after, caller.sandbox, MAX_LAST_NOTIFICATIONS)
        if not rows:
            message = (
                f"No notification has the id {after}, so nothing was erased. Use the `id` that you got when "
                "you sent it, or leave out `after`"
            )
            raise invalid_field("$.after", message, code="unknown_notification")
        is_finished = all(Status(row["status"]).settled for row in rows)
        return [] if is_finished else [row["id"] for row in rows]


def _is_erasure(request: Request[Principal, None, State]) -> bool:
    return (request.method, request.scope["path"]) == ("POST", "/v1/users/erase")
