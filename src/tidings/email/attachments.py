"""Loads the files of an email before it is sent."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from time import monotonic
from typing import Final
from uuid import UUID

from cachetools import LRUCache

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.email import MAX_FILE_BYTES, Attachment, EmailParts
from tidings.delivery.outcome import Failed, Retry
from tidings.email.composed_email import LARGE_BYTES, AttachedFile
from tidings.email.file_memory import Admission, FileMemory, MemoryFull
from tidings.kit.security.downloads import DownloadedFile, download_file, refuse_page
from tidings.kit.security.outbound import Outbound, TooLarge

LONG_WAIT_SECONDS: Final = 1.0
"""After a longer wait for memory, a broken download uses no attempt. The wait may be its cause."""
MIN_CACHED_BYTES: Final = 1024
"""What a file counts at least in the cache, so that tiny files cannot fill the memory."""

FetchKept = Callable[[UUID], Awaitable[bytes]]
"""Returns the bytes of a file that the gateway stores.

Raises:
    RemoteProblem: the gateway has no such file.
    RemoteUnavailable: the gateway is not responding.
"""


class _EmailLoad:
    """The state of one email whose files are loading. Their sizes may only show during their downloads.

    Memory is reserved when the downloads turn out to be large, or before the stored files, which are read
    last. So a server that is slow to respond holds none.
    """

    def __init__(self, attachments: Sequence[Attachment], memory: FileMemory, limit: int) -> None:
        self.waited_seconds = 0.0
        self._attachments = attachments
        self._memory = memory
        self._limit = limit
        self._smallest = [0] * len(attachments)
        self._largest = [limit if one.size is None else one.size for one in attachments]
        self._admission: Admission | None = None

    async def admit(self) -> None:
        """Wait until the files may be requested. Raises `MemoryFull`."""
        if sum(self._largest) >= LARGE_BYTES:
            self._admission = await self._memory.admit(self._attachments)

    async def note_size(self, index: int, smallest: int, largest: int) -> None:
        """Take note of the possible sizes of one file. Raises `MemoryFull` and `TooLarge`."""
        self._smallest[index] = smallest
        self._largest[index] = largest
        if sum(self._smallest) > self._limit:
            raise TooLarge(f"the attachments have more than {self._limit} bytes together")
        await self._update_memory()

    async def _update_memory(self) -> None:
        if self._admission is None:
            return
        if sum(self._smallest) >= LARGE_BYTES:
            began = monotonic()
            await self._memory.reserve(self._admission, min(sum(self._largest), self._limit))
            self.waited_seconds += monotonic() - began
        elif sum(self._largest) < LARGE_BYTES:
            self._memory.release(self._admission)


class Attachments:
    """Loads the files that `EmailParts` names: stored files from the gateway, others from their URLs.

    URLs are rare: the gateway replaces them when it accepts an email, but releases before 2.0 did not.
    All files of an email together have at most `limit_bytes`. Each is fetched within 20 seconds.
    """

    def __init__(
        self,
        outbound: Outbound,
        fetch_kept: FetchKept,
        memory: Mapping[Priority, FileMemory],
        limit_bytes: int = MAX_FILE_BYTES,
    ) -> None:
        self._outbound = outbound
        self._fetch_kept = fetch_kept
        self._memory = memory
        self._limit_bytes = limit_bytes
        # All emails of a broadcast have the same files, and a stored file never changes.
        self._recent_files: LRUCache[UUID, bytes] = LRUCache(
            MAX_FILE_BYTES, getsizeof=lambda content: max(len(content), MIN_CACHED_BYTES)
        )

    async def load(
        self, parts: EmailParts, priority: Priority = Priority.NORMAL
    ) -> tuple[AttachedFile, ...] | Failed | Retry:
        """All files in their order, or the reason why the email cannot be sent, or not now.

        The memory of large files stays reserved until the current task ends.
        """
        email = _EmailLoad(parts.attachments, self._memory[priority], self._limit_bytes)
        files: dict[int, AttachedFile] = {}
        try:
            await email.admit()
            for index, attachment in sorted(enumerate(parts.attachments), key=lambda one: bool(one[1].id)):
                loaded = await self._load_file(email, index, attachment)
                if not isinstance(loaded, AttachedFile):
                    return loaded
                files[index] = loaded
        except MemoryFull as full:
            return _park_email(full)
        return tuple(files[index] for index in sorted(files))

    async def _load_file(
        self, email: _EmailLoad, index: int, attachment: Attachment
    ) -> AttachedFile | Failed | Retry:
        """One file of an email. Raises `MemoryFull`."""
        try:
            if attachment.id is None:
                loaded = await self._download_file(email, index, attachment)
            else:
                size = self._limit_bytes if attachment.size is None else attachment.size
                await email.note_size(index, attachment.size or 0, size)
                loaded = await self._read_stored(attachment, attachment.id)
            if isinstance(loaded, AttachedFile):
                await email.note_size(index, len(loaded.content), len(loaded.content))
        except TooLarge as error:
            return _build_failure(attachment, str(error))
        return loaded

    async def _read_stored(self, attachment: Attachment, file_id: UUID) -> AttachedFile | Failed | Retry:
        try:
            if file_id not in self._recent_files:
                self._recent_files[file_id] = await self._fetch_kept(file_id)
            return _build_attached_file(attachment, self._recent_files[file_id])
        except RemoteProblem as error:
            return _build_failure(attachment, str(error))
        except RemoteUnavailable as error:
            # The gateway is down. The email is not the cause, so this uses up no attempt.
            detail = (
                f"The attachment {attachment.filename!r} cannot be read, because the gateway is not "
                f"responding: {error}"
            )
            return Retry(Reason.SERVICE_UNAVAILABLE, detail, counted=False)

    async def _download_file(
        self, email: _EmailLoad, index: int, attachment: Attachment
    ) -> AttachedFile | Failed | Retry:
        if attachment.url is None:
            return _build_failure(attachment, "it has neither content nor a URL")
        on_size = partial(email.note_size, index)
        found = await download_file(
            self._outbound, attachment.url, limit_bytes=self._limit_bytes, on_size=on_size
        )
        if isinstance(found, DownloadedFile):
            if refusal := refuse_page(attachment.content_type, found.page_types):
                return _build_failure(attachment, refusal.why)
            return _build_attached_file(attachment, found.content)
        if not found.is_temporary:
            return _build_failure(attachment, found.why)
        if email.waited_seconds > LONG_WAIT_SECONDS:
            raise MemoryFull(LONG_WAIT_SECONDS)
        return _build_retry(attachment, found.why)


def _build_attached_file(attachment: Attachment, content: bytes) -> AttachedFile:
    return AttachedFile(attachment.filename, attachment.content_type, content, attachment.content_id)


def _build_failure(attachment: Attachment, why: str) -> Failed:
    return Failed(Reason.ATTACHMENT_REFUSED, f"The attachment {attachment.filename!r} cannot be sent: {why}")


def _build_retry(attachment: Attachment, why: str) -> Retry:
    detail = f"The attachment {attachment.filename!r} could not be fetched: {why}"
    return Retry(Reason.ATTACHMENT_REFUSED, detail)


def _park_email(full: MemoryFull) -> Retry:
    detail = "The worker is busy with the attachments of other emails"
    return Retry(Reason.PACED, detail, after=full.seconds, counted=False, is_turn=True)


async def fetch_attachment(gateway: ServiceHttp, attachment_id: UUID) -> bytes:
    """A `FetchKept` for up to 10 MiB, in up to three attempts. The token needs the scope `attachments:read`.

    The gateway responds with `unknown_attachment` if the file's notification was deleted.
    """
    answer = await gateway.call("GET", f"/v1/attachments/{attachment_id}", attempts=3)
    return answer.body
