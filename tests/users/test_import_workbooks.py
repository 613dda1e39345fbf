"""Importing .xlsx files, and dry runs."""

import csv
from datetime import UTC, datetime
from io import BytesIO, StringIO
from uuid import uuid4
from zipfile import ZIP_DEFLATED, ZipFile

import httpx
import pytest
from xlsxwriter import Workbook

from tidings.users.imports.lines import XLSX
from users.conftest import fresh_phone
from users.test_import_consent import ALL, REJECTED, fresh_address, imported, refusal, refused, stored

pytestmark = pytest.mark.expensive

PEOPLE = [
    ("ada", "Ada", "Lovelace", True, datetime(2025, 11, 5, 9, 30, tzinfo=UTC), 14.3, True, ["vip", "beta"]),
    ("zoe", "Zoë", "Lark", False, datetime(2025, 5, 11, 18, 0, tzinfo=UTC), 1250.5, False, ["beta"]),
    ("bo", "Bo", "Null", True, datetime(2024, 1, 20, 7, 15, tzinfo=UTC), 0, False, []),
]
LEFT = datetime(2026, 3, 4, 10, 0, tzinfo=UTC)


def export(program: str, domain: str) -> list[list[object]]:
    """The same people as each program lists them, with typed cells."""
    rows: list[list[object]] = []
    for login, first, last, wants, joined, spent, paying, tags in PEOPLE:
        email, name = f"{login}@{domain}", f"{first} {last}"
        row = {
            "Mailchimp": {
                "Email Address": email,
                "First Name": first,
                "Last Name": last,
                "Address": "1 Mill Lane",
                "Spent": spent,
                "attributes.paying": "Yes" if paying else "No",
                "OPTIN_TIME": joined,
                "UNSUB_TIME": "" if wants else LEFT,
                "TAGS": ",".join(f'"{tag}"' for tag in tags),
            },
            "Ghost": {
                "id": uuid4().hex[:24],
                "email": email,
                "name": name,
                "note": "Two\nlines",
                "subscribed_to_emails": wants,
                "complimentary_plan": False,
                "created_at": joined,
                "deleted_at": "",
                "labels": ",".join(tags),
                "spent": spent,
                "attributes.paying": paying,
            },
            "database": {
                "email": email,
                "full_name": name,
                "phone": "NULL",
                "status": "active",
                "joined_at": joined,
                "unsubscribed_at": "NULL" if wants else LEFT,
                "spent": spent or "NULL",
                "attributes.paying": "t" if paying else "f",
                "tags": "{" + ",".join(tags) + "}",
            },
        }[program]
        rows += [[*row.values()]] if rows else [[*row], [*row.values()]]
    return rows


def as_csv(rows: list[list[object]], times: str) -> bytes:
    def text(cell: object) -> object:
        return cell.strftime(times) if isinstance(cell, datetime) else cell

    table = StringIO(newline="")
    csv.writer(table).writerows(map(text, row) for row in rows)
    return table.getvalue().encode()


def as_xlsx(**sheets: list[list[object]]) -> bytes:
    content = BytesIO()
    options = {"in_memory": True, "remove_timezone": True, "default_date_format": "dd/mm/yy hh:mm"}
    with Workbook(content, options) as workbook:
        for name, rows in sheets.items():
            sheet = workbook.add_worksheet(name)
            for number, row in enumerate(rows):
                sheet.write_row(number, 0, row)
                if "#N/A" in row:
                    sheet.write_formula(number, row.index("#N/A"), "=NA()", None, "#N/A")
    return content.getvalue()


@pytest.mark.parametrize("kind", ["text/csv", XLSX], ids=["csv", "xlsx"])
@pytest.mark.parametrize(
    ("program", "times", "joined", "tags"),
    [
        ("Mailchimp", "%Y-%m-%d %H:%M:%S", "optin_time", "tags"),
        ("Ghost", "%Y-%m-%dT%H:%M:%S.000Z", "created_at", "labels"),
        ("database", "%Y-%m-%d %H:%M:%S+00", "joined_at", "tags"),
    ],
)
async def test_exports_give_the_same_people_consent_and_audiences(
    users: httpx.AsyncClient, *, kind: str, program: str, times: str, joined: str, tags: str
) -> None:
    """The program and the format of an export make no difference."""
    name = f"l-{uuid4().hex}"
    await users.put(f"/audiences/{name}", json={"name": name})
    rows = export(program, f"{name}.example.com")
    content = as_xlsx(People=rows) if kind == XLSX else as_csv(rows, times)
    result = await imported(users, content, kind=kind, other_columns="attributes", audience=name)
    assert (result["created"], result["opted_out"], result["errors"]) == (3, 1, [])
    advice = {"Mailchimp": ["category=<id>"], "Ghost": ["column=id=external_id"]}.get(program, [])
    assert [one.rpartition(" add ")[2] for one in result["warnings"]] == advice
    for login, first, last, wants, *_ in PEOPLE:
        user = await stored(users, f"{login}@{name}.example.com")
        no_news = any(
            one["channel"] == "email" and one.get("category") in {None, "marketing"}
            for one in user["opt_outs"]
        )
        assert (user["name"], user["phone"], no_news) == (f"{first} {last}", None, not wants)
    for condition, expected in (
        ({"field": "attributes.paying", "is": True}, {"ada"}),
        ({"field": "attributes.spent", "is": 14.3}, {"ada"}),
        ({"field": "attributes.spent", "more": 1000}, {"zoe"}),
        ({"field": f"attributes.{joined}", "more": "2025-06-01"}, {"ada"}),
        ({"field": f"attributes.{tags}", "is": "beta"}, {"ada", "zoe"}),
    ):
        in_audience = {"all": [{"field": "audience", "is": name}, condition]}
        sample = (await users.post("/audiences/preview", json={"filter": in_audience})).json()["sample"]
        assert {user["email"].partition("@")[0] for user in sample} == expected, condition


async def test_rows_of_a_sheet(users: httpx.AsyncClient) -> None:
    """Errors name the row. Numbers keep their digits, and rounded ids and `#N/A` are rejected."""
    address, number = fresh_address(), uuid4().int % 10**14
    rows = [
        [],
        ["", "Customers"],
        ["", "external_id", "email", "unsubscribed", "attributes.note"],
        ["", number, address, False, 'Two\nlines, "quoted"'],
        ["", 12345678901234567890, fresh_address()],
        ["", "", fresh_address(), False, "#N/A"],
    ]
    result = await imported(users, as_xlsx(Empty=[], People=rows), kind=XLSX)
    assert [one["line"] for one in result["errors"]] == [5, 6]
    user = await stored(users, address)
    assert (user["external_id"], user["attributes"]) == (str(number), {"note": 'Two\nlines, "quoted"'})


@pytest.mark.parametrize(
    ("cell", "expected"),
    [
        ('<c r="B2"><f>TRUE()</f><v></v></c>', REJECTED),
        ('<c r="B2"><f>TRUE()</f><v /></c>', REJECTED),
        ('<c r="B2" t="b"><f t="shared" si="0"/></c>', REJECTED),
        ('<c r="B2"><f>TRUE()</f><v>0</v></c>', REJECTED),
        ('<c r="B2" t="b"><f>TRUE()</f><v>1</v></c>', ALL),
        ('<c r="B2" t="b"><f>FALSE()</f><v>0</v></c>', []),
        ('<c r="B2" t="str"><f>""</f><v></v></c>', []),
    ],
)
async def test_formulas(users: httpx.AsyncClient, cell: str, expected: list[None] | None) -> None:
    """A formula counts by its result. Libraries write none, or zero, and that refuses the file."""
    address, content = fresh_address(), BytesIO()
    written = as_xlsx(People=[["email", "unsubscribed"], [address, 7]])
    with ZipFile(BytesIO(written)) as source, ZipFile(content, "w") as archive:
        for name in source.namelist():
            archive.writestr(name, source.read(name).replace(b'<c r="B2"><v>7</v></c>', cell.encode()))
    if expected is REJECTED:
        (fault,) = await refusal(users, content.getvalue(), kind=XLSX)
        assert "has no result" in fault["message"]
    else:
        assert (await imported(users, content.getvalue(), kind=XLSX))["errors"] == []
    assert await refused(users, address) == expected


async def test_merged_cells(users: httpx.AsyncClient) -> None:
    """A merged cell counts for every row and column that it covers. A merged title changes nothing."""
    addresses, content = [fresh_address() for _ in range(4)], BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        sheet = workbook.add_worksheet()
        sheet.merge_range("A1:E1", "Customers")
        sheet.write_row("A2", ["email", "attributes.left", "unsubscribed"])
        sheet.write_column("A3", addresses)
        sheet.merge_range("C3:C4", "yes")
        sheet.merge_range("B5:C5", "yes")
    result = await imported(users, content.getvalue(), kind=XLSX)
    assert (result["lines"], result["errors"]) == (4, [])
    assert [await refused(users, address) for address in addresses] == [ALL, ALL, ALL, []]


async def test_choosing_a_sheet(users: httpx.AsyncClient) -> None:
    """If several sheets have data, the caller chooses. The suppression list takes workbooks too."""
    content = as_xlsx(Members=[["email"], [fresh_address()]], Left=[[fresh_address()], [fresh_address()]])
    answer = await users.post("/users/import", content=content, headers={"Content-Type": XLSX})
    assert (answer.status_code, "'Members', 'Left'" in answer.text) == (422, True)
    result = await imported(users, content, "suppressions", XLSX, sheet="Left", reason="unsubscribe")
    assert result["created"] == 2


def unpacks_too_far() -> bytes:
    content = BytesIO(as_xlsx(People=[["email"]]))
    with ZipFile(content, "a", ZIP_DEFLATED, compresslevel=1) as archive, archive.open("big", "w") as part:
        for _ in range(129):
            part.write(bytes(1024**2))
    return content.getvalue()


def cell_in_the_last_corner() -> bytes:
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        sheet = workbook.add_worksheet()
        sheet.write("A1", "email")
        sheet.write("XFD1048576", "x")
    return content.getvalue()


@pytest.mark.parametrize(
    ("make", "kind", "status", "words"),
    [
        (unpacks_too_far, XLSX, 413, "128 MiB when unpacked"),
        (cell_in_the_last_corner, XLSX, 413, "far outside its table"),
        (lambda: bytes(17 * 1024**2), XLSX, 413, "16 MiB"),
        (lambda: as_xlsx(People=[["email"]])[:-99], XLSX, 422, "damaged"),
        (lambda: as_xlsx(People=[["email"]]).replace(b"\x03\x14\x00", b"\x03\x63\x00"), XLSX, 422, "damaged"),
        (lambda: as_xlsx(People=[["email"]]), "text/csv", 422, XLSX),
        (lambda: b"x", "application/vnd.ms-excel", 415, ".xlsx"),
    ],
)
async def test_unreadable_workbooks(
    users: httpx.AsyncClient, make, kind: str, status: int, words: str
) -> None:
    """The response names the limit or the cause."""
    answer = await users.post("/users/import", content=make(), headers={"Content-Type": kind})
    assert (answer.status_code, words in answer.text) == (status, True), answer.text


async def test_table_away_from_the_corner(users: httpx.AsyncClient) -> None:
    """Empty rows and columns before a table count, so a struck address is found in its own row."""
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as book:
        sheet = book.add_worksheet()
        sheet.write_column("C3", ["email", fresh_address()])
        sheet.write("C5", fresh_address(), book.add_format({"font_strikeout": True}))
    answer = await users.post("/users/import", content=content.getvalue(), headers={"Content-Type": XLSX})
    assert "Line 5: This row's address is struck through" in answer.text


async def test_dry_run(users: httpx.AsyncClient) -> None:
    """It stores nothing, shows how each column is read, and otherwise responds like the import."""
    known, new = fresh_address(), fresh_address()
    await users.post("/users", json={"email": known})
    lines = [f"{known},Ada,yes,11/5/2026,Call back", "nobody,,,,", *[f"{new},Bea,no,1/2/2026,"] * 600]
    content = "\n".join(["E-Mail,Vorname,Unsubscribed,attributes.renews,Notes", *lines])
    query = {"other_columns": "ignore", "date_order": "day_first"}
    plan = await imported(users, content, dry_run=True, **query)
    assert [(one["name"], one["fields"], one["consent"], one["kind"]) for one in plan["columns"]] == [
        ("E-Mail", ["email"], None, None),
        ("Vorname", ["name", "attributes.first_name"], None, "text"),
        ("Unsubscribed", [], "unsubscribed (emails and text messages)", None),
        ("attributes.renews", ["attributes.renews"], None, "date"),
        ("Notes", [], None, None),
    ]
    assert plan["columns"][3]["examples"] == ["11/5/2026", "1/2/2026"]
    user = await stored(users, known)
    assert (user["name"], user["opt_outs"], await stored(users, new)) == (None, [], None)
    assert (
        "date_order=" in (await imported(users, content, dry_run=True, other_columns="ignore"))["warnings"][0]
    )
    assert await imported(users, content, **query) == plan | {"columns": None}


@pytest.mark.parametrize("between", [0, 500])
async def test_dry_run_recognises_users_of_earlier_lines(users: httpx.AsyncClient, between: int) -> None:
    """Its numbers are those of the import, whether such lines are in one batch or in two."""
    known, ada, bea, cem = (fresh_address() for _ in range(4))
    name, phone = uuid4().hex, fresh_phone()
    await users.post("/users", json={"email": known})
    first = [f"{name}-1,{known},", f",{ada},", f"{name}-2,{bea},", f",,{phone}"]
    later = [f"{name}-3,{known},", f"{name}-4,{ada},", f",{bea.upper()},", f",{cem},{phone}", f"{name}-2,,"]
    content = "\n".join(["external_id,email,phone", *first, *[",nobody,"] * between, *later])
    plan = await imported(users, content, dry_run=True)
    assert await imported(users, content) == plan | {"columns": None}
    assert plan["created"] == 7


async def test_response_begins_while_columns_are_surveyed(users: httpx.AsyncClient) -> None:
    """A large table gets lines of progress before its first batch, so that the gateway keeps waiting."""
    header = ",".join(["email", *(f"attributes.a{number}" for number in range(99))])
    content = header + f"\n{fresh_address()}" * 1_001
    answer = await users.post("/users/import", content=content, headers={"Content-Type": "text/csv"})
    assert answer.text.startswith('{"progress":{"lines":0,')
    assert '{"summary":{"lines":1001,"created":1,' in answer.text
