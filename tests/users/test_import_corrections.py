"""Correcting how columns are read, and getting rejected rows back."""

import json
from uuid import uuid4

import httpx
import pytest

from tidings.kit.formats.spreadsheets import table_text, unescape_cell

CSV = {"Content-Type": "text/csv"}


async def tried(users: httpx.AsyncClient, content: str, **params: object) -> dict[str, list]:
    """The events of a dry run, by their kind."""
    answer = await users.post("/users/import/dry-run", content=content, headers=CSV, params=params)
    assert answer.status_code == 200, answer.text
    events: dict[str, list] = {}
    for line in answer.text.splitlines():
        ((kind, event),) = json.loads(line).items()
        events.setdefault(kind, []).append(event)
    return events


@pytest.mark.parametrize(
    ("content", "corrections", "fields"),
    [
        ("Email,Work\na@example.com,b@example.com", ["work=email"], [["attributes.email"], ["email"]]),
        ("Email,Name\na@example.com,Shop", ["Name=attribute"], [["email"], ["attributes.name"]]),
        ("Email,Promo opt in\na@example.com,no", ["#2=ignore"], [["email"], []]),
        (",Email\n0,a@example.com", ["#1=ignore"], [["email"]]),
        ("Klienci\nImię;Adres\nAda;a@example.com", ["Imię=name", "Adres=email"], [["name"], ["email"]]),
        ("Klienci,\nImię,Adres\nAda,a@example.com", ["#1=name", "#2=email"], [["name"], ["email"]]),
        ("sep=;\nAda;a@example.com", ["#1=name", "#2=email"], [["name"], ["email"]]),
        ("Ada\ta@example.com", ["#1=name", "#2=email"], [["name"], ["email"]]),
    ],
)
async def test_corrected_columns(users, content, corrections, fields):
    """A column is read as the caller says, also below an unknown header or without one."""
    events = await tried(users, content, column=corrections)
    assert [column["fields"] for column in events["columns"][0]] == fields
    assert (events["summary"][0]["lines"], events["summary"][0]["failed"]) == (1, 0)


@pytest.mark.parametrize(
    ("correction", "words"),
    [("Town=name", "no column 'Town'"), ("Email=town", "does not say how"), ("Email", "does not say how")],
)
async def test_invalid_corrections(users, correction, words):
    """A correction of a missing column, or with an unknown meaning, rejects the file."""
    params = {"column": correction}
    answer = await users.post("/users/import", content="Email\na@example.com", headers=CSV, params=params)
    assert (answer.status_code, words in answer.json()["detail"]) == (422, True)


async def test_columns_of_a_file_that_is_rejected(users):
    """The columns are listed even without a header, with a suggestion for the one with addresses."""
    content = "Ada,a@example.com\nBea,b@example.com\n"
    answer = await users.post("/users/import/columns", content=content, headers=CSV)
    assert answer.json()["columns"] == [
        {"name": "Column 1", "examples": ["Ada", "Bea"], "suggested": None},
        {"name": "Column 2", "examples": ["a@example.com", "b@example.com"], "suggested": "email"},
    ]


async def test_rejected_rows(users):
    """Only on request, rejected rows come back with all their cells, also one without a column."""
    content = "Email,attributes.n,\na@example.com,1,\nbea,2,\nc@example.com,3,more\nTotal,6,\n"
    assert "rejected" not in await tried(users, content)
    header, *rows = (await tried(users, content, with_rejected=True))["rejected"]
    assert header == ["Email", "attributes.n", "", "Rejected line", "Rejected because"]
    assert [row[:4] for row in rows] == [
        ["bea", "2", "", "3"],
        ["c@example.com", "3", "more", "4"],
        ["Total", "6", "", "5"],
    ]


async def test_local_phone_numbers(users):
    """Without its country, a number is left out: the line is counted, warned about and returned."""
    content, options = "Email;Phone\na@example.com;0171 2345678\n", {"other_columns": "ignore"}
    events = await tried(users, content, with_rejected=True, **options)
    (summary,) = events["summary"]
    assert (summary["failed"], summary["dropped_phones"], summary["rejected_separator"]) == (0, 1, ";")
    assert ("error" in events, events["warning"][0]["line"]) == (False, 2)
    assert events["rejected"][1][:3] == ["a@example.com", "0171 2345678", "2"]
    events = await tried(users, content, with_rejected=True, phone_country="de", **options)
    assert events.keys() == {"progress", "columns", "summary"}


def test_rejected_rows_with_semicolons():
    """Text stays text, also in a spreadsheet that splits such a file at commas."""
    assert table_text([["a,=1", "b"]], ";") == "\ufeffa,'=1;b\r\n"
    assert unescape_cell("a,'=1") == "a,=1"


@pytest.mark.parametrize("text", ["004447", "66E5", "123456789012345678"])
def test_ids_in_files_for_spreadsheets(text):
    """An id that a spreadsheet would change is marked as text, and an import removes the mark."""
    assert table_text([[text, "4447", 0]]) == f"\ufeff'{text},4447,0\r\n"
    assert unescape_cell(f"'{text}") == text


async def test_trying_the_first_rows(users):
    """With `max_rows`, later rows neither count nor decide the kind of a column."""
    content = "email,attributes.n\n" + "a@example.com,5\n" * 5 + "b@example.com,many\n"
    events = await tried(users, content, max_rows=2)
    assert (events["summary"][0]["lines"], events["error"][0]["line"]) == (2, 4)
    assert events["columns"][0][1]["kind"] == "number"


async def test_audience_of_a_domain(users):
    """Imported users are found by the domain of their address in any spelling, but not by its parent."""
    domain = f"bücher.{uuid4().hex[:8]}.example"
    punycode = domain.encode("idna").decode()
    content = f"email\nada@{domain.upper()}\nbea@{punycode}\ntim@shop.{domain}\n"
    await users.post("/users/import", content=content, headers=CSV)

    async def preview(value: str) -> httpx.Response:
        return await users.post("/audiences/preview", json={"filter": {"field": "domain", "is": value}})

    assert [(await preview(one)).json()["count"] for one in (domain, f"@{punycode.upper()}")] == [2, 2]
    assert "Write the part after the @" in (await preview(f"ada@{domain}")).text
