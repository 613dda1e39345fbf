"""The gateway's steps around `POST /v1/users/erase`, because the user service cannot see notifications.

Only the user service erases. `upkeep/retention/erasures.py` then polls it for all erasures. That file
ends the wait for `after`, and cancels and redacts the person's notifications.
"""

from contextlib import suppress
from http import HTTPStatus
from typing import Final
from uuid import UUID

import msgspec
from litestar.response.base import ASGIResponse

from tidings.contracts.codes import Status
from tidings.contracts.users.erasures import LAST_NOTIFICATIONS_HEADER, ErasureResult, NewErasure
from tidings.contracts.warnings import WARNING_HEADER, RequestWarning, warning_headers
from tidings.gateway.front.proxy.calls import Call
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

    async def name_awaited(self, call: Call[NewErasure]) -> None:
        """Tell the user service in a header which notifications `after` stands for.

        Raises:
            Unprocessable: `unknown_notification`.
        """
        if call.body and call.body.after:
            awaited = await self._find_awaited(call.body.after, call.caller)
            call.headers[LAST_NOTIFICATIONS_HEADER] = msgspec.json.encode(awaited).decode()

    async def warn_of_stopped(self, call: Call[NewErasure], response: ASGIResponse) -> ASGIResponse:
        """Add a warning to the response if the erasure stops a due notification, apart from `after`."""
        if response.status_code != HTTPStatus.OK:
            return response
        awaited = msgspec.json.decode(call.headers.get(LAST_NOTIFICATIONS_HEADER, "[]"), type=list[UUID])
        user_ids = [str(one) for one in msgspec.json.decode(response.body, type=ErasureResult).erased]
        with suppress(Unavailable):  # the erasure is done, and a retry would not list its users
            if await self._database.fetchval(_IS_ANY_DUE, user_ids, call.caller.sandbox, awaited):
                listed = response.headers.get(WARNING_HEADER, "[]")
                others = msgspec.json.decode(listed, type=list[RequestWarning])
                response.headers.update(warning_headers([_STOPPED, *others]))
        return response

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
