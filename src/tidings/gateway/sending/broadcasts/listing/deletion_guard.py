"""Keeps the audiences, categories, senders and templates that scheduled work needs from being deleted."""

from collections.abc import Sequence
from typing import Final, Literal

from asyncpg import QueryCanceledError, Record

from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.sending.accept.templates import TemplateChecks
from tidings.gateway.sending.broadcasts.states import IS_ONGOING
from tidings.kit.errors import Conflict, Unavailable
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_INDEX, planner_sql
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

type NeededKind = Literal["audience", "category", "sender", "template"]

READ_SECONDS: Final = 8
"""The time to read all schedules, or all scheduled notifications. Our clients wait for 10 s."""
MAX_NAMED: Final = 10


class DeletionGuard(SqlStore):
    """Rejects deletions that break broadcasts, schedules or scheduled notifications. Tests do not count."""

    def __init__(self, database: Database, templates: TemplateChecks, seconds: float = READ_SECONDS) -> None:
        super().__init__(database)
        self._templates = templates
        self._seconds = seconds

    async def check_unused(self, kind: NeededKind, needed_id: str, caller: Principal) -> None:
        """Check that no work needs something. Only callers who can read a broadcast learn its name.

        Raises:
            Conflict: `audience_in_use`, `category_in_use`, `sender_in_use` or `template_in_use`.
            Unavailable: the work cannot be read in time, or the category of its template is unknown.
        """
        work: list[Record] = []
        # Broadcasts and notifications keep their version of a template, which archiving does not remove.
        if kind != "template":
            work += await self._database.fetch(_BROADCASTS, owner_filter_for(caller, Scope.BROADCASTS_READ))
        if kind != "audience":
            work += await self._read_all(_SCHEDULES)
        if kind in {"category", "sender"}:
            work += await self._read_all(_NOTIFICATIONS)
        if needing := [one for one in work if await self._find_needed(one, kind) == needed_id]:
            message = (
                f"The {kind} {needed_id} is needed by {_name_work(needing)}. "
                "Stop that work first, or wait until it has finished"
            )
            raise Conflict(message, code=f"{kind}_in_use")

    async def _read_all(self, statement: str) -> list[Record]:
        """Read by index, so that the time depends on the waiting work, and not on the history."""
        async with self._database.transaction(timeout=self._seconds + 1) as connection:
            limit = f"set local statement_timeout = '{self._seconds:g}s'"
            await connection.execute(f"{planner_sql(BY_INDEX)}; {limit}")
            try:
                return await connection.fetch(statement)
            except QueryCanceledError as error:
                message = (
                    f"Nothing was deleted, because the scheduled work could not be checked within "
                    f"{self._seconds:g} s. Try again when less is waiting"
                )
                raise Unavailable(message, code="busy", retry_after=60) from error

    async def _find_needed(self, work: Record, kind: NeededKind) -> str | None:
        if kind == "category" and work["category"] is None and work["template"]:
            template = await self._templates.fetch_version(work["template"], work["version"], fresh=True)
            return template.category if template else None
        needed: str | None = work[kind]
        return needed


def _name_work(work: Sequence[Record]) -> str:
    names = [
        f"the {one['noun']} {one['name']}"
        if one["count"] == 1
        else f"{one['count']:,} {one['noun']}s such as {one['name']}"
        for one in work[:MAX_NAMED]
    ]
    return ", ".join(names) + (" and more" if len(work) > MAX_NAMED else "")


_BROADCASTS = f"""
select 'broadcast' as noun, 1 as count,
    case when request ->> 'name' is not null and owner = coalesce($1, owner)
        then id::text || ' “' || (request ->> 'name') || '”' else id::text end as name,
    case when listing_at is not null then request ->> 'audience' end as audience,
    message #>> '{{email,sender}}' as sender, message #>> '{{content,category}}' as category,
    message ->> 'template_id' as template, (message ->> 'template_version')::integer as version
from broadcasts where {IS_ONGOING} and not sandbox order by id
"""  # noqa: S608 - a constant of ours
# Schedules are named by their id, because their names can be personal.
_SCHEDULES = """
select 'schedule' as noun, count(*), max(id::text collate "C") as name,
    notification #>> '{email,sender}' as sender, notification ->> 'category' as category,
    notification ->> 'template_id' as template, null::integer as version
from schedules where status <> 'ended' and not sandbox
group by sender, category, template
"""
# The subquery hides the status from the planner, so only `notifications_by_status` fits. The other indexes
# on the status contain the history.
_NOTIFICATIONS = """
select 'scheduled notification' as noun, count(*), max(id::text collate "C") as name,
    message #>> '{email,sender}' as sender, message #>> '{content,category}' as category,
    template_id as template, (message ->> 'template_version')::integer as version
from notifications
where status = (select 'scheduled') and status not in ('sent', 'delivered')
    and broadcast_id is null and not message @> '{"sandbox": true}'
group by sender, category, template, version
"""
