"""The requests of `tidings dead-letters` to the gateway."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from uuid import UUID

import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from tidings.cli.dead_letters import tables
from tidings.cli.errors import CannotContinue
from tidings.cli.output import answer, counted, out
from tidings.cli.target import Target, explained
from tidings.client.api.dead_letters import DeadLettersClient
from tidings.contracts.dead_letters import (
    DeadLetter,
    DeadLetterFilter,
    DeadLetterPatch,
    NewReplay,
    NewReplayJob,
    ReplayJob,
    ReplayState,
    is_narrow,
)

ASK_EVERY = 0.5
PAGE = 200


@asynccontextmanager
async def _gateway(target: Target) -> AsyncIterator[DeadLettersClient]:
    with explained(target.url):
        async with DeadLettersClient.open(target.url, target.api_key) as client:
            yield client


async def list_letters(target: Target, wanted: DeadLetterFilter, *, limit: int, as_json: bool) -> None:
    """Print matching dead letters, newest first."""
    found: list[DeadLetter] = []
    cursor: str | None = None
    async with _gateway(target) as client:
        while len(found) < limit:
            page = await client.page(wanted, cursor=cursor, limit=min(PAGE, limit - len(found)))
            found += page.dead_letters
            cursor = page.next_cursor
            if cursor is None:
                break
    answer(found, partial(tables.show_list, more=cursor is not None), as_json=as_json)


async def list_groups(target: Target, wanted: DeadLetterFilter, *, limit: int, as_json: bool) -> None:
    """Print matching dead letters grouped by cause."""
    async with _gateway(target) as client:
        found = await client.groups(wanted, limit=limit)
    answer(found.groups, partial(tables.show_groups, more=found.more), as_json=as_json)


async def show(target: Target, letter_id: UUID, *, as_json: bool) -> None:
    async with _gateway(target) as client:
        letter = await client.read(letter_id)
    answer(letter, tables.show_letter, as_json=as_json)


async def edit(target: Target, letter_id: UUID, patch: DeadLetterPatch, *, as_json: bool) -> None:
    """Edit what a replay will send, and print the dead letter."""
    async with _gateway(target) as client:
        letter = await client.edit(letter_id, patch)
    answer(letter, tables.show_letter, as_json=as_json)


async def plan(target: Target, wanted: NewReplayJob, *, as_json: bool) -> None:
    async with _gateway(target) as client:
        planned = await client.plan(wanted)
    answer(planned, tables.show_plan, as_json=as_json)


async def replay_one(target: Target, letter_id: UUID, how: NewReplay, *, as_json: bool) -> None:
    """Replay a dead letter, and print the id of the new notification."""
    async with _gateway(target) as client:
        made = await client.replay(letter_id, again=how.again, to_current_address=how.to_current_address)
    answer(made, lambda replayed: out(str(replayed.notification_id)), as_json=as_json)


async def replay_many(target: Target, wanted: NewReplayJob, *, wait: bool, as_json: bool) -> None:
    """Start a job and print its progress; with `wait`, until it is finished.

    Ctrl-C cancels it permanently.
    """
    async with _gateway(target) as client:
        job = await client.start(wanted)
        if not as_json:
            Console(stderr=True).out(f"replay job {job.id}", highlight=False)
        try:
            if wait:
                job = await _follow(client, job)
        except asyncio.CancelledError:
            tables.show_job(await client.cancel(job.id))
            raise
    answer(job, tables.show_job, as_json=as_json)


async def job(target: Target, job_id: UUID, *, cancel: bool, as_json: bool) -> None:
    """Print the progress of a job; with `cancel`, cancel it first."""
    async with _gateway(target) as client:
        found = await client.cancel(job_id) if cancel else await client.job(job_id)
    answer(found, tables.show_job, as_json=as_json)


async def discard(target: Target, wanted: DeadLetterFilter, ids: Sequence[UUID], *, everything: bool) -> None:
    """Delete dead letters permanently, by filter or by id.

    Raises:
        CannotContinue: there is no filter, no id, and no option to delete all.
    """
    if not (ids or is_narrow(wanted) or everything):
        raise CannotContinue("Add ids, a filter or --everything.")
    filters = [msgspec.structs.replace(wanted, ids=[one]) for one in ids] or [wanted]
    async with _gateway(target) as client:
        counts = [(await client.discard(one, everything=everything)).discarded for one in filters]
    out(f"{counted(sum(counts), 'dead letter')} deleted")


async def _follow(client: DeadLettersClient, job: ReplayJob) -> ReplayJob:
    with _bar(job) as update:
        while job.state is ReplayState.RUNNING:
            await asyncio.sleep(ASK_EVERY)
            job = await client.job(job.id)
            update(job)
    return job


class _Bar:
    def __init__(self, progress: Progress, job: ReplayJob) -> None:
        self._progress = progress
        self._task = progress.add_task("replaying", total=job.matched)

    def __call__(self, job: ReplayJob) -> None:
        self._progress.update(self._task, completed=job.matched - job.remaining)


@contextmanager
def _bar(job: ReplayJob) -> Iterator[_Bar]:
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as progress:
        yield _Bar(progress, job)
