"""Prints a verification while it runs."""

from collections import Counter
from time import monotonic

import click

from tidings.cli.output import Style, counted, out
from tidings.cli.verify.plan import VerificationPlan
from tidings.cli.verify.results import StepOutcome, StepResult, VerificationReport
from tidings.contracts.codes import Channel

FIRST_PROGRESS_SECONDS = 2.0
PROGRESS_SECONDS = 15.0

_STYLES: dict[StepOutcome, Style] = {
    StepOutcome.PASSED: "green",
    StepOutcome.FAILED: "red",
    StepOutcome.NOT_CHECKED: "cyan",
}
_WIDTH = 13
_INDENT = " " * 2 * _WIDTH


class StepPrinter:
    """Prints each step when it ends. With `as_json`, it uses standard error, as it always does for waits."""

    def __init__(self, *, as_json: bool) -> None:
        self._to_stderr = as_json
        self._next_progress_at = 0.0

    def show_plan(self, plan: VerificationPlan) -> None:
        """Say which real messages will be sent."""
        if not plan.recipients:
            messages = "nothing"
        elif plan.setup.channel is Channel.PUSH:
            messages = f"a real push notification to the devices of the user {plan.to}"
        else:
            noun = "real email" if plan.setup.channel is Channel.EMAIL else "real text message"
            messages = f"up to {counted(len(plan.recipients), noun)}, to {', '.join(plan.recipients)}"
        click.echo(f"This sends {messages}.\n", err=self._to_stderr)

    def show_start(self, name: str, channel: Channel) -> None:
        click.echo(f"Verifying the {channel} provider {name}.", err=self._to_stderr)

    def show_step(self, step: str, result: StepResult) -> None:
        line = f"{step:<{_WIDTH}}{_format_outcome(result.result):<{_WIDTH}}{result.detail}"
        click.secho(line, fg=_STYLES[result.result], err=self._to_stderr)
        for text in filter(None, (*result.devices, result.remedy)):
            click.echo(f"{_INDENT}{text}", err=self._to_stderr)
        self._next_progress_at = 0.0

    def show_wait(self, awaited: str, waited: float, timeout: float) -> None:
        """Show now and then that the command is still waiting."""
        if waited >= FIRST_PROGRESS_SECONDS and monotonic() >= self._next_progress_at:
            click.echo(f"Waiting for {awaited} ({waited:.0f} of {timeout:g} s)", err=True)
            self._next_progress_at = monotonic() + PROGRESS_SECONDS


def show_summary(report: VerificationReport) -> None:
    counts = Counter(step.result for step in report.steps.values())
    out("\n" + ", ".join(f"{counts[one]} {_format_outcome(one)}" for one in StepOutcome if counts[one]))


def _format_outcome(outcome: StepOutcome) -> str:
    return outcome.replace("_", " ")
