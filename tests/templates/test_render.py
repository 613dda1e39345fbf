"""Rendering a template without sending it."""

from collections.abc import Callable
from typing import Any

import httpx
import pytest

CONTENT = {
    "en": {
        "email": {"subject": "Hello {{ name }}", "html": "<p>{{ name }}</p>", "text": "{{ user.city }}"},
        "push": {"title": "Hello {{ name }}", "link": "{{ link }}"},
    },
    "pt": {"email": {"subject": "Olá {{ name }}", "text": "{{ user.city }}"}},
}
VARIABLES = {"name": "Ada <3", "link": "https://example.com", "user": {"city": "Lisboa"}}


@pytest.fixture
async def path(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> str:
    """The path to render a template with an email in two languages and a push notification in one."""
    template_id = fresh_id()
    answer = await templates.post(
        "/templates", json={"id": template_id, "category": "general", "content": CONTENT}
    )
    assert answer.status_code == 201, answer.text
    return f"/templates/{template_id}/render"


async def errors_of(
    templates: httpx.AsyncClient, path: str, **body: object
) -> tuple[int, str, list[tuple[str, str]]]:
    answer = await templates.post(path, json=body)
    problem = answer.json()
    return answer.status_code, problem["code"], [(e["field"], e["message"]) for e in problem["errors"]]


async def test_rendering_all_channels(templates: httpx.AsyncClient, path: str) -> None:
    """The response contains each channel's content, with version and locale."""
    answer = await templates.post(path, json={"variables": VARIABLES})
    assert answer.status_code == 200
    rendered = answer.json()
    assert rendered.pop("bytes").keys() == {"email", "push"}
    assert rendered == {
        "template_id": path.split("/")[2],
        "version": 1,
        "locales": {"email": "en", "push": "en"},
        "warnings": [],
        "email": {"subject": "Hello Ada <3", "html": "<p>Ada &lt;3</p>", "text": "Lisboa"},
        "push": {
            "title": "Hello Ada <3",
            "body": "",
            "image": None,
            "link": "https://example.com",
            "badge": None,
            "collapse_key": None,
            "actions": [],
            "data": {},
            "manner": {"sound": None, "urgency": "normal", "silent": False, "shorten": False},
        },
        "inbox": None,
        "sms": None,
        "chat": None,
    }


async def test_locale_falls_back(templates: httpx.AsyncClient, path: str) -> None:
    """pt-BR is rendered in pt. A channel without pt uses the default locale."""
    rendered = (await templates.post(path, json={"variables": VARIABLES, "locale": "pt-BR"})).json()
    assert rendered["locales"] == {"email": "pt", "push": "en"}
    assert rendered["email"]["subject"] == "Olá Ada <3"
    assert rendered["push"]["title"] == "Hello Ada <3"


async def test_rendering_an_older_version(templates: httpx.AsyncClient, path: str) -> None:
    """It is rendered as it was published."""
    content = {"en": {"push": {"title": "new"}}}
    await templates.put(path.removesuffix("/render"), json={"content": content})
    newest = (await templates.post(path, json={})).json()
    older = (await templates.post(path, json={"version": 1, "variables": VARIABLES})).json()
    assert (newest["version"], newest["push"]["title"], newest["email"]) == (2, "new", None)
    assert (older["version"], older["push"]["title"]) == (1, "Hello Ada <3")


async def test_missing_variables(templates: httpx.AsyncClient, path: str) -> None:
    """All missing variables are named for each channel, with the fields that use them."""
    assert await errors_of(templates, path) == (
        422,
        "missing_variable",
        [
            ("$.variables.name", "`name` has no value. It is used by email.subject, email.html"),
            ("$.variables.user", "`user` has no value. It is used by email.text"),
            ("$.variables.link", "`link` has no value. It is used by push.link"),
            ("$.variables.name", "`name` has no value. It is used by push.title"),
        ],
    )


@pytest.mark.parametrize(("given", "advised"), [({}, True), ({"user": {}}, False)])
async def test_missing_user_names_person(
    templates: httpx.AsyncClient, path: str, given: dict[str, Any], advised: bool
) -> None:
    """The error names the variable `person`, unless the request has a `user` of its own."""
    problem = (await templates.post(path, json={"variables": given})).json()
    assert ("`person.name`" in problem["detail"]) == advised


async def test_missing_part_of_a_variable(templates: httpx.AsyncClient, path: str) -> None:
    """If the template uses a missing part of a variable, this counts as a missing variable."""
    errors = await errors_of(templates, path, variables={**VARIABLES, "user": {}})
    expected = [("$.variables.user.city", "email.text (en), line 1: `user.city` is undefined")]
    assert errors == (422, "missing_variable", expected)


async def test_unusable_value(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> None:
    """The error names the field, its line and the reason."""
    template_id = fresh_id()
    content = {"en": {"push": {"title": "each\n{{ total / people }}"}}}
    await templates.post("/templates", json={"id": template_id, "category": "general", "content": content})
    assert await errors_of(
        templates, f"/templates/{template_id}/render", variables={"total": 1, "people": 0}
    ) == (
        422,
        "render_failed",
        [("$.content.en.push.title", "push.title (en), line 2: unable to calculate 1 / 0")],
    )


async def test_rendering_with_the_sample(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> None:
    """Without variables, the stored sample is used. Given variables replace it completely."""
    template_id = fresh_id()
    content = {"en": {"push": {"title": "{{ name }}", "body": "{{ city }}"}}}
    for name in ("Ada", "Bia"):
        body = {"category": "general", "content": content, "sample": {"name": name, "city": "Faro"}}
        await templates.put(f"/templates/{template_id}", json=body)
    path = f"/templates/{template_id}/render"
    assert (await templates.post(path, json={})).json()["push"]["title"] == "Bia"
    assert (await templates.post(path, json={"version": 1})).json()["push"]["title"] == "Ada"
    assert (await errors_of(templates, path, variables={"name": "Eva"}))[1] == "missing_variable"


async def test_rendering_a_personal_text_with_the_sample(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str]
) -> None:
    """Authors see a text that greets each recipient by name, although the sample contains no person."""
    email = {"subject": "Hello {{ person.name }}", "text": "{{ offer }}"}
    source = {"content": {"en": {"email": email}}, "sample": {"offer": "20 %"}}
    answer = await templates.post(f"/templates/{fresh_id()}/render", json={"source": source})
    assert answer.json()["email"]["subject"] == "Hello Ada"
    source["sample"] = {"offer": "20 %", "person": {"name": "Grace"}}
    answer = await templates.post(f"/templates/{fresh_id()}/render", json={"source": source})
    assert answer.json()["email"]["subject"] == "Hello Grace"


async def test_rendering_a_draft(templates: httpx.AsyncClient, path: str) -> None:
    """It shows the current draft, and the published version looks the same."""
    template = path.removesuffix("/render")
    for title in ("first", "second"):
        content = {"content": {"en": {"push": {"title": title}}}}
        await templates.put(f"{template}/draft", json=content)
        rendered = (await templates.post(path, json={"draft": True})).json()
        assert (rendered["version"], rendered["push"]["title"]) == (2, title)
    await templates.put(template, json={"content": {"en": {"push": {"title": "third"}}}})
    assert (await templates.post(path, json={})).json()["push"]["title"] == "third"
    both = await templates.post(path, json={"draft": True, "version": 1})
    assert (both.status_code, both.json()["code"]) == (422, "invalid_request")


async def test_values_that_do_not_match_the_schema(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str]
) -> None:
    """Every invalid value is named."""
    template_id = fresh_id()
    schema = {
        "properties": {"count": {"type": "integer"}, "name": {"type": "string"}},
        "required": ["name"],
    }
    body = {
        "id": template_id,
        "schema": schema,
        "category": "general",
        "content": {"en": {"push": {"title": "{{ name }}"}}},
    }
    assert (await templates.post("/templates", json=body)).status_code == 201
    status, code, errors = await errors_of(
        templates, f"/templates/{template_id}/render", variables={"count": "two"}
    )
    assert (status, code) == (422, "invalid_variables")
    assert [field for field, _ in errors] == ["$.variables.name", "$.variables.count"]


async def test_rendering_returns_warnings_and_sizes(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str]
) -> None:
    """Probable mistakes are reported: here, a marketing email without a link to unsubscribe."""
    template_id = fresh_id()
    content = {"en": {"email": {"subject": "s", "html": "<p>Buy</p>", "text": "Buy"}}}
    for category in ("marketing", "transactional"):
        body = {"content": content, "category": category}
        if category == "marketing":
            await templates.post("/templates", json={"id": template_id, **body})
        else:
            await templates.put(f"/templates/{template_id}", json=body)
    path = f"/templates/{template_id}/render"
    marketing = (await templates.post(path, json={"version": 1, "variables": {"extra": 1}})).json()
    codes = {warning["code"] for warning in marketing["warnings"]}
    assert codes == {"missing_unsubscribe_link", "unused_variable"}
    assert any("{{ unsubscribe_url }}" in warning["message"] for warning in marketing["warnings"])
    assert marketing["bytes"]["email"] >= len("s<p>Buy</p>Buy")
    assert (await templates.post(path, json={})).json()["warnings"] == []


@pytest.mark.parametrize(
    "body", [{"variables": []}, {"version": 0}, {"locale": "not a locale"}, {"variable": {}}]
)
async def test_invalid_rendering_request(
    templates: httpx.AsyncClient, path: str, body: dict[str, Any]
) -> None:
    """The error names the field."""
    answer = await templates.post(path, json=body)
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_request")
