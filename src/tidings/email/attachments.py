"""Loads the files of an email before it is sent."""

import asyncio
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Final
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Reason
from tidings.contracts.email import Attachment, EmailParts
from tidings.delivery.outcome import Failed, Retry
from tidings.email.composed_email import AttachedFile
from tidings.kit.outbound import Fetched, ForbiddenAddress, Outbound, TooLarge, Unreachable

LIMIT_BYTES: Final = 10 * 1024 * 1024
FETCH_SECONDS: Final = 20.0

FetchKept = Callable[[UUID], Awaitable[bytes]]
"""Returns the bytes of a file that the gateway stores.

Raises:
    RemoteProblem: the gateway has no such file.
    RemoteUnavailable: the gateway is not responding.
"""

_PASSING = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY, HTTPStatus.TOO_MANY_REQUESTS})


class Attachments:
    """Loads the files that `EmailParts` names: stored files from the gateway, others from their URLs.

    All files of an email together have at most `limit_bytes`. Each is fetched within 20 seconds.
    """

    def __init__(self, outbound: Outbound, fetch_kept: FetchKept, limit_bytes: int = LIMIT_BYTES) -> None:
        self._outbound = outbound
        self._fetch_kept = fetch_kept
        self._limit_bytes = limit_bytes

    async def load(self, parts: EmailParts) -> tuple[AttachedFile, ...] | Failed | Retry:
        """All files in their order, or the reason why the email cannot be sent, or not now."""
        loaded = await asyncio.gather(*map(self._load, parts.attachments))
        for kind in (Failed, Retry):  # a permanent failure needs no retry
            for outcome in loaded:
                if isinstance(outcome, kind):
                    return outcome
        files = tuple(file for file in loaded if isinstance(file, AttachedFile))
        if sum(len(file.content) for file in files) > self._limit_bytes:
            detail = f"The attachments have more than {self._limit_bytes} bytes together"
            return Failed(Reason.ATTACHMENT_REFUSED, detail)
        return files

    async def _load(self, attachment: Attachment) -> AttachedFile | Failed | Retry:
        if attachment.id is None:
            if attachment.url is None:
                return _failed(attachment, "it has neither content nor a URL")
            return await self._download(attachment, attachment.url)
        try:
            return _file(attachment, await self._fetch_kept(attachment.id))
        except RemoteProblem as error:
            return _failed(attachment, str(error))
        except RemoteUnavailable as error:
            # The gateway is down. The email is not the cause, so this uses up no attempt.
            detail = (
                f"The attachment {attachment.filename!r} cannot be read, because the gateway is not "
                f"responding: {error}"
            )
            return Retry(Reason.SERVICE_UNAVAILABLE, detail, counted=False)

    async def _download(self, attachment: Attachment, url: str) -> AttachedFile | Failed | Retry:
        try:
            fetched = await self._outbound.request(
                "GET", url, limit_bytes=self._limit_bytes, seconds=FETCH_SECONDS
            )
        except (ForbiddenAddress, TooLarge) as error:
            return _failed(attachment, str(error))
        except Unreachable as error:
            return _later(attachment, str(error))
        return _judged(attachment, fetched)


def _judged(attachment: Attachment, fetched: Fetched) -> AttachedFile | Failed | Retry:
    if HTTPStatus.OK <= fetched.status < HTTPStatus.MULTIPLE_CHOICES:
        return _file(attachment, fetched.body)
    why = f"its server responded with {fetched.status}"
    if fetched.status >= HTTPStatus.INTERNAL_SERVER_ERROR or fetched.status in _PASSING:
        return _later(attachment, why)
    if fetched.status < HTTPStatus.BAD_REQUEST:
        return _failed(attachment, f"{why}, and redirects are not followed")
    return _failed(attachment, why)


def _file(attachment: Attachment, content: bytes) -> AttachedFile:
    return AttachedFile(attachment.filename, attachment.content_type, content, attachment.content_id)


def _failed(attachment: Attachment, why: str) -> Failed:
    return Failed(Reason.ATTACHMENT_REFUSED, f"The attachment {attachment.filename!r} cannot be sent: {why}")


def _later(attachment: Attachment, why: str) -> Retry:
    return Retry(
        Reason.ATTACHMENT_REFUSED, f"The attachment {attachment.filename!r} could not be fetched: {why}"
    )


async def fetch_attachment(gateway: ServiceHttp, attachment_id: UUID) -> bytes:
    """A `FetchKept` for up to 10 MiB, in up to three attempts. The token needs the scope `attachments:read`.

    The gateway responds with `unknown_attachment` if the file's notification was deleted.
    """
    answer = await gateway.call("GET", f"/v1/attachments/{attachment_id}", attempts=3)
    return answer.body
