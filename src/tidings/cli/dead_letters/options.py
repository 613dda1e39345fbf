"""Options that select dead letters, and options that edit one."""

import re
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Any

import click
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.notifications.options import parse_object, parse_variables
from tidings.cli.options import EnumChoice, user_option, wanted_options
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.dead_letters import DeadLetterFilter, DeadLetterPatch
from tidings.kit.formats.time_suffixes import strip_zone_suffix
from tidings.kit.ids import now

_UNITS = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days"}
_AGO = re.compile(r"(\d{1,6})([smhd])")
_MOMENT = "2026-01-31T12:00:00Z, or 30m, 2h, 7d ago."


def parse_moment(text: str) -> datetime:
    """Parse a time in RFC 3339, or an age such as 2h."""
    if ago := _AGO.fullmatch(text):
        return now() - timedelta(**{_UNITS[ago[2]]: int(ago[1])})
    try:
        return msgspec.convert(strip_zone_suffix(text), datetime, strict=False)
    except msgspec.ValidationError:
        raise CannotContinue(f"{text!r} is not a valid time. Write it as {_MOMENT}") from None


_FILTERS = [
    click.option("--group", metavar="GROUP", help="Id of a group in `dead-letters groups`."),
    click.option(
        "--reason",
        type=EnumChoice(Reason),
        metavar="REASON",
        help="Why they failed, such as render_failed.",
    ),
    click.option("--channel", type=EnumChoice(Channel), help="Channel they were sent on."),
    click.option("--template", "template_id", metavar="ID", help="Template they were sent with."),
    click.option("--provider", metavar="NAME", help="Provider of the last attempt."),
    user_option("Id, external id or address of the recipient."),
    click.option("--since", metavar="TIME", help=f"Recorded at or after {_MOMENT}"),
    click.option("--until", metavar="TIME", help="Recorded before this time."),
    click.option(
        "--replayed/--not-replayed",
        default=None,
        help="Only those that have, or have not, been replayed.",
    ),
]


def _build_filter(**asked: Any) -> DeadLetterFilter:  # noqa: ANN401 - click's options
    for name in ("since", "until"):
        asked[name] = asked[name] and parse_moment(asked[name])
    try:
        return msgspec.convert(asked, DeadLetterFilter)
    except msgspec.ValidationError as error:
        raise CannotContinue(f"Invalid filter: {error}.") from None


filter_options = wanted_options(_FILTERS, _build_filter)
"""Gives a command `wanted`, the `DeadLetterFilter` from its options."""


def patch_of(
    *,
    variables: Sequence[str],
    merged: str | None,
    content: str | None,
    template_version: str | None,
    locale: str | None,
    expires_at: str | None,
) -> DeadLetterPatch:
    """The changes in the options of `edit`."""
    changes: dict[str, Any] = {}
    if values := parse_variables(variables, merged):
        changes["variables"] = values
    if content is not None:
        changes["content"] = parse_object(content, "--content")
    if template_version is not None:
        try:
            changes["template_version"] = None if template_version == "newest" else int(template_version)
        except ValueError:
            raise CannotContinue("--template-version must be a number or `newest`.") from None
    if locale is not None:
        changes["locale"] = None if locale == "user" else locale
    if expires_at is not None:
        changes["expires_at"] = None if expires_at == "never" else parse_moment(expires_at)
    if not changes:
        raise CannotContinue("Add what to change, for example --var name=Ada.")
    try:
        return msgspec.convert(changes, DeadLetterPatch)
    except msgspec.ValidationError as error:
        raise CannotContinue(f"Invalid change: {error}.") from None
