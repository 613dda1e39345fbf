"""Empty cells keep stored values and are counted, or clear them with `empty_cells=clear`."""

import json
from uuid import uuid4

import pytest

from tidings.users.imports.batches import BATCH_ROWS
from tidings.users.imports.lines import XLSX
from tidings.users.imports.responses import NDJSON
from users.conftest import fresh_phone
from users.test_import_adjustments import tried_and_imported
from users.test_import_consent import fresh_address, imported, refused, stored
from users.test_import_workbooks import as_xlsx

pytestmark = pytest.mark.expensive

KEEP = {"other_columns": "attributes"}
CLEAR = KEEP | {"empty_cells": "clear"}
HEADER = "email,name,locale,time zone,plan,tags,city"


@pytest.fixture
async def ada(users):
    """The address of a user with a value in all columns but `city`."""
    address = fresh_address()
    await imported(
        users, f'{HEADER},note\n{address},Ada,de,Asia/Tokyo,pro,"vip, beta",NULL,{address}', **KEEP
    )
    return address


async def details(users, address):
    user = await stored(users, address)
    return user["name"], user["locale"], user["time_zone"], user["attributes"]


async def is_vip(users, address):
    wanted = {"all": [{"field": "attributes.note", "is": address}, {"field": "attributes.tags", "is": "vip"}]}
    return bool((await users.post("/audiences/preview", json={"filter": wanted})).json()["sample"])


async def test_kept_values_are_counted(users, ada):
    """Each stored value with an empty cell is counted, and its warning names the option."""
    before = await details(users, ada)
    result = await tried_and_imported(users, f"{HEADER}\n{ada},,,,,,\n{fresh_address()},,,,,,", **KEEP)
    assert result["adjustments"] == {"kept_values": 5}
    assert all("empty_cells=clear" in one for one in result["warnings"])
    assert await details(users, ada) == before


@pytest.mark.parametrize("cells", [",,,,,,", "", ",\\N,NULL,NULL, ,,"])
async def test_empty_cells_clear(users, ada, cells):
    """Empty cells clear their values and no others, audiences follow, and nothing is left to count."""
    assert await is_vip(users, ada)
    result = await tried_and_imported(users, f"{HEADER}\n{ada}{cells}", **CLEAR)
    assert result["adjustments"] == {"cleared_values": 5}
    assert await details(users, ada) == (None, None, None, {"city": "NULL", "note": ada})
    assert not await is_vip(users, ada)
    assert "adjustments" not in await imported(users, f"{HEADER}\n{ada}{cells}", **CLEAR)


async def test_quiet_hours_keep_the_time_zone(users, ada):
    """An empty cell does not shift a user's quiet hours to another time zone, and a warning says so."""
    night = {"quiet_hours": [{"start": "22:00", "end": "07:00"}]}
    await users.put(f"/users/{(await stored(users, ada))['id']}/preferences", json=night)
    result = await tried_and_imported(users, f"email,time zone\n{ada},", **CLEAR)
    assert result["adjustments"] == {"kept_values": 1}
    assert (await stored(users, ada))["time_zone"] == "Asia/Tokyo"


async def test_empty_cells_of_a_sheet_clear(users, ada):
    """A sheet clears like a CSV file."""
    sheet = as_xlsx(People=[["email", "plan", "name"], [ada, None, "Ada"]])
    assert (await imported(users, sheet, kind=XLSX, **CLEAR))["adjustments"] == {"cleared_values": 1}
    assert "plan" not in (await stored(users, ada))["attributes"]


async def test_null_in_ndjson_is_an_empty_cell(users, ada):
    """A field that is null is kept or cleared, and one that is left out stays."""
    line = json.dumps({"email": ada, "locale": None})
    assert (await tried_and_imported(users, line, kind=NDJSON))["adjustments"] == {"kept_values": 1}
    await imported(users, line, kind=NDJSON, empty_cells="clear")
    assert (await details(users, ada))[:3] == ("Ada", None, "Asia/Tokyo")


@pytest.mark.parametrize(
    "content",
    [
        "email,locale\n{},Klingon dialect",
        "email,attributes\n{},",
        'email,attributes,plan\n{},"{{""plan"": ""pro""}}",',
        "email,plan,name\n{},,#REF!",
    ],
    ids=["dropped cell", "empty JSON", "value in JSON", "rejected line"],
)
async def test_other_cells_clear_nothing(users, ada, content):
    """A cell that is dropped, or whose value is in another column, clears nothing. Nor do rejected lines."""
    before = await details(users, ada)
    await imported(users, content.format(ada), **CLEAR)
    assert await details(users, ada) == before


async def test_ids_addresses_and_opt_outs_are_never_cleared(users):
    """An empty cell removes no id, address or opt-out, and kept addresses are counted."""
    name, address, phone = uuid4().hex, fresh_address(), fresh_phone()
    header = "external_id,email,phone,unsubscribed"
    await imported(users, f"{header}\n{name},{address},{phone},yes", confirmed=True)
    for line, kept in ((f"{name},,,", 2), (f",{address},,", 1)):
        result = await tried_and_imported(users, f"{header}\n{line}", empty_cells="clear")
        assert result["adjustments"] == {"kept_values": kept}
        assert "never removes an address" in result["warnings"][0]
    user = await stored(users, address)
    assert (user["external_id"], user["phone"]) == (name, phone)
    assert await refused(users, address)


async def test_lines_that_fill_gaps_never_clear(users):
    """A line that finds an account by its address keeps its values. A later line with its id clears."""
    name, address = uuid4().hex, fresh_address()
    header = "external_id,email,plan"
    await imported(users, f"{header}\n{name},{address},pro", confirmed=True, **KEEP)
    result = await tried_and_imported(users, f"{header}\n,{address},", **CLEAR)
    assert result["adjustments"] == {"kept_values": 1}
    assert (await stored(users, address))["attributes"] == {"plan": "pro"}
    await imported(users, f"{header}\n,{address},\n{name},{address},", **CLEAR)
    assert (await stored(users, address))["attributes"] == {}


@pytest.mark.parametrize("between", [0, BATCH_ROWS])
@pytest.mark.parametrize("plans", [("gold", ""), ("", "gold")])
async def test_a_value_in_another_line_is_not_cleared(users, ada, plans, between):
    """Of several lines for a stored or a new user, the one with a value wins, wherever it stands."""
    new = fresh_address()
    first, last = ([f"{ada},{plan}", f"{new},{plan}"] for plan in plans)
    others = [f"{fresh_address()}," for _ in range(between)]
    await tried_and_imported(users, "\n".join(["email,plan", *first, *others, *last]), **CLEAR)
    assert [(await stored(users, one))["attributes"]["plan"] for one in (ada, new)] == ["gold", "gold"]


@pytest.mark.parametrize(
    ("columns", "cells", "name", "attributes"),
    [
        ("first name,last name", ",Lee", "Lee", {"last_name": "Lee"}),
        ("first name,last name", "John,", "John", {"first_name": "John"}),
        ("first name,last name", ",", None, {}),
        ("last name", "", "Jon", {"first_name": "Jon"}),
        ("name,first name,last name", "Jon Lee,,Lee", "Jon Lee", {"last_name": "Lee"}),
        ("name,first name,last name", ",Jon,Lee", "Jon Lee", {"first_name": "Jon", "last_name": "Lee"}),
        ("name,attributes.first_name", ",Jon", "Jon Lee", {"first_name": "Jon", "last_name": "Lee"}),
    ],
)
async def test_the_name_loses_its_cleared_parts(users, columns, cells, name, attributes):
    """A name that consists of the first and the last name follows them, unless the line has a whole name."""
    address = fresh_address()
    await imported(users, f"email,first name,last name\n{address},Jon,Lee")
    await tried_and_imported(users, f"email,{columns}\n{address},{cells}", **CLEAR)
    assert await details(users, address) == (name, None, None, attributes)


@pytest.mark.parametrize(
    ("columns", "cells", "remaining"),
    [
        ("name", "John Lee", {"last_name"}),
        ("name,first name,last name", "Jonas Lee,,Lee", {"last_name"}),
        ("name", "Bo Smith", set()),
        ("name", '"LEE, Jon"', {"first_name", "last_name"}),
        ("first name", "John", {"first_name", "last_name"}),
        ("first name,last name", "Bo,Smith", {"first_name", "last_name"}),
    ],
)
async def test_parts_that_a_new_name_removes_are_counted(users, columns, cells, remaining):
    """A first or last name that does not fit the new name counts as removed, and never as kept."""
    address = fresh_address()
    await imported(users, f"email,first name,last name\n{address},Jon,Lee")
    result = await tried_and_imported(users, f"email,{columns}\n{address},{cells}")
    assert (await stored(users, address))["attributes"].keys() == remaining
    removed = 2 - len(remaining)
    assert result.get("adjustments") == ({"removed_name_parts": removed} if removed else None)


async def test_unknown_rule_for_empty_cells(users, ada):
    """Another value of `empty_cells` is rejected with the name of the parameter."""
    answer = await users.post(
        "/users/import?empty_cells=drop", content=f"email\n{ada}", headers={"Content-Type": "text/csv"}
    )
    assert answer.is_client_error
    assert "empty_cells" in answer.text


@pytest.mark.parametrize("empty_cells", ["keep", "clear"])
async def test_empty_phone_has_one_warning(users, empty_cells):
    """A phone number that is also an attribute stays in both places, and no warning offers to clear it."""
    address = fresh_address()
    query = {"other_columns": "attributes", "empty_cells": empty_cells}
    await imported(users, f"email,Phone Number\n{address},{fresh_phone()}", **query)
    result = await tried_and_imported(users, f"email,Phone Number\n{address},", **query)
    (warning,) = result["warnings"]
    assert "never removes an address" in warning
