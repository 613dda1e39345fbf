"""The requests of `tidings broadcasts` to the gateway."""

import asyncio
from typing import Final
from uuid import UUID

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from tidings.cli.broadcasts.tables import plan_words, show_broadcast, show_list, show_plan
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import answer
from tidings.cli.target import Target
from tidings.client.api.broadcasts import BroadcastsClient
from tidings.contracts.broadcasts import Broadcast, BroadcastStatus, NewBroadcast

ASK_EVERY: Final = 1.0
OVER: Final = {BroadcastStatus.STOPPED, BroadcastStatus.FINISHED}


async def plan(target: Target, wanted: NewBroadcast, *, as_json: bool) -> None:
    """Print how many users would get a broadcast, and why the others would not."""
    async with target.open() as tidings:
        answer(await tidings.broadcasts.plan(wanted), show_plan, as_json=as_json)


async def count(target: Target, wanted: NewBroadcast) -> str:
    """The number of users who would get a broadcast, for the confirmation. Prints the warnings."""
    async with target.open() as tidings:
        planned = await tidings.broadcasts.plan(wanted)
    show_warnings(planned.warnings)
    return plan_words(planned)


async def start(target: Target, wanted: NewBroadcast, *, as_json: bool) -> None:
    async with target.open() as tidings:
        answer(await tidings.broadcasts.send(wanted), show_broadcast, as_json=as_json)


async def list_all(target: Target, status: BroadcastStatus | None, *, as_json: bool) -> None:
    async with target.open() as tidings:
        found = [one async for one in tidings.broadcasts.find(status=status)]
    answer(found, show_list, as_json=as_json)


async def show(target: Target, broadcast_id: UUID, *, wait: bool, as_json: bool) -> None:
    """Print a broadcast. With `wait`, first follow the progress until it has ended."""
    async with target.open() as tidings:
        found = await tidings.broadcasts.read(broadcast_id)
        if wait:
            found = await _follow(tidings.broadcasts, found)
    answer(found, show_broadcast, as_json=as_json)


async def pause(target: Target, broadcast_id: UUID) -> None:
    async with target.open() as tidings:
        show_broadcast(await tidings.broadcasts.pause(broadcast_id))


async def resume(target: Target, broadcast_id: UUID) -> None:
    async with target.open() as tidings:
        show_broadcast(await tidings.broadcasts.resume(broadcast_id))


async def stop(target: Target, broadcast_id: UUID) -> None:
    async with target.open() as tidings:
        show_broadcast(await tidings.broadcasts.stop(broadcast_id))


async def _follow(client: BroadcastsClient, broadcast: Broadcast) -> Broadcast:
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(broadcast.status)
        while broadcast.status not in OVER:
            progress = broadcast.progress
            done = progress.people - progress.waiting - progress.on_hold
            bar.update(task, description=broadcast.status, completed=done, total=progress.people)
            await asyncio.sleep(ASK_EVERY)
            broadcast = await client.read(broadcast.id)
    return broadcast
