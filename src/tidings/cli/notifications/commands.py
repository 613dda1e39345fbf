"""`tidings send`, `status`, `repeat` and `explain`."""

import asyncio
from time import monotonic
from typing import Any
from uuid import UUID

import click
from rich.console import Console
from rich.text import Text

from tidings.cli.errors import CannotContinue
from tidings.cli.help_sections import SectionedCommand
from tidings.cli.notifications import tables
from tidings.cli.notifications.options import (
    ADDRESSED_SECTIONS,
    current_address_option,
    notification_options,
    parse_variables,
    variable_options,
)
from tidings.cli.options import json_option, with_options
from tidings.cli.output import exit_unless, out, print_result
from tidings.cli.target import Target, target_options, with_client
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Status
from tidings.contracts.explaining import Would
from tidings.contracts.notifications import NewNotification, Notification

POLL_SECONDS = 0.1
SUCCEEDED = {Status.SENT, Status.DELIVERED}
DELAYED = {Status.PARKED, Status.RETRYING}

id_argument = click.argument("notification_id", metavar="ID", type=click.UUID)


@click.command(
    cls=SectionedCommand,
    sections={
        **ADDRESSED_SECTIONS,
        "Time": "--send-at --send-at-local --expires-at",
        "Duplicates": "--request-id --dedupe-key --dedupe-seconds --replace-key",
        "Result": "--wait --timeout --dry-run --json",
    },
)
@notification_options
@click.option(
    "--dry-run",
    is_flag=True,
    help="Show every decision without sending. Exits with code 1 unless it would be sent.",
)
@click.option(
    "--wait",
    is_flag=True,
    help="Wait for the outcome of the first notification. Exits with code 1 unless it was sent.",
)
@click.option(
    "--timeout",
    "seconds",
    type=click.FloatRange(min=0),
    default=60.0,
    show_default=True,
    metavar="SECONDS",
    help="How long to --wait.",
)
@json_option
@with_client(Tidings)
async def send(
    *, wanted: NewNotification, dry_run: bool, wait: bool, seconds: float, as_json: bool, client: Tidings
) -> None:
    """Send a notification and print its id.

    \b
    Examples:
      tidings send --to ada@example.com --category transactional \\
        --subject Hello --text 'It works.' --wait
      tidings send --to ada@example.com --template welcome \\
        --var name=Ada --var link=https://example.com/start

    The ids of notifications on other channels go to standard error. So do the number of recipients, and the
    users who were left out.
    """  # noqa: D301 - click's mark for lines that stay as they are
    if dry_run and wait:
        raise click.UsageError("Use either --dry-run or --wait: a dry run sends nothing to wait for.")
    if dry_run:
        outlook = await client.notifications.dry_run(wanted)
        print_result(outlook, tables.show_dry_run, as_json=as_json)
        exit_unless(outlook.would in {Would.SEND, Would.WAIT})
    elif wait:
        accepted = await client.notifications.send(wanted)
        tables.show_remarks(accepted)
        settled = await _follow_notification(client, accepted.id, seconds)
        print_result(settled, tables.show_notification, as_json=as_json)
        exit_unless(settled.status in SUCCEEDED)
    else:
        accepted = await client.notifications.send(wanted)
        print_result(accepted, tables.show_accepted, as_json=as_json)


@click.command()
@id_argument
@json_option
@with_client(Tidings)
async def status(*, notification_id: UUID, as_json: bool, client: Tidings) -> None:
    """Show the state and timeline of a notification."""
    print_result(await client.notifications.read(notification_id), tables.show_notification, as_json=as_json)


@click.command()
@id_argument
@click.option(
    "--reason", metavar="TEXT", help="Reason, saved with the new notification. Up to 200 characters."
)
@click.option("--ignore-expiry", is_flag=True, help="Send it even if it has expired.")
@click.option("--again", is_flag=True, help="Send it even if the user may get its broadcast twice.")
@current_address_option
@with_options(variable_options("Value of a secret variable, which was deleted after sending."))
@target_options
def repeat(
    *,
    notification_id: UUID,
    variables: tuple[str, ...],
    json_variables: str | None,
    target: Target,
    **options: Any,  # noqa: ANN401 - click's options
) -> None:
    """Send a notification again and print its new id."""
    values = parse_variables(variables, json_variables)
    repeated = target.call(
        Tidings,
        lambda client: client.notifications.repeat(notification_id, variables=values, **options),
    )
    out(str(repeated.id))


@click.command()
@id_argument
@json_option
@with_client(Tidings)
async def explain(*, notification_id: UUID, as_json: bool, client: Tidings) -> None:
    """Show every decision about a notification, in order."""
    print_result(
        await client.notifications.explain(notification_id), tables.show_explanation, as_json=as_json
    )


async def _follow_notification(client: Tidings, notification_id: UUID, seconds: float) -> Notification:
    """The finished notification, or its digest. The cause of a delay is printed immediately."""
    console = Console(stderr=True, soft_wrap=True)
    started = monotonic()
    printed = ""
    with console.status("accepted") as line:
        while True:
            found = await client.notifications.read(notification_id)
            if found.digest_id:
                console.print(Text(f"{notification_id} went into the digest {found.digest_id}"))
                notification_id = found.digest_id
                continue
            if found.settled:
                return found
            if monotonic() - started > seconds:
                raise CannotContinue(
                    f"{notification_id} is not finished after {seconds:.0f} s. Its state is "
                    f"{tables.state(found)}\nSee it later with: tidings status {notification_id}"
                )
            state = tables.state(found)
            if found.status in DELAYED and state != printed:
                console.print(Text(printed := state))
            line.update(Text(state))
            await asyncio.sleep(POLL_SECONDS)
