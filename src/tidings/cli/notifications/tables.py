"""Prints a notification, its timeline and the decisions about it."""

from collections.abc import Sequence
from itertools import groupby

import click

from tidings.cli.output import moment, out, table
from tidings.contracts.codes import Step, Verdict
from tidings.contracts.explaining import ChannelOutlook, DryRun, ExplainedStep, Explanation, Would
from tidings.contracts.notifications import Accepted, Notification, TimelineEvent
from tidings.contracts.unsubscribe_tag import FILL
from tidings.contracts.warnings import RequestWarning

_WOULD = {
    Would.SEND: "would be sent",
    Would.WAIT: "would wait",
    Would.NOT_SEND: "would not be sent",
    Would.UNKNOWN: "cannot be determined now",
}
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
    """Print a note about a duplicate, and the warnings, to stderr."""
    if accepted.deduplicated:
        click.echo("Nothing new is sent. An earlier notification has the same --dedupe-key.", err=True)
    show_warnings(accepted.warnings)


def show_warnings(warnings: Sequence[RequestWarning]) -> None:
    """Print warnings to stderr, where scripts do not take them for the result."""
    for one in warnings:
        message = one.message.replace(FILL, "add --fill-unsubscribe-url")
        click.secho(f"Warning: {message} ({one.code})", fg="yellow", err=True)


def show_notification(notification: Notification) -> None:
    """Print the state and timeline of a notification."""
    reason = f" ({notification.reason})" if notification.reason else ""
    out(f"{notification.id}  {notification.channel}  {notification.status}{reason}")
    if notification.recipient and notification.recipient.address:
        out(f"to {notification.recipient.address}")
    table([_event(event) for event in notification.timeline])


def state(notification: Notification) -> str:
    last = notification.timeline[-1] if notification.timeline else None
    detail = f": {last.detail}" if last and last.detail else ""
    return f"{notification.status}{detail}"


def show_explanation(explanation: Explanation) -> None:
    """Print the state in a sentence, then each decision, grouped by attempt."""
    reason = f" ({explanation.reason})" if explanation.reason else ""
    out(f"{explanation.id}  {explanation.status}{reason}")
    out(explanation.summary)
    if explanation.advice:
        out(f"What to do: {explanation.advice}")
    for attempt, steps in groupby(explanation.steps, lambda step: step.attempt):
        out(f"\nattempt {attempt}" if attempt else "")
        made = list(steps)
        rows = [(f"  {_at(step):{AT_WIDTH}}", *_decision(step)) for step in made]
        table(rows, styles=[_STYLES.get(step.verdict) for step in made])


def show_dry_run(outlook: DryRun) -> None:
    """Print the expected outcome on each channel, with every decision."""
    code = f" ({outlook.code})" if outlook.code else ""
    out(f"{_outlook(outlook)}{code}")
    _show_decisions(outlook.steps)
    for one in outlook.channels:
        fallback = ", as fallback" if one.fallback else ""
        out(f"\n{one.channel}{fallback}: {_outlook(one)}")
        _show_decisions(one.steps)
    show_warnings(outlook.warnings)


def _event(event: TimelineEvent) -> tuple[str, ...]:
    attempt = f"attempt {event.attempt}" if event.attempt else ""
    until = f"until {moment(event.next_attempt_at)}" if event.next_attempt_at else None
    parts = (event.target, event.provider, event.reason, event.detail, until)
    details = " ".join(str(part) for part in parts if part)
    return (f"  {moment(event.at, exact=True)}", event.status, attempt, details)


def _show_decisions(steps: Sequence[ExplainedStep]) -> None:
    """Print the decisions of a dry run, which have no times."""
    rows = [(" ", *_decision(step)) for step in steps]
    if rows:
        table(rows, styles=[_STYLES.get(step.verdict) for step in steps])


def _at(step: ExplainedStep) -> str:
    return moment(step.at, exact=True) if step.at else ""


def _decision(step: ExplainedStep) -> tuple[str, ...]:
    parts = (step.status, step.provider, step.reason, step.target, step.detail)
    details = " ".join(str(part) for part in parts if part)
    if step.until:
        details = ", ".join(part for part in (details, f"until {moment(step.until)}") if part)
    return (step.step.ljust(NAME_WIDTH), step.verdict.ljust(VERDICT_WIDTH), details)


def _outlook(outlook: DryRun | ChannelOutlook) -> str:
    until = f" until {moment(outlook.until)}" if outlook.until else ""
    reason = f" ({outlook.reason})" if outlook.reason else ""
    return f"{_WOULD[outlook.would]}{until}{reason}" + (f": {outlook.detail}" if outlook.detail else "")
