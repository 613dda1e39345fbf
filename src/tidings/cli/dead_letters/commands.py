"""`tidings dead-letters …`: the commands and their options."""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Any
from uuid import UUID

import click

from tidings.cli.dead_letters.options import filter_options, patch_of
from tidings.cli.options import json_option, target_options

if TYPE_CHECKING:
    from tidings.cli.target import Target
    from tidings.contracts.dead_letters import DeadLetterFilter

# What a command needs is imported when it runs, so that --help does not wait for it.
# ruff: noqa: PLC0415

Command = Callable[..., None]


def limit_option(default: int, most: int) -> Callable[[Command], Command]:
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
@target_options
def list_(*, wanted: "DeadLetterFilter", limit: int, as_json: bool, target: "Target") -> None:
    """List dead letters, newest first."""
    from tidings.cli.dead_letters import client

    asyncio.run(client.list_letters(target, wanted, limit=limit, as_json=as_json))


@dead_letters.command()
@filter_options
@limit_option(50, 200)
@json_option
@target_options
def groups(*, wanted: "DeadLetterFilter", limit: int, as_json: bool, target: "Target") -> None:
    """Group dead letters by cause, largest group first."""
    from tidings.cli.dead_letters import client

    asyncio.run(client.list_groups(target, wanted, limit=limit, as_json=as_json))


@dead_letters.command()
@click.argument("letter_id", metavar="ID", type=click.UUID)
@json_option
@target_options
def show(*, letter_id: UUID, as_json: bool, target: "Target") -> None:
    """Show a dead letter with its message, attempts and replays."""
    from tidings.cli.dead_letters import client

    asyncio.run(client.show(target, letter_id, as_json=as_json))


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
@target_options
def edit(*, letter_id: UUID, as_json: bool, target: "Target", **changes: Any) -> None:  # noqa: ANN401 - click's options
    """Edit what a replay will send. The original is kept too."""
    from tidings.cli.dead_letters import client

    asyncio.run(client.edit(target, letter_id, patch_of(**changes), as_json=as_json))


@dead_letters.command()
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
@click.option(
    "--to-current-address",
    is_flag=True,
    help="Send to the user's current address, not the one in the request.",
)
@click.option("--everything", is_flag=True, help="Replay all, if you give no ids and no filter.")
@click.option("--no-wait", is_flag=True, help="Print the id of the replay job and exit.")
@json_option
@target_options
def replay(
    *,
    ids: tuple[UUID, ...],
    wanted: "DeadLetterFilter",
    rate: float,
    dry_run: bool,
    again: bool,
    expired: bool,
    to_current_address: bool,
    everything: bool,
    no_wait: bool,
    as_json: bool,
    target: "Target",
) -> None:
    """Replay dead letters as new notifications.

    Each new notification is linked to the original. Ctrl-C cancels the rest of the replay permanently. With a
    single ID, this prints the id of the new notification.
    """
    from msgspec.structs import replace

    from tidings.cli.dead_letters import client
    from tidings.contracts.dead_letters import NewReplay, NewReplayJob, is_narrow

    if not (ids or is_narrow(wanted) or everything):
        raise click.UsageError("Add ids, a filter or --everything.")
    if len(ids) == 1 and not (is_narrow(wanted) or dry_run or expired):
        how = NewReplay(again=again, to_current_address=to_current_address)
        asyncio.run(client.replay_one(target, ids[0], how, as_json=as_json))
        return
    if to_current_address:
        raise click.UsageError(
            "--to-current-address needs a single ID, and no filter, --dry-run or --expired."
        )
    job = NewReplayJob(
        filter=replace(wanted, ids=list(ids) or None), rate=rate, skip_expired=not expired, again=again
    )
    if dry_run:
        asyncio.run(client.plan(target, job, as_json=as_json))
    else:
        asyncio.run(client.replay_many(target, job, wait=not no_wait, as_json=as_json))


@dead_letters.command()
@click.argument("job_id", metavar="JOB", type=click.UUID)
@click.option("--cancel", is_flag=True, help="Cancel the rest of the replay permanently.")
@json_option
@target_options
def job(*, job_id: UUID, cancel: bool, as_json: bool, target: "Target") -> None:
    """Show the progress of a replay."""
    from tidings.cli.dead_letters import client

    asyncio.run(client.job(target, job_id, cancel=cancel, as_json=as_json))


@dead_letters.command()
@click.argument("ids", nargs=-1, metavar="[ID]...", type=click.UUID)
@filter_options
@click.option("--everything", is_flag=True, help="Delete all, if you give no ids and no filter.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@target_options
def discard(
    *, ids: tuple[UUID, ...], wanted: "DeadLetterFilter", everything: bool, yes: bool, target: "Target"
) -> None:
    """Delete dead letters permanently.

    Their notifications are kept, in the state dead_lettered.
    """
    from tidings.cli.dead_letters import client

    if not yes:
        click.confirm("You cannot restore deleted dead letters. Delete them?", abort=True)
    asyncio.run(client.discard(target, wanted, ids, everything=everything))
