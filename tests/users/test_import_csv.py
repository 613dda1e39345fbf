"""CSV files as people, Windows and spreadsheets save them."""

import asyncio
import csv
import gzip
import re
from io import BytesIO, StringIO
from typing import Any, Literal

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.users.imports.batches import Report
from tidings.users.imports.lines import TextFile, UnreadableImport
from tidings.users.imports.reading.cells import CsvGrid, tidy
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options, Row
from tidings.users.imports.reading.user_tables import read_users

pytestmark = pytest.mark.expensive

ADA = {"external_id": "c-1", "name": "Zoë Lovelace", "email": "ada@example.com"}
BEA = {"external_id": "c-2", "name": "Bea", "attributes": {"plan": "gold"}}
INTERNATIONAL = ImportedPhones()
CLEAN = """external_id,name,email,attributes.plan
c-1,Zoë Lovelace,ada@example.com,
c-2,Bea,,gold
"""


async def read(
    content: str | bytes,
    *,
    charset: str | None = None,
    others: OtherColumns = OtherColumns.REFUSE,
    phones: ImportedPhones = INTERNATIONAL,
) -> list[Row]:
    """The rows of a file."""
    data = content if isinstance(content, bytes) else content.encode()
    rows = read_users(CsvGrid(TextFile(BytesIO(data), charset)), Options(phones, others), Report())
    return [row async for row in rows if row]


def people(rows: list[Row]) -> list[dict[str, Any]]:
    """The fields of each user."""
    return [
        {name: value for name, value in msgspec.to_builtins(row.person).items() if value}
        for row in rows
        if row.person
    ]


def faults(rows: list[Row]) -> dict[int, str]:
    """The errors by line."""
    return {row.line: fault.message for row in rows for fault in row.faults}


@pytest.mark.parametrize(
    "content",
    [
        CLEAN.encode("utf-8-sig"),
        b"\xff\xfe" + CLEAN.replace(",", "\t").encode("utf-16-le"),
        b"\xfe\xff" + CLEAN.encode("utf-16-be"),
        CLEAN.replace("\n", "\r\n"),
        CLEAN.replace("\n", "\r"),
        CLEAN.rstrip("\n"),
        CLEAN.replace(",", ";"),
        CLEAN.replace(",", "|"),
        "sep=;\r\n" + CLEAN.replace(",", ";"),
        CLEAN.replace(",", " , "),
        CLEAN.replace("\n", ",\n"),
        CLEAN.replace("\n", "\n,,,\n\n"),
        '"Best" customers\n' + CLEAN,
        "Customers of 2026,,,\n,,,\n" + CLEAN,
        re.sub(r"[^,\n]+", r'"\g<0>"', CLEAN),
        CLEAN.replace("c-1", '="c-1"'),
        CLEAN.replace("com,\n", "com\n"),
        CLEAN.replace("ada@example.com", "mailto:ada@example.com"),
        CLEAN.replace("ada@example.com", "Zoë Lovelace <ada@example.com>;"),
        CLEAN.replace("c-2,", "c-2 ,").replace("ada@", "\u00a0ada@"),
        CLEAN.replace("external_id,name,email,attributes.plan", "EXTERNAL_ID,NAME,EMAIL,ATTRIBUTES.PLAN"),
        CLEAN.replace("external_id,name,email", "External ID,Full name,E-Mail"),
        CLEAN.replace("Bea,", "Bea,NULL"),
    ],
    ids=lambda content: repr(content[:40]),
)
async def test_variants_of_a_csv_file(content: str | bytes) -> None:
    """All variants result in the same users as the clean file."""
    rows = await read(content)
    assert (people(rows), faults(rows)) == ([ADA, BEA], {})


@given(
    st.lists(st.text(st.sampled_from('a"\n\r,;\t =é'), max_size=12), min_size=1, max_size=6),
    st.sampled_from([",", ";", "\t"]),
    st.sampled_from([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
)
def test_any_text_survives_csv(notes: list[str], separator: str, quoting: Literal[0, 1]) -> None:
    """Any text in a cell is read unchanged, except for surrounding spaces."""
    table = StringIO(newline="")
    writer = csv.writer(table, delimiter=separator, quoting=quoting)
    writer.writerow(["external_id", "attributes.note", "attributes.last"])
    writer.writerows([f"c-{number}", note, "x"] for number, note in enumerate(notes))
    rows = asyncio.run(read(table.getvalue()))
    assert faults(rows) == {}
    assert [one["attributes"].get("note", "") for one in people(rows)] == [tidy(note) for note in notes]


async def test_quotation_mark_inside_a_cell() -> None:
    """It is text, and neither ends a line nor joins two."""
    rows = await read('external_id,name\nc-1,Pipe 5" Ltd\nc-2,"Tube ""3"""\nc-3,"two\nlines"\nc-4,4" x 5"\n')
    assert [one["name"] for one in people(rows)] == ['Pipe 5" Ltd', 'Tube "3"', "two\nlines", '4" x 5"']


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ('c-3,"Cem,,\nc-4,Dora,,', "none closes it"),
        ('c-3,"Cem,,\nc-4,"Dora",,', "none closes it"),
        ('c-3,"Big" Cem,,', "write each one inside it twice"),
        ('c-3,"Cem,,\nc-4,Dora,,\nc-5,Eva",,', "join lines 4 to 6"),
        ('c-3,"' + "x\n" * 40_000 + '",,', "none closes it"),
        ("c-3,Cem", "has 2 cells, and the header has 4"),
        ("c-3,Cem,cem@example.com,gold,more", "has 5 cells, and the header has 4"),
        ("x" * 70_000, "longer than 64 KiB"),
        ("c-3,Zo\udceb,,", "not in UTF-8"),
    ],
    ids=lambda value: ascii(value[:30]),
)
async def test_broken_row(lines: str, words: str) -> None:
    """It refuses the file, at the line in which it begins."""
    with pytest.raises(UnreadableImport, match=words) as refused:
        await read(f"{CLEAN}{lines}\nc-9,Ida,,\n".encode(errors="surrogateescape"))
    assert [fault.line for fault in refused.value.faults] == [4]


async def test_several_broken_rows() -> None:
    """The first twenty are named, so that they can be corrected together."""
    with pytest.raises(UnreadableImport) as refused:
        await read(CLEAN + "c-3,Cem\n" * 30)
    assert [fault.line for fault in refused.value.faults] == list(range(4, 24))


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("4.9E+11,Ada,,", "changed this id to the number 4.9E+11"),
        ('"4,9E+11",Ada,,', "Format the column as text"),
        ("4711.0,Ada,,", "changed this id to the number 4711.0"),
        ("c-1,#N/A,,", "a spreadsheet error"),
        ("external_id,name,email,attributes.plan", "repeats the header"),
        ("Email,Town,,", "repeats the header"),
        ("Number,Guest,E-Mail,Town", "repeats the header"),
        ("Total:,2,,", "total of the table"),
        (",,,-", "needs an external_id"),
        ("c-1,Ada,ada@example.com; bea@example.com,", "An example is 'ada@example.com'"),
        ("c-1,Ada,ada@,", "An example is 'ada@example.com'"),
    ],
)
async def test_lines_that_are_not_users(line: str, words: str) -> None:
    """They are rejected with the reason, and the others are accepted."""
    rows = await read(CLEAN + line + "\n")
    assert people(rows) == [ADA, BEA]
    assert words in faults(rows)[4]


@pytest.mark.parametrize(
    ("content", "line", "words"),
    [
        ("external_id,nickname\n", 1, "attributes.nickname"),
        ("name,Phone (work),Remarks\n", 1, "attributes.phone_work, attributes.remarks"),
        ("email,E-Mail\n", 1, "twice"),
        ("Full name,Surname\n", 1, "both contain the name"),
        ("name,First name\n", 1, "both contain the name"),
        ("name,attributes.\n", 1, "attributes."),
        ("name,Attributes.firstName\n", 1, "Unknown column: 'Attributes.firstName'"),
        ("c-1,Ada\nc-2,Bea\n", 1, "The file has no header"),
        (CLEAN.encode("cp1252"), 2, "charset=windows-1252"),
        (CLEAN.encode("utf-16")[:-1], 3, "cut off"),
        (b"PK\x03\x04\x14\x00", 1, "CSV UTF-8"),
        (gzip.compress(CLEAN.encode(), mtime=0), 1, "compressed with gzip"),
    ],
)
async def test_unreadable_file(content: str | bytes, line: int, words: str) -> None:
    """An error that affects every line is reported once, at the first line that shows it."""
    with pytest.raises(UnreadableImport, match=re.escape(words)) as refused:
        await read(content)
    assert refused.value.line == line


@pytest.mark.parametrize(
    ("written", "tag"),
    [
        ("German", "de"),
        ("Deutsch", "de"),
        ("français", "fr"),
        ("Alemán", "de"),
        ("English (United States)", "en-US"),
        ("English (UK)", "en-GB"),
        ("Chinese (Traditional)", "zh-Hant"),
        ("Chinese (Traditional, Hong Kong)", "zh-Hant-HK"),
        ("Chinese - Taiwan", "zh-TW"),
        ("Portuguese - Brazil", "pt-BR"),
        ("Português (Brasil)", "pt-BR"),
        ("Spanish (Latin America)", "es-419"),
        ("Brazilian Portuguese", "pt-BR"),
        ("日本語", "ja"),
        ("pt_BR", "pt-BR"),
    ],
)
async def test_language_names(written: str, tag: str) -> None:
    """Exports can contain the name of a language instead of its tag."""
    assert people(await read(f"email;Language\nada@example.com;{written}\n"))[0]["locale"] == tag


@pytest.mark.parametrize(
    ("header", "cell", "phone"),
    [
        ("phone", "+44 7900 900123", "+447900900123"),
        ("Phone Number", "447900900123", "+447900900123"),
        ("Mobile", "'+447900900123", "+447900900123"),
        ("Handy", "447900900123.0", "+447900900123"),
        ("SMS", "4915112345678", "+4915112345678"),
        ("Phone 1 - Value", "+44 7900 900123 ::: +44 20 7946 0958", "+447900900123"),
        ("Phone;Mobile phone", "+49 30 123456;+49 1511 2345678", "+4915112345678"),
    ],
)
async def test_phone_columns(header: str, cell: str, phone: str) -> None:
    """Usual names are recognised, and numbers that have lost their plus sign. A mobile column comes first."""
    text = f"email;{header}\nada@example.com;{cell}\n"
    others = OtherColumns.IGNORE if ";" in header else OtherColumns.REFUSE
    assert people(await read(text, others=others))[0]["phone"] == phone


async def test_national_phone_number() -> None:
    """If their country is set, national numbers are accepted. Spreadsheets may remove the first zero."""
    rows = await read("phone\n07900900123\n7900900123\n4915112345678\n", phones=ImportedPhones("GB"))
    assert [one["phone"] for one in people(rows)] == ["+447900900123"] * 2 + ["+4915112345678"]


@pytest.mark.parametrize(
    ("phone", "words"),
    [
        ("4.479E+11", "A spreadsheet has changed this phone number to 4.479E+11"),
        ("07900 900123", "no country code"),
        ("+49 30 123456", "a landline"),
        ("on request", "not a phone number"),
    ],
)
async def test_unusable_phone_number(phone: str, words: str) -> None:
    """The line is rejected, unless other columns are accepted: then the user is stored without the number."""
    text = f"email,phone\nada@example.com,{phone}\n"
    assert words in faults(await read(text))[2]
    (row,) = await read(text, others=OtherColumns.ATTRIBUTES)
    (ada,) = people([row])
    assert ("phone" in ada, ada["attributes"]) == (False, {"phone": phone})
    assert words in row.notes[0].message


async def test_charset_without_byte_order_mark() -> None:
    """The `charset` is used if there is no byte-order mark; an unknown one is rejected."""
    assert people(await read(CLEAN.encode("cp1252"), charset="windows-1252")) == [ADA, BEA]
    assert people(await read(CLEAN.encode("utf-8-sig"), charset="windows-1252")) == [ADA, BEA]
    with pytest.raises(UnreadableImport, match="encoding 'klingon' is unknown"):
        await read(CLEAN, charset="klingon")


@pytest.mark.parametrize(
    "content",
    [
        '\ufeff"Name";"Vorname";"E-Mail"\nA;B;a@example.com\n' * 2,
        "email,phone,mobile\na@example.com,,\nEmail,Phone,Mobile\nb@example.com,,",
        "external_id,name,signs in with\nc-1,Ada,Customer ID\nc-2,Bea,Email",
        "external_id,name,contact\n1,Ada,Email\n2,Bea,b@example.com",
        "external_id,name,notes\n1,Ada,SMS\n2,Bea,2024-01-05",
    ],
)
async def test_rows_that_only_resemble_another_header(content: str) -> None:
    """The import continues below the same header in another spelling, and below a row with an id."""
    assert len(people(await read(content, others=OtherColumns.ATTRIBUTES))) == 2


async def test_utf_16_without_a_mark_needs_its_charset(users):
    """The encoding is not guessed."""
    content = "email,name\nada-16@example.com,Ada\n".encode("utf-16-le")
    for kind, status in (("text/csv", 422), ("text/csv; charset=utf-16-le", 200)):
        answer = await users.post(
            "/users/import?dry_run=true", content=content, headers={"Content-Type": kind}
        )
        assert answer.status_code == status, answer.text
