"""SQL that withdraws messages of many people.

Like every change, it first locks the inboxes, in the order of their keys.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from tidings.contracts.withdrawals import NamedMessage, WithdrawalFilter
from tidings.inbox.people import MAX_PER_NOTIFY, NOTIFY
from tidings.kit.audit.store import record
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import uuid_of
from tidings.kit.postgres.planner import BY_INDEX, PLAN_EACH_TIME
from tidings.kit.postgres.stores import SqlStore

BATCH_TIMEOUT: Final = 5.0


class WithdrawalStore(SqlStore):
    """Withdraws messages in small transactions, so that no arrival has to wait for long."""

    async def find(self, wanted: WithdrawalFilter, *, limit: int) -> list[NamedMessage]:
        """Matching messages that are not withdrawn yet."""
        user_ids = None if wanted.user_ids is None else list(filter(None, map(uuid_of, wanted.user_ids)))
        values = (wanted.sandbox, wanted.request_ids, wanted.owner, wanted.topic, user_ids, limit)
        rows = await self._database.fetch_planned(
            PLAN_EACH_TIME | BY_INDEX, _FIND, *values, timeout=BATCH_TIMEOUT
        )
        return [NamedMessage(**row) for row in rows]

    async def withdraw(
        self, messages: Iterable[NamedMessage], *, actor: str, selection: Mapping[str, object]
    ) -> int:
        """Hide messages, even those that have yet to arrive. Returns how many were in an inbox."""
        total = 0
        keys = sorted({(one.user_id, one.sandbox, one.id) for one in messages})
        for chunk in in_chunks(keys, MAX_PER_NOTIFY):
            async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
                withdrawn = await connection.fetchval(_WITHDRAW, *zip(*chunk, strict=True))
                if withdrawn:
                    detail = {"withdrawn": withdrawn, **selection}
                    await record(connection, actor, "inbox_messages.withdrawn", "cancel", detail)
            total += withdrawn
        return total


# With `sandbox = $1`, PostgreSQL could read all of `items_by_arrival`, and expect to fill the page early.
# It does the same with `covers_sql`, so a prefix's own topic and those below it have a scan each.
_FIND = """
with matching as not materialized (
    select user_id, sandbox, id, topic from items
    where not hidden and sandbox is not distinct from $1
        and ($2::text[] is null or request_id = any($2)) and ($3::text is null or owner = $3)
        and ($5::uuid[] is null or user_id = any($5))
)
select user_id, sandbox, id from matching where right($4::text, 1) = '/' and topic = left($4, -1)
union all
select user_id, sandbox, id from matching
where $4 is null or case when right($4, 1) = '/' then topic ^@ $4 else topic = $4 end
limit $6
"""
# A message that has not arrived gets a hidden row without a category, so storing it later changes nothing.
# If it is being stored at this moment, `on conflict` finds it, although the statement's snapshot does not.
_WITHDRAW = f"""
with given as (
    select *, row_number() over (partition by user_id, sandbox) as step
    from unnest($1::uuid[], $2::boolean[], $3::uuid[]) as given (user_id, sandbox, id)
    where (select hidden from items where items.user_id = given.user_id and items.id = given.id) is not true
), owners as (
    insert into inboxes as held (user_id, sandbox, revision)
    select user_id, sandbox, count(*) from given group by user_id, sandbox order by user_id, sandbox
    on conflict (user_id, sandbox) do update set revision = held.revision + excluded.revision
    returning user_id, sandbox, revision
), withdrawn as (
    insert into items (user_id, id, sandbox, arrived, category, content, created_at, hidden)
    select user_id, id, sandbox, revision + 1 - step, '', '', now(), true
    from given join owners using (user_id, sandbox)
    on conflict (user_id, id) do update set hidden = true, content = '' where not items.hidden
    returning category
)
select count(*), (select {NOTIFY} from owners having count(*) > 0) from withdrawn where category <> ''
"""
