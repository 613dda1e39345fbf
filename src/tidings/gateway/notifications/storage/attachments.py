"""Attachments: files stored with their notifications, which the email service fetches."""

from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import dataclass
from uuid import UUID

import msgspec
from litestar import get
from litestar.di import NamedDependency
from litestar.params import FromPath
from litestar.response import Stream

from tidings.contracts.messages import DeliveryMessage
from tidings.kit.http.resources import Resource
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import only_services, requires

READ_TIMEOUT = 5.0
SLICE_BYTES = 512 * 1024
"""Files are read in slices, because many workers may fetch 10 MiB each at the same time."""


ATTACHMENT = Resource("attachment", code="unknown_attachment")


@dataclass(frozen=True, slots=True)
class AttachmentFile:
    """A file that a request contained. The broker's message only refers to it."""

    id: UUID
    filename: str
    content_type: str
    content_id: str | None
    content: bytes


async def add_files(connection: Connection, files: Iterable[tuple[UUID, AttachmentFile]]) -> None:
    """Store files, each with the id of its notification, in the transaction of `connection`.

    A file of several notifications is stored once.
    """
    files = list(files)
    first = {file.id: (notification_id, file) for notification_id, file in reversed(files)}
    rows = [
        (file.id, notification_id, file.filename, file.content_type, file.content_id, file.content)
        for notification_id, file in first.values()
    ]
    # One by one, because together they could be too large for one message to PostgreSQL.
    await connection.executemany(_INSERT, rows)
    if len(files) > len(first):
        ids = [file.id for _, file in files]
        users = [notification_id for notification_id, _ in files]
        await connection.execute(_SHARE, ids, users)


def with_own_files(message: DeliveryMessage) -> tuple[DeliveryMessage, dict[UUID, UUID]]:
    """A message with new ids for its files, and the new id of each old one.

    Two notifications cannot share files, because files are deleted with their notification.
    """
    if message.email is None:
        return message, {}
    copies = {one.id: new_id() for one in message.email.attachments if one.id is not None}
    files = [
        one if one.id is None else msgspec.structs.replace(one, id=copies[one.id])
        for one in message.email.attachments
    ]
    email = msgspec.structs.replace(message.email, attachments=files)
    return msgspec.structs.replace(message, email=email), copies


async def copy_files(connection: Connection, copies: Sequence[tuple[UUID, UUID, UUID]]) -> int:
    """Copy files, each under a new id for a notification. Returns how many exist."""
    if not copies:
        return 0
    return len(await connection.fetch(_COPY, *map(list, zip(*copies, strict=True))))


class AttachmentStore(SqlStore):
    """Reads stored attachments from PostgreSQL."""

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
_SHARE = """
insert into attachment_uses (attachment_id, notification_id) select * from unnest($1::uuid[], $2::uuid[])
"""
_COPY = """
insert into attachments (id, notification_id, filename, content_type, content_id, content)
select copy.id, copy.notification_id, filename, content_type, content_id, content
from unnest($1::uuid[], $2::uuid[], $3::uuid[]) as copy (original, id, notification_id)
join attachments on attachments.id = copy.original
returning 1
"""
_SIZE = "select octet_length(content) from attachments where id = $1"
# The column is not compressed, so PostgreSQL reads only the slice.
_READ = "select substring(content from $2::integer + 1 for $3::integer) from attachments where id = $1"
