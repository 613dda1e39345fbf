"""Notifications sent after a template was changed use the version that its author saw in the response."""

from collections.abc import Callable
from typing import Any

import httpx
import pytest

from gateway.conftest import NewBody
from support.world import World

Change = Callable[[httpx.AsyncClient, str], Any]


def email(subject: str) -> dict[str, Any]:
    return {"content": {"en": {"email": {"subject": subject, "text": "Text"}}}}


async def publish_draft(templates: httpx.AsyncClient, path: str) -> httpx.Response:
    await templates.put(f"{path}/draft", json=email("draft"))
    return await templates.post(f"{path}/publish")


@pytest.fixture(scope="module")
async def template_id(world: World) -> str:
    return await world.add_template("price-list", email("v1")["content"]["en"])


async def test_template_change_applies_to_the_next_request(
    gateway: httpx.AsyncClient,
    second_gateway: httpx.AsyncClient,
    world: World,
    template_id: str,
    new_body: NewBody,
) -> None:
    """This holds at every gateway, after publishing, rolling back, archiving and restoring."""
    templates, path = world.templates.http, f"/templates/{template_id}"

    async def sent_with(client: httpx.AsyncClient) -> object:
        """The version, or the code of the refusal."""
        response = await client.post("/v1/notifications", json=new_body(template_id=template_id))
        if not response.is_success:
            return response.json()["code"]
        return (await client.get(f"/v1/notifications/{response.json()['id']}")).json()["template_version"]

    changes: list[tuple[Change, object]] = [
        (lambda http, path: http.put(path, json=email("v2")), 2),
        (lambda http, path: http.post(f"{path}/rollback", json={"version": 1}), 3),
        (lambda http, path: http.delete(path), "archived_template"),
        (lambda http, path: http.post(f"{path}/restore"), 3),
        (publish_draft, 4),
    ]
    assert [await sent_with(gateway), await sent_with(second_gateway)] == [1, 1]
    for change, expected in changes:
        response = await change(templates, path)
        assert response.is_success, response.text
        assert [await sent_with(gateway), await sent_with(second_gateway)] == [expected, expected]
