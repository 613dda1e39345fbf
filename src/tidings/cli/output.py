"""The text output of commands: lines, aligned columns, times."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime

import click
import msgspec

Style = str | None


def out(text: str, *, style: Style = None) -> None:
    """Print a line, in a colour if the terminal supports it."""
    click.secho(text, fg=style)


def warn(text: str) -> None:
    """Print a warning to stderr, where scripts do not take it for the result."""
    click.secho(f"Warning: {text}", fg="yellow", err=True)


def table(rows: Sequence[Sequence[str]], *, styles: Sequence[Style] | None = None) -> None:
    """Print rows with aligned columns, each in its colour.

    Lines are never wrapped, so that ids can be copied and lines can be searched.
    """
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row, style in zip(rows, styles or [None] * len(rows), strict=True):
        cells = (cell.ljust(width) for cell, width in zip(row, widths, strict=True))
        out("  ".join(cells).rstrip(), style=style)


def counted(count: int, noun: str) -> str:
    """A number with its noun: `1 template`, `2,000 templates`."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def moment(at: datetime, *, exact: bool = False) -> str:
    """A time in UTC, in the format of the API; to the second, or if `exact` to the millisecond."""
    written = at.astimezone(UTC).isoformat(timespec="milliseconds" if exact else "seconds")
    return written.replace("+00:00", "Z")


def print_result[T](value: T, show: Callable[[T], None], *, as_json: bool) -> None:
    """Print a value as JSON in the API's format for programs, or with `show` for people."""
    if as_json:
        click.echo(msgspec.json.format(msgspec.json.encode(value)))
    else:
        show(value)


def exit_unless(succeeded: object) -> None:
    """End the command with exit code 1 and no further message, unless it has succeeded."""
    if not succeeded:
        raise click.exceptions.Exit(1)
