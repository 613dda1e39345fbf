"""Errors of the template service."""

from collections.abc import Callable
from typing import Any

import httpx
import pytest

from support.polling import eventually

Body = Callable[..., dict[str, Any]]


def refusal(answer: httpx.Response) -> tuple[int, str, list[str]]:
    """The status, code and fields of a problem, which every error must be."""
    assert answer.headers["content-type"] == "application/problem+json"
    problem = answer.json()
    assert problem["detail"]
    assert problem["correlation_id"]
    return answer.status_code, problem["code"], [error["field"] for error in problem.get("errors", [])]


@pytest.mark.parametrize("template_id", ["nobody", "No Such Form", "x" * 300, "%00", "%ff"])
async def test_version_of_an_unknown_template(templates: httpx.AsyncClient, template_id: str) -> None:
    """The error is about the template, not the version."""
    answer = await templates.get(f"/templates/{template_id}?version=1")
    assert refusal(answer) == (404, "unknown_template", [])


@pytest.mark.parametrize("version", [2, 2**31, 2**70])
async def test_unknown_version(templates: httpx.AsyncClient, template_id: str, version: int) -> None:
    """The 404 has its own code if the template exists."""
    read = await templates.get(f"/templates/{template_id}", params={"version": version})
    rendered = await templates.post(f"/templates/{template_id}/render", json={"version": version})
    assert refusal(read) == refusal(rendered) == (404, "unknown_version", [])


@pytest.mark.parametrize("version", ["0", "new"])
async def test_malformed_version(templates: httpx.AsyncClient, template_id: str, version: str) -> None:
    """A version that is out of range or not a number is named."""
    status, code, fields = refusal(await templates.get(f"/templates/{template_id}?version={version}"))
    assert (status, code) == (422, "invalid_request")
    assert len(fields) == 1


async def test_source_that_does_not_compile(
    templates: httpx.AsyncClient, template_id: str, fresh_id: Callable[[], str], email: Body
) -> None:
    """Every invalid field is named with its line, and nothing is stored."""
    broken = email("{{ name", html="<p>\n{{ name|nofilter }}</p>")
    posted = await templates.post("/templates", json={"id": fresh_id(), **broken})
    put = await templates.put(f"/templates/{template_id}", json=broken)
    expected = (
        422,
        "template_does_not_compile",
        ["$.content.en.email.subject", "$.content.en.email.html"],
    )
    assert refusal(posted) == refusal(put) == expected
    assert posted.json()["errors"][1]["message"] == "email.html (en), line 2: filter nofilter is unknown"
    assert (await templates.get(f"/templates/{template_id}")).json()["version"] == 1


EMAIL = {"email": {"subject": "s", "text": "t"}}
PUSH = {"push": {"title": "t"}}


@pytest.mark.parametrize(
    ("content", "fields"),
    [
        ({"pt": EMAIL}, ["$.default_locale"]),
        ({"en": {}}, ["$.content.en"]),
        ({"en": {"email": {"subject": "s"}}}, ["$.content.en.email"]),
        ({"en": EMAIL, "pt": PUSH}, ["$.content.en"]),
        ({"en": {"email": {"subject": "s", "html": "<p>", "mjml": "<mjml/>"}}}, ["$.content.en.email"]),
        (
            {"en": {"push": {"title": "t", "data": {"from": "Ada", "to": "Bob", "gcm.n.e": "1"}}}},
            ["$.content.en.push.data.from", "$.content.en.push.data.gcm.n.e"],
        ),
    ],
    ids=[
        "no default locale",
        "no channel",
        "no body",
        "no default for a channel",
        "two bodies",
        "FCM's data",
    ],
)
async def test_incomplete_template(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], content: object, fields: list[str]
) -> None:
    """If some readers would get nothing, the template is rejected, and the error names the missing part."""
    answer = await templates.post(
        "/templates", json={"id": fresh_id(), "category": "general", "content": content}
    )
    assert refusal(answer) == (422, "invalid_template", fields)


@pytest.mark.parametrize(
    ("data", "field"),
    [
        ({"schema": {"type": "no such type"}}, "$.schema.type"),
        ({"schema": {"$ref": "https://example.com/schema.json"}}, "$.schema"),
        ({"schema": {"properties": {"n": {"type": "integer"}}}, "sample": {"n": "one"}}, "$.sample.n"),
        ({"sample": {"a": ["\0"]}}, "$.sample"),
        ({"schema": {"title": "\0"}}, "$.schema"),
    ],
)
async def test_invalid_schema_or_sample(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body, data: dict[str, Any], field: str
) -> None:
    """The schema must be valid and refer to nothing outside, and the sample must match it."""
    answer = await templates.post("/templates", json={"id": fresh_id(), **email(), **data})
    assert refusal(answer) == (422, "invalid_template", [field])


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"{",
        b"[]",
        b"{}",
        b'{"id": "Bad Id", "content": {"en": {"push": {"title": "t"}}}}',
        b'{"id": "a", "content": {}}',
        b'{"id": "a", "content": {"not a locale": {"push": {"title": "t"}}}}',
        b'{"id": "a", "content": {"en": {"push": {"title": 1}}}}',
        b'{"id": "a", "content": {"en": {"push": {"title": ""}}}}',
        b'{"id": "a", "content": {"en": {"push": {"title": "t", "titel": "t"}}}}',
        b'{"id": "a", "content": {"en": {"push": {"title": "\\u0000"}}}}',
        b'{"id": "a", "content": {"en": {"push": {"title": "t", "data": {"\\u0000": "x"}}}}}',
        b'{"id": "a", "content": ' + b"[" * 5000 + b"]" * 5000 + b"}",
    ],
)
async def test_malformed_body(templates: httpx.AsyncClient, body: bytes) -> None:
    """For any body, the response is a problem document that explains the error, and never a 500."""
    answer = await templates.post("/templates", content=body, headers={"Content-Type": "application/json"})
    status, _, _ = refusal(answer)
    assert status in {400, 422}


async def test_too_large_template(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> None:
    """A template of 2 MiB is rejected."""
    content = {"en": {"push": {"title": "t", "body": "x" * 2 * 1024 * 1024}}}
    answer = await templates.post(
        "/templates", json={"id": fresh_id(), "category": "general", "content": content}
    )
    assert refusal(answer)[:2] == (413, "body_too_large")


async def test_too_large_field(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """A field can be too large although the body is not. The error names the field and its limit."""
    answer = await templates.post("/templates", json={"id": fresh_id(), **email(html="x" * 1024 * 1024)})
    assert refusal(answer)[:2] == (422, "invalid_request")
    assert "500000" in answer.json()["detail"]


@pytest.mark.expensive
async def test_too_large_with_partials(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> None:
    """If partials make a small template too large, the error contains the resulting size."""
    name = fresh_id()
    await templates.put(f"/partials/{name}", json={"source": "x" * 400_000})
    local = {"email": {"subject": "s", "text": f"{{% include '{name}' %}}"}}
    content = {f"a{first}{second}": local for first in "abcde" for second in "abcde"}
    body = {"id": fresh_id(), "default_locale": "aaa", "category": "general", "content": content}
    answer = await templates.post("/templates", json=body)
    assert refusal(answer) == (422, "template_does_not_compile", ["$.content"])
    assert "8,388,608" in answer.json()["detail"]


BOMBS = {
    "loops": "{% for a in range(100000) %}{% for b in range(100000) %}{{ b }}{% endfor %}{% endfor %}",
    "doubling": "{% set a = 'x' * 1000000000 %}{{ a }}",
    "recursion": "{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}",
}


@pytest.mark.parametrize("source", BOMBS.values(), ids=BOMBS.keys())
async def test_template_that_exhausts_time_or_memory(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body, source: str
) -> None:
    """It is rejected when it is stored or when it is rendered."""
    template_id = fresh_id()
    answer = await templates.post("/templates", json={"id": template_id, **email(html=source)})
    if answer.status_code == 201:
        answer = await templates.post(f"/templates/{template_id}/render", json={})
    status, code, _ = refusal(answer)
    assert (status, code) in {(422, "template_does_not_compile"), (422, "render_failed")}

    async def is_ready() -> bool:
        return (await templates.get("/health/ready")).status_code == 200

    await eventually(is_ready)  # PostgreSQL has two seconds to respond


TOO_MUCH = {
    "nested branches": {"text": "{% if a %}" + "{% elif b %}" * 30_000 + "{% endif %}"},
    "a long sum": {"text": "{{ a" + "+a" * 100_000 + " }}"},
}


@pytest.mark.expensive
@pytest.mark.parametrize("fields", TOO_MUCH.values(), ids=TOO_MUCH.keys())
async def test_too_costly_template_is_rejected(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body, fields: dict[str, str]
) -> None:
    """A template that would exhaust memory or the stack is rejected, as a draft too."""
    body = email(**fields)
    published = await templates.post("/templates", json={"id": fresh_id(), **body})
    drafted = await templates.post("/templates?draft=true", json={"id": fresh_id(), **body})
    assert refusal(published) == refusal(drafted) == (422, "template_too_costly", [])


async def test_string_that_doubles_is_stopped(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """The limit of steps stops a growing text before it exhausts memory."""
    template_id = fresh_id()
    source = "{% set n = namespace(a='a') %}{% for _ in range(40) %}{% set n.a = n.a ~ n.a %}{% endfor %}"
    await templates.post("/templates", json={"id": template_id, **email(text=source)})
    rendered = await templates.post(f"/templates/{template_id}/render", json={})
    assert refusal(rendered)[:2] == (422, "render_failed")
    assert "steps" in rendered.json()["detail"]


async def test_templates_only_access_variables(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """No value gives access to the program."""
    template_id = fresh_id()
    body = {"id": template_id, **email(html="{{ ''.__class__.__mro__ }}")}
    answer = await templates.post("/templates", json=body)
    if answer.status_code == 201:
        answer = await templates.post(f"/templates/{template_id}/render", json={})
    assert refusal(answer)[0] == 422
    assert "class 'str'" not in answer.text


async def test_unicode_in_templates(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """Emoji and right-to-left text are accepted. Line breaks in a subject become spaces."""
    body = {"id": fresh_id(), **email("{{ who }} 🎉", text="שלום {{ who }}")}
    assert (await templates.post("/templates", json=body)).status_code == 201
    who = "عادل\r\nBcc: all@example.com"
    rendered = (
        await templates.post(f"/templates/{body['id']}/render", json={"variables": {"who": who}})
    ).json()
    assert rendered["email"]["subject"] == "عادل Bcc: all@example.com 🎉"
    assert rendered["email"]["text"] == f"שלום {who}"


async def test_content_without_a_language(templates: httpx.AsyncClient) -> None:
    """The error shows where the language goes."""
    answer = await templates.post(
        "/templates", json={"id": "plain", "category": "general", "content": {"email": {"subject": "Hi"}}}
    )
    assert refusal(answer) == (422, "invalid_request", ["$.content"])
    assert "under its language" in answer.json()["detail"]
