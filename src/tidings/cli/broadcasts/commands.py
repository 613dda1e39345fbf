"""`tidings broadcasts …`."""

import asyncio
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Any, BinaryIO, Final
from uuid import UUID

import click
from msgspec import UNSET
from msgspec.structs import replace
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

from tidings.cli.broadcasts.options import (
    OF_WARM_UP,
    WARM_UP_OPTIONS,
    broadcast_options,
    confirm_option,
    warm_up_of,
)
from tidings.cli.broadcasts.tables import plan_words, retry_words, show_broadcast, show_list, show_plan
from tidings.cli.help_sections import SectionedCommand
from tidings.cli.notifications.inline import INLINE_OPTIONS, OF_INLINE
from tidings.cli.notifications.options import CONTENT_SECTIONS, parse_variables, variable_options
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.options import EnumChoice, json_option, wanted_options
from tidings.cli.output import out, print_result, warn
from tidings.cli.target import Target, target_options, with_client
from tidings.client.api.broadcasts import BroadcastsClient
from tidings.client.http import RemoteProblem
from tidings.client.sdk import Tidings
from tidings.contracts.broadcast_changes import BroadcastPatch
from tidings.contracts.broadcast_dry_runs import DryRunStatus
from tidings.contracts.broadcasts import (
    EXPORTED,
    MAX_PER_SECOND,
    Broadcast,
    BroadcastNotification,
    BroadcastOutcome,
    BroadcastPlan,
    BroadcastStatus,
    NewBroadcast,
)
from tidings.kit.formats.spreadsheets import as_csv

POLL_SECONDS: Final = 1.0
NEWEST: Final = "newest"
OVER: Final = {BroadcastStatus.STOPPED, BroadcastStatus.FINISHED}

broadcast_argument = click.argument("broadcast_id", metavar="ID", type=click.UUID)
newest_template_option = click.option(
    "--newest-template/--same-template",
    help="Whether to change to the newest version of the template. [default: same]",
)

_PACE_SECTION = {"Pace": "--per-second --warm-up --warm-up-per --warm-up-growth --warm-up-max --no-warm-up"}


@click.group()
def broadcasts() -> None:
    """Send notifications to audiences and track them."""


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


@broadcasts.command(
    cls=SectionedCommand,
    sections={
        "Broadcast": "--audience --channel --name --topic --skip-one-off --once-per --request-id "
        "--no-fill-unsubscribe-url",
        **CONTENT_SECTIONS,
        "Time": "--send-at --send-at-local --late --time-zone",
        **_PACE_SECTION,
        "Checks before sending": "--dry-run --complete --yes --confirm-required",
    },
)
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

    The command first shows how many users would get it and any warnings, and asks for confirmation. Your
    own text has the category of the audience's list, or else marketing, unless you give --category.
    """
    if dry_run or not yes:
        count = _count_all if complete else BroadcastsClient.plan
        plan = target.call(Tidings, lambda client: count(client.broadcasts, wanted))
        if dry_run:
            print_result(plan, show_plan, as_json=as_json)
            return
        show_warnings(plan.warnings)
        click.confirm(f"{plan_words(plan)}. Send it?", abort=True, err=True)
    started = target.call(Tidings, lambda client: client.broadcasts.send(wanted))
    print_result(started, show_broadcast, as_json=as_json)


@broadcasts.command("list")
@click.option("--status", type=EnumChoice(BroadcastStatus), help="Only broadcasts with this status.")
@json_option
@with_client(Tidings)
async def list_(*, status: BroadcastStatus | None, as_json: bool, client: Tidings) -> None:
    """List the broadcasts of this API key, newest first.

    A key with the scope `broadcasts:read` lists the broadcasts of all keys.
    """
    print_result([one async for one in client.broadcasts.find(status=status)], show_list, as_json=as_json)


@broadcasts.command()
@broadcast_argument
@click.option("--wait", is_flag=True, help="Watch the progress until the broadcast has ended.")
@json_option
@with_client(Tidings)
async def show(*, broadcast_id: UUID, wait: bool, as_json: bool, client: Tidings) -> None:
    """Show a broadcast with its progress by outcome."""
    found = await client.broadcasts.read(broadcast_id)
    if wait:
        found = await _follow_broadcast(client.broadcasts, found)
    print_result(found, show_broadcast, as_json=as_json)


@broadcasts.command()
@broadcast_argument
@with_client(Tidings)
async def pause(*, broadcast_id: UUID, client: Tidings) -> None:
    """Pause a broadcast until you resume it."""
    show_broadcast(await client.broadcasts.pause(broadcast_id))


@broadcasts.command()
@broadcast_argument
@newest_template_option
@with_client(Tidings)
async def resume(*, broadcast_id: UUID, newest_template: bool, client: Tidings) -> None:
    """Resume a paused broadcast."""
    show_broadcast(await client.broadcasts.resume(broadcast_id, newest_template=newest_template))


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
            await asyncio.sleep(POLL_SECONDS)
            dry_run = await client.read_dry_run(dry_run.id)
            line.update(f"{dry_run.counted:,} counted")
    if dry_run.status is DryRunStatus.FAILED:
        raise click.ClickException(f"The dry run failed: {dry_run.status_because}")
    return dry_run.plan


async def _follow_broadcast(client: BroadcastsClient, broadcast: Broadcast) -> Broadcast:
    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(broadcast.status)
        while broadcast.status not in OVER:
            progress = broadcast.progress
            done = progress.people - progress.waiting - progress.on_hold
            bar.update(task, description=broadcast.status, completed=done, total=progress.people)
            await asyncio.sleep(POLL_SECONDS)
            broadcast = await client.read(broadcast.id)
    return broadcast


_EDIT_OPTIONS: Final = [
    click.option("--name", metavar="TEXT", help="New name of the broadcast."),
    click.option("--template", "template_id", metavar="ID", help="Send this template instead."),
    click.option("--template-version", metavar="N", help=f"Version of the template, or `{NEWEST}`."),
    *variable_options("New value for a variable of the template."),
    *INLINE_OPTIONS,
    click.option(
        "--per-second",
        type=click.IntRange(0, MAX_PER_SECOND),
        metavar="N",
        help="Maximum number of notifications per second. 0 removes the limit.",
    ),
    *WARM_UP_OPTIONS,
    click.option("--no-warm-up", is_flag=True, help="End the warm-up."),
    confirm_option,
]


def _parse_changes(**asked: Any) -> tuple[BroadcastPatch, dict[str, Any]]:  # noqa: ANN401 - click's options
    """The changes of the broadcast itself, and the options that change a part of a stored value."""
    ends_warm_up, version, rate = map(asked.pop, ("no_warm_up", "template_version", "per_second"))
    if ends_warm_up and any(asked[name] is not None for name in OF_WARM_UP):
        raise click.UsageError("Use either --warm-up or --no-warm-up.")
    if version not in {None, NEWEST} and not version.isdecimal():
        raise click.UsageError(f"--template-version needs a number, or `{NEWEST}`.")
    patch = BroadcastPatch(
        name=asked.pop("name") or UNSET,
        template_version=UNSET if version is None else None if version == NEWEST else int(version),
        per_second=UNSET if rate is None else rate or None,
        warm_up=None if ends_warm_up else UNSET,
        confirm_required=asked.pop("confirm_required") or UNSET,
    )
    parts = {name: value for name, value in asked.items() if value not in (None, ())}
    if not parts and patch == BroadcastPatch():
        raise click.UsageError("Add what to change, such as --subject or --per-second.")
    return patch, parts


@broadcasts.command(cls=SectionedCommand, sections=CONTENT_SECTIONS | _PACE_SECTION)
@broadcast_argument
@wanted_options(_EDIT_OPTIONS, _parse_changes)
@json_option
@with_client(Tidings)
async def edit(
    *, broadcast_id: UUID, wanted: tuple[BroadcastPatch, dict[str, Any]], as_json: bool, client: Tidings
) -> None:
    """Change a broadcast for the users who have not got it.

    It must be scheduled, paused or finished. Only the parts that you name change. If the broadcast has
    finished, a retry uses the changes.
    """
    patch, parts = wanted
    if parts:
        found = await client.broadcasts.read(broadcast_id)
        if parts.keys() & OF_WARM_UP.keys():
            patch = replace(patch, warm_up=warm_up_of(parts, found.warm_up))
        if parts.keys() - OF_WARM_UP.keys():
            patch = replace(
                patch, notification=_edit_notification(found.notification, parts), revision=found.revision
            )
    print_result(await client.broadcasts.edit(broadcast_id, patch), show_broadcast, as_json=as_json)


def _edit_notification(old: BroadcastNotification, parts: dict[str, Any]) -> BroadcastNotification:
    values = parse_variables(parts.get("variables", ()), parts.get("json_variables"))
    new = replace(old, variables=old.variables | values)
    if "template_id" in parts:
        new = replace(new, template_id=parts["template_id"], content=None, category=None)
    if texts := {name: parts[name] for name in OF_INLINE if name in parts}:
        own = new.content and new.content.on(new.channel)
        if new.content is None or own is None:
            raise click.UsageError("This broadcast sends a template. Use --var or --template-version.")
        if foreign := texts.keys() - set(own.__struct_fields__):
            raise click.UsageError(f"A notification by {new.channel} has no --{min(foreign)}.")
        for changed, kept in (("text", "html"), ("html", "text")):
            if changed in texts and kept not in texts and getattr(own, kept, None):
                warn(
                    f"--{changed} does not change the {kept} part of this email. To change both, add --{kept}"
                )
        read = {name: one.read_text("utf-8") if isinstance(one, Path) else one for name, one in texts.items()}
        content: dict[str, Any] = {new.channel.value: replace(own, **read)}
        new = replace(new, content=replace(new.content, **content))
    return replace(new, category=parts.get("category", new.category))


@broadcasts.command()
@broadcast_argument
@click.option("--dry-run", is_flag=True, help="Only count who would get it again.")
@newest_template_option
@json_option
@with_client(Tidings)
async def retry(
    *, broadcast_id: UUID, dry_run: bool, newest_template: bool, as_json: bool, client: Tidings
) -> None:
    """Send a broadcast again to the users who failed.

    Users are left out after a hard bounce, and if their notification may have arrived.
    """
    found = await client.broadcasts.retry(broadcast_id, dry_run=dry_run, newest_template=newest_template)
    print_result(found, lambda one: out(retry_words(one, "would" if dry_run else "will")), as_json=as_json)
    if not as_json:
        show_warnings(found.warnings)
