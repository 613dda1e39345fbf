"""Properties of the readers of CSV rows, and of the numbers, dates, booleans and tags in their cells."""

import asyncio
import csv
import json
from contextlib import suppress
from datetime import UTC, date, datetime
from io import BytesIO, StringIO

from hypothesis import given
from hypothesis import strategies as st

from tidings.contracts.readings import DateOrder, DecimalMark
from tidings.users.imports.batches import Report
from tidings.users.imports.lines import TextFile, UnreadableImport
from tidings.users.imports.reading import suppressed
from tidings.users.imports.reading.cells import CsvGrid, tidy
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options
from tidings.users.imports.reading.user_tables import read_users
from tidings.users.readings.columns import ColumnSurvey
from tidings.users.readings.dates import date_of
from tidings.users.readings.numbers import number_of
from tidings.users.readings.words import tags_of

SEPARATORS = st.sampled_from(",;\t|")
PIECES = st.sampled_from(
    [
        *"\"'\n\r\t ,;|=[]{}()<>@:+-./\\#\0$0159٣²é\u2028\ufeff",
        *[
            "yes",
            "no",
            "x",
            "NULL",
            "#N/A",
            "unsubscribed",
            "cleaned",
            "2026-03-04",
            "3/4/26",
            "T10:00",
            "PM",
            "+01:00",
            "1.250,50",
            "E+99",
            "Mar",
        ],
        *["ada@example.com", "+447900900123", " ::: ", "['email_marketing']", '"reason": "BOUNCE"', " - "],
        *["Chinese", "(Traditional)", "Europe/Lisbon", "_slash_", "en", '{"a": 1}', "\\u0000", "1764000000"],
    ]
)
CELLS = st.lists(PIECES, max_size=5).map("".join) | PIECES | st.text(max_size=6)
COLUMNS = st.sampled_from(
    [
        "external_id",
        "name",
        "first name",
        "phone",
        "mobile",
        "language",
        "time zone",
        "attributes",
        "newsletter",
        "status",
        "sms status",
        "bounced",
        "_BLOCKLISTED",
        "tags",
        "total",
        "paid_at",
        "zip",
        "reason",
        "expires_at",
        "token",
        "source",
        "",
    ]
)


def written(rows, separator, quoting=csv.QUOTE_MINIMAL):
    file = StringIO(newline="")
    csv.writer(file, delimiter=separator, quoting=quoting).writerows(rows)
    return file.getvalue().encode()


def grid_of(content):
    return CsvGrid(TextFile(BytesIO(content), None))


def collected(rows):
    async def collect():
        return [row async for row in rows if row]

    return asyncio.run(collect())


def users_in(content, others):
    return collected(read_users(grid_of(content), Options(ImportedPhones(), others), Report()))


@given(st.lists(st.lists(CELLS, min_size=1, max_size=4), max_size=5), SEPARATORS)
def test_rows_equal_those_that_were_written(rows, separator):
    """Whatever Python's writer quotes is read back."""
    content = written([["first"], *rows], separator, csv.QUOTE_ALL)
    read = collected(grid_of(content).read_rows(separator, 1))
    tidied = [list(map(tidy, row)) for row in rows]
    assert [row.cells for row in read[1:]] == list(filter(any, tidied))


@given(st.lists(st.tuples(st.text('a" ', max_size=3), st.booleans()), max_size=6), st.permutations(range(3)))
def test_opt_outs_stay_with_their_lines_between_stray_quotation_marks(people, order):
    """The file is refused, or each line is a user with its own opt-out, wherever the marks are."""
    lines = [(f"{number}@example.com", name, str(left)) for number, (name, left) in enumerate(people)]
    table = [("email", "name", "opt out"), *lines]
    content = "".join(",".join(cells[place] for place in order) + "\n" for cells in table)
    with suppress(UnreadableImport):
        rows = users_in(content.encode(), OtherColumns.REFUSE)
        found = [(row.person.email, str(bool(row.consent.refused))) for row in rows]
        assert found == [(address, left) for address, _, left in lines]


@given(st.lists(COLUMNS, max_size=5, unique=True), st.data(), SEPARATORS, st.sampled_from(OtherColumns))
def test_opt_out_survives_any_other_cell(columns, data, separator, others):
    """The line of a user who unsubscribed keeps the opt-out, unless the whole file is rejected."""
    cells = [data.draw(CELLS) for _ in columns]
    rows = [["email", "email opt out", *columns], ["ada@example.com", "yes", *cells]]
    try:
        row, *_ = users_in(written(rows, separator, csv.QUOTE_ALL), others)
    except UnreadableImport as error:
        is_explained = error.line == 1 or "Quotation marks join" in str(error)
    else:
        assert row.person.email == "ada@example.com"
        assert ("email", None) in {(one.channel, one.category) for one in row.consent.refused}
        assert row.notes or not row.faults
        return
    assert is_explained


@given(st.lists(COLUMNS, max_size=4, unique=True), st.data(), SEPARATORS, st.sampled_from(OtherColumns))
def test_damaged_file_has_only_documented_errors(columns, data, separator, others):
    """A file is rejected as a whole, or each of its rows has content or an error."""
    row = st.tuples(st.just("ada@example.com") | CELLS, *[CELLS] * len(columns))
    above = data.draw(st.lists(st.lists(CELLS | CELLS.map("sep={}".format), max_size=2), max_size=2))
    content = written([*above, ["email", *columns], *data.draw(st.lists(row, max_size=4))], separator)
    for _ in range(data.draw(st.integers(0, 2))):
        place = data.draw(st.integers(0, len(content)))
        content = content[:place] + data.draw(st.binary(max_size=2)) + content[place + 1 :]
    try:
        assert all(row.person or row.faults for row in users_in(content, others))
        entries = collected(suppressed.read_entries(grid_of(content), ImportedPhones(), "manual", Report()))
    except UnreadableImport:
        return
    assert all(row.entries or row.faults for row in entries)


@given(st.sampled_from(["tags", "paid_at", "zip", "is_vip", "total"]), st.lists(CELLS.map(tidy), max_size=4))
def test_any_column_can_be_read(name, cells):
    """Each reading keeps its cell, and is valid JSON."""
    survey = ColumnSurvey(name)
    for cell in cells:
        survey.see(cell)
    reader = survey.decide()
    for cell in filter(None, cells):
        if reading := reader.read(cell):
            assert json.loads(json.dumps(reading, allow_nan=False))["cell"] == cell
            if "date" in reading:
                datetime.fromisoformat(reading["date"])


@given(st.decimals(-(10**11), 10**11, places=2), st.sampled_from(["", ",", " ", "'"]), st.sampled_from("$€ "))
def test_numbers_in_both_notations(number, group, currency):
    """A number is read with its value, with any grouping and either decimal mark."""
    text = f"{number:,}".replace(",", group) + currency
    assert number_of(text, DecimalMark.POINT) == float(number)
    assert number_of(text.translate(str.maketrans(",.", ".,")), DecimalMark.COMMA) == float(number)


@given(
    st.datetimes(datetime(1950, 1, 1), datetime(2049, 12, 31), timezones=st.just(UTC)),  # noqa: DTZ001 - bounds are naive
    st.sampled_from(["%Y-%m-%d", "%Y/%m/%d", "%d/%m/%Y", "%d-%m-%y", "%d.%m.%Y", "%d %b %Y", "%B %d, %Y"]),
    st.sampled_from(["", " %H:%M", "T%H:%M:%SZ", " %I:%M:%S %p", " %H:%M:%S%z"]),
)
def test_dates_equal_those_of_strptime(moment, day, time):
    """A date means the same as for Python's reader, which knows its format."""
    text = moment.strftime(day + time)
    expected = datetime.strptime(text, day + time).replace(year=moment.year, tzinfo=UTC)
    read = date_of(text, DateOrder.DAY_FIRST)
    assert datetime.fromisoformat(read) == expected if time else date.fromisoformat(read) == expected.date()


@given(st.lists(st.from_regex(r"[a-zé]([a-z0-9 -]{0,5}[a-z])?", fullmatch=True), min_size=1, max_size=4))
def test_tags_in_every_notation(tags):
    """Each program's way to write a list gives the same tags."""
    quoted = ",".join(f'"{tag}"' for tag in tags)
    for text in (json.dumps(tags), repr(tags), quoted, f"{{{quoted}}}", "; ".join(tags), " ::: ".join(tags)):
        assert tags_of(text) == tags
