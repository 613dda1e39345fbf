"""People who follow a topic, and events for them."""

from dataclasses import dataclass
from typing import Any
from uuid import uuid4

import httpx

from support.world import WELCOME, World

PATH = "/v1/notifications"
FOLLOWERS = {"followers": True}


@dataclass(frozen=True)
class Crowd:
    """New users who follow a new topic. `names` are their external ids."""

    world: World
    topic: str
    ids: list[str]
    names: list[str]

    def event(self, **changed: object) -> dict[str, Any]:
        """A request for an email to the followers, with the given changes; None removes a field."""
        body = {
            "request_id": str(uuid4()),
            "channel": "email",
            "template_id": "welcome",
            "variables": {"name": "Ada", "link": "https://example.com"},
            "topic": self.topic,
            "to": None if changed.get("user_id") else FOLLOWERS,
            **changed,
        }
        return {name: value for name, value in body.items() if value is not None}

    def to(self, *numbers: int) -> list[dict[str, str]]:
        """A list of some of the users."""
        return [{"external_id": self.names[number]} for number in numbers]

    async def mute(self, number: int, **narrowed: str) -> None:
        """Mute the topic for one of the users."""
        changes = {"add": [{"topic": self.topic, **narrowed}]}
        (
            await self.world.users.http.post(f"/users/{self.ids[number]}/mutes", json=changes)
        ).raise_for_status()


async def add_crowd(world: World, count: int) -> Crowd:
    """Create users who follow a topic."""
    topic, names = f"issue:{uuid4()}", [f"user-{uuid4()}" for _ in range(count)]
    ids = [
        await world.add_user(external_id=name, email=f"{name}@example.com", confirmed=True) for name in names
    ]
    if ids:
        (await world.users.http.post(f"/topics/{topic}/followers", json={"add": ids})).raise_for_status()
    return Crowd(world, topic, ids, names)


async def add_choosing_template(world: World, **choice: object) -> str:
    """Create a template for email and push with `channels`, and perhaps a `fallback`."""
    return await world.templates.add(
        "/templates", {"id": f"t-{uuid4()}", "category": "general", "content": {"en": WELCOME}, **choice}
    )


async def accepted(gateway: httpx.AsyncClient, body: dict[str, Any]) -> dict[str, Any]:
    """The response to a request that is accepted."""
    response = await gateway.post(PATH, json=body)
    assert response.status_code == 202, response.text
    return dict(response.json())


async def sent_for(gateway: httpx.AsyncClient, body: dict[str, Any]) -> list[dict[str, Any]]:
    """The notifications of a request, in the order of their ids."""
    page = await gateway.get(PATH, params={"request_id": body["request_id"], "limit": 100})
    return list(reversed(page.json()["notifications"]))


def reasons(response: dict[str, Any]) -> dict[str | None, str]:
    """Why each person was left out."""
    return {one.get("user_id"): one["reason"] for one in response.get("left_out", [])}
