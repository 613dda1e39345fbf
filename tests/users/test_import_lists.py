"""An import gives its list a category, and warns about files that may be misread."""

from uuid import uuid4

import httpx
import pytest

from users.test_import_consent import fresh_address, stored
from users.test_import_meanings import imported, send

pytestmark = pytest.mark.expensive


async def test_list_gets_the_category(users: httpx.AsyncClient) -> None:
    """Only a stored file with `category` gives a list its category, and no file replaces it."""
    name = f"list-{uuid4().hex[:8]}"
    file = f"email\n{fresh_address()}\n"
    await users.put(f"/audiences/{name}", json={"name": "Trips"})

    async def read() -> tuple[str, str | None]:
        audience = (await users.get(f"/audiences/{name}")).json()
        return audience["name"], audience.get("category")

    await imported(users, file, audience=name)
    tried = await imported(users, file, audience=name, category="general", dry_run=True)
    assert (await send(users, "email,odd\n", audience=name, category="general")).status_code == 422
    assert await read() == ("Trips", None)
    result = await imported(users, file, audience=name, category="general")
    assert result == tried
    assert f"The list {name} has the category general" in result["effects"][-1]
    other = await imported(users, file, audience=name, category="marketing")
    assert "keeps its category general" in other["warnings"]
    assert "has the category general" in (await send(users, file, audience=name, category=name)).text
    assert await read() == ("Trips", "general")
    await users.delete(f"/audiences/{name}")


@pytest.mark.parametrize("title", ["Trips", None])
async def test_list_gets_its_own_category(users: httpx.AsyncClient, title: str | None) -> None:
    """The list's id as `category` creates the category and a missing list, but only with a stored file."""
    name = f"list-{uuid4().hex[:8]}"
    address = fresh_address()
    file = f"email,subscribed\n{address},no\n"
    if title:
        await users.put(f"/audiences/{name}", json={"name": title})
    tried = await imported(users, file, audience=name, category=name, dry_run=True)
    assert (await send(users, "email,odd\n", audience=name, category=name)).status_code == 422
    assert (await send(users, file, category=name)).status_code == 422
    assert (await users.get(f"/categories/{name}")).status_code == 404
    assert await imported(users, file, audience=name, category=name) == tried
    assert (await users.get(f"/categories/{name}")).json()["name"] == (title or name)
    assert (await users.get(f"/audiences/{name}")).json()["category"] == name
    assert [one["category"] for one in (await stored(users, address))["opt_outs"]] == [name]


async def test_no_also_refuses_the_own_category_of_the_list(users: httpx.AsyncClient) -> None:
    """The import names only the list. A column for that category takes precedence."""
    name = f"list-{uuid4().hex[:8]}"
    refusing, agreeing = fresh_address(), fresh_address()
    await users.put(f"/audiences/{name}", json={"name": "Trips", "category": name})
    await imported(users, f"email,subscribed\n{refusing},no\n{agreeing},yes\n", audience=name)
    assert {one["category"] for one in (await stored(users, refusing))["opt_outs"]} == {name, "marketing"}
    assert not (await stored(users, agreeing))["opt_outs"]
    columns = ["Offers=category.marketing", f"Trips=category.{name}"]
    await imported(users, f"email,Offers,Trips\n{agreeing},no,yes\n", audience=name, column=columns)
    assert [one["category"] for one in (await stored(users, agreeing))["opt_outs"]] == ["marketing"]
    await users.delete(f"/audiences/{name}")
    await users.delete(f"/categories/{name}")


async def test_no_also_refuses_a_category_that_lists_share(users: httpx.AsyncClient) -> None:
    """The list's broadcasts have that category, so an opt-out from marketing alone would not stop them."""
    name, category, address = f"list-{uuid4().hex[:8]}", f"news-{uuid4().hex[:8]}", fresh_address()
    await users.put(f"/categories/{category}", json={"name": "News"})
    await users.put(f"/audiences/{name}", json={"name": "Trips", "category": category})
    await imported(users, f"email,subscribed\n{address},no\n", audience=name)
    assert {one["category"] for one in (await stored(users, address))["opt_outs"]} == {category, "marketing"}
    await users.delete(f"/audiences/{name}")
    await users.delete(f"/categories/{category}")


@pytest.mark.parametrize(("last", "warns"), [("contact_id", True), ("unsubscribed", False), ("LEID", False)])
async def test_contacts_as_unsubscribes(users: httpx.AsyncClient, last: str, warns: bool) -> None:
    """A file with many details causes a warning, unless it may well be about people who left."""
    file = f"email,first_name,last_name,city,country,plan,seats,created_at,{last}\n{fresh_address()},,,,,,,,"
    result = await imported(users, file, means="unsubscribes", dry_run=True)
    assert ("looks like a file of contacts" in result["warnings"]) is warns


async def test_id_as_attribute(users: httpx.AsyncClient) -> None:
    """A column `id` that becomes an attribute causes a warning, which either correction ends."""
    file = f"id,email\n{uuid4().hex},{fresh_address()}\n"
    query = {"other_columns": "attributes", "dry_run": True}
    assert "add column=id=external_id" in (await imported(users, file, **query))["warnings"]
    for column in ("id=external_id", "id=attribute"):
        assert (await imported(users, file, column=column, **query))["warnings"] == ""


@pytest.mark.parametrize("means", ["subscribers", "unsubscribes"])
@pytest.mark.parametrize("day", ["45740", "45740.41667", "45740,41667"])
async def test_unsubscribe_dates_as_numbers(users: httpx.AsyncClient, means: str, day: str) -> None:
    """A date that has lost its format in a spreadsheet is still an opt-out."""
    address = fresh_address()
    result = await imported(users, f"Email Address;UNSUB_TIME\n{address};{day}\n", means=means)
    assert (result["failed"], result["opted_out"]) == (0, 1)
    await imported(users, f"email\n{address}\n")
    assert (await stored(users, address))["opt_outs"]
