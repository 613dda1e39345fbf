"""Prints schedules for people."""

from collections.abc import Sequence

import msgspec

from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import moment, out, table
from tidings.contracts.contents import INLINE_ID
from tidings.contracts.schedules import RecurringNotification, Schedule


def show_list(schedules: Sequence[Schedule]) -> None:
    rows = [("ID", "STATUS", "NEXT", "MADE", "SKIPPED", "TEMPLATE", "RULE", "NAME")]
    table(rows + [_row(one) for one in schedules])


def show_schedule(one: Schedule) -> None:
    out(f"{one.id}  {one.status}" + (f" ({one.paused_because})" if one.paused_because else ""))
    clock = one.time_zone or "the user's time zone"
    problem = one.last_problem
    sent = one.notification
    lines = {
        "name": one.name,
        "rule": f"{one.rrule}, from {one.start_at_local.isoformat()} ({clock})",
        "sends": f"{sent.template_id or INLINE_ID} by {_ways(sent)} to {sent.user_id}",
        "variables": msgspec.json.encode(sent.variables).decode() if sent.variables else None,
        "next": "  ".join(moment(at) for at in one.next_at) or None,
        "made": str(one.made),
        "skipped": str(one.skipped),
        "last problem": problem and f"{moment(problem.at)}  {problem.detail} ({problem.code})",
    }
    table([(f"  {name}", value) for name, value in lines.items() if value])
    show_warnings(one.warnings)


def _row(one: Schedule) -> tuple[str, ...]:
    following = moment(one.next_at[0]) if one.next_at else "-"
    counts = (str(one.made), str(one.skipped))
    return (
        str(one.id),
        one.status,
        following,
        *counts,
        one.notification.template_id or INLINE_ID,
        one.rrule,
        one.name or "-",
    )


def _ways(sent: RecurringNotification) -> str:
    together = " and ".join([sent.channel or "the template's channels", *(sent.also or [])])
    then = sent.fallback
    if then is None:
        return together
    return f"{together}, or {then.channel} unless {then.unless} within {then.after_seconds:,} s,"
