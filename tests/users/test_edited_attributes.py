"""An imported attribute keeps its kind when it gets a new text, through every way to change a user."""

import json
from uuid import uuid4

import pytest

from tidings.contracts.readings import READINGS
from tidings.users.imports.responses import NDJSON
from users.test_audience_cells import matching, person
from users.test_import_consent import imported


async def by_patch(users, name, attributes):
    return warned_of(await users.patch(f"/users/{name}", json={"attributes": attributes}))


async def by_put(users, name, attributes):
    return warned_of(await users.put(f"/users/external/{name}", json={"attributes": attributes}))


async def by_identify(users, name, attributes):
    return warned_of(
        await users.post("/users/identify", json={"external_id": name, "attributes": attributes})
    )


async def by_ndjson(users, name, attributes):
    line = json.dumps({"external_id": name, "attributes": attributes})
    counted = (await imported(users, line, kind=NDJSON)).get("adjustments", {})
    return ["unreadable_attribute"] * counted.get("unreadable_values", 0)


def warned_of(answer):
    assert answer.is_success, answer.text
    return [one["code"] for one in json.loads(answer.headers.get("Tidings-Warning", "[]"))]


async def with_cells(users, column, *cells):
    """The id of the user with the first of these imported cells."""
    names = [uuid4().hex for _ in cells]
    rows = [f'{name},"{cell}"' for name, cell in zip(names, cells, strict=True)]
    await imported(users, "\n".join([f"external_id,attributes.{column}", *rows]))
    return names[0]


async def meaning(users, name, attribute):
    """The reading that templates get."""
    return (await person(users, name)).get(READINGS, {}).get(attribute)


@pytest.mark.parametrize(
    ("column", "cells", "text", "expected"),
    [
        ("member", ["yes"], "no", {"boolean": False}),
        ("member", ["NULL", "yes"], "no", {"boolean": False}),
        ("member", ["1", "0"], "no", {"boolean": False}),
        ("member", ["yes"], "N/A", {"nothing": True, "kind": "boolean"}),
        ("member", ["yes"], "", None),
        ("member", ["yes"], False, None),
        ("tags", ["vip"], "vip, press", {"tags": ["vip", "press"]}),
        ("total", ["14,30"], "1,250", {"number": 1.25}),
        ("total", ["14.30"], "1,250", {"number": 1250}),
        ("total", ["14,30"], "14.5", {"number": 14.5}),
        ("total", ["12"], "2.125", {"number": 2.125}),
        ("paid", ["3/24/2026"], "11/5/2026", {"date": "2026-11-05"}),
        ("paid", ["24/3/2026"], "11/5/2026", {"date": "2026-05-11"}),
        ("paid", ["2026-03-24"], "25.3.2026", {"date": "2026-03-25"}),
        ("paid_at", ["1793836800"], "2026-03-25", {"date": "2026-03-25"}),
        ("zip", ["10115"], "20095", None),
        ("city", ["Graz"], "no", None),
    ],
)
async def test_new_text_has_the_imported_kind(users, column, cells, text, expected):
    """A new text is stored as it is, and read like the cell that it replaces."""
    name = await with_cells(users, column, *cells)
    assert await by_patch(users, name, {column: text}) == []
    assert (await person(users, name))[column] == text
    assert await meaning(users, name, column) == expected


@pytest.mark.parametrize(
    ("cell", "text"), [("12", "many"), ("12", "1,250"), ("14,30", "2.125"), ("2026-03-24", "11/5/2026")]
)
async def test_unclear_text_is_not_guessed(users, cell, text):
    """A text that has no meaning of the kind, or two, causes a warning and stays a text."""
    name = await with_cells(users, "value", cell)
    assert await by_patch(users, name, {"value": text}) == ["unreadable_attribute"]
    assert await meaning(users, name, "value") is None


@pytest.mark.parametrize("change", [by_patch, by_put, by_identify, by_ndjson])
async def test_kind_outlasts_a_mistake(users, change):
    """Each way warns of an unreadable text, and its correction is read again, for audiences too."""
    name = await with_cells(users, "member", "yes")
    assert await change(users, name, {"member": "nope"}) == ["unreadable_attribute"]
    assert await change(users, name, {"member": "no"}) == []
    assert await meaning(users, name, "member") == {"boolean": False}
    attribute = f"is_{name}"
    await imported(users, f"external_id,attributes.{attribute}\n{name},yes")
    await change(users, name, {attribute: "no"})
    assert await matching(users, attribute, **{"is": False}) == name


async def test_new_name_removes_an_imported_part(users):
    """An imported part that the new name lacks is removed, unless the request replaces it."""
    one, other = uuid4().hex, uuid4().hex
    await imported(users, f"external_id,first name,last name\n{one},Jon,Lee\n{other},Jon,Lee")
    assert warned_of(await users.patch(f"/users/{one}", json={"name": "John Lee"})) == []
    assert "first_name" not in await person(users, one)
    both = {"name": "John Lee", "attributes": {"first_name": "John"}}
    assert warned_of(await users.patch(f"/users/{other}", json=both)) == []
    assert (await person(users, other))["first_name"] == "John"
