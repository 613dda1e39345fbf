"""Data that releases store since the third format, and how the current release must show and use it."""

from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from support.polling import eventually
from tidings.kit.ids import now

NEWS = {"channel": "email", "category": "general", "content": {"email": {"subject": "News", "text": "News"}}}


@dataclass
class Stored:
    """The responses of the earlier release by path, and the ids of what it has stored."""

    responses: dict
    sent: str
    broadcast: str


async def call(http, method, path, body=None):
    answer = await http.request(method, f"/v1/{path}", json=body)
    assert answer.is_success, answer.text
    return answer.json()


async def has(http, path, field, value):
    return (await call(http, "GET", path))[field] == value


async def stock(http, other_user):
    """Store one of each kind with the earlier release."""
    later = now() + timedelta(days=2)
    user = await call(http, "PUT", "users/external/lin", {"email": "lin@example.com"})
    await call(http, "PUT", "audiences/lin", {"name": "Lin", "filter": {"field": "external_id", "is": "lin"}})
    request = NEWS | {"request_id": "third-1", "to": "lin@example.com", "dedupe_key": "once"}
    sent = await call(http, "POST", "notifications", request)
    await eventually(partial(has, http, f"notifications/{sent['id']}", "status", "sent"))
    request = NEWS | {"request_id": "third-2", "user_id": other_user, "send_at": later.isoformat()}
    waiting = await call(http, "POST", "notifications", request)
    rule = {"rrule": "FREQ=WEEKLY", "start_at_local": f"{later:%Y-%m-%dT%H:%M:00}"}
    schedule = await call(http, "POST", "schedules", rule | {"notification": NEWS | {"user_id": user["id"]}})
    request = {"request_id": "third-3", "audience": "lin", "notification": NEWS, "send_at": later.isoformat()}
    broadcast = await call(http, "POST", "broadcasts", request)
    paths = [
        *(f"notifications/{one['id']}" for one in (sent, waiting)),
        *(f"users/{user['id']}", f"schedules/{schedule['id']}", f"broadcasts/{broadcast['id']}"),
        *("audiences/lin", "dead-letters", "categories"),
    ]
    return Stored({path: await call(http, "GET", path) for path in paths}, sent["id"], broadcast["id"])


async def assert_whole(http, responses):
    """For each path, the current release returns every field that the earlier one did, but `paired_with`."""
    for path, response in responses.items():
        earlier = {name: value for name, value in response.items() if name != "paired_with"}
        assert within(await call(http, "GET", path), earlier) == earlier, path


async def use(http, stored, *, has_recipient):
    """Work with the stored data. Returns the ids of the notifications that have arrived.

    `has_recipient`: the earlier release has recorded the address to which it sent a notification.
    """
    path = f"notifications/{stored.sent}"
    assert ((await call(http, "GET", path))["recipient"] is not None) == has_recipient
    assert ("lin@example.com" in str(await call(http, "GET", f"{path}/content"))) == has_recipient
    for request_id in ("third-1", "third-4"):
        request = NEWS | {"request_id": request_id, "to": "lin@example.com", "dedupe_key": "once"}
        assert (await call(http, "POST", "notifications", request))["id"] == stored.sent
    repeated = await call(http, "POST", f"{path}/repeat", {})
    await eventually(partial(has, http, f"notifications/{repeated['id']}", "status", "sent"))
    assert (await call(http, "POST", f"broadcasts/{stored.broadcast}/pause"))["status"] == "paused"
    return [stored.sent, repeated["id"]]


def within(value, shape):
    """A value without the fields that `shape` does not have."""
    if isinstance(value, dict) and isinstance(shape, dict):
        return {name: within(one, shape[name]) for name, one in value.items() if name in shape}
    if isinstance(value, list) and isinstance(shape, list) and len(value) == len(shape):
        return list(map(within, value, shape, strict=False))
    return value
