"""Loads the files of an email before it is sent."""

import gc
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from http import HTTPStatus
from time import monotonic
from typing import Final
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.email import Attachment, EmailParts
from tidings.delivery.outcome import Failed, Retry
from tidings.email.composed_email import LARGE_BYTES, AttachedFile
from tidings.email.file_memory import FileMemory, MemoryFull, Reservation
from tidings.kit.outbound import Fetched, ForbiddenAddress, OnSize, Outbound, TooLarge, Unreachable

LIMIT_BYTES: Final = 10 * 1024 * 1024
FETCH_SECONDS: Final = 20.0
COLLECT_EVERY_BYTES: Final = 20 * 1024 * 1024
"""The traceback of a failed send keeps its files until a garbage collection, which bytes do not trigger."""

FetchKept = Callable[[UUID], Awaitable[bytes]]
"""Returns the bytes of a file that the gateway stores.

Raises:
    RemoteProblem: the gateway has no such file.
    RemoteUnavailable: the gateway is not responding.
"""

_PASSING = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY, HTTPStatus.TOO_MANY_REQUESTS})


class _EmailMemory:
    """The memory for the files of one email, whose sizes may only show during their downloads.

    It is reserved as soon as the total is known, or known to be large. So a server that is slow to respond
    holds up no other email. It is reserved only once: two emails that both want more would block each other.
    """

    def __init__(
        self, reserve: Callable[[int], Awaitable[Reservation]], sizes: Sequence[int | None], limit: int
    ) -> None:
        self._reserve = reserve
        self._limit = limit
        self._smallest = [size or 0 for size in sizes]
        self._largest = [limit if size is None else size for size in sizes]
        self._reservation: Reservation | None = None

    async def note_size(self, index: int, smallest: int, largest: int) -> None:
        """Take note of the possible sizes of one file. Raises `MemoryFull`."""
        self._smallest[index] = smallest
        self._largest[index] = largest
        needed = min(sum(self._largest), self._limit)
        if self._reservation is not None:
            self._reservation.shrink(needed)
        elif sum(self._smallest) >= min(needed, LARGE_BYTES):
            self._reservation = await self._reserve(needed)


class Attachments:
    """Loads the files that `EmailParts` names: stored files from the gateway, others from their URLs.

    All files of an email together have at most `limit_bytes`. Each is fetched within 20 seconds.
    """

    def __init__(
        self, outbound: Outbound, fetch_kept: FetchKept, memory: FileMemory, limit_bytes: int = LIMIT_BYTES
    ) -> None:
        self._outbound = outbound
        self._fetch_kept = fetch_kept
        self._memory = memory
        self._limit_bytes = limit_bytes
        self._uncollected_bytes = 0

    async def load(
        self, parts: EmailParts, priority: Priority = Priority.NORMAL
    ) -> tuple[AttachedFile, ...] | Failed | Retry:
        """All files in their order, or the reason why the email cannot be sent, or not now.

        Their memory stays reserved until the current task ends.
        """
        sizes = [one.size for one in parts.attachments]
        memory = _EmailMemory(partial(self._reserve_memory, priority), sizes, self._limit_bytes)
        try:
            return await self._load_each(parts.attachments, memory)
        except MemoryFull as full:
            detail = "The worker is busy with the attachments of other emails"
            return Retry(Reason.PACED, detail, after=full.seconds, counted=False, is_turn=True)

    async def _reserve_memory(self, priority: Priority, size: int) -> Reservation:
        reservation = await self._memory.reserve(priority, size)
        self._uncollected_bytes += size
        if self._uncollected_bytes >= COLLECT_EVERY_BYTES:
            self._uncollected_bytes = 0
            gc.collect()
        return reservation

    async def _load_each(
        self, attachments: Sequence[Attachment], memory: _EmailMemory
    ) -> tuple[AttachedFile, ...] | Failed | Retry:
        """Load one file after the other, because each URL could lead to as many bytes as the limit allows."""
        files: list[AttachedFile] = []
        retry: Retry | None = None
        began = monotonic()
        for index, attachment in enumerate(attachments):
            loaded = await self._load_file(attachment, partial(memory.note_size, index))
            if isinstance(loaded, Failed):
                return loaded
            if isinstance(loaded, Retry):
                # A permanent failure of another file would need no retry, but is not worth a long wait.
                retry = retry or loaded
                if monotonic() - began > FETCH_SECONDS:
                    break
                continue
            files.append(loaded)
            if sum(len(file.content) for file in files) > self._limit_bytes:
                detail = f"The attachments have more than {self._limit_bytes} bytes together"
                return Failed(Reason.ATTACHMENT_REFUSED, detail)
            await memory.note_size(index, len(loaded.content), len(loaded.content))
        return retry or tuple(files)

    async def _load_file(self, attachment: Attachment, on_size: OnSize) -> AttachedFile | Failed | Retry:
        if attachment.id is None:
            if attachment.url is None:
                return _failed(attachment, "it has neither content nor a URL")
            return await self._download(attachment, attachment.url, on_size)
        size = self._limit_bytes if attachment.size is None else attachment.size
        await on_size(size, size)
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

    async def _download(
        self, attachment: Attachment, url: str, on_size: OnSize
    ) -> AttachedFile | Failed | Retry:
        try:
            fetched = await self._outbound.request(
                "GET", url, limit_bytes=self._limit_bytes, seconds=FETCH_SECONDS, on_size=on_size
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
