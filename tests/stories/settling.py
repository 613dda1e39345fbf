"""Lets an installation finish all work that is due, and skips the time for which its timers wait."""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from datetime import datetime, timedelta

import aiohttp
import asyncpg
import msgspec

from stories.installation import Installation
from tidings.kit.jobs import JobState

SHORTEST_STEP = timedelta(seconds=0.1)
"""A step that ends the waits for fuller batches, and that is shorter than any time limit."""
POLL = timedelta(seconds=5)
"""The longest interval at which services ask each other for changes, such as erasures and new time zones."""
WAKING_STEPS = (timedelta(seconds=1), timedelta(seconds=1))
"""A resting process notices a write, and then starts its jobs in turn. Each jump only ends one such wait."""
SOON = timedelta(seconds=10)
"""Work that waits no longer than this is under way, such as a chat message that waits for its turn."""
LONGEST_PAUSE = timedelta(seconds=75)
"""The longest wait for a provider that is down. A wait that is stored after a jump counts from then."""
LONGEST_SETTLING = timedelta(minutes=30)

_RUNNING = "running"
_MESSAGES = """
select queue, count(*) from broker.message
where (owner is not null or available_at <= $1) and split_part(queue, '.', 1) <> all($2::text[]) group by 1
"""
_OUTBOX_ROWS = """
select count(*) from tidings_outbox
where case when status in ('waiting', 'sending') then send_at <= $1 else check_at <= $2 end
"""
_PUBLISHED = "select pg_sequence_last_value(pg_get_serial_sequence('broker.message', 'seq')::regclass)"
_STATES = """
select (select count(*) from gateway.notifications where status = 'cancelled'),
       (select array_agg(status order by id)::text from gateway.broadcasts)
"""
"""The states that change without a message. A poll may change them, and another poll may wait for that."""


class Settler:
    """Moves the clock of an installation, but only while all its processes are idle."""

    def __init__(
        self,
        installation: Installation,
        http: aiohttp.ClientSession,
        database: asyncpg.Pool,
        shop: asyncpg.Pool,
    ) -> None:
        self._clock = installation.clock
        self._processes = installation.processes
        self._database = database
        self._shop = shop
        self._http = http
        self._jobs_url = f"{installation.ports.url('gateway')}/metrics/jobs"
        self._jobs: list[JobState] = []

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
                before = await self._read_progress(down)
                for step in (max(POLL, goal - self._clock.now()), *WAKING_STEPS):
                    await self._step(step)
                had_work = await self._finish_work(down, limit, LONGEST_PAUSE if recovering else SOON)
                changes = dict((await self._read_progress(down)).items() - before.items())
                if not had_work and not changes:
                    return
                assert self._clock.now() < limit, f"This still changes after {LONGEST_SETTLING}: {changes}"

    async def _read_progress(self, down: Collection[str]) -> dict[str, object]:
        """Values that change with any work, also if it begins and ends within one step of the clock."""
        progress = {job.name: job.steps for job in self._jobs if not job.is_polling}
        progress["states"] = await self._database.fetchrow(_STATES)
        if not down:  # a channel that is down reports its probes for as long as the outage lasts
            progress["messages"] = await self._database.fetchval(_PUBLISHED)
        return progress

    async def _finish_work(self, down: Collection[str], limit: datetime, horizon: timedelta = SOON) -> bool:
        """Step until no work remains, faster while nothing is new. Returns whether there was work."""
        began = self._clock.now()
        step = SHORTEST_STEP
        before = None
        had_work = False
        while remaining := await self._remaining(down, began, horizon):
            assert self._clock.now() < limit, f"This work remains after {LONGEST_SETTLING}: {remaining}"
            # A run alone is not work: on a slow machine, some short interval ends in every step.
            work = {(name, value) for name, value in remaining.items() if value != _RUNNING}
            had_work |= bool(work)
            step = SHORTEST_STEP if before is None or work - before else min(2 * step, POLL)
            before = work
            await self._step(step)
        return had_work

    async def _step(self, distance: timedelta) -> None:
        self._clock.jump(distance)
        await self._processes.until_idle()

    async def _remaining(
        self, down: Collection[str], began: datetime, horizon: timedelta
    ) -> dict[str, object]:
        """The running jobs, the steps of those that are due, and the sizes of the queues and the outbox.

        Messages count if they wait no longer than `horizon`. For a job that polls, one run since `began` is
        enough.
        """
        soon = self._clock.now() + SOON
        await self._refresh_jobs()
        running = {job.name: _RUNNING for job in self._jobs if job.is_running}
        due = {
            job.name: job.steps
            for job in self._jobs
            if job.due_at and job.due_at <= (began if job.is_polling else soon)
        }
        queues = dict(await self._database.fetch(_MESSAGES, self._clock.now() + horizon, list(down)))
        rows = await self._shop.fetchval(_OUTBOX_ROWS, soon, began)
        return running | due | queues | ({"outbox": rows} if rows else {})

    async def _refresh_jobs(self) -> None:
        """Ask for the state of all jobs, and return when the processes are idle again."""
        request = asyncio.create_task(self._fetch_jobs())
        while True:
            await asyncio.wait([request], timeout=1)
            await self._processes.until_idle()
            if request.done():
                self._jobs = request.result()
                return
            # The response may need a connection or a lock whose holder waits for a timer.
            await self._step(SHORTEST_STEP)

    async def _fetch_jobs(self) -> list[JobState]:
        # A jump would close an idle connection.
        async with self._http.get(self._jobs_url, headers={"Connection": "close"}) as response:
            assert response.ok, await response.text()
            return msgspec.json.decode(await response.read(), type=list[JobState])
