"""SQL for the outcomes of many requests. It reads no personal data."""

from collections import defaultdict
from uuid import UUID

import asyncpg

from tidings.contracts.decoding import convert
from tidings.contracts.lookups import MAX_COUNTED, LookedUp, NewLookup
from tidings.gateway.notifications.storage.id_spans import GROUP_BITS
from tidings.kit.errors import Unprocessable
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import BY_INDEX, PLAN_ONCE, planned

LOOKUP_TIMEOUT = 5.0
"""Seconds for a lookup. The usual limit is too short to count the largest groups."""


async def look_up(connection: Connection, wanted: NewLookup, *, sandbox: bool) -> list[LookedUp]:
    """Read the states of notifications by their ids or request ids. Unknown ids are left out.

    It runs in the transaction of `connection`. `sandbox`: the caller has a test key.

    Raises:
        Unprocessable: `lookup_too_large`.
    """
    request_ids = list(set(wanted.request_ids or ()))
    async with planned(connection, PLAN_ONCE | BY_INDEX):
        ids = wanted.ids or await connection.fetchval(_FIRST_IDS, request_ids, sandbox)
        rows = await connection.fetch(_READ, sorted(set(ids)), sandbox)
        counts = await _count_outcomes(connection, rows)
    return convert([{**row, "counts": counts[row["group_id"] or row["id"]]} for row in rows], list[LookedUp])


async def _count_outcomes(
    connection: Connection, rows: list[asyncpg.Record]
) -> dict[UUID, list[dict[str, object]]]:
    """Count the notifications of each request in `rows` by state and reason.

    The result's keys are a request's `group_id`, or the id of its only notification.
    """
    last_ids = {row["id"]: row["id"] for row in rows if not row["group_id"]} | {
        group: UUID(int=group.int | GROUP_BITS) for row in rows if (group := row["group_id"])
    }
    counted = await connection.fetch(_COUNT, list(last_ids), list(last_ids.values()))
    if sum(row["count"] for row in counted) > MAX_COUNTED:
        message = f"These requests have more than {MAX_COUNTED:,} notifications. Look up fewer at a time"
        raise Unprocessable(message, code="lookup_too_large")
    counts = defaultdict(list)
    for row in sorted(counted, key=lambda row: (-row["count"], row["status"], row["reason"] or "")):
        counts[row["first_id"]].append(dict(row))
    return counts


_IS_TEST = "coalesce((message ->> 'sandbox')::boolean, false)"
# Repeats and replays keep the `request_id`. A test must never count as proof that a live request was sent.
# With `=` for the `request_id`, the primary key would have the same order as its index.
_FIRST_IDS = f"""
select array(
    select coalesce((
        select id from notifications
        where group_id = newest.group_id and id between newest.group_id and newest.id order by id limit 1
    ), newest.id)
    from unnest($1::text[]) as wanted (name) cross join lateral (
        select id, group_id from notifications
        where request_id = any(array[wanted.name]) and replay_of is null and {_IS_TEST} = $2
        order by request_id, id desc limit 1
    ) as newest
)
"""  # noqa: S608 - constants of ours
# With one id at a time, PostgreSQL opens only its partition.
_READ = f"""
select found.* from unnest($1::uuid[]) as wanted (id) cross join lateral (
    select id, request_id, status, reason, accepted_at, group_id, digest_id from notifications
    where id = wanted.id and (not $2 or {_IS_TEST}) limit 1
) as found
"""  # noqa: S608 - the same
_COUNT = f"""
select first_id, coalesce(digest.status, member.status) as status,
    case when digest.status is null then member.reason else digest.reason end as reason, count(*)
from (
    select first_id, its.* from unnest($1::uuid[], $2::uuid[]) as request (first_id, last_id)
    cross join lateral (
        select status, reason, digest_id from notifications
        where id between first_id and last_id and coalesce(group_id, id) = first_id limit {MAX_COUNTED + 1}
    ) as its
    limit {MAX_COUNTED + 1}
) as member
left join lateral (
    select status, reason from notifications
    where member.digest_id is not null and id = member.digest_id limit 1
) as digest on true
group by 1, 2, 3
"""  # noqa: S608 - the same
