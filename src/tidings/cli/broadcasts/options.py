"""Options for the content, audience and time of a broadcast."""

from collections.abc import Mapping
from typing import Any, Final

import click
from msgspec.structs import asdict, replace

from tidings.cli.notifications import options
from tidings.cli.options import EnumChoice, wanted_options
from tidings.contracts.broadcasts import (
    MAX_PER_SECOND,
    BroadcastNotification,
    LateRecipients,
    NewBroadcast,
    OncePer,
)
from tidings.contracts.warm_up import MAX_GROWTH, MAX_LIMIT, WarmUp, WarmUpPeriod


def _build_broadcast(**asked: Any) -> NewBroadcast:  # noqa: ANN401 - click's options
    own = {name: asked.pop(name) for name in _OF_BROADCAST}
    if own["send_at"] is not None and own["send_at_local"] is not None:
        raise click.UsageError("Use either --send-at or --send-at-local.")
    if (own["late"] is None) != (own["send_at_local"] is None):
        raise click.UsageError("Use --send-at-local and --late together.")
    warm_up = warm_up_of({name: asked.pop(name) for name in OF_WARM_UP})
    keeps_tags = asked.pop("no_fill_unsubscribe_url")
    notification = BroadcastNotification(**options.notification_fields(**asked))
    if keeps_tags and notification.content:
        notification = replace(
            notification, content=replace(notification.content, fill_unsubscribe_url=False)
        )
    return NewBroadcast(**own, warm_up=warm_up, notification=notification)


def warm_up_of(asked: Mapping[str, Any], old: WarmUp | None = None) -> WarmUp | None:
    """The `old` warm-up, changed by the values of `WARM_UP_OPTIONS` that were given."""
    given = {field: asked[name] for name, field in OF_WARM_UP.items() if asked.get(name) is not None}
    if not given:
        return old
    if old is None and "limit" not in given:
        raise click.UsageError("Add --warm-up, the limit for the first hour or day.")
    fields = (asdict(old) if old else {}) | given
    fields.setdefault("per", WarmUpPeriod.DAY)
    fields["max_limit"] = fields.get("max_limit") or None
    return WarmUp(**fields)


confirm_option = click.option(
    "--confirm-required",
    is_flag=True,
    help="Confirm that the category is right, although recipients cannot turn it off.",
)
WARM_UP_OPTIONS: Final = [
    click.option(
        "--warm-up",
        type=click.IntRange(1, MAX_LIMIT),
        metavar="N",
        help="Maximum number of notifications in the first day or hour.",
    ),
    click.option(
        "--warm-up-per", type=EnumChoice(WarmUpPeriod), help="Period of --warm-up. A new warm-up has a day."
    ),
    click.option(
        "--warm-up-growth",
        type=click.FloatRange(1, MAX_GROWTH),
        metavar="FACTOR",
        help="Factor by which that limit grows after each period. A new warm-up has 1.",
    ),
    click.option(
        "--warm-up-max",
        type=click.IntRange(0, MAX_LIMIT),
        metavar="N",
        help="The limit does not grow beyond this number. 0 means no maximum.",
    ),
]
OF_WARM_UP: Final = {
    "warm_up": "limit",
    "warm_up_per": "per",
    "warm_up_growth": "growth",
    "warm_up_max": "max_limit",
}
"""The field of a warm-up for each option."""
_OPTIONS: Final = [
    click.option(
        "--audience", required=True, metavar="ID", help="Audience to send to. `everyone` means all users."
    ),
    click.option("--name", metavar="TEXT", help="Name of the broadcast, for lists."),
    *options.field_options(broadcast=True),
    click.option(
        "--no-fill-unsubscribe-url",
        is_flag=True,
        help="Send all tags in your own text unchanged, even {{ unsubscribe_url }}.",
    ),
    click.option(
        "--send-at",
        metavar="TIME",
        callback=options.parse_moment,
        help=f"Start at this time, such as {options.MOMENT}. [default: now]",
    ),
    click.option(
        "--send-at-local",
        metavar="TIME",
        callback=options.parse_wall,
        help=f"Send at this time in each user's time zone, such as {options.WALL}. Also needs --late.",
    ),
    click.option(
        "--late",
        type=EnumChoice(LateRecipients),
        help="What to do if --send-at-local has already passed for a user at the start.",
    ),
    click.option(
        "--time-zone",
        metavar="ZONE",
        help="Time zone of --send-at-local for users without one, such as Europe/Lisbon. "
        "[default: that of the installation]",
    ),
    click.option(
        "--per-second",
        type=click.IntRange(1, MAX_PER_SECOND),
        metavar="N",
        help="Maximum number of notifications per second. [default: as many as possible]",
    ),
    *WARM_UP_OPTIONS,
    click.option(
        "--once-per",
        type=EnumChoice(OncePer),
        default=OncePer.ADDRESS.value,
        show_default=True,
        help="Whether users who share an address get one notification together, or one each.",
    ),
    click.option(
        "--skip-one-off/--include-one-off",
        default=None,
        help="Whether to skip users who only got a message such as a receipt. [default: skip]",
    ),
    confirm_option,
    options.request_id_option,
]
_OF_BROADCAST: Final = (
    *("audience", "name", "send_at", "send_at_local", "late", "per_second"),
    *("time_zone", "once_per", "skip_one_off", "confirm_required", "request_id"),
)
broadcast_options = wanted_options(_OPTIONS, _build_broadcast)
"""Gives a command `wanted`, the `NewBroadcast` from its options."""
