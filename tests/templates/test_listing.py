"""Listing, filtering and searching templates."""

from functools import partial
from typing import Any

import httpx
import msgspec
import pytest

from support.servers import client_of
from tidings.templates.app import open_app

EMAIL = {"email": {"subject": "Your Invoice is here", "text": "t"}}
PUSH = {"push": {"title": "Paid"}}


@pytest.fixture(scope="module")
async def templates(templates_settings, service_database, service_token):
    """An installation without the templates of other modules."""
    settings = msgspec.structs.replace(templates_settings, database_url=await service_database("templates"))
    async with (
        open_app(settings, background=False) as app,
        client_of(app, partial(service_token, "templates")) as client,
    ):
        yield client


@pytest.fixture(scope="module")
async def stocked(templates: httpx.AsyncClient) -> httpx.AsyncClient:
    """The service with four templates."""
    for template_id, category, content, draft in (
        ("list-invoice", "billing", {"en": EMAIL | PUSH, "de": {"email": EMAIL["email"]}}, False),
        ("list-news", "marketing", {"en": EMAIL}, False),
        ("list-ping", "transactional", {"en": {"push": {"title": "Grüße 🎉"}}}, False),
        ("list-plan", "billing", {"en": PUSH}, True),
    ):
        answer = await templates.post(
            "/templates",
            params={"draft": str(draft).lower()},
            json={"id": template_id, "category": category, "content": content},
        )
        assert answer.status_code == 201, answer.text
    return templates


async def ids(templates: httpx.AsyncClient, **params: str) -> list[str]:
    answer = await templates.get("/templates", params=params)
    assert answer.status_code == 200, answer.text
    return [template["id"] for template in answer.json()["templates"]]


async def test_listed_template(stocked: httpx.AsyncClient) -> None:
    """It contains the newest version, the category, channels and locales, and whether there is a draft."""
    await stocked.put("/templates/list-news/draft", json={"content": {"en": EMAIL}})
    lines = (await stocked.get("/templates")).json()["templates"]
    shown = {line["id"]: {**line, "updated_at": None} for line in lines}
    common = {"archived": False, "updated_at": None}
    assert shown["list-invoice"] == {
        "id": "list-invoice",
        "version": 1,
        "draft": False,
        "category": "billing",
        "channels": ["email", "push"],
        "locales": ["de", "en"],
        **common,
    }
    assert shown["list-news"]["draft"] is True
    assert shown["list-news"]["category"] == "marketing"
    assert (shown["list-plan"]["version"], shown["list-plan"]["draft"]) == (0, True)


@pytest.mark.parametrize(
    ("params", "found"),
    [
        ({"category": "billing"}, ["list-invoice", "list-plan"]),
        ({"channel": "push"}, ["list-invoice", "list-ping", "list-plan"]),
        ({"channel": "push", "category": "transactional"}, ["list-ping"]),
        ({"search": "INVOICE"}, ["list-invoice", "list-news"]),
        ({"search": "grüße 🎉"}, ["list-ping"]),
        ({"search": "list-pl"}, ["list-plan"]),
        ({"search": "%"}, []),
        ({"category": "nothing"}, []),
    ],
)
async def test_filters_for_templates(
    stocked: httpx.AsyncClient, params: dict[str, str], found: list[str]
) -> None:
    """Category, channel and search narrow the list; the search finds text in ids, subjects and titles."""
    assert await ids(stocked, **params) == found


@pytest.mark.expensive
async def test_listing_with_sources(stocked: httpx.AsyncClient) -> None:
    """Templates are the same as when read one by one, on pages of some MiB."""
    for number in range(3):
        text = {"email": {"subject": "s", "text": str(number) * 450_000}}
        body = {"id": f"list-{number}", "category": "general", "content": {"en": text, "de": text}}
        assert (await stocked.post("/templates", json=body)).status_code == 201
    found, cursors = list[dict[str, Any]](), [""]
    while (cursor := cursors[-1]) is not None:
        params = {"sources": "true", **({"cursor": cursor} if cursor else {})}
        page = (await stocked.get("/templates", params=params)).json()
        found += page["templates"]
        cursors.append(page["next_cursor"])
    assert len(cursors) > 2
    assert [line["id"] for line in found] == await ids(stocked)
    assert [line["id"] for line in found if "source" not in line] == ["list-plan"]  # a draft
    for source in (line["source"] for line in found if "source" in line):
        answer = await stocked.get(f"/templates/{source['template']['id']}")
        assert (source["template"], source["etag"]) == (answer.json(), answer.headers["etag"])
        compiled = await stocked.get(f"/templates/{source['template']['id']}/compiled")
        assert source["partials"] == compiled.json()["partials"]


@pytest.mark.parametrize(
    "params",
    [
        {"channel": "pigeon"},
        {"category": "Not A Slug"},
        {"search": "\0"},
        {"search": "x" * 201},
        {"archived": "perhaps"},
    ],
)
async def test_invalid_filters_for_templates(templates: httpx.AsyncClient, params: dict[str, str]) -> None:
    """The error names the parameter."""
    answer = await templates.get("/templates", params=params)
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_request")
    assert len(answer.json()["errors"]) == 1
