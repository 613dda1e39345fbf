"""`tidings broadcasts …`: the commands and their options."""

import asyncio
from typing import TYPE_CHECKING
from uuid import UUID

import click

from tidings.cli.broadcasts.options import broadcast_options
from tidings.cli.options import json_option, target_options

if TYPE_CHECKING:
    from tidings.cli.target import Target
    from tidings.contracts.broadcasts import NewBroadcast

# What a command needs is imported when it runs, so that --help does not wait for it.
# ruff: noqa: PLC0415

broadcast_argument = click.argument("broadcast_id", metavar="ID", type=click.UUID)


@click.group()
def broadcasts() -> None:
    """Send notifications to audiences and follow them."""


@broadcasts.command()
@broadcast_options
@click.option("--dry-run", is_flag=True, help="Only count who would get it, and why others would not.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@json_option
@target_options
def start(*, wanted: "NewBroadcast", dry_run: bool, yes: bool, as_json: bool, target: "Target") -> None:
    """Send a notification to everyone in an audience.

    The command first shows how many users would get it and any warnings, and asks for confirmation.
    """
    from tidings.cli.broadcasts import client

    if dry_run:
        asyncio.run(client.plan(target, wanted, as_json=as_json))
        return
    if not yes:
        planned = asyncio.run(client.count(target, wanted))
        click.confirm(f"{planned}. Send it?", abort=True, err=True)
    asyncio.run(client.start(target, wanted, as_json=as_json))


@broadcasts.command("list")
@click.option(
    "--status",
    type=click.Choice(["scheduled", "running", "paused", "stopped", "finished"]),
    help="Only broadcasts with this status.",
)
@json_option
@target_options
def list_(*, status: str | None, as_json: bool, target: "Target") -> None:
    """List the broadcasts of this API key, newest first.

    A key with the scope `*` lists the broadcasts of all keys.
    """
    from tidings.cli.broadcasts import client
    from tidings.contracts.broadcasts import BroadcastStatus

    asyncio.run(client.list_all(target, BroadcastStatus(status) if status else None, as_json=as_json))


@broadcasts.command()
@broadcast_argument
@click.option("--wait", is_flag=True, help="Follow the progress until the broadcast has ended.")
@json_option
@target_options
def show(*, broadcast_id: UUID, wait: bool, as_json: bool, target: "Target") -> None:
    """Show a broadcast with its progress by outcome."""
    from tidings.cli.broadcasts import client

    asyncio.run(client.show(target, broadcast_id, wait=wait, as_json=as_json))


@broadcasts.command()
@broadcast_argument
@target_options
def pause(*, broadcast_id: UUID, target: "Target") -> None:
    """Pause a broadcast until you resume it."""
    from tidings.cli.broadcasts import client

    asyncio.run(client.pause(target, broadcast_id))


@broadcasts.command()
@broadcast_argument
@target_options
def resume(*, broadcast_id: UUID, target: "Target") -> None:
    """Resume a paused broadcast."""
    from tidings.cli.broadcasts import client

    asyncio.run(client.resume(target, broadcast_id))


@broadcasts.command()
@broadcast_argument
@target_options
def stop(*, broadcast_id: UUID, target: "Target") -> None:
    """Stop a broadcast permanently.

    Users who have not got the notification yet will not get it.
    """
    from tidings.cli.broadcasts import client

    asyncio.run(client.stop(target, broadcast_id))
