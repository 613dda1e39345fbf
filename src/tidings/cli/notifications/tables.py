"""Prints a notification, its timeline and the decisions about it."""

from collections.abc import Sequence
from itertools import groupby

import click

from tidings.cli.output import counted, moment, out, table
from tidings.cli.remedies import word_for_command
from tidings.contracts.codes import Reason, Status, Step, Verdict
from tidings.contracts.explaining import ChannelOutlook, DryRun, ExplainedStep, Explanation, Would
from tidings.contracts.notifications import Accepted, LeftOut, Notification, TimelineEvent
from tidings.contracts.warnings import RequestWarning

_WOULD = {
    Would.SEND: "would be sent",
    Would.WAIT: "would wait",
    Would.NOT_SEND: "would not be sent",
    Would.UNKNOWN: "cannot be determined now",
}
_LEFT_OUT = {
    "actor": "is the actor",
    "muted": "has muted the topic",
    "repeated": "is in the list more than once",
    "deduplicated": "already has a notification with this --dedupe-key or --replace-key",
    "unknown_user": "is not a stored user",
    "rate_limited": "has reached the limit for one recipient",
}
MAX_LEFT_OUT = 20
"""How many of the people who were left out are listed."""
_STYLES = {Verdict.STOPPED: "red", Verdict.WAITS: "yellow", Verdict.UNKNOWN: "magenta"}
AT_WIDTH = len("2026-01-31T12:00:00.000Z")
NAME_WIDTH = max(map(len, Step))
VERDICT_WIDTH = max(map(len, Verdict))
"""Fixed widths, so that the columns of all attempts are aligned."""


def show_accepted(accepted: Accepted) -> None:
    """Print the id. Ids on other channels and the remarks go to stderr."""
    out(str(accepted.id))
    for one in accepted.others:
        click.echo(f"{one.id}  {one.channel}  {one.status}", err=True)
    show_remarks(accepted)


def show_remarks(accepted: Accepted) -> None:
    """Print the recipients, a note about a duplicate, and the warnings, to stderr."""
    if accepted.recipients is not None:
        click.echo(f"{counted(accepted.recipients, 'recipient')}, group {accepted.group_id}", err=True)
    _show_left_out(accepted.left_out, accepted.left_out_count)
    if accepted.deduplicated:
        message = "Nothing new is sent. An earlier notification has the same --dedupe-key or --replace-key."
        click.echo(message, err=True)
    for one in accepted.replaced:
        click.echo(f"Replaces {one}, which is cancelled.", err=True)
    show_warnings(accepted.warnings)


def show_warnings(warnings: Sequence[RequestWarning]) -> None:
    """Print warnings to stderr, where scripts do not take them for the result."""
    for one in warnings:
        message = word_for_command(one.message, one.remedies)
        click.secho(f"Warning: {message} ({one.code})", fg="yellow", err=True)


def show_notification(notification: Notification) -> None:
    """Print the state and timeline of a notification."""
    state = _format_state(notification.status, notification.reason)
    out(f"{notification.id}  {notification.channel}  {state}")
    if notification.recipient and notification.recipient.address:
        out(f"to {notification.recipient.address}")
    for label, value in (
        ("about", notification.topic),
        ("caused by", notification.actor_id),
        ("in the digest", notification.digest_id),
        ("with the replace key", notification.replace_key),
    ):
        if value:
            out(f"{label} {value}")
    table([_format_event(event) for event in notification.timeline])


def show_list(notifications: Sequence[Notification]) -> None:
    """Print a line for each notification."""
    table(
        [("ID", "ACCEPTED", "CHANNEL", "TO", "TEMPLATE", "TOPIC", "STATE"), *map(_format_row, notifications)]
    )


def state(notification: Notification) -> str:
    last = notification.timeline[-1] if notification.timeline else None
    detail = f": {last.detail}" if last and last.detail else ""
    return f"{notification.status}{detail}"


def show_explanation(explanation: Explanation) -> None:
    """Print the state in a sentence, then each decision, grouped by attempt."""
    out(f"{explanation.id}  {_format_state(explanation.status, explanation.reason)}")
    out(explanation.summary)
    if explanation.advice:
        out(f"What to do: {explanation.advice}")
    for attempt, steps in groupby(explanation.steps, lambda step: step.attempt):
        out(f"\nattempt {attempt}" if attempt else "")
        made = list(steps)
        rows = [(f"  {_format_step_time(step):{AT_WIDTH}}", *_format_decision(step)) for step in made]
        table(rows, styles=[_STYLES.get(step.verdict) for step in made])


def show_dry_run(outlook: DryRun) -> None:
    """Print the expected outcome on each channel, with every decision."""
    code = f" ({outlook.code})" if outlook.code else ""
    out(f"{_describe_outlook(outlook)}{code}")
    if outlook.recipients is not None:
        note = ". The channels are those of the first" if outlook.recipients > 1 else ""
        out(counted(outlook.recipients, "recipient") + note)
    _show_left_out(outlook.left_out, outlook.left_out_count)
    _show_decisions(outlook.steps)
    for one in outlook.channels:
        fallback = ", as fallback" if one.fallback else ""
        out(f"\n{one.channel}{fallback}: {_describe_outlook(one)}")
        _show_decisions(one.steps)
    show_warnings(outlook.warnings)


def _format_state(status: Status, reason: Reason | None) -> str:
    if reason is Reason.DIGESTED:  # it is stored as `suppressed`, but the person gets it
        return reason
    return f"{status} ({reason})" if reason else status


def _format_row(one: Notification) -> tuple[str, ...]:
    to = (one.recipient and (one.recipient.external_id or one.recipient.address)) or one.user_id or "-"
    outcome = _format_state(one.status, one.reason) + (f" in {one.digest_id}" if one.digest_id else "")
    return (str(one.id), moment(one.accepted_at), one.channel, to, one.template_id, one.topic or "-", outcome)


def _show_left_out(people: Sequence[LeftOut], count: int) -> None:
    shown = people[:MAX_LEFT_OUT]
    for one in shown:
        place = None if one.index is None else f"recipient {one.index + 1}"
        who = f"{place} ({one.user_id})" if place and one.user_id else place or one.user_id
        click.echo(f"Left out: {who} {_LEFT_OUT[one.reason]}", err=True)
    if count > len(shown):
        click.echo(f"Left out: {count - len(shown):,} more. --json lists up to 1,000", err=True)


def _format_event(event: TimelineEvent) -> tuple[str, ...]:
    attempt = f"attempt {event.attempt}" if event.attempt else ""
    until = f"until {moment(event.next_attempt_at)}" if event.next_attempt_at else None
    status, reason = (event.reason, None) if event.reason is Reason.DIGESTED else (event.status, event.reason)
    parts = (event.target, event.provider, reason, event.detail, until)
    details = " ".join(str(part) for part in parts if part)
    return (f"  {moment(event.at, exact=True)}", status, attempt, details)


def _show_decisions(steps: Sequence[ExplainedStep]) -> None:
    """Print the decisions of a dry run, which have no times."""
    if rows := [(" ", *_format_decision(step)) for step in steps]:
        table(rows, styles=[_STYLES.get(step.verdict) for step in steps])


def _format_step_time(step: ExplainedStep) -> str:
    return moment(step.at, exact=True) if step.at else ""


def _format_decision(step: ExplainedStep) -> tuple[str, ...]:
    status = None if step.reason is Reason.DIGESTED else step.status
    parts = (status, step.provider, step.reason, step.target, step.detail)
    details = " ".join(str(part) for part in parts if part)
    if step.until:
        details = ", ".join(part for part in (details, f"until {moment(step.until)}") if part)
    return (step.step.ljust(NAME_WIDTH), step.verdict.ljust(VERDICT_WIDTH), details)


def _describe_outlook(outlook: DryRun | ChannelOutlook) -> str:
    until = f" until {moment(outlook.until)}" if outlook.until else ""
    reason = f" ({outlook.reason})" if outlook.reason else ""
    return f"{_WOULD[outlook.would]}{until}{reason}" + (f": {outlook.detail}" if outlook.detail else "")
