"""The export of a user's data: from the user service, with their notifications and their inbox."""

import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from http import HTTPStatus
from uuid import UUID

import msgspec
from litestar import Request
from litestar.datastructures import State
from litestar.response.base import ASGIResponse
from litestar.response.streaming import ASGIStreamingResponse

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.inboxes import InboxesClient
from tidings.contracts.inboxes import InboxItem, InboxOwner
from tidings.contracts.notifications import Notification, NotificationFilter
from tidings.gateway.search.store import ReadingStore
from tidings.kit.auth import Principal
from tidings.kit.errors import Unavailable

PAGE = 200
_EXPORT = re.compile(r"/v1/users/([0-9A-Fa-f-]+)/export")


@dataclass(frozen=True, slots=True)
class InboxExport:
    """The client of the inbox service; None if this installation does not run one."""

    inboxes: InboxesClient | None

    async def messages(self, user_id: UUID, *, only_tests: bool) -> list[InboxItem] | None:
        """All messages to a user, then those of test keys; None without an inbox service.

        Raises:
            Unavailable: the inbox service is not responding, so the export would be incomplete.
        """
        if self.inboxes is None:
            return None
        owners = [InboxOwner(user_id=user_id, sandbox=sandbox) for sandbox in (False, True)]
        try:
            return [
                message
                for owner in owners
                if owner.sandbox or not only_tests
                for message in await self.inboxes.messages(owner)
            ]
        except (RemoteUnavailable, RemoteProblem) as error:
            message = f"Cannot export the inbox: {error}"
            raise Unavailable(message, code="channel_unavailable") from error


async def with_notifications(
    request: Request[Principal, None, State],
    answer: ASGIResponse,
    reading: ReadingStore,
    inbox_export: InboxExport,
) -> ASGIResponse:
    """Add the user's notifications and inbox to the response, if the caller may read them.

    Responses other than an export do not change. The notifications are read while they are sent, page by
    page.
    """
    asked = _EXPORT.fullmatch(request.url.path)
    is_export = asked and request.method == "GET" and answer.status_code == HTTPStatus.OK
    if not asked or not is_export or not request.user.may("notifications:read"):
        return answer
    pages = _pages(reading, str(UUID(asked[1])), only_tests=request.user.sandbox)
    first = await anext(pages)  # a database that is down is a 503, and not half an export
    messages = await inbox_export.messages(UUID(asked[1]), only_tests=request.user.sandbox)
    return ASGIStreamingResponse(
        iterator=_extended(answer.body, first, pages, messages),
        media_type="application/json",
        headers={"Cache-Control": "no-store"},
    )


async def _pages(
    reading: ReadingStore, user_id: str, *, only_tests: bool
) -> AsyncIterator[list[Notification]]:
    """Pages of notifications, newest first; at least one page."""
    wanted, before = NotificationFilter(user_id=user_id), None
    while True:
        page = await reading.page(wanted, before=before, limit=PAGE, only_tests=only_tests, reads_users=True)
        yield page
        if len(page) < PAGE:
            return
        before = page[-1].id


async def _extended(
    export: bytes,
    page: list[Notification],
    pages: AsyncIterator[list[Notification]],
    messages: list[InboxItem] | None,
) -> AsyncIterator[bytes]:
    """The exported object with the fields `notifications` and, if there is an inbox, `inbox_messages`."""
    yield export.rstrip().removesuffix(b"}")
    if messages is not None:
        yield b',"inbox_messages":' + msgspec.json.encode(messages)
    yield b',"notifications":['
    separator = b""
    while page:
        yield separator + msgspec.json.encode(page)[1:-1]
        separator = b","
        page = await anext(pages, [])
    yield b"]}"
