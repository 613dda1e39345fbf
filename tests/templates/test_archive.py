"""Archived templates cannot be used, and can be restored."""

from collections.abc import Callable
from typing import Any

import httpx

Body = Callable[..., dict[str, Any]]


async def is_listed(templates: httpx.AsyncClient, template_id: str, **params: str) -> bool:
    answer = await templates.get("/templates", params={"search": template_id, **params})
    assert answer.status_code == 200, answer.text
    return template_id in {template["id"] for template in answer.json()["templates"]}


async def test_archived_template_is_listed_separately(templates: httpx.AsyncClient, template_id: str) -> None:
    """Only the list of archived templates contains it. Archiving it again changes nothing."""
    for _ in range(2):
        assert (await templates.delete(f"/templates/{template_id}")).status_code == 204
    assert not await is_listed(templates, template_id)
    assert await is_listed(templates, template_id, archived="true")


async def test_archived_template_can_still_be_read(templates: httpx.AsyncClient, template_id: str) -> None:
    """Accepted notifications are still sent with their version. The newest version is shown as archived."""
    path = f"/templates/{template_id}"
    before = (await templates.get(f"{path}/compiled?version=1")).json()
    await templates.delete(path)
    assert (await templates.get(path)).json()["state"] == "archived"
    assert (await templates.get(f"{path}/compiled?version=1")).json() == before
    newest = (await templates.get(f"{path}/compiled")).json()
    assert newest == {**before, "archived": True}


async def test_archived_template_cannot_be_changed(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """Every change is rejected, and the error says how to restore the template."""
    path = f"/templates/{template_id}"
    await templates.delete(path)
    for answer in (
        await templates.put(path, json=email("v2")),
        await templates.put(f"{path}/draft", json=email("v2")),
        await templates.post(f"{path}/rollback", json={"version": 1}),
    ):
        assert (answer.status_code, answer.json()["code"]) == (409, "archived_template")
        assert f"{path}/restore" in answer.json()["detail"]
    taken = await templates.post("/templates", json={"id": template_id, **email()})
    assert (taken.status_code, taken.json()["code"]) == (409, "template_exists")


async def test_restoring_an_archived_template(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """A restored template has its versions and draft, and can be changed; restoring it twice is harmless."""
    path = f"/templates/{template_id}"
    await templates.put(f"{path}/draft", json=email("d1"))
    before = (await templates.get(path)).json()
    await templates.delete(path)
    for _ in range(2):
        restored = await templates.post(f"{path}/restore")
        assert (restored.status_code, restored.json()) == (200, before)
    assert await is_listed(templates, template_id)
    assert (await templates.post(f"{path}/publish")).json()["version"] == 2


async def test_restoring_an_archived_draft(
    templates: httpx.AsyncClient, fresh_id: Callable[[], str], email: Body
) -> None:
    """A template without a published version is restored as a draft."""
    body = {"id": fresh_id(), **email("d1")}
    draft = (await templates.post("/templates", params={"draft": "true"}, json=body)).json()
    await templates.delete(f"/templates/{body['id']}")
    assert (await templates.post(f"/templates/{body['id']}/restore")).json() == draft
