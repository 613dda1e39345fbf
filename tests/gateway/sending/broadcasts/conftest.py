"""Audiences, and a gateway that shares Redis with the workers and sends broadcasts to them."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from itertools import count
from typing import Any
from uuid import UUID

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import Gateway, OpenGateway, step
from support.polling import eventually
from support.servers import PATIENCE
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import RecordedRecipient, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.delivery.ledger.store import open_ledger
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Message
from tidings.kit.redis.cache import open_redis

_numbers = count()
NEWS = {"email": {"subject": "News", "text": "There are news"}}


@dataclass(frozen=True)
class Audience:
    """A group of users that only one test uses."""

    world: World
    id: str

    async def fill(self, *people: dict[str, Any]) -> list[dict[str, Any]]:
        """Import users into the audience; returns the imported lines."""
        lines = [
            {"external_id": f"{self.id}-{next(_numbers)}", "attributes": {"group": self.id}, **person}
            for person in people
        ]
        body = b"\n".join(map(msgspec.json.encode, lines))
        headers = {"Content-Type": "application/x-ndjson"}
        response = await self.world.users.http.post("/users/import", content=body, headers=headers)
        assert f'"created":{len(people)},' in response.text, response.text
        return lines

    async def join(self, *people: dict[str, Any]) -> list[str]:
        """Import users into the audience; returns their ids in the same order."""
        ids = []
        for line in await self.fill(*people):
            query = {"external_id": line["external_id"]}
            (found,) = (await self.world.users.http.get("/users", params=query)).json()["users"]
            ids.append(str(found["id"]))
        return ids


async def add_newsletter(world: World, template_id: str, content: dict[str, Any]) -> str:
    """Create a template for broadcasts in English; returns its id."""
    template = {"id": template_id, "category": "marketing", "content": {"en": content}}
    return await world.templates.add("/templates", template)


def people(number: int, **fields: object) -> list[dict[str, Any]]:
    """Users with addresses of their own."""
    return [{"email": fresh_address(), **fields} for _ in range(number)]


@pytest.fixture
async def audience(world: World) -> Audience:
    """An empty audience."""
    name = f"group-{next(_numbers)}"
    condition = {"field": "attributes.group", "is": name}
    response = await world.users.http.put(f"/audiences/{name}", json={"name": name, "filter": condition})
    assert response.is_success, response.text
    return Audience(world, name)


@dataclass(frozen=True)
class Caster:
    """Sends broadcasts, and reports events as workers do."""

    http: Gateway
    broker: Broker

    async def post(self, group: Audience, /, **changed: object) -> httpx.Response:
        """Send a request for a broadcast to an audience."""
        notification = {"channel": "email", "content": NEWS, **changed.pop("notification", {})}
        body = {
            "request_id": f"broadcast-{next(_numbers)}",
            "audience": group.id,
            "notification": {name: value for name, value in notification.items() if value is not None},
            **changed,
        }
        return await self.http.post("/v1/broadcasts", json=body)

    async def send(self, audience: Audience, **changed: object) -> str:
        """Send a broadcast that must be accepted; returns its id."""
        response = await self.post(audience, **changed)
        assert response.status_code == httpx.codes.ACCEPTED, response.text
        return str(response.json()["id"])

    async def read(self, broadcast_id: str) -> dict[str, Any]:
        """A broadcast with its progress."""
        return dict((await self.http.get(f"/v1/broadcasts/{broadcast_id}")).json())

    async def change(self, broadcast_id: str, change: str) -> dict[str, Any]:
        """Pause or resume a broadcast."""
        response = await self.http.post(f"/v1/broadcasts/{broadcast_id}/{change}")
        assert response.is_success, response.text
        return dict(response.json())

    async def edit(self, broadcast_id: str, **patch: object) -> httpx.Response:
        """Send a request to change a broadcast."""
        return await self.http.patch(f"/v1/broadcasts/{broadcast_id}", json=patch)

    async def erase(self, world: World, *user_ids: str) -> None:
        """Erase users, and let the gateway receive their erasures."""
        for user_id in user_ids:
            assert (await world.users.http.delete(f"/users/{user_id}")).is_success
        await self.http.run("receive_erasures")

    async def wait_for(
        self, broadcast_id: str, status: str | None = None, **progress: object
    ) -> dict[str, Any]:
        """Wait until a broadcast has a status and this progress; returns it."""
        found: dict[str, Any] = {}

        async def is_there() -> bool:
            found.update(await self.read(broadcast_id))
            fits = all(found["progress"][name] == value for name, value in progress.items())
            return fits and status in (None, found["status"])

        try:
            await eventually(is_there)
        except AssertionError as error:
            raise AssertionError(f"{error}: {found}") from error
        return found

    async def notifications(self, broadcast_id: str, **wanted: object) -> list[dict[str, Any]]:
        """The notifications of a broadcast, newest first."""
        query = {"broadcast_id": broadcast_id, "limit": 200, **wanted}
        return list((await self.http.get("/v1/notifications", params=query)).json()["notifications"])

    async def created(self, broadcast_id: str, number: int) -> list[dict[str, Any]]:
        """Wait until a broadcast has created this number of notifications, and return them."""
        found: list[dict[str, Any]] = []

        async def are_there() -> bool:
            found[:] = await self.notifications(broadcast_id)
            return len(found) == number

        await eventually(are_there)
        return found

    async def send_all(self, broadcast_id: str) -> None:
        """Report the notifications of a broadcast as sent, until it has finished."""
        reported: set[str] = set()

        async def is_finished() -> bool:
            waiting = await self.notifications(broadcast_id, status=["accepted", "queued"])
            if new := [one for one in waiting if one["id"] not in reported]:
                reported.update(one["id"] for one in new)
                await self.report(new)
            return not waiting and (await self.read(broadcast_id))["status"] == "finished"

        await eventually(is_finished)

    async def recipients(self, broadcast_id: str, **wanted: object) -> list[dict[str, Any]]:
        """The recipients of a broadcast."""
        response = await self.http.get(f"/v1/broadcasts/{broadcast_id}/recipients", params=wanted)
        assert response.is_success, response.text
        return list(response.json()["recipients"])

    async def report(
        self,
        notifications: Sequence[dict[str, Any]],
        status: Status = Status.SENT,
        reason: Reason | None = None,
        address: str | None = None,
    ) -> None:
        """Report the same outcome for all notifications, and the address that was used."""
        events = [step(UUID(one["id"]), status, reason=reason) for one in notifications]
        if address is not None:
            used = RecordedRecipient(address=address)
            events = [msgspec.structs.replace(one, recipient=used) for one in events]
        body = msgspec.json.encode(StatusReport(events=events))
        await self.broker.publish(STATUS_QUEUE, [Message(str(UUID(int=next(_numbers))), body)])


@pytest.fixture(scope="module")
async def caster(open_gateway: OpenGateway, world: World) -> AsyncIterator[Caster]:
    """A caller of a gateway, and the broker that it shares with the workers."""
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis),  # marks the ledger as used by a worker
        open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        open_gateway(background=True, cache_url=world.cache_url) as http,
    ):
        yield Caster(http, broker)


@pytest.fixture(scope="module", autouse=True)
async def nothing_goes_on(caster: Caster, admin: asyncpg.Connection) -> AsyncIterator[None]:
    """Delete the broadcasts of these tests, so that they do not disturb later ones."""
    del caster  # its gateway makes the tables
    yield
    await admin.execute("delete from broadcasts")


@pytest.fixture(autouse=True)
async def _end_the_work(admin: asyncpg.Connection) -> AsyncIterator[None]:
    """Lets the gateways stop checking the unfinished broadcasts of a test, which they do twice a second."""
    yield
    await admin.execute(
        """
        update broadcasts set due_at = null
        where id in (select id from broadcasts where due_at is not null for no key update skip locked)
        """
    )
