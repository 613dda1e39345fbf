"""`tidings send`, `status`, `cancel`, `repeat` and `explain`: the commands and their options."""

import asyncio
from typing import TYPE_CHECKING
from uuid import UUID

import click

from tidings.cli.notifications.options import notification_options, parse_variables
from tidings.cli.options import json_option, target_options

if TYPE_CHECKING:
    from tidings.cli.target import Target
    from tidings.contracts.notifications import NewNotification

# What a command needs is imported when it runs, so that --help does not wait for it.
# ruff: noqa: PLC0415

id_argument = click.argument("notification_id", metavar="ID", type=click.UUID)


@click.command()
@notification_options
@click.option(
    "--dry-run",
    is_flag=True,
    help="Show every decision without sending. Exits with code 1 unless it would be sent.",
)
@click.option(
    "--wait",
    is_flag=True,
    help="Wait for the outcome on the first channel. Exits with code 1 unless it was sent.",
)
@click.option(
    "--timeout",
    type=click.FloatRange(min=0),
    default=60.0,
    show_default=True,
    metavar="SECONDS",
    help="How long to --wait.",
)
@json_option
@target_options
def send(
    *,
    wanted: "NewNotification",
    dry_run: bool,
    wait: bool,
    timeout: float,
    as_json: bool,
    target: "Target",
) -> None:
    """Send a notification and print its id.

    The ids of notifications on other channels go to standard error.
    """
    from tidings.cli.notifications import client

    if dry_run and wait:
        raise click.UsageError("Use either --dry-run or --wait: a dry run sends nothing to wait for.")
    if dry_run:
        went_well = asyncio.run(client.dry_run(target, wanted, as_json=as_json))
    else:
        seconds = timeout if wait else None
        went_well = asyncio.run(client.send(target, wanted, wait=seconds, as_json=as_json))
    if not went_well:
        raise click.exceptions.Exit(1)


@click.command()
@id_argument
@json_option
@target_options
def status(*, notification_id: UUID, as_json: bool, target: "Target") -> None:
    """Show the state and timeline of a notification."""
    from tidings.cli.notifications import client

    asyncio.run(client.status(target, notification_id, as_json=as_json))


@click.command()
@id_argument
@click.option("--reason", metavar="TEXT", help="Reason for the timeline, up to 200 characters.")
@target_options
def cancel(*, notification_id: UUID, reason: str | None, target: "Target") -> None:
    """Cancel a notification before it is sent.

    Exits with code 1 if it is too late.
    """
    from tidings.cli.notifications import client

    asyncio.run(client.cancel(target, notification_id, reason))


@click.command()
@id_argument
@click.option(
    "--reason", metavar="TEXT", help="Reason, saved with the new notification. Up to 200 characters."
)
@click.option("--ignore-expiry", is_flag=True, help="Send it even if it has expired.")
@click.option(
    "--to-current-address",
    is_flag=True,
    help="Send to the user's current address, not the one in the request.",
)
@click.option(
    "--var",
    "variables",
    multiple=True,
    metavar="KEY=VALUE",
    help="Value of a secret variable, which was deleted after sending. Can be repeated.",
)
@target_options
def repeat(
    *,
    notification_id: UUID,
    reason: str | None,
    ignore_expiry: bool,
    to_current_address: bool,
    variables: tuple[str, ...],
    target: "Target",
) -> None:
    """Send a notification again and print its new id."""
    from tidings.cli.notifications import client
    from tidings.contracts.notifications import NewRepeat

    wanted = NewRepeat(
        reason=reason,
        ignore_expiry=ignore_expiry,
        to_current_address=to_current_address,
        variables=parse_variables(variables),
    )
    asyncio.run(client.repeat(target, notification_id, wanted))


@click.command()
@id_argument
@json_option
@target_options
def explain(*, notification_id: UUID, as_json: bool, target: "Target") -> None:
    """Show every decision about a notification, in order."""
    from tidings.cli.notifications import client

    asyncio.run(client.explain(target, notification_id, as_json=as_json))
