"""The warning about a replay job that may send duplicates."""

from typing import Final

from msgspec.structs import replace

from tidings.contracts.codes import Reason
from tidings.contracts.dead_letters import MAY_HAVE_ARRIVED, NewReplayJob
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.sending.dead_letters.filters import LETTERS, filter_sql
from tidings.kit.errors import Unavailable, suggest
from tidings.kit.postgres.stores import SqlStore

MAX_CHECKED: Final = 500
"""The number of the newest dead letters that are checked."""
CHECK_TIMEOUT: Final = 2.0


class ReplayChecker(SqlStore):
    """Finds dead letters that may have arrived among those of a replay job."""

    async def find_warnings(self, wanted: NewReplayJob, *, sandbox: bool) -> list[RequestWarning]:
        """The warnings about a job before it starts. If the check takes too long, there are none."""
        if wanted.filter.reason is not None:
            return []
        unknown = replace(wanted.filter, reason=Reason.OUTCOME_UNKNOWN)
        where, values = filter_sql(unknown, only_tests=sandbox, first=4)
        terms = (wanted.again, wanted.skip_expired, MAX_CHECKED)
        try:
            rows = await self._database.fetch(_newest_sql(where), *terms, *values, timeout=CHECK_TIMEOUT)
        except Unavailable:
            return []
        count = sum(not row["is_skipped"] for row in rows)
        if not count:
            return []
        narrow = suggest("filter.reason", "<reason>", "filter by `reason`")
        message = (
            f"{_format_dead_letter_count(count, len(rows))} with the reason {Reason.OUTCOME_UNKNOWN} "
            "may have arrived, so a replay can be a duplicate. To decide for each reason separately, "
            f"{narrow}"
        )
        return [RequestWarning(code=MAY_HAVE_ARRIVED, field="$.filter", message=message, remedies=(narrow,))]


def _format_dead_letter_count(count: int, checked: int) -> str:
    return f"{'At least ' if checked == MAX_CHECKED else ''}{count:,} dead letter{'' if count == 1 else 's'}"


def _newest_sql(where: str) -> str:
    """SQL for the `$3` newest dead letters that match `where`. `$1` is `again`, and `$2` `skip_expired`."""
    return f"""
    with newest as materialized (
        select notification_id from {LETTERS}
        where {where} and redacted_at is null and notification_id is not null
            and ($1 or cardinality(replayed_as) = 0) and not ($2 and coalesce(expires_at <= now(), false))
        order by id desc limit $3
    )
    select its.is_skipped from newest left join lateral (
        select not $1 and status in ('sent', 'delivered', 'cancelled') as is_skipped
        from notifications n where n.id = newest.notification_id limit 1
    ) as its on true
    """  # noqa: S608 - the filter binds its values as parameters
