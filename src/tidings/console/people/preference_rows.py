"""A person's preferences as switches on a page, and the changes to save.

The form contains the state in which each switch was shown. Only switches that were changed are saved, so
changes that the person or a colleague made meanwhile stay.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import msgspec

from tidings.console.layout.forms import Form
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.users import (
    Category,
    CategoryChoicePatch,
    PreferencesPatch,
    QuietHours,
    StoredChoice,
    User,
    Weekday,
)
from tidings.contracts.users.choices import CategoryObstacle
from tidings.contracts.users.consent import ObstacleReason
from tidings.contracts.users.preferences import QUIET_CHANNELS
from tidings.kit.errors import Malformed

NEW_HOURS: Final = {"start": "", "end": "", "days": list(Weekday), "channels": []}
FREQUENCIES: Final = {
    "": "Default",
    Frequency.NOW: "Send each immediately",
    Frequency.HOUR: "Hourly",
    Frequency.DAY: "Daily",
    Frequency.WEEK: "Weekly",
}
BLOCKED_BECAUSE: Final[Mapping[str, str]] = {
    ObstacleReason.CHANNEL_SWITCHED_OFF: "channel is off",
    ObstacleReason.SENDER_SWITCHED_OFF: "sender is off",
    ObstacleReason.CATEGORY_SWITCHED_OFF: "off for this address",
}


@dataclass(frozen=True, slots=True)
class Switch:
    """One switch: whether the person gets this on a channel. Only the person can undo an own opt-out.

    `blocked_because` says why nothing arrives although the switch itself is on. A missing address does not
    count, because any request can bring one.
    """

    name: str
    channel: Channel
    on: bool
    refused_since: datetime | None
    blocked_because: str | None


@dataclass(frozen=True, slots=True)
class PreferenceRow:
    """A category with a switch for each channel. Without an id, the switches apply to everything."""

    id: str
    name: str
    description: str
    required: bool
    switches: list[Switch]


def rows_of(
    user: User,
    categories: Iterable[Category],
    channels: Collection[Channel],
    obstacles: Iterable[CategoryObstacle],
    turned: Collection[str] | None = None,
) -> list[PreferenceRow]:
    """All switches. Those in `turned` have the state from the form."""
    refused = {(one.category, one.channel): one.since for one in user.opt_outs}
    blocked = {
        (one.category, one.channel): BLOCKED_BECAUSE.get(one.reason, "suppressed")
        for one in obstacles
        if one.reason != ObstacleReason.NO_ADDRESS
    }

    def switch(category: str | None, channel: Channel, *, on: bool) -> Switch:
        name = f"{category or ''}/{channel}"
        since = refused.get((category, channel))
        cause = blocked.get((category, channel)) if on and category else None
        return Switch(name, channel, on if since or turned is None else name in turned, since, cause)

    whole = [switch(None, channel, on=getattr(user.preferences, channel)) for channel in channels]
    description = "A channel that is off here is off for every category below"
    rows = [PreferenceRow("", "Everything", description, False, whole)]
    for category in categories:
        choice = user.preferences.categories.get(category.id, StoredChoice())
        chosen = {channel: getattr(choice, channel) for channel in channels}
        switches = [
            switch(category.id, channel, on=getattr(category, channel) if value is None else value)
            for channel, value in chosen.items()
        ]
        rows.append(
            PreferenceRow(category.id, category.name, category.description, category.required, switches)
        )
    return rows


def frequencies_of(user: User, categories: Iterable[Category]) -> list[str]:
    """The person's choice for each digest, as the value of its field: `comments=day`."""
    chosen = {name: choice.every for name, choice in user.preferences.categories.items()}
    return [f"{one.id}={chosen.get(one.id) or ''}" for one in categories if one.digest]


def hours_in(form: Form) -> list[dict[str, Any]]:
    """The quiet hours as they were typed, without rows that have no times."""
    starts = form.texts("start")
    ends = form.texts("end")
    return [
        {
            "start": start,
            "end": end,
            "days": form.texts(f"days-{row}") or NEW_HOURS["days"],
            "channels": form.texts(f"channels-{row}") or list(QUIET_CHANNELS),
        }
        for row, (start, end) in enumerate(zip(starts, ends, strict=False))
        if start or end
    ]


def read_switches_on(form: Form) -> set[str]:
    """The names of the switches that are on. A blocked switch stays on, unless "Keep off" is selected."""
    return set(form.texts("on")) - set(form.texts("off"))


def change_in(form: Form) -> PreferencesPatch:
    """The changes in a form.

    Raises:
        ValidationError: quiet hours have no start or no end.
        Malformed: the form's record of what it showed is damaged.
    """
    on = read_switches_on(form)
    switches, hours_were = _shown_in(form)
    turned = {name: name in on for name, was in switches.items() if (name in on) != (was == "on")}
    categories: dict[str, dict[str, Any]] = {}
    for name, value in turned.items():
        kind, _, channel = name.rpartition("/")
        categories.setdefault(kind, {})[channel] = value
    changes = categories.pop("", {})
    for chosen in set(form.texts("every")) - set(form.texts("every_was")):
        kind, _, every = chosen.rpartition("=")
        categories.setdefault(kind, {})["every"] = every or None  # The API checks the value.
    if categories:
        changes["categories"] = {kind: CategoryChoicePatch(**choice) for kind, choice in categories.items()}
    hours = msgspec.convert(hours_in(form), list[QuietHours])
    if hours != hours_were:
        changes["quiet_hours"] = hours
    return PreferencesPatch(**changes)


def _shown_in(form: Form) -> tuple[dict[str, str], list[QuietHours]]:
    """The state of each switch, and the quiet hours, when the form was opened."""
    try:
        switches = dict(shown.rsplit("=", 1) for shown in form.texts("was"))
        for name in switches:
            Channel(name.rpartition("/")[2])
        return switches, msgspec.json.decode(form.text("hours_were") or "[]", type=list[QuietHours])
    except (ValueError, RecursionError) as error:
        raise Malformed("This form is damaged. Open the page again", code="malformed_request") from error


def digests_of(user: User, categories: Iterable[Category]) -> list[tuple[str, str]]:
    """The names of the categories that the person gets as digests, and how often."""
    chosen = {name: choice.every for name, choice in user.preferences.categories.items()}
    every = [(one.name, chosen.get(one.id) or one.digest.every) for one in categories if one.digest]
    return [(name, FREQUENCIES.get(often, often)) for name, often in every if often != Frequency.NOW]
