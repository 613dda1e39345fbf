"""`tidings users import`, and its result for people."""

import re
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from time import monotonic
from typing import IO, Unpack

import click
from msgspec.structs import replace

from tidings.cli.confirmations import confirm
from tidings.cli.errors import CannotContinue
from tidings.cli.help_sections import SectionedCommand
from tidings.cli.options import EnumChoice, json_option
from tidings.cli.output import counted, exit_unless, out, print_result, table
from tidings.cli.remedies import word_for_command
from tidings.cli.target import with_client
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.imports import (
    UNSUPPORTED_SPREADSHEET,
    Imported,
    TableOptions,
    doubt_file_name,
    with_name_warning,
)
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.base import is_slug, slug_of
from tidings.contracts.readings import DateOrder, DecimalMark, EmptyCells
from tidings.contracts.users import ImportColumn, ImportFault, ImportMeaning
from tidings.contracts.users.imports import ADD_CATEGORY, ImportProblem
from tidings.kit.errors import FieldFault
from tidings.kit.formats.spreadsheets import table_text

PROGRESS_SECONDS = 1.0

MAX_SHOWN = 20
MAX_SHOWN_OF_KIND = 3
NOTHING_STORED = "The file is not imported, and nothing was stored."
WITHOUT_CATEGORY = (
    "The new list {0} has no category. If it is a newsletter, import the file with --category {0}, so that "
    "its broadcasts skip the people who have left it."
)


@click.group(commands=[confirm])
def users() -> None:
    """Import users from a file, and confirm their addresses."""


@users.command(
    "import",
    cls=SectionedCommand,
    sections={
        "What to import": "--means --audience --category --confirmed",
        "Columns": "--column --value --other-columns --empty-cells",
        "File format": "--sheet --encoding --date-order --decimal-mark --phone-country",
        "Result": "--dry-run --rejected --json",
    },
)
@click.argument("file", type=click.File("rb"))
@click.option(
    "--dry-run", is_flag=True, help="Show how each column is read and who gets what, and store nothing."
)
@click.option(
    "--means",
    type=EnumChoice(ImportMeaning),
    help="Who is in the file. Only subscribers are stored as users.  [default: subscribers]",
)
@click.option(
    "--category",
    metavar="ID",
    help="The category that the unsubscribes, the complaints or the columns of consent are about. "
    "A list without a category gets this one. For a newsletter, use the id of its list, which creates the "
    "category. With a category, a line without `confirmed` does not replace an account's address.",
)
@click.option("--audience", metavar="ID", help="Add the users to this list. A missing list is created.")
@click.option(
    "--confirmed/--unconfirmed",
    default=None,
    help="Whether the accounts have confirmed their addresses, if the file has no column `confirmed`. "
    "Confirming an address merges its guest into the account.  [default: unconfirmed]",
)
@click.option(
    "--column",
    "corrections",
    metavar="NAME=MEANING",
    multiple=True,
    help="Read a column, by its name or number, as `ignore`, `attribute`, `category.<id>` or a known "
    "column, such as `Number=external_id`. Repeat it for each column.",
)
@click.option(
    "--value",
    "stated_values",
    metavar="COLUMN:VALUE=MEANING",
    multiple=True,
    help="Read a value in a column as `subscribed`, `unsubscribed`, `non-subscribed` or `bounced`, such as "
    "`Status:Left=unsubscribed`. The value can be `(empty)`, `(date)`, or `(other)` for all unknown ones. "
    "Repeat it for each value.",
)
@click.option(
    "--other-columns",
    type=click.Choice(["refuse", "ignore", "attributes"]),
    help="What to do with unknown columns. Use `ignore` for a table of accounts, which may contain password "
    "hashes and other secrets.  [default: refuse, but attributes for a known product's export]",
)
@click.option("--sheet", metavar="NAME", help="Sheet of an .xlsx file that has several with data.")
@click.option("--encoding", metavar="NAME", help="Encoding of a CSV file, such as windows-1252.")
@click.option("--date-order", type=EnumChoice(DateOrder), help="How to read 11/5/2026.")
@click.option("--decimal-mark", type=EnumChoice(DecimalMark), help="How to read 1,250.")
@click.option(
    "--empty-cells",
    type=EnumChoice(EmptyCells),
    help="Whether an empty cell clears a stored attribute, name, locale or time zone.  [default: keep]",
)
@click.option(
    "--phone-country", metavar="CODE", help="Country of numbers without a country code, such as DE."
)
@click.option(
    "--rejected",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    help="Write the lines that are rejected or lose a cell to this CSV file, which you can "
    "correct and import.",
)
@json_option
@with_client(Tidings)
async def import_(
    *,
    file: IO[bytes],
    corrections: Sequence[str],
    stated_values: Sequence[str],
    rejected: Path | None,
    as_json: bool,
    client: Tidings,
    **options: Unpack[TableOptions],
) -> None:
    """Import users, unsubscribes, bounces or complaints.

    The file is CSV or .xlsx. Unsubscribes, bounces and complaints need --means, and can also be JSON.
    If a column may mark people who want no messages, nothing is stored until --column, --value or --means
    says what it is.

    The file `-` is standard input. Exits with code 1 if a line is rejected. The other lines are stored
    anyway. You can run the command again, and no user is stored twice.
    """
    options |= {
        "columns": dict(map(_parse_column_option, corrections)),
        "values": dict(map(_parse_value_option, stated_values)),
        "with_rejected": rejected is not None,
    }
    content = file.read()
    audience = options.get("audience")
    dry_run = options["dry_run"]
    if audience and not is_slug(audience):
        example = slug_of(audience) or "newsletter"
        raise CannotContinue(f"--audience needs the id of a list, such as {example}, and not its title.")
    means = options.get("means")
    name = Path(getattr(file, "name", "")).name
    if means is None and (doubt := doubt_file_name(name)):
        raise CannotContinue(f"{NOTHING_STORED}\n{_describe_fault(doubt)}")
    adds_users = means in {None, ImportMeaning.SUBSCRIBERS}
    # The response only has effects if `means` is stated.
    options["means"] = means or (ImportMeaning.SUBSCRIBERS if dry_run else None)
    advice = []
    # The import itself creates a list that has its own category.
    is_new = (
        audience
        and adds_users
        and audience != options.get("category")
        and await _is_missing(client, audience)
    )
    if is_new and not options.get("category"):
        advice.append(WITHOUT_CATEGORY.format(audience))
    try:
        if is_new and dry_run:
            options["audience"] = None
        elif is_new and audience:
            await _create_list(client, audience, content, options)
        result = await _import_table(client, content, options)
    except RemoteProblem as error:
        if error.code == "unsupported_media_type":
            message = "A JSON file needs --means unsubscribes, bounces or complaints. Save users as CSV."
            raise CannotContinue(message) from error
        if error.code not in {"unreadable_import", "unknown_audience", "audience_has_filter"}:
            raise
        raise CannotContinue(_describe_rejection(error)) from error
    result = with_name_warning(result, name, means)
    result = replace(result, effects=[*result.effects, *advice])
    print_result(result, partial(show_result, dry_run=dry_run), as_json=as_json)
    if rejected and result.rejected:
        _write_rejected_lines(rejected, result)
    exit_unless(not result.failed and not result.ended_by)


def _parse_column_option(written: str) -> tuple[str, str]:
    column, _, meaning = written.rpartition("=")
    if not column:
        raise CannotContinue(f"Write --column as NAME=MEANING, such as '{written}=ignore'.")
    return re.sub(r"\A(?=[0-9]+\Z)", "#", column), meaning


def _parse_value_option(written: str) -> tuple[str, str]:
    value, _, meaning = written.rpartition("=")
    if ":" not in value:
        raise CannotContinue("Write --value as COLUMN:VALUE=MEANING, such as 'Status:Left=unsubscribed'.")
    return value, meaning


async def _is_missing(client: Tidings, audience: str) -> bool:
    """Whether there is no such audience. If the API key cannot read audiences, the import finds out."""
    try:
        await client.audiences.read(audience)
    except RemoteProblem as error:
        return error.code == "unknown_audience"
    return False


async def _create_list(client: Tidings, audience: str, content: bytes, options: TableOptions) -> None:
    """Create the list, unless the file is rejected. A dry run of one row checks the whole file."""
    await _import_table(client, content, options | {"audience": None, "dry_run": True, "max_rows": 1})
    await client.audiences.put(audience, NewAudience(name=audience))


def _describe_rejection(error: RemoteProblem) -> str:
    if not error.problem.errors:
        return error.problem.detail
    first = error.problem.errors[0]
    if first.field != "$":
        return f"--{first.field.removeprefix('$.').replace('_', '-')}: {first.message}"
    if first.code == ImportProblem.UNSUPPORTED_SPREADSHEET:
        return UNSUPPORTED_SPREADSHEET
    return "\n".join([NOTHING_STORED, *_describe_faults(error.problem.errors)])


def _describe_faults(faults: Sequence[FieldFault]) -> Iterator[str]:
    """A text for each fault. Columns with the same choices get them only once."""
    groups: dict[object, list[FieldFault]] = {}
    for place, fault in enumerate(faults):
        is_choice = fault.code == ImportProblem.DOUBTFUL_COLUMN and {
            one.parameter for one in fault.remedies
        } == {"column"}
        meanings = tuple(one.value.rpartition("=")[2] for one in fault.remedies)
        groups.setdefault(meanings if is_choice else place, []).append(fault)
    for first, *others in groups.values():
        yield _describe_fault(first)
        if names := [repr(one.remedies[0].value.rpartition("=")[0]) for one in others]:
            yield f"Make the same choice for {', '.join(names)}"


def _describe_fault(fault: FieldFault) -> str:
    message = word_for_command(fault.message, fault.remedies)
    if fault.code == ImportProblem.NO_HEADER:
        return f"{message}. Or say what a column contains, such as --column 1=external_id"
    return message


async def _import_table(client: Tidings, content: bytes, options: TableOptions) -> Imported:
    """Import the file. If it has no header, its column of addresses is found by the cells."""
    try:
        return await _follow_import(client, content, options)
    except RemoteProblem as error:
        if options["columns"] or all(one.code != ImportProblem.NO_HEADER for one in error.problem.errors):
            raise
        outline = await client.users.outline_import(
            content, sheet=options.get("sheet"), encoding=options.get("encoding")
        )
        found = {f"#{place}": one.suggested for place, one in enumerate(outline.columns, 1) if one.suggested}
        if not found:
            raise
    return await _follow_import(client, content, options | {"columns": found})


async def _follow_import(client: Tidings, content: bytes, options: TableOptions) -> Imported:
    shown_at = monotonic()
    result = Imported()
    lines = None
    try:
        async for step in client.users.follow_import(content, **options):
            lines = step.lines
            if isinstance(step, Imported):
                result = step
            elif lines and monotonic() > shown_at + PROGRESS_SECONDS:
                shown_at = monotonic()
                click.echo(f"{counted(lines, 'line')} read, {step.failed:,} rejected", err=True)
    except RemoteUnavailable as error:
        if lines is None:
            raise
        message = f"The import was interrupted after {counted(lines, 'line')}. Run the command again."
        raise CannotContinue(message) from error
    return result


def _write_rejected_lines(path: Path, result: Imported) -> None:
    try:
        path.write_bytes(table_text(result.rejected, result.rejected_separator).encode())
    except OSError as error:
        raise CannotContinue(f"Cannot write the rejected lines to {path}: {error.strerror}.") from error
    click.echo(f"{counted(len(result.rejected) - 1, 'line')} to correct written to {path}", err=True)


def show_result(result: Imported, *, dry_run: bool) -> None:
    """Print the columns of a dry run, the first problems, the effects and the counts."""
    if result.columns:
        table([("COLUMN", "READ AS", "FIRST CELLS"), *map(_format_column, result.columns)])
    ended = result.ended_by
    _show_warnings(result.warnings)
    _show_faults(result.errors[:-1] if ended else result.errors, "error", "red")
    _show_faults([ended] if ended else [], "error", "red")
    for sentence in result.effects:
        out(word_for_command(sentence, [ADD_CATEGORY]))
    counts = [f"{result.created:,} added", f"{result.updated:,} updated", f"{result.failed:,} rejected"]
    others = {"opted out": result.opted_out, "suppressed": result.suppressed}
    counts += [f"{count:,} {words}" for words, count in others.items() if count]
    counts += [f"{counted(count, noun)} {words}" for count, noun, words in result.adjusted]
    end = ". This was a dry run, so nothing was stored" if dry_run else ""
    out(f"{counted(result.lines, 'line')}: {', '.join(counts)}{end}")


def _format_column(column: ImportColumn) -> tuple[str, str, str]:
    meaning = ", ".join(filter(None, [*column.fields, column.consent])) or "ignored"
    kind = ", ".join(filter(None, (column.kind, column.date_order)))
    return column.name, f"{meaning} ({kind})" if kind else meaning, ", ".join(map(repr, column.examples))


def _show_warnings(warnings: Sequence[ImportFault]) -> None:
    """Print the first warnings of each kind, so that a frequent kind hides no other."""
    by_kind: dict[str, list[ImportFault]] = {}
    for one in warnings:
        by_kind.setdefault(one.kind or one.message, []).append(one)
    most = MAX_SHOWN if len(warnings) <= MAX_SHOWN else MAX_SHOWN_OF_KIND
    for alike in by_kind.values():
        _show_faults(alike, "warning", "yellow", most=most, which=" of this kind")


def _show_faults(
    faults: Sequence[ImportFault], noun: str, style: str, *, most: int = MAX_SHOWN, which: str = ""
) -> None:
    for fault in faults[:most]:
        out(f"Line {fault.line}, {noun}: {word_for_command(fault.message, fault.remedies)}", style=style)
    if more := len(faults[most:]):
        out(f"And {counted(more, f'more {noun}')}{which}. To see all, add --json", style=style)
