"""Closes inboxes for the user service, which does not know the address of the inbox service."""

from http import HTTPStatus
from uuid import UUID

from litestar import post
from litestar.di import NamedDependency
from litestar.params import FromPath
from litestar.response.base import ASGIResponse

from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.front.inbox.api import TIMEOUT
from tidings.gateway.front.proxy.forwarding import Forwarder, ForwardingPolicy
from tidings.kit.auth import AuthenticatedRequest, ServiceTokens, only_services, requires


@post(
    "/internal/inboxes/{user_id:uuid}/closure",
    guards=[requires("inboxes:close"), only_services],
    include_in_schema=False,
)
async def close_inbox(
    user_id: FromPath[UUID],
    request: AuthenticatedRequest,
    forwarder: NamedDependency[Forwarder],
    tokens: NamedDependency[ServiceTokens],
) -> ASGIResponse:
    if INBOX not in forwarder.urls:
        return ASGIResponse(status_code=HTTPStatus.NO_CONTENT)
    policy = ForwardingPolicy(
        service=INBOX,
        path=f"/inboxes/{user_id}/closure",
        headers={"Authorization": f"Bearer {tokens.sign(INBOX)}"},
        response_headers=("content-type",),
        timeout=TIMEOUT,
    )
    return await forwarder.forward(request, policy)
