"""Corrects the warnings about a stored template by its category, which the template service cannot see."""

from http import HTTPStatus

import msgspec
from litestar.response.base import ASGIResponse

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.templates import DEFAULT_CATEGORY
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.sending.accept.warnings import unknown_category_warning


class TemplateCategories:
    """Adds a warning to the response if a template is saved with an unknown category.

    If the category is required, it removes the warnings about a missing link to unsubscribe.

    Give it its own user service client (`users`), because clients cache that a category is unknown. With a
    shared cache, new notifications would miss a category that is created right after its template.
    """

    def __init__(self, users: UsersClient) -> None:
        self._users = users

    async def correct_warnings(self, _call: Call[None], response: ASGIResponse) -> ASGIResponse:
        if response.status_code not in {HTTPStatus.OK, HTTPStatus.CREATED}:
            return response
        try:
            template = msgspec.json.decode(response.body, type=dict[str, msgspec.Raw])
            category = msgspec.json.decode(template["category"], type=str)
            if category == DEFAULT_CATEGORY:
                return response
            stored = await self._users.stored_category(category)
        except (KeyError, ValueError, RemoteUnavailable, RemoteProblem):
            return response  # the template is stored, so the request must not fail
        warnings = msgspec.json.decode(template["warnings"])
        if stored is None:
            warnings.append(unknown_category_warning(category, "$.category"))
        elif stored.required:
            warnings = [one for one in warnings if one["code"] != "missing_unsubscribe_link"]
        else:
            return response
        headers = {name: value for name, value in response.headers.items() if name != "content-length"}
        body = msgspec.json.encode({**template, "warnings": warnings})
        return ASGIResponse(body=body, status_code=response.status_code, headers=headers)
