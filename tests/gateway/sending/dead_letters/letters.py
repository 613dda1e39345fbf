"""Dead letters as workers create them, and the API that shows them."""

from dataclasses import dataclass
from typing import Any

import httpx
import msgspec

from gateway.conftest import Gateway, NewBody
from support.polling import eventually
from support.servers import PATIENCE
from support.world import World
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.queues import FAILED_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import now

DEAD_LETTERS = "/v1/dead-letters"


@dataclass(frozen=True)
class Letters:
    """Dead letters of one user. `changed`: fields of the failed message."""

    gateway: Gateway
    world: World
    new_body: NewBody
    user_id: str

    async def die(
        self,
        count: int = 1,
        reason: Reason = Reason.RENDER_FAILED,
        detail: str = "no value",
        **changed: Any,
    ) -> list[dict[str, Any]]:
        """Send emails and turn each into a dead letter; returns them, oldest first."""
        before = len(await self.all())
        dying = [self._letter(one, reason, detail, changed) for one in await self._accepted(count)]
        async with open_broker(self.world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
            await broker.publish(FAILED_QUEUE, dying)
        found: list[dict[str, Any]] = []

        async def recorded() -> bool:
            found[:] = await self.all()
            return len(found) == before + count

        await eventually(recorded)
        return list(reversed(found[:count]))

    async def all(self, **asked: str) -> list[dict[str, Any]]:
        """The user's matching dead letters, newest first."""
        response = await self.ask(**asked)
        return list(response.json()["dead_letters"])

    async def ask(self, path: str = "", **asked: str) -> httpx.Response:
        """GET with the user as a filter."""
        response = await self.gateway.get(
            f"{DEAD_LETTERS}{path}", params={"limit": "200", "user_id": self.user_id, **asked}
        )
        assert response.status_code == httpx.codes.OK, response.text
        return response

    async def read(self, letter: dict[str, Any]) -> dict[str, Any]:
        """A whole dead letter."""
        return dict((await self.gateway.get(f"{DEAD_LETTERS}/{letter['id']}")).json())

    async def edit(self, letter: dict[str, Any], **changes: Any) -> httpx.Response:
        """PATCH."""
        return await self.gateway.patch(f"{DEAD_LETTERS}/{letter['id']}", json=changes)

    async def replay(self, letter: dict[str, Any], *, again: bool = False) -> httpx.Response:
        """Replay a dead letter."""
        return await self.gateway.post(f"{DEAD_LETTERS}/{letter['id']}/replay", json={"again": again})

    async def start(self, *, gateway: httpx.AsyncClient | None = None, **asked: Any) -> dict[str, Any]:
        """Start or plan a job for the user's dead letters; returns the response."""
        body = {"filter": {"user_id": self.user_id} | asked.pop("filter", {}), **asked}
        response = await (gateway or self.gateway).post(f"{DEAD_LETTERS}/replays", json=body)
        assert response.status_code == (200 if asked.get("dry_run") else 202), response.text
        return dict(response.json())

    async def job(self, job: dict[str, Any]) -> dict[str, Any]:
        """The progress of a job."""
        return dict((await self.gateway.get(f"{DEAD_LETTERS}/replays/{job['id']}")).json())

    async def cancel(self, job: dict[str, Any]) -> dict[str, Any]:
        """Cancel a job; returns its progress."""
        return dict((await self.gateway.delete(f"{DEAD_LETTERS}/replays/{job['id']}")).json())

    async def finished(self, job: dict[str, Any]) -> dict[str, Any]:
        """A job after it has finished."""
        found: dict[str, Any] = {}

        async def over() -> bool:
            found.update(await self.job(job))
            return bool(found["state"] != "running")

        await eventually(over)
        return found

    async def notifications(self) -> list[dict[str, Any]]:
        """The notifications that the user's dead letters were replayed as."""
        ids = [key for letter in await self.all() for key in letter["replayed_as"]]
        return [dict((await self.gateway.get(f"/v1/notifications/{key}")).json()) for key in ids]

    async def _accepted(self, count: int) -> list[dict[str, Any]]:
        bodies = [self.new_body(user_id=self.user_id) for _ in range(count)]
        response = await self.gateway.post("/v1/notifications/batch", json={"notifications": bodies})
        assert response.json().get("accepted") == count, response.text
        return [body | item for body, item in zip(bodies, response.json()["items"], strict=True)]

    def _letter(
        self, accepted: dict[str, Any], reason: Reason, detail: str, changed: dict[str, Any]
    ) -> Message:
        message = DeliveryMessage(
            notification_id=accepted["id"],
            request_id=accepted["request_id"],
            channel=Channel.EMAIL,
            user_id=self.user_id,
            template_id="welcome",
            template_version=1,
            variables={"name": "Ada"},
            accepted_at=now(),
        )
        body = msgspec.json.encode(msgspec.structs.replace(message, **changed))
        headers = {"x-reason": reason, "x-detail": detail, "x-queue": "email.queue"}
        return Message(accepted["id"], body, headers)
