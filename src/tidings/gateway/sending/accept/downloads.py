"""Takes the files of attachments that have a `url`, so that a link only has to work during the request.

Each file is stored as soon as it has arrived, before its notification. So a batch never holds all its files
in memory, and its notifications share a file that has the same link.

A retry joins the downloads of its first attempt, because a link may work only once.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from math import ceil
from typing import Final, NamedTuple
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.email import MAX_FILE_BYTES, Attachment, EmailOptions, EmailParts
from tidings.contracts.notifications import NewNotification
from tidings.gateway.notifications.storage.attachments import AttachmentFile, AttachmentStore
from tidings.gateway.sending.accept.email_options import ANY_BYTES
from tidings.kit.concurrency.background import TaskSet, stop_supervised
from tidings.kit.concurrency.fair_queuing import FairSemaphore, current_traffic_class
from tidings.kit.errors import ContentTooLarge, FieldFault, ProblemError, Unavailable, invalid_field
from tidings.kit.ids import new_id
from tidings.kit.security.downloads import DOWNLOAD_SECONDS, FailedDownload, download_file, refuse_page
from tidings.kit.security.outbound import ForbiddenAddress, Outbound, TooLarge, checked_url, open_outbound
from tidings.kit.telemetry.failures import CallKind

MAX_DOWNLOADS: Final = 100
"""Downloads at the same time, for each priority."""
MAX_DOWNLOADS_OF_REQUEST: Final = 50
"""The share of one HTTP request, so that a batch with a slow server leaves room for other requests."""
MAX_LARGE_MEBIBYTES: Final = 20
"""The memory for downloads of more than `LARGE_BYTES`, for each priority. Storing a file needs it thrice."""
LARGE_BYTES: Final = 256 * 1024
MAX_STORED_URL_CHARS: Final = 2_000
"""The limit in schedules and broadcasts, which store their request. Gateways of 2.0 can read no more."""
RETRY_SECONDS: Final = 5

_DOWNLOADS = CallKind(
    "services",
    "downloads of attachments",
    "The gateway cannot download files, so requests with the `url` of an attachment get a 503",
    "Check the server of the files, and whether a firewall or a network policy keeps the gateway from it",
)


class AttachmentUnavailable(Unavailable):
    """The file of an attachment cannot be downloaded now. Unlike an outage, this affects no other request."""

    def __init__(self, field: str, message: str) -> None:
        super().__init__(message, code="attachment_unavailable", retry_after=RETRY_SECONDS)
        self.errors = [FieldFault(field=field, message=message)]


class _StoredFile(NamedTuple):
    id: UUID
    size: int
    page_types: tuple[str, ...]


_Outcome = _StoredFile | FailedDownload | TooLarge | Unavailable


@dataclass(slots=True, eq=False)
class Downloads:
    """The downloads of one HTTP request. Each link is requested once, and all end by the same `deadline`."""

    by_url: dict[str, asyncio.Task[_Outcome]] = field(default_factory=dict)
    slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(MAX_DOWNLOADS_OF_REQUEST))
    deadline: float | None = None


@dataclass(frozen=True, slots=True)
class _Slots:
    """The limits of one priority, which waits for the servers of no other priority."""

    any_size: FairSemaphore = field(default_factory=lambda: FairSemaphore(MAX_DOWNLOADS))
    mebibytes: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(MAX_LARGE_MEBIBYTES))
    reserving: FairSemaphore = field(default_factory=lambda: FairSemaphore(1))

    async def reserve_memory(self, size: int, held: AsyncExitStack) -> None:
        """Wait for memory, which `held` frees. Files take turns, or partial reservations would deadlock."""
        async with self.reserving:
            for _ in range(ceil(size / 2**20)):
                await held.enter_async_context(self.mebibytes)


def has_links(request: NewNotification) -> bool:
    """Whether a request has an attachment with a `url`."""
    return request.email is not None and any(one.url is not None for one in request.email.attachments)


def check_stored_links(options: EmailOptions | None) -> None:
    """Refuse the links that are too long for a schedule or a broadcast.

    Raises:
        Unprocessable: one has more than `MAX_STORED_URL_CHARS`.
    """
    for index, one in enumerate(options.attachments if options else ()):
        if len(one.url or "") > MAX_STORED_URL_CHARS:
            message = (
                f"In a schedule or a broadcast, a `url` can have up to {MAX_STORED_URL_CHARS:,} characters. "
                "Give a shorter one, which may redirect to this one"
            )
            raise invalid_field(f"$.email.attachments[{index}].url", message)


class Downloader:
    """Downloads and stores files from the public Internet, and from `hosts`. See `open_downloader`."""

    def __init__(self, outbound: Outbound, hosts: frozenset[str], store: AttachmentStore) -> None:
        self._outbound = outbound
        self._hosts = hosts
        self._store = store
        self._slots: dict[int, _Slots] = {}
        self._by_request: dict[tuple[str, str], Downloads] = {}
        self._tasks = TaskSet()

    def check_links(self, parts: EmailParts) -> None:
        """Refuse links that are known to be forbidden without a look-up or a download.

        Raises:
            Unprocessable: `attachment_refused`.
        """
        for index, one in enumerate(parts.attachments):
            try:
                if one.url is not None:
                    checked_url(one.url, self._hosts)
            except ForbiddenAddress as error:
                raise _download_error(index, one, FailedDownload.of_forbidden(error)) from None

    async def take_files(self, parts: EmailParts, downloads: Downloads, owner: str, key: str) -> EmailParts:
        """The parts of an email with a stored file in place of each link. The commit must `use_files`.

        A retry with the same idempotency `key` joins the downloads of a request that is still waiting.

        Raises:
            Unprocessable: `attachment_refused`.
            ContentTooLarge: `attachments_too_large`.
            AttachmentUnavailable: a retry may help.
            Unavailable: the database is not responding.
        """
        self.check_links(parts)
        is_first = (owner, key) not in self._by_request
        downloads = self._by_request.setdefault((owner, key), downloads)
        started = {one.url: self._start_download(one.url, downloads) for one in parts.attachments if one.url}
        try:
            if started:
                await asyncio.wait(started.values())  # unlike `gather`, this cancels no shared download
        finally:
            if is_first:
                del self._by_request[owner, key]
        outcomes = [started[one.url].result() if one.url else None for one in parts.attachments]
        for outcome in outcomes:
            if isinstance(outcome, FailedDownload) and outcome.is_temporary:
                _DOWNLOADS.failed(outcome.why, outage=True)
        return replace(parts, attachments=_with_stored_files(parts.attachments, outcomes))

    async def close(self) -> None:
        await stop_supervised(*self._tasks)

    def _start_download(self, url: str, downloads: Downloads) -> asyncio.Task[_Outcome]:
        if url not in downloads.by_url:
            downloads.deadline = downloads.deadline or asyncio.get_running_loop().time() + DOWNLOAD_SECONDS
            downloads.by_url[url] = asyncio.create_task(self._take_file(url, downloads))
            self._tasks.keep_until_done(downloads.by_url[url])
        return downloads.by_url[url]

    async def _take_file(self, url: str, downloads: Downloads) -> _Outcome:
        """Download and store one file. Its slots stand for its memory, so they last until it is stored."""
        slots = self._slots.setdefault(current_traffic_class.get().rank, _Slots())
        is_large = False
        try:
            async with AsyncExitStack() as held:

                async def wait_for_memory(smallest: int, largest: int) -> None:
                    nonlocal is_large
                    if smallest > LARGE_BYTES and not is_large:
                        is_large = True
                        await slots.reserve_memory(largest, held)

                async with asyncio.timeout_at(downloads.deadline):
                    await held.enter_async_context(downloads.slots)
                    await held.enter_async_context(slots.any_size)
                    found = await download_file(
                        self._outbound, url, limit_bytes=MAX_FILE_BYTES, on_size=wait_for_memory
                    )
                if isinstance(found, FailedDownload):
                    return found
                _DOWNLOADS.succeeded()
                if not found.content:
                    return FailedDownload("its server responded with an empty file")
                # Several attachments can share the file, so only their messages have its names.
                file = AttachmentFile(new_id(), "", ANY_BYTES, None, found.content)
                await self._store.add_unused(file)
                return _StoredFile(file.id, len(found.content), found.page_types)
        except TimeoutError:
            why = f"the downloads of the request took more than {DOWNLOAD_SECONDS:g} s"
            return FailedDownload(why, is_temporary=True)
        except (TooLarge, Unavailable) as error:
            return error.with_traceback(None)  # its frames would keep the file in memory


@asynccontextmanager
async def open_downloader(hosts: Sequence[str], store: AttachmentStore) -> AsyncIterator[Downloader]:
    """A downloader with its own connections. `hosts` may be requested whatever their addresses."""
    async with open_outbound(allow=frozenset(hosts), connections=0) as outbound:
        downloader = Downloader(outbound, frozenset(hosts), store)
        try:
            yield downloader
        finally:
            await downloader.close()


def _with_stored_files(
    attachments: Sequence[Attachment], outcomes: Sequence[_Outcome | None]
) -> list[Attachment]:
    """The attachments with their downloaded files. A permanent error comes first: it saves a retry."""
    taken = []
    errors: list[ProblemError] = []
    for index, (one, outcome) in enumerate(zip(attachments, outcomes, strict=True)):
        match outcome:
            case None:
                taken.append(one)
            case _StoredFile() if refusal := refuse_page(one.content_type, outcome.page_types):
                errors.append(_download_error(index, one, refusal))
            case _StoredFile():
                taken.append(replace(one, url=None, id=outcome.id, size=outcome.size))
            case FailedDownload():
                errors.append(_download_error(index, one, outcome))
            case TooLarge():
                errors.append(_too_large_error())
            case Unavailable():
                errors.append(outcome)
    if sum(one.size or 0 for one in taken) > MAX_FILE_BYTES:
        errors.append(_too_large_error())
    if errors:
        raise min(errors, key=lambda error: isinstance(error, Unavailable))
    return taken


def _download_error(index: int, attachment: Attachment, failure: FailedDownload) -> ProblemError:
    path = f"$.email.attachments[{index}].url"
    message = f"The attachment {attachment.filename!r} cannot be downloaded: {failure.why}"
    if failure.is_temporary:
        return AttachmentUnavailable(path, f"{message}. Send the request again")
    advice = "Give a `url` that works now, or the file as `content`"
    return invalid_field(path, f"{message}. {advice}", code="attachment_refused")


def _too_large_error() -> ContentTooLarge:
    message = (
        f"With the files given by `url`, the attachments have more than {MAX_FILE_BYTES:,} bytes (10 MiB) "
        "together. Link to larger files instead of attaching them"
    )
    fault = FieldFault(field="$.email.attachments", message=message)
    return ContentTooLarge(message, code="attachments_too_large", errors=[fault])
