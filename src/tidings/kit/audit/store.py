"""SQL for audit logs. The table is append-only: PostgreSQL rejects updates and deletions.

Only the owner of the table can delete expired entries, and the log records that.

Deleting turns the trigger off inside one transaction. If the trigger allowed old rows, any statement with
the right condition could delete them.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final
from uuid import UUID

from tidings.kit.audit.entries import AuditedAction, AuditEntries, AuditEntry, AuditFilter
from tidings.kit.ids import CLOCK_SLACK_MS, first_id_at, new_id, now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.session_limits import lock_timeout_sql
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.telemetry.logs import log_ids

ACTOR: Final = "tidings"
"""The actor of changes that Tidings makes automatically."""
DROP_TIMEOUT: Final = 10.0


async def record(
    connection: Connection, actor: str, action: str, subject: str, detail: Mapping[str, object] | None = None
) -> None:
    """Write one entry in the transaction that makes the change, so neither exists without the other.

    Args:
        connection: the connection of the change, inside its transaction.
        actor: who made the change: the `owner` of the request's `Principal`.
        action: the change, as `<noun>.<past participle>`, for example `api_key.revoked`.
        subject: the id of the changed object.
        detail: more facts, as JSON; never a secret or personal data.
    """
    await record_all(connection, actor, [AuditedAction(action=action, subject=subject, detail=detail or {})])


async def record_all(connection: Connection, actor: str, changes: Sequence[AuditedAction]) -> None:
    """Write several entries in one statement, as `record` does for one. An empty list does nothing."""
    if not changes:
        return
    await connection.execute(
        _INSERT,
        now(),
        actor,
        log_ids().get("correlation_id"),
        [new_id() for _ in changes],
        [change.action for change in changes],
        [change.subject for change in changes],
        [dict(change.detail) for change in changes],
    )


class AuditLog(SqlStore):
    """The audit log of one service, to read it and to delete old entries."""

    async def page(self, wanted: AuditFilter, *, before: UUID | None, limit: int) -> AuditEntries:
        """At most `limit` matching entries, newest first, starting after `before`."""
        statement, values = _build_page_query(wanted, before)
        rows = await self._database.fetch(statement, limit + 1, *values)
        found = [AuditEntry(**row) for row in rows[:limit]]
        return AuditEntries(entries=found, next_cursor=str(found[-1].id) if len(rows) > limit else None)

    async def drop(self, *, before: datetime, limit: int) -> int:
        """Delete the oldest entries from before a time, and record that in the log. Returns their number.

        Raises:
            LockNotAvailableError: the log was in use for longer than its writers may be delayed.
            Unavailable: PostgreSQL is not responding.
        """
        async with self._database.transaction(timeout=DROP_TIMEOUT) as connection:
            if not await connection.fetchval(_HAS_OLDER, before):
                return 0
            await connection.execute(lock_timeout_sql())
            # This locks the table, so nothing else can be written while the protection is off.
            await connection.execute(_GUARD.format("disable"))
            [row] = await connection.fetch(_DROP, before, limit)
            await connection.execute(_GUARD.format("enable"))
            count: int = row["entries"]
            if count:
                await record(connection, ACTOR, "audit_entries.dropped", "audit_log", dict(row))
        return count


def _build_page_query(wanted: AuditFilter, before: UUID | None) -> tuple[str, list[object]]:
    """The SQL statement and its arguments.

    It contains only the given conditions, so each can use its index.
    """
    asked = {
        "actor = {}": wanted.actor,
        "action = {}": wanted.action,
        "subject = {}": wanted.subject,
        "correlation_id = {}": wanted.correlation_id,
        "at >= {}": wanted.since,
        # Pages are in the order of ids, so only this bound ends the search on the last page.
        "id >= {}": wanted.since and first_id_at(wanted.since, shift_ms=-CLOCK_SLACK_MS),
        "id < {}": before,
    }
    given = {condition: value for condition, value in asked.items() if value is not None}
    conditions = [condition.format(f"${number}") for number, condition in enumerate(given, start=2)]
    return _PAGE % " and ".join(["true", *conditions]), [*given.values()]


_INSERT = """
insert into audit_log (id, at, actor, action, subject, detail, correlation_id)
select id, $1, $2, action, subject, detail, $3
from unnest($4::uuid[], $5::text[], $6::text[], $7::jsonb[]) as deed (id, action, subject, detail)
"""
_PAGE = """
select id, at, actor, action, subject, detail, correlation_id from audit_log
where %s order by id desc limit $1
"""
_HAS_OLDER = "select exists (select from audit_log where at < $1)"
_GUARD = "alter table audit_log {} trigger audit_log_is_append_only"
_DROP = """
with dropped as (
    delete from audit_log where id = any(array(select id from audit_log where at < $1 order by at limit $2))
    returning at
)
select count(*) as entries, min(at) as first, max(at) as last from dropped
"""
