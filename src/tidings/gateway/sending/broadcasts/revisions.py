"""SQL for reading the revisions of a broadcast."""

import msgspec

from tidings.contracts.broadcasts import Broadcast, BroadcastNotification, BroadcastRevision
from tidings.kit.database import Connection


async def with_revisions(connection: Connection, broadcast: Broadcast) -> Broadcast:
    """The broadcast with its earlier revisions and its current one."""
    rows = await connection.fetch(_EARLIER, broadcast.id, broadcast.revision)
    contents = [
        *((msgspec.convert(row["notification"], BroadcastNotification), row["version"]) for row in rows),
        (broadcast.notification, broadcast.template_version),
    ]
    times = [broadcast.created_at, *(row["replaced_at"] for row in rows)]
    revisions = [
        BroadcastRevision(revision=number, notification=notification, template_version=version, created_at=at)
        for number, ((notification, version), at) in enumerate(zip(contents, times, strict=True), 1)
    ]
    return msgspec.structs.replace(broadcast, revisions=revisions)


_EARLIER = """
select notification, template_version as version, replaced_at from broadcast_revisions
where broadcast_id = $1 and revision < $2 order by revision
"""
