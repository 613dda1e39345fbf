"""`tidings dead-letters …`."""

import asyncio
from functools import partial
from typing import Any
from uuid import UUID

import click
from msgspec import UnsetType
from msgspec.structs import replace
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from tidings.cli.dead_letters import tables
from tidings.cli.dead_letters.options import filter_options, patch_of
from tidings.cli.errors import CannotContinue
from tidings.cli.help_sections import SectionedCommand
from tidings.cli.notifications.options import current_address_option
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.options import Option, json_option
from tidings.cli.output import counted, out, print_result
from tidings.cli.target import Target, target_options, with_client
from tidings.client.api.dead_letters import DeadLettersClient
from tidings.contracts.dead_letters import (
    DeadLetter,
    DeadLetterFilter,
    NewReplayJob,
    ReplayJob,
    ReplayState,
    is_narrow,
)

POLL_SECONDS = 0.5
PAGE = 200


def limit_option(default: int, most: int) -> Option:
    return click.option(
        "--limit",
        type=click.IntRange(1, most),
        default=default,
        show_default=True,
        help="Maximum number to show.",
    )


@click.group("dead-letters")
def dead_letters() -> None:
    """Find, fix and replay notifications that failed."""


@dead_letters.command("list")
@filter_options
@limit_option(50, 10_000)
@json_option
@with_client(DeadLettersClient.open)
async def list_(*, wanted: DeadLetterFilter, limit: int, as_json: bool, client: DeadLettersClient) -> None:
    """List dead letters, newest first."""
    found: list[DeadLetter] = []
    cursor: str | None = None
    while len(found) < limit:
        page = await client.page(wanted, cursor=cursor, limit=min(PAGE, limit - len(found)))
        found += page.dead_letters
        cursor = page.next_cursor
        if cursor is None:
            break
    print_result(found, partial(tables.show_list, more=cursor is not None), as_json=as_json)


@dead_letters.command()
@filter_options
@limit_option(50, 200)
@json_option
@with_client(DeadLettersClient.open)
async def groups(*, wanted: DeadLetterFilter, limit: int, as_json: bool, client: DeadLettersClient) -> None:
    """Group dead letters by cause, largest group first."""
    found = await client.groups(wanted, limit=limit)
    print_result(found.groups, partial(tables.show_groups, more=found.more), as_json=as_json)


@dead_letters.command()
@click.argument("letter_id", metavar="ID", type=click.UUID)
@json_option
@with_client(DeadLettersClient.open)
async def show(*, letter_id: UUID, as_json: bool, client: DeadLettersClient) -> None:
    """Show a dead letter with its message, attempts and replays."""
    print_result(await client.read(letter_id), tables.show_letter, as_json=as_json)


@dead_letters.command()
@click.argument("letter_id", metavar="ID", type=click.UUID)
@click.option(
    "--var",
    "variables",
    multiple=True,
    metavar="KEY=VALUE",
    help="Set a variable of the template to this text. Can be repeated.",
)
@click.option(
    "--variables", "merged", metavar="JSON", help="Set variables of any type. null removes a variable."
)
@click.option(
    "--content", metavar="JSON", help="New content, as in a request, if the notification has no template."
)
@click.option("--template-version", metavar="N|newest", help="Version of the template to use.")
@click.option(
    "--locale", metavar="TAG|user", help="Language, as a BCP 47 tag such as pt-BR, or the user's own."
)
@click.option(
    "--expires-at",
    metavar="TIME|never",
    help="Do not send after this time, such as 2026-01-31T12:00:00Z, or never expire.",
)
@json_option
@with_client(DeadLettersClient.open)
async def edit(*, letter_id: UUID, as_json: bool, client: DeadLettersClient, **changes: Any) -> None:  # noqa: ANN401 - click's options
    """Edit what a replay will send. The original is kept too."""
    print_result(await client.edit(letter_id, patch_of(**changes)), tables.show_letter, as_json=as_json)


@dead_letters.command(
    cls=SectionedCommand,
    sections={
        "Filters": "--group --reason --channel --template --provider --user --since --until --replayed "
        "--everything",
        "Replay": "--again --expired --to-current-address --rate",
        "Result": "--dry-run --no-wait --json",
    },
)
@click.argument("ids", nargs=-1, metavar="[ID]...", type=click.UUID)
@filter_options
@click.option(
    "--rate",
    type=click.FloatRange(0.01, 1_000),
    default=50,
    show_default=True,
    help="Maximum number of replays per second.",
)
@click.option("--dry-run", is_flag=True, help="Only count how many would be replayed and skipped.")
@click.option("--again", is_flag=True, help="Include those that have been replayed or delivered already.")
@click.option("--expired", is_flag=True, help="Include expired ones, and remove their expiry.")
@current_address_option
@click.option("--everything", is_flag=True, help="Replay all, if you give no ids and no filter.")
@click.option("--no-wait", is_flag=True, help="Print the id of the replay job and exit.")
@click.option("--yes", is_flag=True, expose_value=False, help="Has no effect: the command does not ask.")
@json_option
@target_options
def replay(
    *,
    ids: tuple[UUID, ...],
    wanted: DeadLetterFilter,
    rate: float,
    dry_run: bool,
    again: bool,
    expired: bool,
    to_current_address: bool | UnsetType,
    everything: bool,
    no_wait: bool,
    as_json: bool,
    target: Target,
) -> None:
    """Replay dead letters as new notifications.

    Each new notification is linked to the original. Ctrl-C cancels the rest of the replay permanently. With a
    single ID, this prints the id of the new notification. `--dry-run` shows first if addresses have changed,
    or if notifications may have arrived.
    """
    if not (ids or is_narrow(wanted) or everything):
        raise click.UsageError("Add ids, a filter or --everything.")
    new_job = NewReplayJob(
        filter=replace(wanted, ids=list(ids) or None),
        rate=rate,
        skip_expired=not expired,
        again=again,
        to_current_address=to_current_address,
    )
    if dry_run:
        plan = target.call(DeadLettersClient.open, lambda client: client.plan(new_job))
        print_result(plan, tables.show_plan, as_json=as_json)
        return
    if len(ids) == 1 and not (is_narrow(wanted) or expired):
        replayed = target.call(
            DeadLettersClient.open,
            lambda client: client.replay(ids[0], again=again, to_current_address=to_current_address),
        )
        print_result(replayed, lambda one: out(str(one.notification_id)), as_json=as_json)
        return

    async def run(client: DeadLettersClient) -> ReplayJob:
        started = await client.start(new_job)
        if not as_json:
            click.echo(f"replay job {started.id}", err=True)
            show_warnings(started.warnings or [])
        if no_wait:
            return started
        return replace(await _follow_replay(client, started), warnings=started.warnings)

    print_result(target.call(DeadLettersClient.open, run), tables.show_job, as_json=as_json)


@dead_letters.command()
@click.argument("job_id", metavar="JOB", type=click.UUID)
@click.option("--cancel", is_flag=True, help="Cancel the rest of the replay permanently.")
@json_option
@with_client(DeadLettersClient.open)
async def job(*, job_id: UUID, cancel: bool, as_json: bool, client: DeadLettersClient) -> None:
    """Show the progress of a replay."""
    found = await client.cancel(job_id) if cancel else await client.job(job_id)
    print_result(found, tables.show_job, as_json=as_json)


@dead_letters.command()
@click.argument("ids", nargs=-1, metavar="[ID]...", type=click.UUID)
@filter_options
@click.option("--everything", is_flag=True, help="Delete all, if you give no ids and no filter.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@target_options
def discard(
    *, ids: tuple[UUID, ...], wanted: DeadLetterFilter, everything: bool, yes: bool, target: Target
) -> None:
    """Delete dead letters permanently.

    Their notifications are kept, in the state dead_lettered.
    """
    if not yes:
        click.confirm("You cannot restore deleted dead letters. Delete them?", abort=True)
    if not (ids or is_narrow(wanted) or everything):
        raise CannotContinue("Add ids, a filter or --everything.")
    filters = [replace(wanted, ids=[one]) for one in ids] or [wanted]

    async def delete(client: DeadLettersClient) -> int:
        return sum([(await client.discard(one, everything=everything)).discarded for one in filters])

    out(f"{counted(target.call(DeadLettersClient.open, delete), 'dead letter')} deleted")


async def _follow_replay(client: DeadLettersClient, job: ReplayJob) -> ReplayJob:
    """Show the progress of a replay job until it is finished. Ctrl-C cancels the job permanently."""
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    try:
        with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
            task = bar.add_task("replaying (Ctrl-C cancels the rest)", total=job.matched)
            while job.state is ReplayState.RUNNING:
                await asyncio.sleep(POLL_SECONDS)
                job = await client.job(job.id)
                bar.update(task, completed=job.matched - job.remaining)
    except asyncio.CancelledError:
        tables.show_job(await client.cancel(job.id))
        raise
    return job
