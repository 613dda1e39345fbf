"""`tidings broadcasts edit` and `retry`."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final
from uuid import UUID

import click
from msgspec import UNSET
from msgspec.structs import replace

from tidings.cli.broadcasts.options import OF_WARM_UP, WARM_UP_OPTIONS, confirm_option, warm_up_of
from tidings.cli.broadcasts.tables import retry_words, show_broadcast
from tidings.cli.notifications.inline import INLINE_OPTIONS, OF_INLINE
from tidings.cli.notifications.options import parse_variables, variable_options
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.options import json_option, wanted_options
from tidings.cli.output import answer, out, warn
from tidings.cli.target import with_client
from tidings.client.sdk import Tidings
from tidings.contracts.broadcast_changes import BroadcastPatch
from tidings.contracts.broadcasts import MOST_PER_SECOND, BroadcastNotification

NEWEST: Final = "newest"
_OPTIONS: Final = [
    click.option("--name", metavar="TEXT", help="New name of the broadcast."),
    click.option("--template", "template_id", metavar="ID", help="Send this template instead."),
    click.option("--template-version", metavar="N", help=f"Version of the template, or `{NEWEST}`."),
    *variable_options("New value for a variable of the template."),
    *INLINE_OPTIONS,
    click.option(
        "--per-second",
        type=click.IntRange(0, MOST_PER_SECOND),
        metavar="N",
        help="Maximum number of notifications per second. 0 removes the limit.",
    ),
    *WARM_UP_OPTIONS,
    click.option("--no-warm-up", is_flag=True, help="End the warm-up."),
    confirm_option,
]


def _edit_options(command: Callable[..., None]) -> Callable[..., None]:
    return wanted_options(command, _OPTIONS, _changes)


def _changes(**asked: Any) -> tuple[BroadcastPatch, dict[str, Any]]:  # noqa: ANN401 - click's options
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


@click.command()
@click.argument("broadcast_id", metavar="ID", type=click.UUID)
@_edit_options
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
                patch, notification=_corrected(found.notification, parts), revision=found.revision
            )
    answer(await client.broadcasts.edit(broadcast_id, patch), show_broadcast, as_json=as_json)


def _corrected(old: BroadcastNotification, parts: dict[str, Any]) -> BroadcastNotification:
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


@click.command()
@click.argument("broadcast_id", metavar="ID", type=click.UUID)
@click.option("--dry-run", is_flag=True, help="Only count who would get it again.")
@json_option
@with_client(Tidings)
async def retry(*, broadcast_id: UUID, dry_run: bool, as_json: bool, client: Tidings) -> None:
    """Send a broadcast again to the users who failed.

    Users are left out after a hard bounce, and if their notification may have arrived.
    """
    found = await client.broadcasts.retry(broadcast_id, dry_run=dry_run)
    answer(found, lambda one: out(retry_words(one, "would" if dry_run else "will")), as_json=as_json)
    if not as_json:
        show_warnings(found.warnings)
