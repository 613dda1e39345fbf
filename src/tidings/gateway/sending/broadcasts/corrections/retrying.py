"""Sends a broadcast again to the recipients who failed.

As after a pause, the failed notification leaves the broadcast and its recipient is due again, in one
transaction. So each recipient counts once, and gateways of all releases create the new notification.
"""

from collections import Counter
from typing import Final, NamedTuple
from uuid import UUID

import asyncpg

from tidings.contracts.broadcast_changes import FINAL_REASONS, BroadcastRetry
from tidings.contracts.broadcasts import OUTCOMES, BroadcastOutcome, BroadcastStatus
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.id_spans import LOCK_SPAN, span_of
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.broadcasts.counts import change_counts, counts_of
from tidings.gateway.sending.broadcasts.rules import CREATED, PENDING
from tidings.gateway.sending.broadcasts.states import REOPEN, BroadcastStates, broadcast_ended_error
from tidings.gateway.sending.broadcasts.warm_up import keep_quota_used
from tidings.kit.audit.store import record as record_audit
from tidings.kit.errors import Conflict
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.planner import BY_INDEX, planned

NEXT_RETRY: Final = "select now() from broadcasts where retry_up_to is not null limit 1"
BATCH_TIMEOUT: Final = 20.0
BATCH: Final = 1_000
MAX_CHECKED: Final = 10_000
"""The number of failed notifications that a request looks at to count them."""
FAILURES: Final = [status for status, outcome in OUTCOMES.items() if outcome is BroadcastOutcome.FAILED]
_FIRST: Final = UUID(int=0)
_LAST: Final = UUID(int=2**128 - 1)


class _RetryCursor(NamedTuple):
    """The position of a broadcast's retry: it continues `after` one notification, and ends at `up_to`."""

    broadcast_id: UUID
    is_stopped: bool
    after: UUID
    up_to: UUID


class _Failure(NamedTuple):
    """A failed notification of a broadcast. `obstacle` is the reason why it cannot be retried, if any.

    If a hard bounce is the only obstacle, `bounced_at` is the address that bounced. A retry is then possible
    once the user has another address.
    """

    id: UUID
    user_id: str
    channel: Channel
    reason: str
    obstacle: str | None
    bounced_at: str | None
    has_same_content: bool | None


class BroadcastRetrier:
    """Sends a broadcast again to its failed recipients, in batches that any gateway can process."""

    def __init__(self, database: Database, states: BroadcastStates, finder: RecipientFinder) -> None:
        self._finder = finder
        self._database = database
        self._states = states

    async def count(self, broadcast_id: UUID) -> BroadcastRetry:
        """The number of recipients whom a retry would include now.

        Raises:
            Conflict: `broadcast_ended` or `redacted_broadcast`.
        """
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            await read_sendable(connection, _READ, broadcast_id)
            counts = await counts_of(connection, broadcast_id)
            rows = await _read_failures(connection, broadcast_id, _FIRST, _LAST, limit=MAX_CHECKED)
        rows = await self._without_old_bounces(rows)
        left_out = Counter(row.obstacle for row in rows if row.obstacle)
        is_exact = len(rows) < MAX_CHECKED
        failed = [(reason, count) for (status, reason), count in counts.items() if status in FAILURES]
        others = len(rows) if is_exact else sum(count for why, count in failed if why not in FINAL_REASONS)
        recipients = others - left_out.total()
        for reason, count in failed:
            if reason in FINAL_REASONS:
                left_out[FINAL_REASONS[reason].value] += count
        same = Counter(row.reason for row in rows if row.has_same_content and not row.obstacle)
        warnings = [_same_content_warning(same)] if same else []
        return BroadcastRetry(
            recipients=recipients, left_out=dict(left_out), exact=is_exact, warnings=warnings
        )

    async def start(self, broadcast_id: UUID, *, actor: str) -> BroadcastRetry:
        """Start to resend a broadcast to its failed recipients, if any, and requeue the first batch of them.

        Raises:
            Conflict: `broadcast_ended` or `redacted_broadcast`.
        """
        counted = await self.count(broadcast_id)
        if counted.recipients:
            async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
                await read_sendable(connection, _LOCK, broadcast_id)
                await self._states.apply(connection, REOPEN, broadcast_id)
                async with planned(connection, BY_INDEX):
                    (retry,) = await connection.fetch(_START, broadcast_id, FAILURES, new_id())
                await self._requeue_next_batch(connection, _RetryCursor(*retry))
                detail = {"recipients": counted.recipients}
                await record_audit(connection, actor, "broadcast.retried", str(broadcast_id), detail)
        return counted

    async def continue_retry(self) -> bool:
        """Requeue the next failed recipients of a broadcast; returns whether any retry was running."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            if retry := await connection.fetchrow(_NEXT):
                await self._requeue_next_batch(connection, _RetryCursor(*retry))
        return retry is not None

    async def _requeue_next_batch(self, connection: Connection, retry: _RetryCursor) -> None:
        """Make the next failed recipients due again. The transaction has locked the broadcast."""
        broadcast_id, is_stopped, after, up_to = retry
        found = (
            [] if is_stopped else await _read_failures(connection, broadcast_id, after, up_to, limit=BATCH)
        )
        ids = [one.id for one in await self._without_old_bounces(found) if not one.obstacle]
        if ids:
            async with planned(connection, BY_INDEX):
                with_repeats = [*ids, *await connection.fetchval(_THEIR_REPEATS, ids)]
                await connection.execute(LOCK_SPAN, *span_of(with_repeats))
                await connection.execute(_LOCK_LETTERS, with_repeats)
            # A replay or a late receipt may have come before the locks.
            again = await _read_failures(connection, broadcast_id, after, found[-1].id, limit=BATCH)
            still = {one.id for one in set(again).intersection(found)}
            await self._requeue_recipients(connection, broadcast_id, [one for one in ids if one in still])
        position = (found[-1].id, up_to) if len(found) == BATCH else (None, None)
        await connection.execute(_MOVE_ON, broadcast_id, *position)

    async def _without_old_bounces(self, failures: list[_Failure]) -> list[_Failure]:
        """Mark hard-bounced `failures` as retryable if their user has another address by now; returns all."""
        contacts = await self._finder.contacts([one.user_id for one in failures if one.bounced_at])

        def has_new_address(one: _Failure) -> bool:
            contact = contacts.get(one.user_id)
            address = CHANNELS[one.channel].address_of(contact) if contact else None
            return bool(address and one.bounced_at and address.casefold() != one.bounced_at.casefold())

        return [one._replace(obstacle=None) if has_new_address(one) else one for one in failures]

    async def _requeue_recipients(self, connection: Connection, broadcast_id: UUID, ids: list[UUID]) -> None:
        async with planned(connection, BY_INDEX):
            due = await connection.fetchval(_MAKE_DUE, broadcast_id, *span_of(ids)) if ids else 0
        if due:
            await change_counts(connection, broadcast_id, {(CREATED, ""): -due, (PENDING, ""): due})
            await keep_quota_used(connection, broadcast_id, removed=due)


async def read_sendable(source: Database | Connection, statement: str, broadcast_id: UUID) -> asyncpg.Record:
    """Read a broadcast's row, and check that it is not stopped or deleted and still has its content.

    A finished broadcast passes, because its failed recipients can be retried. The SQL `statement` must select
    `status`, and `is_redacted`, which says that the content was deleted.

    Raises:
        Conflict: `broadcast_ended` or `redacted_broadcast`.
    """
    row = await source.fetchrow(statement, broadcast_id)
    if row is None or row["status"] == BroadcastStatus.STOPPED:
        raise broadcast_ended_error(row["status"] if row else "deleted")
    if row["is_redacted"]:
        message = "The content of the broadcast has been deleted. Send another broadcast"
        raise Conflict(message, code="redacted_broadcast")
    return row


def _same_content_warning(failures: Counter[str]) -> RequestWarning:
    reasons = ", ".join(f"{count:,} {reason}" for reason, count in sorted(failures.items()))
    message = (
        f"The retry sends the same content and template version that failed ({reasons}). Unless you have "
        "fixed the cause elsewhere, edit the broadcast first"
    )
    return RequestWarning(code="same_content", field="$.notification", message=message)


async def _read_failures(
    connection: Connection, broadcast_id: UUID, after: UUID, up_to: UUID, *, limit: int
) -> list[_Failure]:
    """Read a page of a broadcast's failed notifications by id, except those whose reason forbids a retry."""
    async with planned(connection, BY_INDEX):
        rows = await connection.fetch(
            _FAILED, broadcast_id, FAILURES, list(FINAL_REASONS), after, up_to, limit
        )
    return [_Failure(**row) for row in rows]


_READ = "select status, message = '{}' as is_redacted from broadcasts where id = $1"
_LOCK = f"{_READ} for no key update"
# The retry ends at the newest failure, so it never includes its own notifications. From now on, only new
# failures can cause an automatic pause.
_START = """
update broadcasts
set retry_after = '00000000-0000-0000-0000-000000000000', first_notification = $3, retry_up_to = (
    select newest.id from unnest($2::text[]) as its (status) cross join lateral (
        select id from notifications where broadcast_id = $1 and status between its.status and its.status
        order by status desc, id desc limit 1
    ) as newest order by newest.id desc limit 1
)
where id = $1 returning id, status = 'stopped', retry_after, retry_up_to
"""
_NEXT = """
select id, status = 'stopped', retry_after, retry_up_to from broadcasts where retry_up_to is not null
order by id limit 1 for no key update skip locked
"""
_MOVE_ON = "update broadcasts set retry_after = $2, retry_up_to = $3 where id = $1"
# A page has $6 failures with ids above $4 and up to $5, except those with the reasons $3. Each of the states
# $2 is read in the order of the index, as in recipients.py. Without `offset 0`, each use of `other_obstacle`
# would repeat its look-ups.
_FAILED = f"""
with page as (
    select found.* from unnest($2::text[]) as its (status) cross join lateral (
        select id, user_id, channel, message, status, reason from notifications
        where broadcast_id = $1 and (status, id) > (its.status, $4) and (status, id) <= (its.status, $5)
            and status between its.status and its.status and coalesce(reason, '') <> all($3::text[])
        order by status, id limit $6
    ) as found
    order by id limit $6
), checked as (
    select n.*, reason in ('hard_bounce', 'recipient_refused') as is_hard,
        case
            when (select true from recipient_in($1, n.user_id)) is null then 'erased'
            when own.may_have_arrived then 'outcome_unknown'
            when exists (select from repeats_of(n.id) as again where again.may_reach) then 'already_repeated'
            when (select true from events where notification_id = n.id and reason = 'complained' limit 1)
                then 'complained'
            else (
                select case when reason in ('complained', 'outcome_unknown') then reason
                    else 'hard_bounce' end
                from repeats_of(n.id) as again cross join lateral (
                    select reason from events where notification_id = again.id
                        and reason in ('complained', 'outcome_unknown', 'hard_bounce', 'recipient_refused')
                    limit 1
                ) as e limit 1
            )
        end as other_obstacle,
        case when reason in ('render_failed', 'content_refused') then
            (select round from recipient_in($1, n.user_id))
                > all(select last_round from broadcast_revisions where broadcast_id = $1)
        end as has_same_content
    from page n cross join reach_of(n.id, n.status, n.reason) as own offset 0
)
select id, user_id, channel, reason, has_same_content,
    coalesce(other_obstacle, case when is_hard then 'hard_bounce' end) as obstacle,
    case when is_hard and other_obstacle is null then {RECIPIENT.format(row="checked")} ->> 'address' end
        as bounced_at
from checked order by id
"""  # noqa: S608 - a constant of ours
_THEIR_REPEATS = """
select array(select again.id from unnest($1::uuid[]) as original cross join repeats_of(original) as again)
"""
# Notifications are locked before dead letters, as in erasures. A replay only locks its dead letter.
_LOCK_LETTERS = "select from dead_letters where notification_id = any($1::uuid[]) order by id for update"
# Rows that an erasure has locked are left out, because the erasure removes their users. All rows exist, so
# nothing is inserted. The dead letters are deleted, also those of failed repeats, because a replay would now
# be a duplicate. `chosen` cannot use `recipient_in`, because `for update` does not reach into a function.
_MAKE_DUE = """
with chosen as materialized (
    select n.id, recipient.user_id from notifications n
    cross join lateral (select case when length(n.user_id) = 36 then n.user_id end::uuid as user_id) as its
    cross join lateral (
        select user_id from broadcast_recipients
        where user_id = its.user_id
            and (user_id, broadcast_id) >= (its.user_id, $1) and (user_id, broadcast_id) <= (its.user_id, $1)
        for update skip locked
    ) as recipient
    where n.id = any($2::uuid[]) and n.id between $3 and $4
), due as (
    insert into broadcast_recipients (user_id, broadcast_id) select user_id, $1 from chosen
    on conflict (user_id, broadcast_id) do update set due_at = now()
), released as (
    update notifications set broadcast_id = null, retried_in = $1
    where id = any(array(select id from chosen)) and id between $3 and $4
), repeated as (
    update notifications set retried_in = $1
    where id = any(array(select again.id from chosen cross join repeats_of(chosen.id) as again)) returning id
), discarded as (
    delete from dead_letters
    where notification_id = any(array(select id from chosen union all select id from repeated))
)
select count(*) from chosen
"""
