"""An import accounts for every line and cell: whatever it merges, shortens or leaves out is counted."""

from collections.abc import Callable
from io import BytesIO
from uuid import uuid4
from zipfile import ZipFile

import pytest
from xlsxwriter import Workbook

from tidings.client.imports import Imported
from tidings.contracts.users.imports import Adjustment
from tidings.kit.ids import now
from tidings.users.imports.lines import XLSX
from tidings.users.imports.responses import NDJSON
from tidings.users.people.rules import MAX_ATTRIBUTES_BYTES
from users.conftest import fresh_phone
from users.test_import_consent import fresh_address, imported, stored
from users.test_import_workbooks import as_xlsx

pytestmark = pytest.mark.expensive


async def tried_and_imported(users, content, **query):
    """The result of an import, which its dry run has foretold."""
    plan = await imported(users, content, dry_run=True, **query)
    result = await imported(users, content, **query)
    assert result == plan | {"columns": None}
    return result


def filled(content: str) -> tuple[str, str, str]:
    """The file with fresh values for ID, ADA, BEA and PHONE, and Ada's address and phone number."""
    values = {"ADA": fresh_address(), "BEA": fresh_address(), "PHONE": fresh_phone(), "ID": uuid4().hex}
    for name, value in values.items():
        content = content.replace(f"<{name}>", value)
    return content, values["ADA"], values["PHONE"]


@pytest.mark.parametrize(
    ("content", "adjustments", "words"),
    [
        ("ext id,email\n<ID>,\n<ID>,<ADA>", {"merged_lines": 1}, "Line 2 means the same user"),
        ("email,name\n<ADA>,Ada\n<ADA>,Bea", {"merged_lines": 1}, "Line 2 means the same user"),
        ("ext id,email\n,<ADA>\n<ID>,<ADA>", None, ""),
        ("email,phone\n<ADA>,<PHONE>\n,<PHONE>", {"merged_lines": 1}, "Line 2 means the same user"),
        (
            "Name,Spring guests\nDate,4 March\n,\nGuest,Email\nAda,<ADA>",
            {"skipped_lines": 2},
            "Spring guests",
        ),
        ("Email,<BEA>\nName,Email\nAda,<ADA>", {"skipped_lines": 1}, "above the header"),
        ('email,street,opt out\n<ADA>,"4 Mill Lane, Flat 2\nLeeds, UK",yes', None, ""),
        ('email,others\n<ADA>,"first@example.com\n<BEA>"', None, ""),
        ("company,email\nTotal,<ADA>", None, ""),
        ("ext id,email,bounced\n<ID>,,yes\n,<ADA>,", {"dropped_cells": 1}, "no email address to put"),
        ("<BEA>\nemail\n<ADA>", {"skipped_lines": 1}, "above the header"),
        ("email\n<ADA> ::: <BEA>", {"shortened_cells": 1}, "is read as"),
        ("email,language\n<ADA>,German (formal)", {"shortened_cells": 1}, "is read as 'de'"),
        ("email,language,time zone\n<ADA>,Elvish!,Mars/Olympus", {"dropped_cells": 2}, "known time zone"),
        ("email,phone,mobile\n<ADA>,+49 30 123456,", {"dropped_phones": 1}, "landline"),
        ("sep=;\n;\next id;email\n<ID>-1;<ADA>\n<ID>-2;<BEA>", None, ""),
    ],
    ids=lambda value: str(value)[:50],
)
async def test_adjustments_are_counted(users, content, adjustments, words):
    """The summary counts each adjustment, and a warning explains it, also in a dry run."""
    content, ada, _ = filled(content)
    result = await tried_and_imported(users, content, other_columns="attributes")
    assert result.get("adjustments") == adjustments
    assert words in " ".join(result["warnings"])
    assert len(result["warnings"]) == sum((adjustments or {}).values())
    assert await stored(users, ada)


async def test_invalid_json_says_that_its_opt_out_is_lost(users):
    """The error says that nothing of the line is stored."""
    content, *_ = filled('{"email": "<ADA>", "unsubscribed": true,}')
    result = await tried_and_imported(users, content, kind=NDJSON, other_columns="ignore")
    assert result["errors"][0]["message"].endswith("not even an opt-out")


@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("users", "email,opt out\n<ADA>,no\nemail,opt out\n<BEA>,yes"),
        ("users", "email,opt out\n<ADA>,no\nE-Mail,Unsubscribed\n<BEA>,yes"),
        ("users", "email,name\nphone,Cem\n<ADA>,Ada\n<PHONE>,Dee\n<BEA>,Bea"),
        ("suppressions", "email,type,at\n<ADA>,manual,1\nAddress,Reason,at\n<BEA>,manual,2"),
    ],
)
async def test_lines_that_begin_no_other_table(users, path, content):
    """The import continues below a header with the same meaning, and below a cell such as `email`."""
    result = await tried_and_imported(users, filled(content)[0], path=path)
    assert result["created"] == 2


async def test_attributes_beyond_their_limit(users, add_user):
    """The line that would exceed the limit loses its attributes with a warning, and keeps its opt-out."""
    address = fresh_address()
    await add_user(email=address, attributes={"notes": "x" * (MAX_ATTRIBUTES_BYTES - 50_000)})
    header, cell = "email,unsubscribed,attributes.a,attributes.b", "y" * 30_000
    result = await tried_and_imported(users, f"{header}\n{address},,{cell},\n{address},yes,,{cell}")
    assert result["adjustments"] == {"merged_lines": 1, "dropped_cells": 1}
    user = await stored(users, address)
    assert (user["attributes"].keys(), len(user["opt_outs"])) == ({"notes", "a"}, 1)


async def test_replaced_addresses_are_counted(users, add_user):
    """Another address for a stored user counts. A first phone number, or other capitals, do not."""
    name, same = uuid4().hex, fresh_address()
    await add_user(external_id=f"{name}-1")
    await add_user(external_id=f"{name}-2", email=same)
    content = f"external_id,email,phone\n{name}-1,{fresh_address()},\n{name}-2,{same.upper()},{fresh_phone()}"
    assert (await tried_and_imported(users, content))["adjustments"] == {"changed_addresses": 1}


@pytest.mark.parametrize("has_notice", [True, False])
async def test_opt_out_at_a_former_address(users, add_user, has_notice):
    """The warning names the user, who is only opted out by a line with their id."""
    name, old, new = uuid4().hex, fresh_address(), fresh_address()
    user_id = await add_user(external_id=name, email=old)
    await users.patch(f"/users/{user_id}", json={"email": new})
    if has_notice:
        await add_user(email=old)
    result = await tried_and_imported(users, f"email,unsubscribed\n{old.upper()},yes")
    assert (result["adjustments"], result["created"]) == ({"missed_opt_outs": 1}, int(not has_notice))
    assert name in str(result["warnings"])
    assert not (await stored(users, new))["opt_outs"]

    assert not (await imported(users, f"email,unsubscribed\n{old},no")).get("adjustments")
    assert not (await imported(users, f"external_id,unsubscribed\n{name},yes")).get("adjustments")
    assert (await stored(users, new))["opt_outs"]


async def test_opt_out_at_an_address_that_the_user_has_again(users, add_user):
    """The opt-out reaches the user, so there is no warning."""
    address = fresh_address()
    user_id = await add_user(external_id=uuid4().hex, email=address)
    for email in (fresh_address(), address):
        await users.patch(f"/users/{user_id}", json={"email": email})
    assert not (await imported(users, f"email,unsubscribed\n{address},yes")).get("adjustments")


@pytest.mark.parametrize(
    ("content", "column", "created"),
    [
        ("Email,Town,2024\n,Mobile,\n<ADA>,Leeds,3", [], 1),
        ("Name,Contact,Channel\nBea,,Email\nAda,<ADA>,Post", ["Contact=email"], 1),
        ("Number,Contact,Channel\n1,<BEA>,Email\n2,<ADA>,Post", ["Contact=email"], 2),
        ("<BEA>,Bea,Mobile\n<ADA>,Ada,Post", ["#1=email"], 2),
        ("Number,Email,2024\n1,,Mobile\n2,<ADA>,3", [], 1),
        ('"Email\nAddress","Opt\nout",Name\n<ADA>,no,Ada', [], 1),
        ('Name;"Last\r\nseen";Email\r\nAda;May;<ADA>', [], 1),
        ("<PHONE>,Ada", ["#1=phone"], 1),
    ],
)
async def test_row_does_not_become_the_header(users, content, column, created):
    """A cell such as `Email` in a row of data does not make it the header."""
    result = await imported(users, filled(content)[0], other_columns="attributes", column=column)
    assert result["created"] == created
    assert "header" not in " ".join(result["warnings"])


@pytest.mark.parametrize(
    ("content", "column"),
    [("<ID>-1,Ada\n<ID>-2,Bea", "#1=external_id"), ("Bea,,York\nAda,<ADA>,Hull", "#2=email")],
)
async def test_header_that_may_be_a_row(users, content, column):
    """If the file does not show whether it has a header, a warning names the line."""
    result = await imported(users, filled(content)[0], other_columns="ignore", column=column)
    assert "Line 1 is read as the header" in result["warnings"][0]


@pytest.mark.parametrize("others", ["attributes", "ignore"])
@pytest.mark.parametrize("cells", ["<PHONE>,", "<PHONE>,NULL", "+49 30 123456,<PHONE>"])
async def test_each_line_chooses_its_phone_column(users, others, cells):
    """The mobile column comes first, but only if it has a value."""
    content, ada, phone = filled(f"Email,Phone Number,Mobile Phone Number\n<ADA>,{cells}")
    await imported(users, content, other_columns=others)
    assert (await stored(users, ada))["phone"] == phone


async def test_apostrophe_only_marks_numbers(users):
    """It is removed before a postcode, and stays in words."""
    content, ada, _ = filled("email,last name,zip,music\n<ADA>,'t Hooft,'02134-1001,'90s")
    await imported(users, content, other_columns="attributes")
    expected = {"last_name": "'t Hooft", "zip": "02134-1001", "music": "'90s"}
    assert (await stored(users, ada))["attributes"] == expected


async def test_zeros_of_a_format(users):
    """A sheet that shows something else than its cells contain causes warnings."""
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        sheet = workbook.add_worksheet()
        padded, money = (workbook.add_format({"num_format": one}) for one in ("00000", '0.000" at 100"'))
        sheet.write_row("A1", ["email", "attributes.zip", "attributes.total"])
        for row, code in enumerate([2134, 90210, 501], 1):
            sheet.write(row, 0, fresh_address())
            sheet.write(row, 1, code, padded)
            sheet.write(row, 2, 5, money)
    result = await tried_and_imported(users, content.getvalue(), kind=XLSX)
    assert (result["created"], result["adjustments"]) == (3, {"shortened_cells": 2})
    assert ["column B" in one for one in result["warnings"]] == [True]


async def test_rounded_numbers_of_a_sheet(users):
    """Numbers with more than 15 digits are counted. Shorter ones and texts lose nothing."""
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        sheet = workbook.add_worksheet()
        sheet.write_row("A1", ["email", "attributes.card_id"])
        for row, card in enumerate([10**15 - 1, 10**15 + 1, 10**18 + 1, "1234567890123456"], 1):
            sheet.write_row(row, 0, [fresh_address(), card])
    result = await tried_and_imported(users, content.getvalue(), kind=XLSX)
    assert (result["created"], result["adjustments"]) == (4, {"shortened_cells": 2})
    assert "more than 15 digits" in result["warnings"][0]


@pytest.mark.parametrize("query", [{}, {"sheet": "People"}])
async def test_other_sheets(users, query):
    """A sheet that is not read causes a warning, unless it is empty."""
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as workbook:
        people, left, _ = map(workbook.add_worksheet, ("People", "Left", "Empty"))
        for sheet in (people, left):
            sheet.write_column("A1", ["email", fresh_address()])
        left.hide()
    result = await tried_and_imported(users, content.getvalue(), kind=XLSX, **query)
    assert (result["created"], result["adjustments"]) == (1, {"skipped_sheets": 1})
    assert [one.split("'")[1] for one in result["warnings"]] == ["Left"]


def repacked(content: bytes, rename: Callable[[str], str], old: bytes = b"", new: bytes = b"") -> bytes:
    """A workbook with other names for its parts, and with a replacement in them."""
    packed = BytesIO()
    with ZipFile(BytesIO(content)) as source, ZipFile(packed, "w") as archive:
        for name in source.namelist():
            archive.writestr(rename(name), source.read(name).replace(old, new))
    return packed.getvalue()


@pytest.mark.parametrize(
    ("rename", "old", "new"),
    [
        (lambda name: name.replace("/", "\\"), b"", b""),
        (lambda name: name.replace("sheet1", "Sheet1").replace("workbook", "Workbook"), b"", b""),
        (str, b'Target="worksheets/', b'Target="/xl/worksheets/'),
        (lambda name: name.replace("xl/", "book/"), b'"xl/', b'"book/'),
    ],
    ids=["backslashes", "capitals", "absolute", "folder"],
)
async def test_unusual_paths_in_a_workbook(users, rename, old, new):
    """The sheet is read, including its errors."""
    content = as_xlsx(People=[["email"], [fresh_address()], ["#N/A"]])
    result = await imported(users, repacked(content, rename, old, new), kind=XLSX)
    assert (result["created"], result["failed"]) == (1, 1)


async def test_unknown_encoding_in_a_workbook(users):
    """The file is rejected as damaged."""
    content = repacked(as_xlsx(People=[["email"]]), str, b"UTF-8", b"TF-8")
    answer = await users.post("/users/import", content=content, headers={"Content-Type": XLSX})
    assert (answer.status_code, "damaged" in answer.text) == (422, True)


async def test_open_document_file_is_named(users):
    """The response names the format, instead of calling the file damaged."""
    content = BytesIO()
    with ZipFile(content, "w") as archive:
        archive.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
    answer = await users.post("/users/import", content=content.getvalue(), headers={"Content-Type": XLSX})
    assert (answer.status_code, "(.ods)" in answer.text) == (422, True)


async def expiries(users, **address):
    entries = (await users.get("/suppressions", params=address)).json()["suppressions"]
    return [one["expires_at"] for one in entries]


async def test_bounces_of_imported_users_never_expire(users):
    """An address that another service gave up long ago is not tried again after 30 days."""
    content, ada, _ = filled("email,CLEAN_TIME\n<ADA>,2020-03-04 05:06:07")
    await imported(users, content)
    assert await expiries(users, email=ada) == [None]


async def test_expiry_in_a_suppression_list(users):
    """A date needs no time. An unclear date rejects its line, and an entry without a date stays."""
    year = now().year + 2
    cells = {fresh_address(): one for one in (f"{year}-03-04", f"4.3.{year}", f"3/4/{year}", "", "")}
    content = "email,expires_at\n" + "".join(f"{address},{cell}\n" for address, cell in cells.items())
    result = await tried_and_imported(users, content, path="suppressions", reason="hard_bounce")
    for address in list(cells)[:2]:
        assert await expiries(users, email=address) == [f"{year}-03-04T00:00:00Z"]
    assert [(one["line"], one["field"]) for one in result["errors"]] == [(4, "$.expires_at")]
    assert (result["warnings"], await expiries(users, email=list(cells)[-1])) == ([], [None])


@pytest.mark.parametrize("reason", ["hard_bounce", "invalid"])
@pytest.mark.parametrize(("kind", "content"), [("text/csv", "email\n<ADA>"), (NDJSON, '{"email": "<ADA>"}')])
async def test_imported_suppressions_have_no_default_expiry(users, kind, content, reason):
    """A bounce that is added alone expires, but an imported one stays."""
    content, ada, _ = filled(content)
    await tried_and_imported(users, content, path="suppressions", kind=kind, reason=reason)
    assert await expiries(users, email=ada) == [None]


async def test_suppression_of_a_phone_beside_an_invalid_address(users):
    """The phone number of a recipient who unsubscribed is on the list anyway."""
    content, _, phone = filled("email,phone\nada@,<PHONE>")
    result = await imported(users, content, "suppressions", reason="unsubscribe")
    assert (result["adjustments"], await expiries(users, phone=phone)) == ({"dropped_cells": 1}, [None])


async def test_several_addresses_in_a_cell_of_a_suppression_list(users):
    """Only the first address is suppressed, and a warning says so."""
    content, address, _ = filled("email\n<ADA> ::: <BEA>")
    result = await tried_and_imported(users, content, path="suppressions", reason="unsubscribe")
    assert (result["adjustments"], await expiries(users, email=address)) == ({"shortened_cells": 1}, [None])
    assert f"is read as {address!r}" in result["warnings"][0]


def test_words_for_every_adjustment():
    """The command and the console show a code only for a kind that this release does not know."""
    counts = dict.fromkeys([*Adjustment, "newer"], 1)
    result = Imported(lines=1, created=1, updated=0, failed=0, errors=[], warnings=[], adjustments=counts)
    assert [words for _, _, words in result.adjusted if "counted as" in words] == ["counted as newer"]
