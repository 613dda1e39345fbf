"""Keeps the audiences, categories, senders and templates that scheduled work needs from being deleted."""

from collections.abc import Sequence
from typing import Final

from asyncpg import Record

from tidings.gateway.sending.accept.templates import TemplateChecks
from tidings.gateway.sending.broadcasts.states import IS_ONGOING
from tidings.kit.errors import Conflict
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.stores import SqlStore

MAX_CHECKED: Final = 10_000
"""How many of the newest schedules, and of the newest scheduled notifications, are read."""
MAX_NAMED: Final = 10


class DeletionGuard(SqlStore):
    """Rejects deletions that break broadcasts, schedules or scheduled notifications. Tests do not count."""

    def __init__(self, database: Database, templates: TemplateChecks) -> None:
        super().__init__(database)
        self._templates = templates

    async def check_unused(self, kind: str, needed_id: str) -> None:
        """Check that no work needs an `audience`, a `category`, a `sender` or a `template`.

        Raises:
            Conflict: `audience_in_use`, `category_in_use`, `sender_in_use` or `template_in_use`.
            Unavailable: the template service is not responding, so the category of some work is unknown.
        """
        work = await self._database.fetch(_WORK, MAX_CHECKED)
        needing = [one for one in work if await self._find_needed(one, kind) == needed_id]
        if needing:
            message = (
                f"The {kind} {needed_id} is needed by {_name_work(needing)}. "
                "Stop that work first, or wait until it has finished"
            )
            raise Conflict(message, code=f"{kind}_in_use")

    async def _find_needed(self, work: Record, kind: str) -> str | None:
        if kind == "category" and work["category"] is None and work["template_id"]:
            template = await self._templates.fetch_version(work["template_id"], work["version"])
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


# Only schedules need their `template`: other work keeps its version, which archiving does not remove.
# Schedules are named by their id, because their names can be personal.
_WORK = f"""
select 'broadcast' as noun, coalesce('“' || (request ->> 'name') || '”', id::text) as name, 1 as count,
    case when listing_at is not null then request ->> 'audience' end as audience, null as template,
    message #>> '{{email,sender}}' as sender, message #>> '{{content,category}}' as category,
    message ->> 'template_id' as template_id, (message ->> 'template_version')::integer as version
from broadcasts where {IS_ONGOING} and not sandbox
union all
select 'schedule', max(id::text), count(*), null, template_id, sender, category, template_id, null
from (
    select id, notification #>> '{{email,sender}}' as sender, notification ->> 'category' as category,
        notification ->> 'template_id' as template_id
    from schedules where status <> 'ended' and not sandbox order by id desc limit $1
) as newest
group by sender, category, template_id
union all
select 'scheduled notification', max(id::text), count(*), null, null, sender, category, template_id, version
from (
    select id, message #>> '{{email,sender}}' as sender, message #>> '{{content,category}}' as category,
        template_id, (message ->> 'template_version')::integer as version,
        broadcast_id is not null or message @> '{{"sandbox": true}}' as is_spared
    from notifications where status = 'scheduled' order by id desc limit $1
) as newest
where not is_spared
group by sender, category, template_id, version
"""  # noqa: S608 - a constant of ours
