"""SQL that finds what a cancel alone would leave: messages for inboxes, and events in closed digests."""

from collections.abc import Sequence
from typing import NamedTuple
from uuid import UUID

import asyncpg

from tidings.contracts.cancels import MAX_LEFT
from tidings.contracts.topics import covers_sql
from tidings.contracts.withdrawals import NamedMessage, WithdrawalFilter
from tidings.gateway.notifications.redaction import redact
from tidings.gateway.notifications.states import WAITING
from tidings.gateway.sending.cancel.store import CANCEL_MANY_TIMEOUT
from tidings.kit.ids import uuid_of
from tidings.kit.postgres.planner import PLAN_EACH_TIME
from tidings.kit.postgres.stores import SqlStore


class AffectedDigest(NamedTuple):
    """An unsent digest with its matching events. `is_noted`: it is replaced as soon as it is cancelled."""

    id: UUID
    user_id: str
    is_noted: bool
    event_ids: list[UUID]


class WithdrawalStore(SqlStore):
    """Finds the notifications that match a withdrawal."""

    async def messages_among(self, wanted: WithdrawalFilter, ids: Sequence[UUID]) -> list[NamedMessage]:
        """The inbox messages of these notifications."""
        return [
            NamedMessage(user_id=user_id, sandbox=wanted.sandbox, id=row["id"])
            for row in await self._fetch(_AMONG, wanted, ids)
            if (user_id := uuid_of(row["user_id"]))  # an erased user has none
        ]

    async def digests(self, wanted: WithdrawalFilter) -> list[AffectedDigest]:
        """The closed digests with matching events that wait, or are about to be replaced."""
        return [AffectedDigest(*row) for row in await self._fetch(_DIGESTS, wanted, WAITING, MAX_LEFT)]

    async def remove_events(self, digests: Sequence[AffectedDigest]) -> None:
        """Redact the events, so that the digests which replace these leave them out."""
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            await redact(connection, [event for one in digests for event in one.event_ids], erased=False)
            await connection.execute(_NOTE, [one.id for one in digests], [one.user_id for one in digests])

    async def _fetch(self, statement: str, wanted: WithdrawalFilter, *values: object) -> list[asyncpg.Record]:
        terms = (wanted.sandbox, wanted.request_ids, wanted.owner, wanted.topic, wanted.user_ids)
        # The best index depends on the filter, and on whether its history or the backlog is longer.
        return await self._database.fetch_planned(
            PLAN_EACH_TIME, statement, *terms, *values, timeout=CANCEL_MANY_TIMEOUT
        )


_MATCHING = f"""
select id, user_id, digest_id from notifications
where coalesce((message ->> 'sandbox')::boolean, false) = $1
    and ($2::text[] is null or request_id = any($2)) and ($3::text is null or owner = $3)
    and ($4::text is null or {covers_sql("$4", "topic")}) and ($5::text[] is null or user_id = any($5))
"""
_AMONG = f"{_MATCHING} and channel = 'inbox' and id = any($6::uuid[])"
_DIGESTS = f"""
with events as not materialized ({_MATCHING} and digest_id is not null)
select digest_id, user_id, digest_id in (select id from withdrawn_digests) as is_noted, array_agg(id) from (
    select * from events where digest_id in (select id from notifications where status = any($6::text[]))
    union
    select * from events where digest_id = any(array(
        select id from withdrawn_digests union select digest_id from digest_changes where is_outdated
    ))
) as found
group by digest_id, user_id order by is_noted limit $7
"""
_NOTE = """
insert into withdrawn_digests select * from unnest($1::uuid[], $2::text[]) order by 1 on conflict do nothing
"""
