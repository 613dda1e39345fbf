"""SQL for removed followers, and for the notifications and digests that wait for them.

A replay can come weeks after a removal, so `past_removals` keeps each one. Marking the removed events
instead would make each removal read its users' whole history.
"""

from collections.abc import Collection
from dataclasses import astuple, dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from tidings.contracts.codes import Channel
from tidings.contracts.topics import covers_sql
from tidings.gateway.sending.cancel.store import CANCEL_MANY_TIMEOUT
from tidings.kit.ids import now
from tidings.kit.postgres.planner import PLAN_EACH_TIME
from tidings.kit.postgres.stores import SqlStore

NEXT_REMOVAL: Final = "select min(look_again_at) from removals"
REASON: Final = "The user was removed from the topic"
FIRST_PAUSE: Final = timedelta(seconds=1)
LONGEST_PAUSE: Final = timedelta(minutes=1)
MAX_SELECTED: Final = 10_000


@dataclass(frozen=True, slots=True)
class FollowerRemoval:
    """Users who no longer follow a topic or prefix."""

    id: UUID
    user_ids: list[str]
    topic: str
    actor: str
    removed_at: datetime


class RemovalStore(SqlStore):
    """Stores the removals of followers from topics, so that any gateway can cancel their notifications."""

    async def add(self, removal: FollowerRemoval) -> None:
        await self._database.execute(_ADD, *astuple(removal), removal.removed_at + FIRST_PAUSE)

    async def take_due(self) -> FollowerRemoval | None:
        """Take the next due record of users removed from a topic, and schedule its next check.

        The caller checks repeatedly for notifications to these users that still need cancelling. The interval
        doubles each time, up to a minute.
        """
        row = await self._database.fetchrow(_TAKE, now(), FIRST_PAUSE, LONGEST_PAUSE)
        return FollowerRemoval(**row) if row else None

    async def since(self, moment: datetime) -> list[FollowerRemoval]:
        """The removals of followers from topics that happened at or after `moment`."""
        return [FollowerRemoval(**row) for row in await self._database.fetch(_SINCE, moment)]

    async def delete(self, removal: FollowerRemoval) -> None:
        await self._database.execute("delete from removals where id = $1", removal.id)

    async def waiting(self, removal: FollowerRemoval, *, without: Collection[UUID]) -> list[UUID]:
        """Find a batch of unsent notifications to cancel, because their users were removed from the topic.

        Digests that include the topic are returned too, and are marked to be rebuilt without it.
        """
        terms = (removal.user_ids, removal.topic, removal.removed_at, list(Channel), list(without))
        # A user's history or the backlog can be long, and a cached plan does not know which.
        rows = await self._database.fetch_planned(
            PLAN_EACH_TIME, _WAITING, *terms, MAX_SELECTED, timeout=CANCEL_MANY_TIMEOUT
        )
        return [row["id"] for row in rows]


_COLUMNS = "id, user_ids, topic, actor, removed_at"
# The column `only_tests` is unused, but has no default.
_ADD = f"insert into removals ({_COLUMNS}, look_again_at, only_tests) values ($1, $2, $3, $4, $5, $6, false)"
_TAKE = f"""
update removals set look_again_at = $1 + least(greatest($1 - removed_at, $2::interval), $3::interval)
where id = (
    select id from removals where look_again_at <= $1 order by look_again_at limit 1 for update skip locked
)
returning {_COLUMNS}
"""
_SINCE = f"select {_COLUMNS} from removals where removed_at >= $1"
# The users $1 were removed from the topic $2 at the time $3. The result has up to $6 ids, and none of $5.
# Each part of the union fits an index (migrations/indexes.sql).
_WAITING = f"""
with of_users as (
    select id, request_id, user_id, topic, accepted_at, message from notifications
    where user_id = any($1::text[]) and channel = any($4::text[])
        and status in ('scheduled', 'parked', 'retrying')
    union all
    select id, request_id, user_id, topic, accepted_at, message from notifications
    where user_id = any($1::text[]) and status in ('accepted', 'queued')
), found as (
    select id, user_id, message @> '{{"is_digest": true}}' as is_digest from of_users n
    where id <> all($5::uuid[]) and case
        when accepted_at <= $3 and {covers_sql("$2::text", "topic")} then true
        when starts_with(request_id, 'digest-') then exists (
            select from included_in(n.id, n.message, n.user_id) as e
            where e.accepted_at <= $3 and {covers_sql("$2::text", "e.topic")}
        )
    end
    limit $6
), noted as (
    insert into withdrawn_digests select id, user_id from found where is_digest order by id
    on conflict do nothing
)
select id from found
"""
