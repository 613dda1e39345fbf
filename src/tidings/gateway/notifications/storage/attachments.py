"""Attachments: files stored with their notifications, which the email service fetches."""

from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from uuid import UUID

import msgspec
from litestar import get
from litestar.di import NamedDependency
from litestar.params import FromPath
from litestar.response import Stream

from tidings.contracts.messages import DeliveryMessage
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.http.resources import Resource
from tidings.kit.ids import first_id_at, now
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import only_services, requires

READ_TIMEOUT = 5.0
WRITE_TIMEOUT = 5.0
FILES_AT_ONCE = 8
UNUSED = UUID(int=2**128 - 1)
"""The `notification_id` of a file until a notification uses it. Retention never reaches this id."""
UNUSED_LIFETIME = timedelta(minutes=10)
"""Far longer than a request takes. After that, the request of an unused file was rejected or has died."""
SLICE_BYTES = 512 * 1024
"""Files are read in slices, because many workers may fetch 10 MiB each at the same time."""


ATTACHMENT = Resource("attachment", code="unknown_attachment")


@dataclass(frozen=True, slots=True)
class AttachmentFile:
    """The file of an attachment. The broker's message only refers to it."""

    id: UUID
    filename: str
    content_type: str
    content_id: str | None
    content: bytes


async def use_files(
    connection: Connection, messages: Iterable[DeliveryMessage], files: Iterable[AttachmentFile] = ()
) -> None:
    """Keep the files of new notifications, in the transaction of `connection`.

    `files` came inside the requests. Downloaded files are stored already. A shared file is stored once.
    """
    uses = _list_uses(messages)
    used = {file_id for file_id, _ in uses}
    if new := {file.id: file for file in files if file.id in used}:
        await _insert_files(connection, new.values())
    if uses:
        await connection.execute(_USE, *map(list, zip(*uses, strict=True)), UNUSED)


async def use_broadcast_files(connection: Connection, broadcast_id: UUID, message: DeliveryMessage) -> None:
    """Keep the files of a broadcast's common message for all its notifications."""
    await use_files(connection, [msgspec.structs.replace(message, notification_id=broadcast_id)])


async def share_files(connection: Connection, repeats: Iterable[DeliveryMessage]) -> None:
    """Keep the files of earlier notifications for their `repeats` too, unless they were deleted."""
    if uses := _list_uses(repeats):
        await connection.execute(_SHARE, *map(list, zip(*uses, strict=True)))


async def has_all_files(connection: Connection, message: DeliveryMessage) -> bool:
    """Whether no file of a message was deleted."""
    ids = {file_id for file_id, _ in _list_uses([message])}
    return not ids or await connection.fetchval(_COUNT, list(ids)) == len(ids)


def _list_uses(messages: Iterable[DeliveryMessage]) -> list[tuple[UUID, UUID]]:
    """The id of each stored file, with that of each notification that has it."""
    emails = ((one.notification_id, one.email) for one in messages if one.email)
    return sorted({(file.id, user) for user, email in emails for file in email.attachments if file.id})


async def _insert_files(connection: Connection, files: Iterable[AttachmentFile]) -> None:
    rows = [(one.id, UNUSED, one.filename, one.content_type, one.content_id, one.content) for one in files]
    # One by one, because together they could be too large for one message to PostgreSQL.
    await connection.executemany(_INSERT, rows)


class AttachmentStore(SqlStore):
    """The files of attachments in PostgreSQL."""

    def __init__(self, database: Database) -> None:
        super().__init__(database)
        self._additions: Batcher[AttachmentFile, None] = Batcher(self._add_batch, max_size=FILES_AT_ONCE)

    async def add_unused(self, file: AttachmentFile) -> None:
        """Store a file before its notification. All files share one connection, and leave the others free."""
        await self._additions.submit(file)

    async def _add_batch(self, files: list[AttachmentFile]) -> Sequence[None]:
        async with self._database.transaction(timeout=WRITE_TIMEOUT) as connection:
            await _insert_files(connection, files)
        return [None] * len(files)

    async def delete_unused(self) -> bool:
        """Delete some files that no notification came to use; returns whether there may be more."""
        before = first_id_at(now() - UNUSED_LIFETIME)
        rows = await self._database.fetch(
            _DELETE_UNUSED, UNUSED, before, FILES_AT_ONCE, timeout=WRITE_TIMEOUT
        )
        return len(rows) == FILES_AT_ONCE

    async def read_size(self, attachment_id: UUID) -> int | None:
        """Read the size of an attachment in bytes; None if the attachment does not exist."""
        size: int | None = await self._database.fetchval(_SIZE, attachment_id, timeout=READ_TIMEOUT)
        return size

    async def read_slices(self, attachment_id: UUID, size: int) -> AsyncIterator[bytes]:
        """Yield an attachment's content in chunks. Raises `unknown_attachment` if it is deleted meanwhile."""
        for start in range(0, size, SLICE_BYTES):
            found = await self._database.fetchval(
                _READ, attachment_id, start, SLICE_BYTES, timeout=READ_TIMEOUT
            )
            yield ATTACHMENT.found(found, attachment_id)


@get(
    "/v1/attachments/{attachment_id:uuid}",
    guards=[requires("attachments:read"), only_services],
    media_type="application/octet-stream",
    include_in_schema=False,
)
async def read_attachment(
    attachment_id: FromPath[UUID], attachments: NamedDependency[AttachmentStore]
) -> Stream:
    """Streams the bytes of a stored attachment, so that a worker can add it to an email. Internal only."""
    size = ATTACHMENT.found(await attachments.read_size(attachment_id), attachment_id)
    # The length lets a worker notice a response that breaks off.
    return Stream(attachments.read_slices(attachment_id, size), headers={"Content-Length": str(size)})


_INSERT = """
insert into attachments (id, notification_id, filename, content_type, content_id, content)
values ($1, $2, $3, $4, $5, $6)
"""
_USE = """
with first_use as (
    update attachments set notification_id = ($2::uuid[])[array_position($1::uuid[], id)]
    where id = any($1::uuid[]) and notification_id = $3
)
insert into attachment_uses (attachment_id, notification_id) select * from unnest($1::uuid[], $2::uuid[])
on conflict do nothing
"""
_DELETE_UNUSED = """
delete from attachments where id = any(array(
    select id from attachments where notification_id = $1 and id < $2 limit $3 for update skip locked
))
returning 1
"""
# A file from before 2.0 may have no recorded use, although its first notification needs it.
_SHARE = """
with kept as (
    select id, notification_id from attachments where id = any($1::uuid[]) order by id for key share
)
insert into attachment_uses (attachment_id, notification_id)
select * from kept where not exists (select from attachment_uses u where u.attachment_id = kept.id)
union
select id, wanted.notification_id
from unnest($1::uuid[], $2::uuid[]) as wanted (id, notification_id) join kept using (id)
on conflict do nothing
"""
_COUNT = "select count(*) from attachments where id = any($1::uuid[])"
_SIZE = "select octet_length(content) from attachments where id = $1"
# The column is not compressed, so PostgreSQL reads only the slice.
_READ = "select substring(content from $2::integer + 1 for $3::integer) from attachments where id = $1"
