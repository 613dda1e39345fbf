"""`tidings broadcasts …`."""

import asyncio
from functools import partial
from operator import attrgetter
from typing import Any, BinaryIO, Final
from uuid import UUID

import click
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from tidings.cli.broadcasts.corrections import edit, retry
from tidings.cli.broadcasts.options import broadcast_options
from tidings.cli.broadcasts.tables import plan_words, show_broadcast, show_list, show_plan
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.options import EnumChoice, json_option
from tidings.cli.output import answer, warn
from tidings.cli.target import Target, target_options, with_client
from tidings.client.api.broadcasts import BroadcastsClient
from tidings.client.http import RemoteProblem
from tidings.client.sdk import Tidings
from tidings.contracts.broadcast_dry_runs import DryRunStatus
from tidings.contracts.broadcasts import (
    EXPORTED,
    Broadcast,
    BroadcastOutcome,
    BroadcastPlan,
    BroadcastStatus,
    NewBroadcast,
)
from tidings.kit.spreadsheets import as_csv

ASK_EVERY: Final = 1.0
OVER: Final = {BroadcastStatus.STOPPED, BroadcastStatus.FINISHED}

broadcast_argument = click.argument("broadcast_id", metavar="ID", type=click.UUID)


@click.group()
def broadcasts() -> None:
    """Send notifications to audiences and track them."""


broadcasts.add_command(edit)
broadcasts.add_command(retry)


@broadcasts.command()
@broadcast_argument
@click.option("--outcome", type=EnumChoice(BroadcastOutcome), help="Only recipients with this outcome.")
@click.option("--reason", metavar="REASON", help="Only recipients with this reason, such as opted_out.")
@click.option(
    "--output", type=click.File("wb"), default="-", help="File to write. [default: standard output]"
)
@with_client(Tidings)
async def export(*, broadcast_id: UUID, output: BinaryIO, client: Tidings, **wanted: Any) -> None:  # noqa: ANN401 - click's options
    """Write the recipients of a broadcast as CSV.

    Each row has the address, the outcome and the reason. The API key needs the scope notifications:read.
    Without users:read, the addresses are left out.
    """
    recipients = partial(client.broadcasts.recipients, broadcast_id, **wanted)
    columns = {name: attrgetter(name) for name in EXPORTED}
    try:
        parts = await as_csv(recipients(addresses=True), columns)
    except RemoteProblem as error:
        if error.code != "missing_scope":
            raise
        parts = await as_csv(recipients(), columns)
        warn("The columns address and external_id are empty, because the API key lacks the scope users:read")
    async for lines in parts:
        output.write(lines.encode())


@broadcasts.command()
@broadcast_options
@click.option("--dry-run", is_flag=True, help="Only count who would get it, and why others would not.")
@click.option("--complete", is_flag=True, help="Count the whole audience, even if it takes over 5 seconds.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@json_option
@target_options
def start(
    *, wanted: NewBroadcast, dry_run: bool, complete: bool, yes: bool, as_json: bool, target: Target
) -> None:
    """Send a notification to everyone in an audience.

    The command first shows how many users would get it and any warnings, and asks for confirmation.
    """
    if dry_run or not yes:
        count = _count_all if complete else BroadcastsClient.plan
        plan = target.call(Tidings, lambda client: count(client.broadcasts, wanted))
        if dry_run:
            answer(plan, show_plan, as_json=as_json)
            return
        show_warnings(plan.warnings)
        click.confirm(f"{plan_words(plan)}. Send it?", abort=True, err=True)
    started = target.call(Tidings, lambda client: client.broadcasts.send(wanted))
    answer(started, show_broadcast, as_json=as_json)


@broadcasts.command("list")
@click.option("--status", type=EnumChoice(BroadcastStatus), help="Only broadcasts with this status.")
@json_option
@with_client(Tidings)
async def list_(*, status: BroadcastStatus | None, as_json: bool, client: Tidings) -> None:
    """List the broadcasts of this API key, newest first.

    A key with the scope `broadcasts:read` lists the broadcasts of all keys.
    """
    answer([one async for one in client.broadcasts.find(status=status)], show_list, as_json=as_json)


@broadcasts.command()
@broadcast_argument
@click.option("--wait", is_flag=True, help="Watch the progress until the broadcast has ended.")
@json_option
@with_client(Tidings)
async def show(*, broadcast_id: UUID, wait: bool, as_json: bool, client: Tidings) -> None:
    """Show a broadcast with its progress by outcome."""
    found = await client.broadcasts.read(broadcast_id)
    if wait:
        found = await _follow(client.broadcasts, found)
    answer(found, show_broadcast, as_json=as_json)


@broadcasts.command()
@broadcast_argument
@with_client(Tidings)
async def pause(*, broadcast_id: UUID, client: Tidings) -> None:
    """Pause a broadcast until you resume it."""
    show_broadcast(await client.broadcasts.pause(broadcast_id))


@broadcasts.command()
@broadcast_argument
@with_client(Tidings)
async def resume(*, broadcast_id: UUID, client: Tidings) -> None:
    """Resume a paused broadcast."""
    show_broadcast(await client.broadcasts.resume(broadcast_id))


@broadcasts.command()
@broadcast_argument
@with_client(Tidings)
async def stop(*, broadcast_id: UUID, client: Tidings) -> None:
    """Stop a broadcast permanently.

    Users who have not got the notification yet will not get it.
    """
    show_broadcast(await client.broadcasts.stop(broadcast_id))


async def _count_all(client: BroadcastsClient, broadcast: NewBroadcast) -> BroadcastPlan:
    dry_run = await client.start_dry_run(broadcast)
    with Console(stderr=True).status("Counting…") as line:
        while dry_run.status is DryRunStatus.RUNNING:
            await asyncio.sleep(ASK_EVERY)
            dry_run = await client.read_dry_run(dry_run.id)
            line.update(f"{dry_run.counted:,} counted")
    if dry_run.status is DryRunStatus.FAILED:
        raise click.ClickException(f"The dry run failed: {dry_run.status_because}")
    return dry_run.plan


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
