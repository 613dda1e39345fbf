"""Adding, reading and changing templates. Each change adds a version."""

import asyncio
import json
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import asyncpg
import httpx
import pytest

from tidings.templates.settings import TemplatesSettings

Body = Callable[..., dict[str, Any]]


async def subject_of(templates: httpx.AsyncClient, path: str) -> str:
    answer = await templates.get(path)
    assert answer.status_code == 200, answer.text
    subject: str = answer.json()["content"]["en"]["email"]["subject"]
    return subject


async def test_adding_a_template(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """The response is version 1 with its variables and time."""
    template_id = fresh_id()
    answer = await templates.post(
        "/templates", json={"id": template_id, **email("Hi {{ name }}", text="{{ link }}")}
    )
    assert answer.status_code == 201
    assert answer.headers["location"] == f"templates/{template_id}"
    added = answer.json()
    assert (added["id"], added["version"], added["default_locale"]) == (template_id, 1, "en")
    assert added["variables"] == {"email": ["link", "name"]}
    assert abs(datetime.fromisoformat(added["created_at"]) - datetime.now(UTC)).total_seconds() < 60
    assert (await templates.get(f"/templates/{template_id}")).json() == added


async def test_publishing_returns_warnings(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """The response contains probable mistakes and the template's entity tag."""
    body = email("{{ due|date('dddd') }}", text="Hello *|FNAME|*")
    published = await templates.put(f"/templates/{template_id}", json=body)
    again = await templates.put(f"/templates/{template_id}", json=body)
    drafted = await templates.put(f"/templates/{template_id}/draft", json=body)
    for answer in (published, again, drafted):
        warnings = {one["field"]: one["message"] for one in answer.json()["warnings"]}
        assert warnings.keys() == {"$.content.en.email.subject", "$.content.en.email.text"}
        assert "dddd is not a weekday" in warnings["$.content.en.email.subject"]
    read = await templates.get(f"/templates/{template_id}")
    assert (read.headers["etag"], read.json()["warnings"]) == (published.headers["etag"], [])


async def test_taken_template_id(templates: httpx.AsyncClient, template_id: str, email: Body) -> None:
    """The response is a conflict that says how to change the existing template."""
    answer = await templates.post("/templates", json={"id": template_id, **email("other")})
    assert (answer.status_code, answer.json()["code"]) == (409, "template_exists")
    assert f"PUT /templates/{template_id}" in answer.json()["detail"]
    assert await subject_of(templates, f"/templates/{template_id}") == "v1"


async def test_put_adds_a_version(templates: httpx.AsyncClient, template_id: str, email: Body) -> None:
    """Without a number, the newest version is returned."""
    replaced = await templates.put(f"/templates/{template_id}", json=email("v2"))
    assert (replaced.status_code, replaced.json()["version"]) == (200, 2)
    assert await subject_of(templates, f"/templates/{template_id}") == "v2"
    assert await subject_of(templates, f"/templates/{template_id}?version=1") == "v1"
    assert await subject_of(templates, f"/templates/{template_id}?version=2") == "v2"


async def test_equal_content_adds_no_version(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """The response is the newest version."""
    first = await templates.put(f"/templates/{template_id}", json=email("v2"))
    again = await templates.put(f"/templates/{template_id}", json=email("v2", text="Text"))
    assert again.json() == first.json()
    back = await templates.put(f"/templates/{template_id}", json=email("v1"))
    assert back.json()["version"] == 3


async def test_concurrent_puts_are_numbered(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """Each request creates its own version, with consecutive numbers."""
    answers = await asyncio.gather(
        *(templates.put(f"/templates/{template_id}", json=email(f"by {n}")) for n in range(6))
    )
    versions = {answer.json()["version"]: f"by {n}" for n, answer in enumerate(answers)}
    assert sorted(versions) == list(range(2, 8))
    for version, subject in versions.items():
        assert await subject_of(templates, f"/templates/{template_id}?version={version}") == subject


async def test_concurrent_posts_create_one_template(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """One request succeeds, and the others get a conflict."""
    body = {"id": fresh_id(), **email()}
    answers = await asyncio.gather(*(templates.post("/templates", json=body) for _ in range(8)))
    assert sorted(answer.status_code for answer in answers) == [201] + [409] * 7


async def test_stored_version_cannot_be_changed(
    templates_settings: TemplatesSettings, template_id: str
) -> None:
    """Not even the service's database role can do it, because versions are cached permanently."""
    connection = await asyncpg.connect(templates_settings.database_url)
    try:
        with pytest.raises(asyncpg.InsufficientPrivilegeError):
            await connection.execute(
                "update templates.versions set default_locale = 'pt' where template_id = $1", template_id
            )
    finally:
        await connection.close()


@pytest.mark.parametrize(
    ("forms", "created_at"),
    [
        ("forms #- '{en,email,text_late}'", "created_at"),
        ("""'{"en": {"push": {"title": "Hello"}}}'""", "created_at - interval '1 year'"),
    ],
    ids=["email", "push"],
)
async def test_stored_schema_that_is_too_slow_is_left_out(
    templates: httpx.AsyncClient, template_id: str, templates_settings: TemplatesSettings, forms, created_at
) -> None:
    """A schema from before 1.0 that would take long to check is never returned."""
    levels = {f"d{n}": {"allOf": [{"$ref": f"#/$defs/d{n + 1}"}] * 2} for n in range(26)}
    schema = {"$defs": levels | {"d26": {}}, "$ref": "#/$defs/d0"}
    columns = "template_id, default_locale, content, variables"
    connection = await asyncpg.connect(templates_settings.database_url)
    await connection.execute(
        f"insert into templates.versions ({columns}, forms, created_at, version, schema) "  # noqa: S608 - column names of ours
        f"select {columns}, {forms}, {created_at}, 2, $1 from templates.versions where template_id = $2",
        json.dumps(schema),
        template_id,
    )
    await connection.close()
    assert (await templates.get(f"/templates/{template_id}/compiled?version=2")).json()["schema"] is None
    assert (await templates.get(f"/templates/{template_id}?version=2")).json()["schema"] == schema


async def test_put_creates_a_template(templates, fresh_id, email):
    """Of simultaneous requests, one creates it. With `If-Match`, an unknown template stays unknown."""
    path = f"/templates/{fresh_id()}"
    assert (await templates.put(path, json=email("v1"), headers={"If-Match": "*"})).status_code == 404
    answers = await asyncio.gather(*(templates.put(path, json=email("v1")) for _ in range(3)))
    assert sorted((one.status_code, one.json()["version"]) for one in answers) == [
        (200, 1),
        (200, 1),
        (201, 1),
    ]
    assert await subject_of(templates, path) == "v1"
