"""Requests that use every optional field, and whom or what each of them reaches."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from uuid import uuid4

import asyncpg
import jwt

from gateway.conftest import Gateway
from gateway.sending.accept.crowds import FOLLOWERS, add_crowd
from support.world import WELCOME, World, fresh_address
from tidings.contracts.batches import NewBatch
from tidings.contracts.broadcasts import NewBroadcast
from tidings.contracts.cancels import NewCancels
from tidings.contracts.inboxes import NewInboxToken
from tidings.contracts.keys import NewAccessToken
from tidings.contracts.notifications import NewNotification
from tidings.contracts.schedules import NewSchedule
from tidings.kit.ids import new_id, now

Body = dict[str, Any]
FRESH = "a-new-key-each-time"
TEMPLATE = {"template_id": "welcome", "variables": {"name": "Ada", "link": "https://example.com"}}
CONTENT = {
    "email": {"subject": "Hello", "text": "Hello"},
    "sms": {"text": "Hello"},
    **{channel: {"title": "Hello"} for channel in ("push", "inbox", "chat")},
    "fill_unsubscribe_url": True,
}
EMAIL_OPTIONS = {
    "reply_to": "desk@example.com",
    "headers": {"X-Order": "17"},
    "sender": "default",
    "from_name": "Shop",
    "from_name_for": "shop@example.com",
}
COPIES = {
    "cc": ["copy@example.com"],
    "bcc": ["blind@example.com"],
    "shown_to": [{"address": "shown@example.com"}],
    "shown_cc": [{"address": "seen@example.com"}],
}
COMMON = {"channel": "email", "locale": "en", "priority": "bulk", "metadata": {"order": "17"}}


@dataclass(frozen=True)
class Operation:
    """`reach` returns the people or the permissions that a body reaches; None if it is refused."""

    contract: type
    examples: list[Body]
    reach: Callable[[Body], Awaitable[set | None]]


@dataclass(frozen=True)
class Shop:
    """Users who differ in all that can keep a notification from them. The named ones follow the `topic`."""

    gateway: Gateway
    admin: asyncpg.Connection
    topic: str
    ada: Body
    ada_id: str
    actor: str
    muted: str
    notified: str
    """This user has had a notification with each `dedupe_key`."""
    name: str
    """The id of an audience with all users, of a category, and of a template for offers."""
    attached: Body
    """The email options with a file."""

    async def post(self, path: str, body: Body, key: str | None = None) -> Body | None:
        """The response to a body with new keys; None if it is refused."""
        fresh = json.loads(json.dumps(body).replace(FRESH, key or uuid4().hex))
        response = await self.gateway.post(path, json=fresh)
        return None if response.status_code == 422 else response.raise_for_status().json()

    async def reach_by_sending(self, path: str, body: Body) -> set | None:
        """The users who get a notification, and the addresses that get a copy."""
        key = uuid4().hex
        earlier = {"request_id": f"before-{key}", "user_id": self.notified, "dedupe_key": key}
        assert await self.post("/v1/notifications", TEMPLATE | earlier)
        response = await self.post(path, body, key)
        if response is None or response.get("refused"):
            return None
        query = "select message from notifications where request_id = $1 and status <> 'suppressed'"
        messages = [json.loads(row["message"]) for row in await self.admin.fetch(query, key)]
        copies = [(one.get("email") or {}).get(name, []) for one in messages for name in ("cc", "bcc")]
        # No worker runs here, which would suppress these.
        unmuted = [one for one in messages if not (one["user_id"] == self.muted and one.get("topic"))]
        return {one["user_id"] for one in unmuted}.union(*copies)

    async def reach_by_schedule(self, body: Body) -> set | None:
        """The recipient of a schedule."""
        if schedule := await self.post("/v1/schedules", body):
            await self.gateway.delete(f"/v1/schedules/{schedule['id']}")
        return schedule and {schedule["notification"]["user_id"]}

    async def reach_by_counting(self, path: str, field: str, body: Body) -> set | None:
        """As many numbers as a dry run counts."""
        response = await self.post(f"{path}/dry-run", body)
        return response and set(range(response[field]))

    async def reach_by_token(self, path: str, body: Body) -> set | None:
        """Each scope of a token, with the owner of the data that it opens."""
        if (token := await self.post(path, body)) is None:
            return None
        claims = jwt.decode(token["access_token"], options={"verify_signature": False})
        return {(scope, claims["sub"]) for scope in token["scope"].split()}


async def open_shop(gateway: Gateway, admin: asyncpg.Connection, world: World, attached: Body) -> Shop:
    """Store the users, an audience with all of them, and two notifications that wait."""

    async def call(method: str, path: str, body: Body) -> Body:
        return (await gateway.request(method, f"/v1/{path}", json=body)).raise_for_status().json()

    crowd = await add_crowd(world, 4)
    ada_id, actor, muted, notified = crowd.ids
    await crowd.mute(2)
    name = crowd.names[0]
    phone = f"+4479{uuid4().int % 10**8:08}"
    ada = {"external_id": name, "email": f"{name}@example.com", "phone": phone, "confirmed": True}
    await call("POST", "users/identify", ada | {"time_zone": "UTC"})
    twin = await world.add_user(external_id=uuid4().hex, email=f"{crowd.names[1]}@example.com")
    await world.templates.add("/templates", {"id": name, "category": "marketing", "content": {"en": WELCOME}})
    later = TEMPLATE | {"send_at": _in(days=2)}
    await call("POST", "notifications", later | {"request_id": "waiting", "user_id": ada_id})
    guest = await call("POST", "notifications", later | {"request_id": "receipt", "to": fresh_address()})
    guest_id = (await gateway.get(f"/v1/notifications/{guest['id']}")).json()["user_id"]
    for user_id in (*crowd.ids, twin, guest_id):
        await call("PATCH", f"users/{user_id}", {"attributes": {"shop": name}})
    await call("PUT", f"audiences/{name}", {"name": name, "filter": {"field": "attributes.shop", "is": name}})
    await call("PUT", f"categories/{name}", {"name": "News"})
    await call("PATCH", f"users/{notified}/preferences", {"categories": {name: {"email": False}}})
    return Shop(gateway, admin, crowd.topic, ada, ada_id, actor, muted, notified, name, attached)


def operations_of(shop: Shop) -> dict[str, Operation]:
    """The operations that send, grant or cancel."""
    sends = [one | _keys_for(one) for one in _timed(shop)]
    inbox_tokens = _inbox_tokens(shop)
    return {
        "send": Operation(
            NewNotification, sends, lambda body: shop.reach_by_sending("/v1/notifications", body)
        ),
        "batch": Operation(
            NewBatch, _batches(shop), lambda body: shop.reach_by_sending("/v1/notifications/batch", body)
        ),
        "schedule": Operation(NewSchedule, _schedules(shop), shop.reach_by_schedule),
        "broadcast": Operation(
            NewBroadcast,
            _broadcasts(shop),
            lambda body: shop.reach_by_counting("/v1/broadcasts", "recipients", body),
        ),
        "token": Operation(
            NewAccessToken,
            [{"scopes": ["users:read"], "seconds": 60}, *inbox_tokens],
            lambda body: shop.reach_by_token("/v1/tokens", body),
        ),
        "inbox token": Operation(
            NewInboxToken, inbox_tokens, lambda body: shop.reach_by_token("/v1/tokens/inbox", body)
        ),
        "cancel": Operation(
            NewCancels,
            _cancels(shop),
            lambda body: shop.reach_by_counting("/v1/notifications/cancel", "left", body),
        ),
    }


def _in(**ahead: float) -> str:
    return (now() + timedelta(**ahead)).isoformat(timespec="seconds")


def _local(**ahead: float) -> str:
    return _in(**ahead).removesuffix("+00:00")


def _addressed(shop: Shop) -> list[Body]:
    """Notifications for one user, beside a topic that has further followers."""
    details = {
        "name": "Ada",
        "locale": "en",
        "time_zone": "UTC",
        "attributes": {"plan": "free"},
        "device": {"provider": "fcm", "token": f"device-of-{shop.ada_id}"},
        "destinations": [{"provider": "slack", "address": f"https://example.com/{shop.ada_id}"}],
        "merge": False,
    }
    own_text = {"content": CONTENT, "category": "general", "confidential": True}
    fallback = {"channel": "push", "after_seconds": 60, "unless": "sent"}
    return [
        TEMPLATE | {"to": shop.ada | details, "topic": shop.topic, "channel": "email", "also": ["push"]},
        COMMON
        | own_text
        | {
            "user_id": shop.ada_id,
            "topic": shop.topic,
            "fallback": fallback,
            "email": EMAIL_OPTIONS | shop.attached | COPIES,
        },
    ]


def _timed(shop: Shop) -> list[Body]:
    one, other = _addressed(shop)
    event = TEMPLATE | {"topic": shop.topic, "actor": shop.actor}
    return [
        one | {"send_at_local": _local(days=1), "replace_key": FRESH, "written_at": _in(minutes=-1)},
        other | {"send_at": _in(days=1), "expires_at": _in(days=2)},
        event | {"to": FOLLOWERS},
        event | {"to": [shop.ada_id, shop.actor, shop.muted, shop.notified], "dedupe_seconds": 60},
    ]


def _keys_for(body: Body) -> Body:
    return {"request_id": FRESH} | ({} if "replace_key" in body else {"dedupe_key": FRESH})


def _batches(shop: Shop) -> list[Body]:
    item = {"request_id": FRESH}
    for_followers = TEMPLATE | {"topic": shop.topic, "to": FOLLOWERS}
    return [
        *({"defaults": one, "notifications": [_keys_for(one)]} for one in _timed(shop)),
        {"defaults": for_followers, "notifications": [item | {"to": shop.ada_id}], "all_or_nothing": True},
        {"defaults": TEMPLATE, "notifications": [item | {"to": shop.ada_id, "topic": shop.topic}]},
        {"defaults": for_followers, "notifications": [item | {"user_id": shop.ada_id}]},
    ]


def _schedules(shop: Shop) -> list[Body]:
    times = {"name": "Hours", "rrule": "FREQ=DAILY", "start_at_local": _local(days=1), "time_zone": "UTC"}
    return [times | {"notification": one} for one in _addressed(shop)]


def _broadcasts(shop: Shop) -> list[Body]:
    email = EMAIL_OPTIONS | shop.attached
    own_text = {"content": CONTENT, "category": shop.name, "topic": shop.topic, "email": email}
    options = {
        "name": "News",
        "send_at": _in(days=1),
        "per_second": 10,
        "warm_up": {"limit": 10, "per": "hour", "growth": 2, "max_limit": 100},
        "once_per": "address",
        "stop_if_refused_over": 0.01,
        "confirm_required": False,
        "skip_one_off": True,
    }
    local = {"send_at_local": _local(hours=-1), "late": "skip", "time_zone": "UTC"}
    offer = COMMON | TEMPLATE | {"template_id": shop.name}
    common = {"request_id": FRESH, "audience": shop.name}
    return [common | options | {"notification": COMMON | own_text}, common | local | {"notification": offer}]


def _inbox_tokens(shop: Shop) -> list[Body]:
    names = {name: shop.ada[name] for name in ("external_id", "email", "phone")} | {"user_id": shop.ada_id}
    return [
        {"recipient": {name: value}, "seconds": 60, "preferences": name == "user_id"}
        for name, value in names.items()
    ]


def _cancels(shop: Shop) -> list[Body]:
    unknown = str(new_id())
    conditions = {
        **dict.fromkeys(["replay_of", "schedule_id", "group_id", "broadcast_id", "digest_id"], unknown),
        **dict.fromkeys(["request_id", "template_id", "topic", "replace_key"], "other"),
        **dict.fromkeys(["bounced", "digested", "sandbox"], True),
        "user_id": shop.ada_id,
        "status": ["retrying"],
        "reason": "quiet_hours",
        "since": _in(days=1),
        "until": _in(days=-1),
    }
    return [
        {"group_id": unknown, "reason": "Called off"},
        {"schedule_id": unknown},
        {"request_ids": ["waiting"], "withdraw": True},
        {"filter": {"channel": "push", "template_id": "welcome"}},
        {"filter": {"channel": "email"}, "before": "00000000-0000-7000-8000-000000000000"},
        *({"filter": {"channel": "email", name: value}} for name, value in conditions.items()),
    ]
