"""The result of an import, for people."""

import re
from collections.abc import Sequence

from tidings.cli.output import counted, out, table
from tidings.client.imports import Imported
from tidings.contracts.users import ImportColumn, ImportFault

MOST_SHOWN = 20
NO_HEADER = "The file has no header"

_OPTIONS = {
    r"\?other_columns=(\w+)(?: to the URL)?": r"--other-columns \1",
    r"\?sheet=": "--sheet",
    r"Content-Type: text/csv; charset=": "--encoding ",
    r"text/csv; charset=": "--encoding ",
    r"date_order=": "--date-order ",
    r"decimal_mark=": "--decimal-mark ",
    r"phone_country=": "--phone-country ",
    r"Send an \.xlsx file with Content-Type: \S+ Save other kinds": "Its format is not supported. Save it",
    rf"({NO_HEADER}.*)": r"\1. Or say what a column contains, such as --column 1=external_id",
}


def as_options(message: str) -> str:
    """A message of the API, with the command's options instead of the API's parameters."""
    for pattern, words in _OPTIONS.items():
        message = re.sub(pattern, words, message)
    return message


def show_result(result: Imported, *, dry_run: bool) -> None:
    """Print the columns of a dry run, the first problems, and the counts."""
    if result.columns:
        table([("COLUMN", "READ AS", "FIRST CELLS"), *map(_column, result.columns)])
    ended = result.ended_by
    _show_faults(result.warnings, "warning", "yellow")
    _show_faults(result.errors[:-1] if ended else result.errors, "error", "red")
    _show_faults([ended] if ended else [], "error", "red")
    counts = [f"{result.created:,} added", f"{result.updated:,} updated", f"{result.failed:,} rejected"]
    others = {"opted out": result.opted_out, "suppressed": result.suppressed}
    counts += [f"{count:,} {words}" for words, count in others.items() if count]
    counts += [f"{counted(count, noun)} {words}" for count, noun, words in result.adjusted]
    end = ". This was a dry run, so nothing was stored" if dry_run else ""
    out(f"{counted(result.lines, 'line')}: {', '.join(counts)}{end}")


def _column(column: ImportColumn) -> tuple[str, str, str]:
    meaning = ", ".join(filter(None, [*column.fields, column.consent])) or "ignored"
    kind = ", ".join(filter(None, (column.kind, column.date_order)))
    return column.name, f"{meaning} ({kind})" if kind else meaning, ", ".join(map(repr, column.examples))


def _show_faults(faults: Sequence[ImportFault], noun: str, style: str) -> None:
    for fault in faults[:MOST_SHOWN]:
        out(f"Line {fault.line}, {noun}: {as_options(fault.message)}", style=style)
    if more := len(faults[MOST_SHOWN:]):
        out(f"And {counted(more, f'more {noun}')}. To see all, add --json", style=style)
