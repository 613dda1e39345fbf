"""Prints dead letters for people."""

from collections.abc import Sequence
from datetime import datetime
from typing import Any

import msgspec
from msgspec import UNSET

from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import counted, moment, out, table
from tidings.contracts.dead_letters import (
    ADDRESS_CHANGED,
    DeadLetter,
    DeadLetterDetail,
    DeadLetterGroup,
    ReplayJob,
    ReplayPlan,
)
from tidings.contracts.notifications import TimelineEvent

DETAIL_CHARS = 100


def show_list(letters: Sequence[DeadLetter], *, more: bool) -> None:
    rows = [("ID", "RECORDED", "REASON", "TEMPLATE", "USER", "DETAIL")]
    rows += [
        (
            str(one.id),
            moment(one.recorded_at),
            one.reason,
            one.template_id or "-",
            one.user_id or "-",
            _shorten_text(f"{_format_marks(one)}{one.detail}"),
        )
        for one in letters
    ]
    table(rows)
    if more:
        out("There are more. Add a filter, or raise --limit.")


def show_groups(groups: Sequence[DeadLetterGroup], *, more: bool) -> None:
    """Print a line for each group, largest group first."""
    rows = [("GROUP", "COUNT", "REPLAYED", "LAST", "REASON", "PROVIDER", "TEMPLATE", "CAUSE")]
    rows += [
        (
            one.group,
            str(one.count),
            str(one.replayed),
            moment(one.last_at),
            one.reason,
            one.provider or "-",
            one.template_id or "-",
            _shorten_text(one.cause),
        )
        for one in groups
    ]
    table(rows)
    if more:
        out("There are more. Add a filter, or raise --limit.")


def show_letter(letter: DeadLetterDetail) -> None:
    """Print a dead letter with its reason, content, attempts and replays."""
    out(f"{letter.id}  {letter.reason}: {letter.detail}")
    pairs: list[tuple[str, Any]] = [
        ("notification", letter.notification_id),
        ("broadcast", letter.broadcast_id),
        ("recorded", letter.recorded_at),
        ("group", letter.group),
        ("queue", letter.queue),
        ("provider", letter.provider),
        ("expires", letter.expires_at),
    ]
    if letter.message is not None:
        wanted = ("channel", "user_id", "template_id", "template_version", "locale", "variables", "content")
        pairs += [(name, getattr(letter.message, name)) for name in wanted]
    table([(f"  {name}", _format_value(value)) for name, value in pairs if value is not None])
    if letter.text_hidden:
        out("Another API key sent this. To read its text, you need the scope content:read.")
    if letter.body is not None:
        out(f"This is not a Tidings message:\n{letter.body}")
    if letter.edits is not None:
        edits = msgspec.structs.asdict(letter.edits)
        out("edits for a replay")
        table([(f"  {name}", _format_value(value)) for name, value in edits.items() if value is not UNSET])
    out("attempts")
    table([_format_attempt(one) for one in letter.attempts])
    if letter.replays:
        out("replayed as")
        table(
            [(f"  {one.id}", moment(one.accepted_at), one.status, one.reason or "") for one in letter.replays]
        )


def show_plan(plan: ReplayPlan) -> None:
    matched = counted(plan.matched, "dead letter")
    out(f"{matched} found, {plan.replayable} would be replayed{_describe_skipped(plan.skipped)}")
    for one in plan.broadcast_ids:
        out(f"Those of the broadcast {one} follow its current content and speed.")
    show_warnings(plan.warnings)


def show_job(job: ReplayJob) -> None:
    """Print the progress of a replay in one line."""
    rest = f", {job.remaining} remaining" if job.remaining else ""
    out(f"{job.state}: {job.replayed} of {job.matched} replayed{_describe_skipped(job.skipped)}{rest}")
    if ADDRESS_CHANGED in job.skipped and not job.remaining:
        out("For users with another address, add --to-current-address or --to-original-address.")


def _describe_skipped(skipped: dict[str, int]) -> str:
    if not skipped:
        return ""
    named = ", ".join(f"{count} {reason}" for reason, count in skipped.items())
    return f", {sum(skipped.values())} skipped ({named})"


def _format_marks(letter: DeadLetter) -> str:
    return ("[replayed] " if letter.replayed_as else "") + ("[edited] " if letter.edited else "")


def _format_attempt(event: TimelineEvent) -> tuple[str, ...]:
    details = " ".join(str(part) for part in (event.provider, event.reason, event.detail) if part)
    attempt = f"attempt {event.attempt}" if event.attempt else ""
    return (f"  {moment(event.at)}", event.status, attempt, details)


def _format_value(value: object) -> str:
    if isinstance(value, datetime):
        return moment(value)
    return msgspec.json.encode(value).decode() if isinstance(value, dict | msgspec.Struct) else str(value)


def _shorten_text(text: str) -> str:
    line = " ".join(text.split())
    return line if len(line) <= DETAIL_CHARS else f"{line[: DETAIL_CHARS - 1]}…"
