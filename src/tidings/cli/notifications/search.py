"""`tidings search` and `cancel`, which select notifications with the same options."""

from typing import Any
from uuid import UUID

import click

from tidings.cli.notifications import tables
from tidings.cli.notifications.options import CHANNELS
from tidings.cli.options import EnumChoice, json_option, user_option, wanted_options
from tidings.cli.output import counted, exit_unless, out, print_result, warn
from tidings.cli.target import with_client
from tidings.cli.users import find_user_id
from tidings.client.sdk import Tidings
from tidings.contracts.cancels import MAX_LEFT, NewCancels
from tidings.contracts.codes import Reason, Status
from tidings.contracts.notifications import Notification, NotificationFilter

_FILTERS = [
    click.option("--topic", metavar="TOPIC", help="Only this topic, or this prefix that ends with /."),
    click.option("--group", "group_id", type=click.UUID, metavar="ID", help="Only those of one request."),
    click.option("--request-id", metavar="ID", help="Only those with this request id."),
    click.option("--replace-key", metavar="KEY", help="Only those with this replace key."),
    user_option("Only those to this id, external id or address."),
    click.option("--channel", type=CHANNELS, help="Only this channel."),
    click.option("--template", "template_id", metavar="ID", help="Only this template."),
]
filter_options = wanted_options(
    _FILTERS, lambda **asked: {name: one for name, one in asked.items() if one is not None}
)
"""Gives a command `wanted`, the filters that were given, by their names in the API."""


@click.command()
@filter_options
@click.option(
    "--status",
    multiple=True,
    type=EnumChoice(Status),
    metavar="STATE",
    help="Only this state, such as scheduled. Can be repeated.",
)
@click.option(
    "--reason",
    type=EnumChoice(Reason),
    metavar="REASON",
    help="Only this reason, such as digested or topic_muted.",
)
@click.option("--digest", "digest_id", type=click.UUID, metavar="ID", help="Only the events of this digest.")
@click.option(
    "--limit",
    type=click.IntRange(1, 10_000),
    default=50,
    show_default=True,
    metavar="N",
    help="Maximum number to list.",
)
@json_option
@with_client(Tidings)
async def search(*, wanted: dict[str, Any], limit: int, as_json: bool, client: Tidings, **more: Any) -> None:  # noqa: ANN401 - click's options
    """List notifications, newest first."""
    found: list[Notification] = []
    async for one in client.notifications.find(**more, **await _with_user_id(client, wanted)):
        if len(found) == limit:
            click.echo("There are more. Raise --limit, or add a filter.", err=True)
            break
        found.append(one)
    print_result(found, tables.show_list, as_json=as_json)


@click.command()
@click.argument("notification_id", metavar="[ID]", type=click.UUID, required=False)
@filter_options
@click.option("--reason", metavar="TEXT", help="Reason for the timeline, up to 200 characters.")
@click.option("--dry-run", is_flag=True, help="Only count the waiting notifications that match.")
@with_client(Tidings)
async def cancel(
    *,
    notification_id: UUID | None,
    wanted: dict[str, Any],
    reason: str | None,
    dry_run: bool,
    client: Tidings,
) -> None:
    """Cancel notifications before they are sent.

    Name one with its ID, or all that wait with --topic, --group, --request-id or --replace-key. Exits with
    code 1 if it is too late for one.
    """
    if notification_id is not None:
        if wanted or dry_run:
            raise click.UsageError("Use either an ID, or filters and --dry-run.")
        cancelled = await client.notifications.cancel(notification_id, reason=reason)
        tables.show_notification(cancelled)
        if cancelled.left:
            warn(
                f"Other notifications of the same request are still waiting: {cancelled.left:,}. "
                f"To cancel them, run `tidings cancel --group {cancelled.group_id}`"
            )
        return
    if not wanted.keys() & {"topic", "group_id", "request_id", "replace_key"}:
        raise click.UsageError(
            "Add the ID of a notification, or --topic, --group, --request-id or --replace-key."
        )
    matching = NotificationFilter(**await _with_user_id(client, wanted))
    if dry_run:
        planned = await client.notifications.cancel_many(NewCancels(filter=matching, dry_run=True))
        tables.show_warnings(planned.warnings)
        left = planned.left
        out(f"{'At least ' * (left >= MAX_LEFT)}{counted(left, 'notification')} would be cancelled")
    else:
        await _cancel_all(client, matching, reason)


async def _cancel_all(client: Tidings, matching: NotificationFilter, reason: str | None) -> None:
    cancelled = 0
    refused = 0
    before = None
    while True:
        part = await client.notifications.cancel_many(
            NewCancels(filter=matching, before=before, reason=reason)
        )
        cancelled = cancelled + part.cancelled
        refused = refused + part.refused
        tables.show_warnings(part.warnings)
        for one in part.items:
            if one.problem:
                click.echo(f"{one.id}  {one.problem.detail} ({one.problem.code})", err=True)
        if not (part.left and part.items):
            break
        before = part.items[-1].id
    out(f"{counted(cancelled, 'notification')} cancelled")
    exit_unless(not refused)


async def _with_user_id(client: Tidings, wanted: dict[str, Any]) -> dict[str, Any]:
    """Fail for an unknown id, which would look like a user without notifications."""
    if "user_id" not in wanted or "@" in wanted["user_id"] or wanted["user_id"].startswith("+"):
        return wanted  # the gateway looks up an address
    return wanted | {"user_id": str(await find_user_id(client, wanted["user_id"]))}
