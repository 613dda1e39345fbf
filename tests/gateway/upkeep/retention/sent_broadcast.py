"""A broadcast whose recipients share a message and a trace, and everything that the API says about it."""

from dataclasses import dataclass
from typing import Any
from uuid import UUID, uuid4

import httpx
import msgspec

from gateway.conftest import Gateway, step
from gateway.upkeep.retention.stored import SECRET, Stored
from support.servers import open_schema
from support.world import World, fresh_address
from tidings.contracts.codes import Status, Step, Verdict
from tidings.contracts.messages import Decision, StatusEvent
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates

NAMES = ("Ada", "Bo", "Cy")


@dataclass(frozen=True)
class SentBroadcast:
    """A personal broadcast to `NAMES`. Its notifications are in that order."""

    name: str
    users: list[str]
    ids: list[UUID]

    async def report(self, database_url: str) -> None:
        """Report all notifications as sent. The last one took another provider."""
        events = list(map(_sent, self.ids, NAMES, ("first", "first", "second"), strict=False))
        async with open_schema(database_url, "gateway", pool_size=1) as database:
            subscriptions = Subscriptions(EndpointStore(database))
            await subscriptions.refresh()
            await TrackingStore(
                NotificationStates(database, CallbackRecorder(subscriptions, lambda: None))
            ).track(events)

    async def seen(self, gateway: httpx.AsyncClient) -> dict[str, Any]:
        """The responses about its notifications, by path."""
        paths = [f"/v1/notifications?template_id={self.name}"]
        paths += [f"/v1/notifications/{one}{view}" for one in self.ids for view in ("", "/explain")]
        return {path: (await gateway.get(path)).raise_for_status().json() for path in paths}


async def broadcast(gateway: Gateway, world: World, stored: Stored) -> SentBroadcast:
    """Create the notifications of a new broadcast, without publishing them."""
    name = f"news-{uuid4().hex[:8]}"
    content = {"en": {"email": {"subject": "{{ person.name }}", "text": "{{ fruit }}"}}}
    await world.templates.add("/templates", {"id": name, "category": "marketing", "content": content})
    users = [
        await world.add_user(email=fresh_address(), name=one, attributes={"group": name}) for one in NAMES
    ]
    audience = {"name": name, "filter": {"field": "attributes.group", "is": name}}
    (await world.users.http.put(f"/audiences/{name}", json=audience)).raise_for_status()
    notification = {
        "channel": "email",
        "template_id": name,
        "variables": {"fruit": SECRET},
        "metadata": {"issue": "May"},
    }
    body = {"request_id": name, "audience": name, "notification": notification}
    (await gateway.post("/v1/broadcasts", json=body)).raise_for_status()
    await gateway.run("broadcast_listing", "broadcast_sending")
    rows = await stored.connection.fetch("select user_id, id from notifications where request_id = $1", name)
    return SentBroadcast(name, users, [dict(map(tuple, rows))[user] for user in users])


async def short(stored: Stored, sent: SentBroadcast) -> tuple[int, int]:
    """The numbers of its notifications and of its events that are stored in the short form."""
    counting = """
        select (select count(shared_part) from notifications where id = any($1)),
            (select count(*) from events where notification_id = any($1) and trace = '[]')
    """
    notifications, events = await stored.connection.fetchrow(counting, sent.ids)
    return notifications, events


def _sent(notification_id: UUID, subject: str, provider: str) -> StatusEvent:
    trace = [
        Decision(Step.CONTACT, Verdict.PASSED),
        Decision(Step.SUBJECT, Verdict.PASSED, subject),
        Decision(Step.CLAIM, Verdict.PASSED, provider),
    ]
    return msgspec.structs.replace(step(notification_id, Status.SENT), trace=trace)
