"""Prints broadcasts for people."""

from collections.abc import Sequence

from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import counted, moment, out, table
from tidings.contracts.broadcast_changes import BroadcastRetry
from tidings.contracts.broadcasts import Broadcast, BroadcastOutcome, BroadcastPlan
from tidings.contracts.contents import INLINE_ID
from tidings.contracts.warm_up import WarmUp


def show_plan(plan: BroadcastPlan) -> None:
    out(plan_words(plan))
    show_warnings(plan.warnings)


def plan_words(plan: BroadcastPlan) -> str:
    """The result of a dry run: "9,870 users would get it, 130 would not (118 opted_out, 12 no_address)"."""
    least = "" if plan.exact else "At least "
    words = f"{least}{counted(plan.recipients, 'user')} would get it"
    if plan.skipped:
        reasons = ", ".join(f"{count:,} {reason}" for reason, count in plan.skipped.items())
        words += f", {sum(plan.skipped.values()):,} would not ({reasons})"
    if plan.one_off:
        one_off = counted(plan.one_off, "one-off recipient")
        words += f". The audience has {one_off}, whom only --include-one-off adds"
    return words


def retry_words(retry: BroadcastRetry, verb: str) -> str:
    """The result of a retry: "32 users will get it again. Left out: 10 hard_bounce"."""
    words = f"{'' if retry.exact else 'Up to '}{counted(retry.recipients, 'user')} {verb} get it again"
    if retry.left_out:
        words += f". Left out: {', '.join(f'{count:,} {why}' for why, count in retry.left_out.items())}"
    return words


def show_list(broadcasts: Sequence[Broadcast]) -> None:
    rows = [("ID", "STATUS", "CREATED", "USERS", "LEFT", "FAILED", "AUDIENCE", "NAME")]
    table(rows + [_format_row(one) for one in broadcasts])


def show_broadcast(one: Broadcast) -> None:
    """Print a broadcast, and each outcome with its reasons."""
    out(f"{one.id}  {one.status}" + (f" ({one.status_because})" if one.status_because else ""))
    progress = one.progress
    sent = one.notification
    local = one.send_at_local and f"{one.send_at_local.isoformat()} in each user's time zone"
    version = f" (version {one.template_version})" if one.template_version else ""
    lines = {
        "name": one.name,
        "sends": f"{sent.template_id or INLINE_ID}{version} by {sent.channel} to {one.audience}",
        "revision": one.revision > 1 and str(one.revision),
        "start": local or (one.send_at and moment(one.send_at)),
        "time zone": one.time_zone and f"{one.time_zone} for users without one",
        "users": f"{progress.people:,}" + ("" if progress.complete else " so far"),
        **{outcome.replace("_", " "): _format_outcome_count(one, outcome) for outcome in BroadcastOutcome},
        "speed": progress.per_second and f"{progress.per_second:,} a second",
        "warm-up": one.warm_up and _warm_up_words(one.warm_up),
        "delayed": one.waiting_because and f"because {one.waiting_because}",
        "next try": one.next_try_at and moment(one.next_try_at),
        "ends": progress.ends_at and f"about {moment(progress.ends_at)}",
    }
    table([(f"  {name}", words) for name, words in lines.items() if words])
    show_warnings(one.warnings)


def _warm_up_words(warm_up: WarmUp) -> str:
    growing = f", growing by a factor of {warm_up.growth:g}" if warm_up.growth > 1 else ""
    most = f" up to {warm_up.max_limit:,}" if growing and warm_up.max_limit else ""
    return f"{warm_up.limit:,} per {warm_up.per}{growing}{most}"


def _format_outcome_count(one: Broadcast, outcome: BroadcastOutcome) -> str | None:
    count = getattr(one.progress, outcome)
    reasons = [f"{part.count:,} {part.reason}" for part in one.progress.reasons if part.outcome is outcome]
    return f"{count:,}" + (f" ({', '.join(reasons)})" if reasons else "") if count else None


def _format_row(one: Broadcast) -> tuple[str, ...]:
    progress = one.progress
    counts = (progress.people, progress.waiting + progress.on_hold, progress.failed)
    shown = (f"{count:,}" for count in counts)
    return (str(one.id), one.status, moment(one.created_at), *shown, one.audience, one.name or "-")
