"""Lets an installation finish all work that is due, and skips the time for which its timers wait."""

from collections.abc import Awaitable, Callable, Collection
from datetime import datetime, timedelta

import asyncpg

from stories.installation import Installation
from tidings.contracts.codes import Priority
from tidings.gateway.notifications.dispatch.store import next_dispatch
from tidings.gateway.sending.broadcasts.corrections.replacing import NEXT_REPLACING
from tidings.gateway.sending.broadcasts.corrections.retrying import NEXT_RETRY
from tidings.gateway.sending.broadcasts.listing.lister import NEXT_LISTING
from tidings.gateway.sending.broadcasts.running.halting import NEXT_HALTING
from tidings.gateway.sending.broadcasts.running.sender import NEXT_SENDING
from tidings.gateway.sending.dead_letters.replays.store import NEXT_REPLAY
from tidings.gateway.sending.digests.store import NEXT_DIGEST
from tidings.gateway.sending.removals.store import NEXT_REMOVAL
from tidings.gateway.sending.schedules.worker_store import NEXT_SCHEDULE
from tidings.gateway.upkeep.retention.erasures import NEXT_ERASURE
from tidings.gateway.upkeep.retention.worker import WEEKS_AHEAD
from tidings.inbox.engagement.store import NEXT_REPORT

SHORTEST_STEP = timedelta(seconds=0.1)
"""A step that ends the waits for fuller batches, and that is shorter than any time limit."""
POLL = timedelta(seconds=5)
"""The longest interval at which services ask each other for changes, such as erasures and new time zones."""
SOON = timedelta(seconds=10)
"""Work that waits no longer than this is under way, such as a chat message that waits for its turn."""
LONGEST_PAUSE = timedelta(seconds=75)
"""The longest wait for a provider that is down. A wait that is stored after a jump counts from then."""
LONGEST_SETTLING = timedelta(minutes=30)

_MISSING_PARTITION = f"""
select now() where to_regclass('notifications_' || to_char(
    date_trunc('week', now() at time zone 'UTC' - interval '1 hour') + interval '{WEEKS_AHEAD} weeks',
    'YYYYMMDD'
)) is null
"""
"""While other jobs use its tables, retention waits for a timer, and so looks idle."""
_WORK = {
    **{f"dispatch ({priority})": next_dispatch(priority) for priority in Priority},
    "digests": NEXT_DIGEST,
    "schedules": NEXT_SCHEDULE,
    "replay jobs": NEXT_REPLAY,
    "listing of broadcasts": NEXT_LISTING,
    "retries of broadcasts": NEXT_RETRY,
    "reports of the inbox": NEXT_REPORT,
    "partitions": _MISSING_PARTITION,
}
"""The time of each job's next work."""
_LOOKS = {
    "running broadcasts": NEXT_SENDING,
    "halted broadcasts": NEXT_HALTING,
    "corrected broadcasts": NEXT_REPLACING,
    "removals": NEXT_REMOVAL,
    "erasures": NEXT_ERASURE,
}
"""The same for jobs that look again every few seconds, also if they find nothing. One look is enough."""
_MESSAGES = """
select queue, count(*) from broker.message
where (owner is not null or available_at <= $1) and split_part(queue, '.', 1) <> all($2::text[]) group by 1
"""
_OUTBOX_ROWS = """
select count(*) from tidings_outbox
where case when status in ('waiting', 'sending') then send_at <= $1 else check_at <= $2 end
"""
_PUBLISHED = "select pg_sequence_last_value(pg_get_serial_sequence('broker.message', 'seq')::regclass)"
_SILENT_CHANGES = """
select (select count(*) from notifications where status = 'cancelled'),
       (select array_agg((status, listing_at is null)::text order by id) from broadcasts)
"""
"""Cancelling and listing publish nothing, but they can give a broadcast work for its next look."""


class Settler:
    """Moves the clock of an installation, but only while all its processes are idle."""

    def __init__(self, installation: Installation, database: asyncpg.Pool, shop: asyncpg.Pool) -> None:
        self._clock = installation.clock
        self._processes = installation.processes
        self._database = database
        self._shop = shop
        jobs = _WORK | _LOOKS
        self._next_times = "select " + ", ".join(f'({query}) as "{name}"' for name, query in jobs.items())

    async def settle(
        self, *, down: Collection[str], goal: datetime, before_jump: Callable[[], Awaitable] | None = None
    ) -> None:
        """Finish the work that is due, and jump to `goal`. Return when a round of polls finds no more work.

        The messages of channels that are `down` may stay in their queues. No timer fires between
        `before_jump` and the jump.
        """
        with self._clock.held():
            await self._processes.until_idle()
            await self._finish_work(down, self._clock.now() + LONGEST_SETTLING)
            recovering = set(down)
            if before_jump:
                await before_jump()
            recovering -= set(down)
            limit = max(goal, self._clock.now()) + LONGEST_SETTLING
            while True:
                published = await self._database.fetchval(_PUBLISHED)
                silent = await self._database.fetchrow(_SILENT_CHANGES)
                await self._step(max(POLL, goal - self._clock.now()))
                had_work = await self._finish_work(down, limit, LONGEST_PAUSE if recovering else SOON)
                had_work |= silent != await self._database.fetchrow(_SILENT_CHANGES)
                # A channel that is down reports its probes for as long as the outage lasts.
                if not had_work and (down or published == await self._database.fetchval(_PUBLISHED)):
                    return
                assert self._clock.now() < limit, f"New messages still appear after {LONGEST_SETTLING}"

    async def _finish_work(self, down: Collection[str], limit: datetime, horizon: timedelta = SOON) -> bool:
        """Step until no work remains, faster while nothing changes. Returns whether there was work."""
        began, step, before = self._clock.now(), SHORTEST_STEP, None
        while remaining := await self._remaining(down, began, horizon):
            assert self._clock.now() < limit, f"This work remains after {LONGEST_SETTLING}: {remaining}"
            step = min(2 * step, POLL) if remaining == before else SHORTEST_STEP
            before = remaining
            await self._step(step)
        return before is not None

    async def _step(self, distance: timedelta) -> None:
        self._clock.jump(distance)
        await self._processes.until_idle()

    async def _remaining(
        self, down: Collection[str], began: datetime, horizon: timedelta
    ) -> dict[str, object]:
        """The time of each job that is due, and the number of messages in each queue and in the outbox.

        Messages count if they wait no longer than `horizon`.
        """
        soon = self._clock.now() + SOON
        times = await self._database.fetchrow(self._next_times)
        due = {job: at for job, at in times.items() if at and at <= (began if job in _LOOKS else soon)}
        queues = dict(await self._database.fetch(_MESSAGES, self._clock.now() + horizon, list(down)))
        rows = await self._shop.fetchval(_OUTBOX_ROWS, soon, began)
        return due | queues | ({"outbox": rows} if rows else {})
