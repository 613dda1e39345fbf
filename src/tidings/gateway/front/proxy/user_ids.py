"""Steps of forwarded routes that concern the ids of users: external ids, and the ids that a merge joins."""

import re
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final
from uuid import UUID

import msgspec
from litestar.response.base import ASGIResponse

from tidings.client.internal.merges import MergeFeed
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.history.search.user_ids import UserIdResolver

_UP_TO_USER: Final = re.compile(r"^/+[^/]+/+[^/]+")


class _User(msgspec.Struct):
    merged_ids: list[UUID] = []


@dataclass(frozen=True, slots=True)
class ForwardedUserIds:
    resolver: UserIdResolver
    merges: MergeFeed

    async def replace_external_id(self, call: Call[None]) -> None:
        """Put the user's `id` into the path, because the inbox service knows no external ids."""
        if user_id := await self.resolver.find(call.ids["user_id"]):
            call.ids["user_id"] = user_id
            call.path = _UP_TO_USER.sub(f"/users/{user_id}", call.path)

    async def follow_merge(self, _call: Call[None], response: ASGIResponse) -> ASGIResponse:
        """Fetch a new merge, so that the caller's next request finds both ids as one person."""
        if response.status_code == HTTPStatus.OK:
            await self.merges.try_to_catch_up()
        return response

    async def follow_possible_merge(self, _call: Call[None], response: ASGIResponse) -> ASGIResponse:
        """As `follow_merge`, if the response is a user into whom others were merged."""
        is_stored = response.status_code in {HTTPStatus.OK, HTTPStatus.CREATED}
        if is_stored and msgspec.json.decode(response.body, type=_User).merged_ids:
            await self.merges.try_to_catch_up()
        return response
