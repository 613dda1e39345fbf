"""Partials: layouts and fragments that templates share."""

from collections.abc import Callable
from typing import Any

import httpx
import pytest

Body = Callable[..., dict[str, Any]]


@pytest.fixture
async def footer(templates: httpx.AsyncClient, fresh_id: Callable[[], str]) -> str:
    """A partial with the text `old`."""
    name = fresh_id()
    answer = await templates.put(f"/partials/{name}", json={"source": "<p>old</p>"})
    assert answer.status_code == 201, answer.text
    return name


@pytest.fixture
async def user(templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body, footer: str) -> str:
    """A template with one version that uses the partial."""
    body = email("s", html=f"{{{{ name }}}} {{% include '{footer}' %}}")
    answer = await templates.post("/templates", json={"id": fresh_id(), **body})
    assert answer.status_code == 201, answer.text
    return str(answer.json()["id"])


async def html_of(templates: httpx.AsyncClient, template_id: str, **request: object) -> str:
    answer = await templates.post(
        f"/templates/{template_id}/render", json={"variables": {"name": "Ada"}, **request}
    )
    assert answer.status_code == 200, answer.text
    html: str = answer.json()["email"]["html"]
    return html


async def test_partial_is_written_and_read(templates: httpx.AsyncClient, footer: str) -> None:
    """The last text written is returned, and writing it again changes nothing."""
    first = (await templates.get(f"/partials/{footer}")).json()
    assert (first["name"], first["source"]) == (footer, "<p>old</p>")
    same = await templates.put(f"/partials/{footer}", json={"source": "<p>old</p>"})
    assert (same.status_code, same.json()) == (200, first)
    changed = await templates.put(f"/partials/{footer}", json={"source": "<p>new</p>"})
    assert (await templates.get(f"/partials/{footer}")).json() == changed.json() != first


async def test_byte_order_mark_is_removed_from_partials(templates: httpx.AsyncClient, footer: str) -> None:
    """Editors on Windows write one at the beginning of files."""
    await templates.put(f"/partials/{footer}", json={"source": "\ufeff<p>"})
    assert (await templates.get(f"/partials/{footer}")).json()["source"] == "<p>"


async def test_changed_partial_needs_a_new_version(
    templates: httpx.AsyncClient, footer: str, user: str
) -> None:
    """Published versions keep their partials. Publishing the same content again adopts the new ones."""
    await templates.put(f"/partials/{footer}", json={"source": "<p>new</p>"})
    assert "old" in await html_of(templates, user)
    body = (await templates.get(f"/templates/{user}")).json()
    again = {"content": body["content"], "default_locale": body["default_locale"]}
    assert (await templates.put(f"/templates/{user}", json=again)).json()["version"] == 2
    assert "new" in await html_of(templates, user)
    assert "old" in await html_of(templates, user, version=1)
    assert (await templates.put(f"/templates/{user}", json=again)).json()["version"] == 2


async def test_rolling_back_uses_current_partials(
    templates: httpx.AsyncClient, footer: str, user: str, email: Body
) -> None:
    """The content is the old one, with the current partials. A warning names those that have changed."""
    await templates.put(f"/templates/{user}", json=email("other"))
    unchanged = await templates.post(f"/templates/{user}/rollback", json={"version": 1})
    assert unchanged.json()["warnings"] == []
    await templates.put(f"/partials/{footer}", json={"source": "<p>new</p>"})
    for _ in range(2):  # the second time, there is nothing to publish
        back = await templates.post(f"/templates/{user}/rollback", json={"version": 1})
        (warning,) = back.json()["warnings"]
        assert warning["code"] == "partial_changed"
        assert warning["message"].startswith(f"The partial {footer} has changed since version 1")
    assert "new" in await html_of(templates, user)


async def test_draft_is_rendered_with_current_partials(
    templates: httpx.AsyncClient, footer: str, user: str
) -> None:
    """So it shows the result of publishing it."""
    body = (await templates.get(f"/templates/{user}")).json()
    await templates.put(f"/templates/{user}/draft", json={"content": body["content"]})
    await templates.put(f"/partials/{footer}", json={"source": "<p>new</p>"})
    assert "new" in await html_of(templates, user, draft=True)


async def test_partial_in_use_cannot_be_deleted(
    templates: httpx.AsyncClient, footer: str, user: str, email: Body
) -> None:
    """Newest versions and drafts count; older versions and archived templates do not."""
    path = f"/partials/{footer}"
    refused = await templates.delete(path)
    assert (refused.status_code, refused.json()["code"]) == (409, "partial_in_use")
    assert user in refused.json()["detail"]
    content = (await templates.get(f"/templates/{user}")).json()["content"]
    await templates.put(f"/templates/{user}", json=email("without"))
    await templates.put(f"/templates/{user}/draft", json={"content": content})
    assert (await templates.delete(path)).status_code == 409
    await templates.delete(f"/templates/{user}/draft")
    assert (await templates.delete(path)).status_code == 204
    assert (await templates.get(path)).status_code == 404
    assert "old" in await html_of(templates, user, version=1)


async def test_unknown_partial(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """A template that includes an unknown partial does not compile, and the error names the partial."""
    body = {"id": fresh_id(), **email("s", html="{% include 'no-such-partial' %}")}
    answer = await templates.post("/templates", json=body)
    assert (answer.status_code, answer.json()["code"]) == (422, "template_does_not_compile")
    assert "no-such-partial" in answer.json()["detail"]


async def test_circular_partials(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """Partials that include each other are an error when a template is published."""
    one, other = fresh_id(), fresh_id()
    await templates.put(f"/partials/{one}", json={"source": f"{{% include '{other}' %}}"})
    await templates.put(f"/partials/{other}", json={"source": f"{{% include '{one}' %}}"})
    body = {"id": fresh_id(), **email("s", html=f"{{% include '{one}' %}}")}
    answer = await templates.post("/templates", json=body)
    assert (answer.status_code, answer.json()["code"]) == (422, "template_does_not_compile")


async def test_conditional_change_of_a_partial(templates: httpx.AsyncClient, footer: str) -> None:
    """A partial has an entity tag, for reads and writes."""
    path = f"/partials/{footer}"
    tag = (await templates.get(path)).headers["etag"]
    assert (await templates.get(path, headers={"If-None-Match": tag})).status_code == 304
    await templates.put(path, json={"source": "<p>new</p>"}, headers={"If-Match": tag})
    for answer in (
        await templates.put(path, json={"source": "mine"}, headers={"If-Match": tag}),
        await templates.delete(path, headers={"If-Match": tag}),
        await templates.put("/partials/nobody-has-it", json={"source": "x"}, headers={"If-Match": "*"}),
    ):
        assert (answer.status_code, answer.json()["code"]) == (412, "changed_meanwhile")
    assert (await templates.get(path)).json()["source"] == "<p>new</p>"


@pytest.mark.parametrize("source", ["{{ name", "{% if %}", "\0"])
async def test_invalid_partial(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], source: str
) -> None:
    """A partial that no template could use is not stored."""
    answer = await templates.put(f"/partials/{fresh_id()}", json={"source": source})
    assert (answer.status_code, answer.json()["code"]) == (422, "template_does_not_compile")
    assert [error["field"] for error in answer.json()["errors"]] == ["$.source"]


@pytest.mark.parametrize("name", ["Not%20A%20Slug", "%00", "a" * 101])
async def test_invalid_name_of_a_partial(templates: httpx.AsyncClient, name: str) -> None:
    """The error describes valid names."""
    answer = await templates.put(f"/partials/{name}", json={"source": "x"})
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_request")
    assert [error["field"] for error in answer.json()["errors"]] == ["$.name"]
