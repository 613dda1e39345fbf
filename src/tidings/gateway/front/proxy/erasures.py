"""Looks up the notification in `after` of an erasure, because the user service cannot see notifications."""

from dataclasses import replace
from typing import Final
from uuid import UUID

import msgspec
from litestar import Request
from litestar.datastructures import State

from tidings.contracts.codes import Status
from tidings.contracts.scopes import Scope
from tidings.contracts.users.erasures import LAST_NOTIFICATIONS_HEADER, NewErasure
from tidings.gateway.front.proxy.forwarding import ForwardingPolicy, buffer_body
from tidings.kit.errors import invalid_field
from tidings.kit.formats.surrogates import replace_lone_surrogates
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
        is_erasure = (request.method, request.scope["path"]) == ("POST", "/v1/users/erase")
        if not is_erasure or not request.user.may(Scope.USERS_WRITE):
            return policy
        policy = await buffer_body(request, policy)
        headers = dict(policy.headers)
        if after := _read_after(policy.body or b""):
            awaited = await self._find_awaited(after, request.user)
            headers[LAST_NOTIFICATIONS_HEADER] = msgspec.json.encode(awaited).decode()
        return replace(policy, headers=headers)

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


def _read_after(body: bytes) -> UUID | None:
    try:
        return msgspec.json.decode(replace_lone_surrogates(body), type=NewErasure).after
    except (ValueError, RecursionError):
        return None  # the user service names the errors
