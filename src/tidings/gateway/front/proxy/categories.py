"""Checks templates against their category, which the template service cannot see."""

from http import HTTPStatus
from typing import Any

import msgspec
from litestar.response.base import ASGIResponse

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.base import Slug
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.sending.accept.senders import SenderChecks


class WithCategory(msgspec.Struct, frozen=True):
    """The only field of a new template, version or draft that the gateway reads."""

    category: Slug | None = None


class TemplateCategories:
    """The gateway's steps around a request that stores a template."""

    def __init__(self, users: UsersClient) -> None:
        self._users = users

    async def refuse_unknown(self, call: Call[WithCategory]) -> None:
        """Reject a category that does not exist, because every send with the template would fail."""
        if call.body and call.body.category:
            await SenderChecks(self._users).check_category(call.body.category, None, cached=False)

    async def correct_warnings(self, _call: Call[Any], response: ASGIResponse) -> ASGIResponse:
        """Remove the warnings about a missing link to unsubscribe if the category is required."""
        if response.status_code not in {HTTPStatus.OK, HTTPStatus.CREATED}:
            return response
        try:
            template = msgspec.json.decode(response.body, type=dict[str, msgspec.Raw])
            category = msgspec.json.decode(template["category"], type=str)
            stored = await self._users.stored_category(category)
        except KeyError, ValueError, RemoteUnavailable, RemoteProblem:
            return response  # the template is stored, so the request must not fail
        if stored is None or not stored.required:
            return response
        listed = msgspec.json.decode(template["warnings"])
        warnings = [one for one in listed if one["code"] != "missing_unsubscribe_link"]
        headers = {name: value for name, value in response.headers.items() if name != "content-length"}
        body = msgspec.json.encode({**template, "warnings": warnings})
        return ASGIResponse(body=body, status_code=response.status_code, headers=headers)
