"""Corrects the warnings about a stored template by its category, which the template service cannot see."""

from http import HTTPStatus

import msgspec
from litestar.response.base import ASGIResponse

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.gateway.front.proxy.calls import Call


class TemplateCategories:
    """Removes the warnings about a missing link to unsubscribe if a template's category is required."""

    def __init__(self, users: UsersClient) -> None:
        self._users = users

    async def correct_warnings(self, _call: Call[None], response: ASGIResponse) -> ASGIResponse:
        if response.status_code not in {HTTPStatus.OK, HTTPStatus.CREATED}:
            return response
        try:
            template = msgspec.json.decode(response.body, type=dict[str, msgspec.Raw])
            category = msgspec.json.decode(template["category"], type=str)
            stored = await self._users.stored_category(category)
        except (KeyError, ValueError, RemoteUnavailable, RemoteProblem):
            return response  # the template is stored, so the request must not fail
        if stored is None or not stored.required:
            return response
        listed = msgspec.json.decode(template["warnings"])
        warnings = [one for one in listed if one["code"] != "missing_unsubscribe_link"]
        headers = {name: value for name, value in response.headers.items() if name != "content-length"}
        body = msgspec.json.encode({**template, "warnings": warnings})
        return ASGIResponse(body=body, status_code=response.status_code, headers=headers)
