"""The words for broadcasts, their states and their outcomes on pages."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, Final

from tidings.console.layout.words import MARKS, StateLabel, in_words
from tidings.contracts.broadcasts import (
    Broadcast,
    BroadcastOutcome,
    BroadcastProgress,
    BroadcastStatus,
    LateRecipients,
)
from tidings.contracts.codes import Status

STATES: Final = {
    BroadcastStatus.SCHEDULED: StateLabel("Scheduled", "◷", "open"),
    BroadcastStatus.RUNNING: StateLabel("Sending", "○", "open"),
    BroadcastStatus.PAUSED: StateLabel("Paused", "‖", "late"),
    BroadcastStatus.STOPPED: StateLabel("Stopped", "■", "off"),
    BroadcastStatus.FINISHED: StateLabel("Finished", "✓", "good"),
}
OUTCOMES: Final = {
    BroadcastOutcome.DELIVERED: MARKS[Status.DELIVERED],
    BroadcastOutcome.SENT: MARKS[Status.SENT],
    BroadcastOutcome.WAITING: StateLabel("Waiting", "○", "open"),
    BroadcastOutcome.ON_HOLD: MARKS[Status.PARKED],
    BroadcastOutcome.FAILED: MARKS[Status.FAILED],
    BroadcastOutcome.SKIPPED: StateLabel("Skipped", "⊘", "off"),
}
LATE: Final = {
    LateRecipients.NOW: "Send it immediately",
    LateRecipients.NEXT_DAY: "Send it at this time on the next day",
    LateRecipients.SKIP: "Do not send it to them",
}
"""The choices for recipients whose local time has passed."""
LATE_EFFECTS: Final[Mapping[str, str]] = {
    LateRecipients.NOW: "get the notification immediately",
    LateRecipients.NEXT_DAY: "get the notification one day later",
    LateRecipients.SKIP: "do not get the notification",
}
_REASONS: Final[Mapping[str, str]] = {
    "no_address": "no address or device",
    "same_address": "same address as another recipient",
    "too_late": "local time had passed",
    "stopped": "broadcast stopped",
}


def title_of(broadcast: Broadcast) -> str:
    """The name of a broadcast. Without one, its template, subject or request id."""
    content = broadcast.notification.content
    subject = content.email.subject if content and content.email else None
    return broadcast.name or broadcast.notification.template_id or subject or broadcast.request_id


def why(reason: str | None) -> str:
    """The reason for an outcome."""
    return _REASONS.get(reason or "") or in_words(reason)


def counts_of(progress: BroadcastProgress) -> list[dict[str, Any]]:
    """The outcomes with at least one recipient, each with its reasons."""
    return [
        {
            "outcome": outcome.value,
            "label": label._asdict(),
            "count": count,
            "reasons": [
                {"code": one.reason, "words": why(one.reason), "count": one.count}
                for one in progress.reasons
                if one.outcome is outcome and one.reason
            ],
        }
        for outcome, label in OUTCOMES.items()
        if (count := getattr(progress, outcome.value))
    ]


def done_of(progress: BroadcastProgress) -> int:
    """The number of people whose notification is finished, or who get none."""
    return progress.people - progress.waiting - progress.on_hold


def held_words(progress: BroadcastProgress) -> str:
    """Why notifications are on hold, with their numbers."""
    held = (one for one in progress.reasons if one.outcome is BroadcastOutcome.ON_HOLD)
    return joined(f"{one.count:,} {why(one.reason)}" for one in held)


def skipped_words(skipped: Mapping[str, int]) -> str:
    """Why other people get nothing: "118 opted out, 12 no address or device"."""
    return joined(f"{count:,} {why(reason)}" for reason, count in skipped.items())


def joined(parts: Iterable[str]) -> str:
    """A list in a sentence."""
    return ", ".join(parts)


def wall_clock(local: datetime | None) -> str:
    """A time without a time zone."""
    return f"{local.day} {local:%B %Y, %H:%M}" if local else ""
