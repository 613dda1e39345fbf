"""SQL that compares the audit logs of a restored database with those of the database that it replaces."""

from collections.abc import AsyncIterator
from uuid import UUID

import msgspec

from tidings.kit.audit.entries import AuditEntry
from tidings.kit.postgres.reader import PAGE, DatabaseReader

_PAGE = """
select id, at, actor, action, subject, detail::text, correlation_id from {schema}.audit_log
where id < $1 order by id desc limit $2
"""
_KNOWN = "select id from {schema}.audit_log where id = any($1::uuid[])"


async def read_lost_entries(
    old: DatabaseReader, new: DatabaseReader, schema: str
) -> AsyncIterator[AuditEntry]:
    """The entries of a service that only the old database has, newest first.

    It compares ids, not times, because a change that began before the backup may be committed after it.
    """
    before = UUID("f" * 32)
    while rows := await old.fetch(_PAGE.format(schema=schema), before, PAGE):
        ids = [row["id"] for row in rows]
        known = {row["id"] for row in await new.fetch(_KNOWN.format(schema=schema), ids)}
        if len(known) == len(rows):
            return
        for row in rows:
            if row["id"] not in known:
                yield AuditEntry(**{**row, "detail": msgspec.json.decode(row["detail"])})
        before = ids[-1]
