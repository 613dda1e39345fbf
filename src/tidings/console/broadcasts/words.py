"""The words for broadcasts, their states and their outcomes on pages."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from tidings.console.layout.words import MARKS, StateLabel, in_words, title_of
from tidings.contracts.broadcast_changes import FINAL_REASONS
from tidings.contracts.broadcasts import (
    Broadcast,
    BroadcastOutcome,
    BroadcastPlan,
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
NONE_SENT: Final = StateLabel("Finished, but reached no one", "!", "late")
OUTCOMES: Final = {
    BroadcastOutcome.DELIVERED: MARKS[Status.DELIVERED],
    BroadcastOutcome.SENT: MARKS[Status.SENT],
    BroadcastOutcome.WAITING: StateLabel("Waiting", "○", "open"),
    BroadcastOutcome.ON_HOLD: StateLabel("Delayed", "↻", "late"),
    BroadcastOutcome.FAILED: replace(MARKS[Status.FAILED], word="Bounced or failed"),
    BroadcastOutcome.SKIPPED: StateLabel("Skipped", "⊘", "off"),
}
"""An outcome that covers several states of notifications has a name that none of them has."""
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
_BY_RECEIPT: Final = {
    BroadcastOutcome.DELIVERED: "Sent, with receipt",
    BroadcastOutcome.SENT: "Sent, without receipt",
}
"""The figure "Sent" is the sum of both."""
_OVER: Final = {BroadcastStatus.STOPPED, BroadcastStatus.FINISHED}
_EDITABLE: Final = {BroadcastStatus.SCHEDULED, BroadcastStatus.PAUSED}
_REASONS: Final[Mapping[str, str]] = {
    "category_switched_off": "opted out of the category",
    "channel_switched_off": "opted out of the channel",
    "no_address": "no address or device",
    "same_address": "same address as another recipient",
    "suppressed": "on the suppression list",
    "too_late": "local time had passed",
    "stopped": "broadcast stopped",
}


def why(reason: str | None) -> str:
    """The reason for an outcome, as a label."""
    words = _REASONS.get(reason or "") or in_words(reason)
    return words[:1].upper() + words[1:]


def counts_of(progress: BroadcastProgress) -> list[dict[str, Any]]:
    """The outcomes with at least one recipient, each with its reasons."""
    return [
        {
            "outcome": outcome.value,
            "word": _BY_RECEIPT.get(outcome, label.word) if progress.delivered else label.word,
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


def shown(broadcast: Broadcast) -> dict[str, Any]:
    """The values that all pages show of a broadcast."""
    progress = broadcast.progress
    failures = (one for one in progress.reasons if one.outcome is BroadcastOutcome.FAILED)
    final = sum(one.count for one in failures if one.reason in FINAL_REASONS)
    read_only = any(one.code == "read_only" for one in broadcast.warnings)
    is_correctable = broadcast.status is BroadcastStatus.FINISHED and progress.failed > 0
    reached = progress.sent + progress.delivered
    is_in_vain = broadcast.status is BroadcastStatus.FINISHED and not reached
    return {
        "broadcast": broadcast,
        "read_only": read_only,
        "path_of": f"/broadcasts/{broadcast.id}",
        "title": title_of(broadcast),
        "state": NONE_SENT if is_in_vain else STATES[broadcast.status],
        "over": broadcast.status in _OVER,
        "editable": not read_only and (broadcast.status in _EDITABLE or is_correctable),
        "retryable": broadcast.status is not BroadcastStatus.STOPPED and progress.failed > final,
        "local": wall_clock(broadcast.send_at_local),
        "done": progress.people - progress.waiting - progress.on_hold,
        "reached": reached,
    }


def skipped_in(plan: BroadcastPlan, *, includes_one_off: bool) -> list[tuple[str, int]]:
    """The reasons why people get nothing, each with their number."""
    skipped = [(why(reason), count) for reason, count in plan.skipped.items()]
    if plan.one_off and not includes_one_off:
        skipped.append(("One-off recipients. You can include them in the first step", plan.one_off))
    return skipped


def wall_clock(local: datetime | None) -> str:
    """A time without a time zone."""
    return f"{local.day} {local:%B %Y, %H:%M}" if local else ""
