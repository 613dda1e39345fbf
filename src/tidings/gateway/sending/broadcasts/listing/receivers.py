"""Copies who got a broadcast to the user service, once the filter of an audience names that broadcast.

Services share no tables, and other broadcasts cost nothing. A pass sends the recipients in parts, and any
gateway can continue it. Passes are repeated when the progress changes, and before an audience is read.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from time import monotonic
from typing import Final
from uuid import UUID

import msgspec

from tidings.client.internal.users import UsersClient
from tidings.contracts.audiences import MAX_RECEIVERS, ReceiverChanges
from tidings.contracts.broadcasts import OUTCOMES, BroadcastOutcome
from tidings.contracts.codes import Status
from tidings.contracts.scopes import Scope
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.sending.broadcasts.counts import counts_of
from tidings.gateway.sending.broadcasts.states import IS_HALTED
from tidings.kit.errors import invalid_field
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.planner import BY_INDEX, planned
from tidings.kit.security.auth import Principal

NEXT_COPY: Final = "select min(due_at) from receiver_copies"
BATCH_TIMEOUT: Final = 20.0
FOREGROUND_SECONDS: Final = 2.0
"""How long a request or the start of a broadcast copies. The rest follows in the background."""
PAUSE_SECONDS: Final = 5.0
"""The least time between passes. Large broadcasts, and those that ended long ago, wait longer."""
OVERLAP: Final = timedelta(minutes=10)
"""A pass sends changes since this time before the last one, because clocks differ and commits come late."""
MAX_NAMED: Final = 20
MAX_WATCHED: Final = 20_000
"""The number of unsent notifications in each state whose repeats cause a pass."""
_UNSENT: Final = [
    status for status, its in OUTCOMES.items() if its in {BroadcastOutcome.FAILED, BroadcastOutcome.SKIPPED}
]
_FIRST: Final = UUID(int=0)


class _CopyProgress(msgspec.Struct, frozen=True):
    """The progress of copying the list of who got a broadcast (migrations/0064_receiver_copies.sql)."""

    broadcast_id: UUID
    after: UUID | None
    copied_at: datetime | None
    counts: str | None
    list: int | None


class ReceiverCopier:
    """Keeps the user service's lists of the users who got a broadcast up to date."""

    def __init__(self, database: Database, users: UsersClient) -> None:
        self._database = database
        self._users = users

    async def start_copying(self, broadcast_ids: Sequence[UUID], caller: Principal) -> None:
        """Start to copy who got the broadcasts in a caller's filter. The user service rejects unknown ids.

        Raises:
            Unprocessable: there are too many, or one is a test or the caller must not read it.
            Unavailable: the user service is not responding.
        """
        if not broadcast_ids:
            return
        if len(broadcast_ids) > MAX_NAMED:
            raise invalid_field("$.filter", f"A filter can name up to {MAX_NAMED} broadcasts")
        rows = await self._database.fetch(_OWNERS, broadcast_ids)
        owner = owner_filter_for(caller, Scope.BROADCASTS_READ)
        for row in rows:
            if not caller.may(Scope.NOTIFICATIONS_READ) or owner not in {None, row["owner"]}:
                message = f"You cannot read the broadcast {row['id']}, so your filter cannot name it"
                raise invalid_field("$.filter", message)
            if row["sandbox"]:
                message = f"No user got the broadcast {row['id']}, because a test key sent it. Name another"
                raise invalid_field("$.filter", message)
        if not rows:
            return
        await self._database.execute(_ADD, broadcast_ids, timeout=BATCH_TIMEOUT)
        with requiring_service("users", to="use the broadcast"):
            await self._copy_in_foreground([row["id"] for row in rows], rows[0]["now"])

    async def catch_up(self, audience_id: str, since: datetime) -> bool:
        """Update the user service's lists of who got a broadcast, for those that an audience filters by.

        Returns whether all of those lists are newer than `since`.

        Raises:
            RemoteUnavailable: the user service is not responding.
        """
        if not await self._database.fetchval(_ANY):
            return True
        ids = await self._users.audience_broadcasts(audience_id)
        return not await self._database.fetchval(_IS_HALTING, ids) and await self._copy_in_foreground(
            ids, since
        )

    async def copy_next_due(self) -> bool:
        """Copy the next receivers of a broadcast to the user service; returns whether any were due."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            copy = await connection.fetchrow(_NEXT)
            if copy is not None:
                await self._copy_next_part(
                    connection, msgspec.convert(dict(copy), _CopyProgress), only_if_changed=True
                )
        return copy is not None

    async def _copy_in_foreground(self, broadcast_ids: Sequence[UUID], since: datetime) -> bool:
        """Copy who got these broadcasts to the user service, for about `FOREGROUND_SECONDS` at most.

        Each list older than `since` advances by at least one part. Returns whether all lists are current.
        """
        ends = monotonic() + FOREGROUND_SECONDS
        behind = list(broadcast_ids)
        while behind := [one for one in behind if not await self._copy_part_if_stale(one, since)]:
            if monotonic() > ends:
                return False
        return True

    async def _copy_part_if_stale(self, broadcast_id: UUID, since: datetime) -> bool:
        """Copy the next users who got a broadcast to the user service, if its list is older than `since`.

        Returns True if nothing had to be copied.
        """
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            copy = await connection.fetchrow(_LOCK, broadcast_id, since)
            if copy is None or copy["is_fresh"]:
                return True
            await self._copy_next_part(
                connection, msgspec.convert(dict(copy), _CopyProgress), only_if_changed=False
            )
        return False

    async def _copy_next_part(
        self, connection: Connection, copy: _CopyProgress, *, only_if_changed: bool
    ) -> None:
        broadcast_id = copy.broadcast_id
        counts = await counts_of(connection, broadcast_id)
        pause = PAUSE_SECONDS + sum(counts.values()) / 10_000
        if copy.after is None:
            async with planned(connection, BY_INDEX):
                repeated = await connection.fetchval(_REPEATED, broadcast_id, _UNSENT, MAX_WATCHED)
            progress = repr((sorted(counts.items()), repeated))
            if only_if_changed and copy.copied_at and progress == copy.counts:
                await connection.execute(_POSTPONE, broadcast_id, pause)
                return
            await connection.execute(_BEGIN, broadcast_id, progress)
        unchanged_before = copy.copied_at and copy.copied_at - OVERLAP
        async with planned(connection, BY_INDEX):
            rows = await connection.fetch(
                _PART, broadcast_id, list(Status), copy.after or _FIRST, MAX_RECEIVERS, unchanged_before
            )
        changes = ReceiverChanges(
            add=[row["user_id"] for row in rows if row["got"]],
            remove=[row["user_id"] for row in rows if row["got"] is False],
        )
        number = await self._users.store_receivers(broadcast_id, changes)
        if copy.list not in {None, number}:  # the user service has deleted an unused list
            await connection.execute(_START_AGAIN, broadcast_id, number)
        elif len(rows) == MAX_RECEIVERS:
            await connection.execute(_MOVE_ON, broadcast_id, number, rows[-1]["position"])
        else:
            await connection.execute(_END, broadcast_id, number)
            await connection.execute(_POSTPONE, broadcast_id, pause)


_OWNERS = "select id, owner, sandbox, now() from broadcasts where id = any($1::uuid[]) order by id"
_ADD = """
insert into receiver_copies (broadcast_id) select id from broadcasts where id = any($1::uuid[]) order by id
on conflict do nothing
"""
_ANY = "select exists (select from receiver_copies)"
# For a moment after a pause or a stop, workers still send notifications.
_IS_HALTING = f"""
select exists (
    select from broadcasts where id = any($1::uuid[]) and {IS_HALTED}
        and due_at is not null and updated_at > now() - interval '30 seconds'
)
"""  # noqa: S608 - a constant of ours
_NEXT = "select * from receiver_copies where due_at <= now() order by due_at limit 1 for update skip locked"
_LOCK = """
select c.*, copied_at >= greatest($2, b.updated_at) as is_fresh
from receiver_copies c join broadcasts b on b.id = broadcast_id where broadcast_id = $1 for update of c
"""
_BEGIN = "update receiver_copies set began_at = clock_timestamp(), counts = $2 where broadcast_id = $1"
_MOVE_ON = "update receiver_copies set list = $2, after = $3, due_at = now() where broadcast_id = $1"
_END = "update receiver_copies set list = $2, after = null, copied_at = began_at where broadcast_id = $1"
_START_AGAIN = """
update receiver_copies set list = $2, after = null, copied_at = null, due_at = now() where broadcast_id = $1
"""
_POSTPONE = """
update receiver_copies set due_at = clock_timestamp() + make_interval(secs => $2)
    + coalesce((select now() - finished_at from broadcasts where id = $1), '0') / 1000
where broadcast_id = $1
"""
# Repeats do not change the progress, so a checksum shows whether other notifications have one now.
_REPEATED = """
select sum(uuid_hash(n.id)) from unnest($2::text[]) as its (status) cross join lateral (
    select id from notifications where broadcast_id = $1 and status between its.status and its.status
    order by status, id limit $3
) as n
where exists (select from repeats_of(n.id) where may_reach)
"""
# A part has the $4 notifications and skipped duplicates that follow the position $3. Each of the states $2 is
# read in the order of the index. `got` is null if there is nothing to tell, such as a send before $5.
#
# A duplicate got the broadcast if the holder of its address did. Its `shared_address` names that holder until
# the broadcast ends, and then `holder_notification` does (ending.py). A retry may have replaced that
# notification. Rows from before 1.0 may name none.
_PART = """
with part as (
    select found.id as position, found.* from unnest($2::text[]) as its (status) cross join lateral (
        select id, user_id, status, reason, updated_at from notifications
        where broadcast_id = $1 and (status, id) > (its.status, $3) and status <= its.status
        order by status, id limit $4
    ) as found
    union all (
        select user_id, null, user_id::text, skipped, null, null from broadcast_recipients r
        where broadcast_id = $1 and skipped = 'same_address' and user_id > $3 order by r.user_id limit $4
    )
    order by position limit $4
)
select position, case when length(user_id) = 36 then user_id end::uuid as user_id, case
    when length(user_id) <> 36 then null
    when status in ('sent', 'delivered') then case when updated_at < $5 then null else true end
    when status in ('accepted', 'scheduled', 'queued') then false
    when status <> 'same_address' then
        case when status in ('retrying', 'parked') then own.may_have_arrived else own.may_reach end
        or exists (select from repeats_of(part.id) as again where again.may_reach)
    else (
        select case when r.shared_address is null and r.holder_notification is null then true else (
            select holder.may_reach or exists (select from repeats_of(n.id) as again where again.may_reach)
            from notifications n cross join reach_of(n.id, n.status, n.reason) as holder
            where n.id = coalesce((
                select id from notifications
                where broadcast_id is not distinct from $1 and user_id = coalesce(
                    (select user_id from notifications
                     where id = r.holder_notification and length(user_id) = 36),
                    (select user_id::text from broadcast_recipients
                     where broadcast_id = $1 and address = r.shared_address limit 1)
                )
                order by id desc limit 1
            ), r.holder_notification)
        ) is true end
        from recipient_in($1, part.user_id) as r
    )
end as got
from part cross join reach_of(part.id, part.status, part.reason) as own
order by position
"""
