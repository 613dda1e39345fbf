"""Background jobs."""

import asyncio
from datetime import timedelta

import pytest
from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from support.polling import eventually
from support.servers import PATIENCE
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now
from tidings.kit.jobs import Job, Jobs, PollConfig, Wakeup, read_job_states
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.pool import open_pool
from tidings.kit.postgres.urls import connected

NEVER = 3600


class Step:
    """Returns or raises its outcomes in turn, and then has no more work."""

    def __init__(self, *outcomes):
        self.outcomes = list(outcomes)
        self.runs = 0

    async def __call__(self):
        self.runs += 1
        outcome = self.outcomes.pop(0) if self.outcomes else None
        if isinstance(outcome, Exception):
            raise outcome
        return outcome


@pytest.fixture
async def database(postgres_admin_url):
    """One connection, with a temporary table of times."""
    async with open_pool(postgres_admin_url, size=1, seconds=PATIENCE) as pool:
        database = Database(pool, min_timeout=PATIENCE)
        await database.execute("create temporary table times (at timestamptz)")
        yield database


def deleting(database, deleted):
    """A job that moves the times that are due from the table to a list."""

    async def delete():
        deleted.extend(await database.fetch("delete from times where at <= now() returning at"))

    return Job("delete", delete, due="select min(at) from times", waits="times_wait")


async def test_job_continues_after_errors():
    """An outage and a bug are both logged and counted, and the job continues."""
    step = Step(None, Unavailable("PostgreSQL is down", code="database_unavailable"), KeyError("x"), None)
    job = Job("clean", step, every=0.001, waits="cleaning_waits", failed="cleaning_failed")
    with capture_logs() as logs:
        async with Jobs("errors", [job]).running():
            await eventually(lambda: not step.outcomes)
    found = [(one["event"], one["log_level"]) for one in logs if one.get("job") == "clean"]
    assert found == [("cleaning_waits", "warning"), ("cleaning_failed", "error")]
    for outcome in ("waits", "failed"):
        labels = {"name": "errors.clean", "outcome": outcome}
        assert REGISTRY.get_sample_value("tidings_job_runs_total", labels) == 1


async def test_wake_up_during_a_run():
    """A job that is woken while it runs, runs once more."""
    wakeup, runs = Wakeup(), []

    async def step():
        runs.append(None)
        if len(runs) == 1:
            wakeup.wake()
        await asyncio.sleep(0)

    async with Jobs("test", [Job("woken", step, wakeup=wakeup, waits="waits")]).running():
        wakeup.wake()
        await eventually(lambda: len(runs) == 2)


async def test_jobs_on_request(database):
    """Without loops, `drain` runs the jobs that are due or woken, and `run` any job. The end flushes."""
    deleted, woken, periodic, flush = [], Step(True, True), Step(), Step()
    listed = [
        deleting(database, deleted),
        Job("woken", woken, waits="waits"),
        Job("periodic", periodic, every=0.001, flush=flush, waits="waits"),
    ]
    jobs = Jobs("test", listed, PollConfig(database, NEVER))
    async with jobs.running(loops=False):
        await database.execute("insert into times values (now()), ('infinity')")
        listed[1].wakeup.wake()
        await jobs.drain()
        assert (len(deleted), woken.runs, periodic.runs) == (1, 3, 0)
        await jobs.run("periodic")
        assert periodic.runs == 1
        flush.runs = 0
    assert flush.runs == 1


async def test_known_time_needs_no_polling(database):
    """A job runs at the time that its query returned, however rarely the service looks."""
    deleted = []
    await database.execute("insert into times values ($1)", now() + timedelta(seconds=0.2))
    async with Jobs("test", [deleting(database, deleted)], PollConfig(database, NEVER)).running():
        await eventually(lambda: len(deleted) == 1)


async def test_failing_query_stops_no_other_job(database):
    """If the query of one job fails, the other jobs still find their work."""
    deleted = []
    broken = Job("broken", Step(), due="select min(at) from missing", waits="waits")
    await database.execute("insert into times values (now())")
    async with Jobs("test", [broken, deleting(database, deleted)], PollConfig(database, NEVER)).running():
        await eventually(lambda: len(deleted) == 1)


async def test_blocked_query_delays_no_other_job(database, postgres_admin_url):
    """While the query of one job waits for a lock, the other jobs run again and again."""
    other = Step()
    listed = [
        Job("blocked", Step(), due="select now() from pg_advisory_xact_lock(4217)", waits="waits"),
        Job("other", other, due="select min(at) from times", waits="waits"),
    ]
    async with connected(postgres_admin_url) as holder:
        await holder.execute("select pg_advisory_lock(4217)")
        with capture_logs() as lines:
            async with Jobs("test", listed, PollConfig(database, 0.001)).running():
                await eventually(lambda: other.runs > len(lines) + 1)  # a look that fails also runs it


async def test_state_of_a_waiting_step():
    """A job is running while its step waits, and has no work while it only waits for its interval."""
    started = asyncio.Event()
    released = asyncio.Event()
    finish = Step(True, True)

    async def step():
        started.set()
        await released.wait()
        return await finish()

    jobs = Jobs("test", [Job("slow", step, every=NEVER, waits="waits")])
    async with jobs.running():
        await started.wait()
        [during] = await jobs.read_states()
        released.set()
        await eventually(lambda: finish.runs > 0)
        [after] = await jobs.read_states()
    assert (during.name, during.is_running, during.steps) == ("test.slow", True, 0)
    assert (after.is_running, after.due_at, after.steps) == (False, None, 2)


async def test_state_has_the_earliest_time(database):
    """A job is due at its next row or wake-up, whichever is first. Reading that runs no job."""
    deleted = []
    job = deleting(database, deleted)
    jobs = Jobs("test", [job], PollConfig(database, NEVER))

    async def read_hours_left():
        [state] = await jobs.read_states()
        return state.due_at and round((state.due_at - now()) / timedelta(hours=1))

    async with jobs.running(loops=False):
        assert await read_hours_left() is None
        await database.execute("insert into times values (now() + interval '2 hours')")
        assert await read_hours_left() == 2
        job.wakeup.wake_in(3600)
        assert await read_hours_left() == 1
        job.wakeup.wake()
        assert await read_hours_left() == 0
        await database.execute("insert into times values (now() - interval '1 hour')")
        assert await read_hours_left() == -1
    assert deleted == []


async def test_state_of_a_failed_poll():
    """After an error, a job is due at its retry, which is not a poll."""
    step = Step(ConnectionError())
    jobs = Jobs("test", [Job("poll", step, every=NEVER, polls=True, waits="waits")])
    [before] = await jobs.read_states()
    async with jobs.running():
        await eventually(lambda: step.runs > 0)
        [after] = await jobs.read_states()
    assert (before.is_polling, after.is_polling, after.is_running) == (True, False, False)
    assert round((after.due_at - now()) / timedelta(seconds=NEVER)) == 1


async def test_states_of_the_process():
    """A process reports the jobs of each service while their loops run, except for endless jobs."""

    def build_jobs(service):
        endless = Job("own_endless", Step(), endless=True, waits="waits")
        return Jobs(service, [Job("own", Step(), waits="waits"), endless])

    async def read_names():
        return {state.name for state in await read_job_states() if ".own" in state.name}

    async with build_jobs("first").running():
        async with build_jobs("second").running():
            assert await read_names() == {"first.own", "second.own"}
        assert await read_names() == {"first.own"}


async def test_interval_continues_after_a_requested_run():
    """A job that `run` has started beside its loop keeps running at its interval."""
    runs = []

    async def count_run():
        runs.append(None)

    jobs = Jobs("test", [Job("counting", count_run, every=0.05, waits="counting_waits")])
    async with jobs.running():
        await jobs.run("counting")
        await eventually(lambda: len(runs) >= 3)


async def test_linger_ends_at_the_requested_time():
    """A job that has asked to run at a time does not wait for more work beyond it."""
    step, wakeup = Step(), Wakeup()
    async with Jobs("test", [Job("gather", step, wakeup=wakeup, linger=NEVER, waits="waits")]).running():
        wakeup.wake()
        await eventually(lambda: step.runs == 1)
        wakeup.wake_in(0.01)
        await eventually(lambda: step.runs == 2)
