"""Upgrades from the stored data of each release, and the replacement of all processes under load."""

import asyncio
from collections import Counter
from datetime import timedelta
from functools import partial

import httpx
import pytest

from support.polling import eventually
from support.servers import provision
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from tidings.kit.ids import now
from upgrades.conftest import (
    FIFTH_FORMAT,
    FOURTH_FORMAT,
    PREVIOUS,
    RABBITMQ,
    RELEASE,
    RELEASE_1_3,
    SECOND_FORMAT,
    SEVENTH_FORMAT,
    SIXTH_FORMAT,
    THIRD_FORMAT,
    as_parameters,
    first_database,
)
from upgrades.installation import API_KEY, open_installation
from upgrades.seventh_format import stock_complaint, stock_newsletter, use_complaint, use_newsletter
from upgrades.third_format import assert_whole, call, has, stock, use

RELEASES = (
    RELEASE,
    SECOND_FORMAT,
    THIRD_FORMAT,
    FOURTH_FORMAT,
    FIFTH_FORMAT,
    SIXTH_FORMAT,
    SEVENTH_FORMAT,
    RELEASE_1_3,
    PREVIOUS,
)
PER_SECOND = 10
AGAIN_SECONDS = 0.2
ORDERS = {
    "gateway first": ("users", "gateway", "templates", "email", "push"),
    "workers first": ("push", "email", "templates", "gateway", "users"),
}
CONTENT = {
    "email": {"subject": "Hello", "text": "Hello {{ name }}"},
    "push": {"title": "Hello", "body": "{{ name }}"},
}


@pytest.fixture
async def database(postgres_admin_url):
    """A database of the first release, for this test alone."""
    return await first_database(postgres_admin_url)


@pytest.fixture
async def installation(database, rabbit_url, valkey, simulator):
    """Five services that are not running yet."""
    broker_url = rabbit_url or await provision(database, "broker")
    async with open_installation(database, broker_url, valkey, simulator) as installation:
        yield installation


async def add(http, path, body):
    answer = await http.post(path, json=body)
    assert answer.is_success, answer.text
    return answer.json()


async def add_grace(http, template_id):
    """Add a user with a device, and a template; returns the user's id."""
    user_id = (await add(http, "/v1/users", {"email": "grace@example.com"}))["id"]
    await add(http, f"/v1/users/{user_id}/tokens", {"provider": "fcm", "token": "phone" * 30})
    await add(http, "/v1/templates", {"id": template_id, "category": "general", "content": {"en": CONTENT}})
    return user_id


@pytest.fixture
async def http(installation):
    """A client of the gateways, with an API key of the first release."""
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as client:
        yield client


async def send(http, body):
    """Send a request, and repeat it after a 503 or without a response."""
    while True:
        try:
            answer = await http.post("/v1/notifications", json=body)
        except httpx.TransportError:
            answer = None
        if answer is not None and answer.status_code != httpx.codes.SERVICE_UNAVAILABLE:
            assert answer.status_code == httpx.codes.ACCEPTED, answer.text
            return answer.json()["id"]
        await asyncio.sleep(AGAIN_SECONDS)  # the delay of callers between two attempts


async def keep_sending(http, user_id, template_id, ids, enough):
    """Send that many notifications per second, by email and push in turn, until stopped."""
    async with asyncio.TaskGroup() as group:
        while not enough.is_set():
            for channel in ("email", "push") * (PER_SECOND // 2):
                body = {"channel": channel, "user_id": user_id, "template_id": template_id}
                named = {
                    **body,
                    "request_id": f"{template_id}-{channel}-{len(ids)}",
                    "variables": {"name": "Ada"},
                }
                ids.append(group.create_task(send(http, named)))
            await asyncio.sleep(1)  # the intended rate


async def is_settled(http, notification_id):
    return (await http.get(f"/v1/notifications/{notification_id}")).json()["settled"]


def ends_of(notification):
    """How often the notification as a whole became `sent`, not on a single device."""
    return sum(step["status"] == "sent" and not step["target"] for step in notification["timeline"])


async def arrived(simulator):
    """The number of arrivals of each notification."""
    emails = [message["message_id"].strip("<>").split("@")[0] async for message in all_of(simulator, "inbox")]
    pushes = [push["message"]["data"]["notification_id"] async for push in all_of(simulator, "push")]
    return Counter(emails + pushes)


async def all_of(simulator, path):
    cursor = None
    while True:
        query = {"limit": 1000} | ({"cursor": cursor} if cursor else {})
        page = (await simulator.http.get(f"/api/{path}", params=query)).json()
        for one in page["messages" if path == "inbox" else "pushes"]:
            yield one
        cursor = page["next_cursor"]
        if cursor is None:
            return


async def assert_sent_once(http, simulator, ids, others):
    """Each notification is `sent`, and has arrived once, as have the `others`."""
    found = []
    for notification_id in ids:
        await eventually(partial(is_settled, http, notification_id))
        found.append((await http.get(f"/v1/notifications/{notification_id}")).json())
    assert Counter(one["status"] for one in found) == {"sent": len(ids)}
    assert {ends_of(one) for one in found} == {1}
    assert await arrived(simulator) == dict.fromkeys([*ids, *others], 1)


@pytest.mark.parametrize("broker", [RABBITMQ])
@pytest.mark.parametrize("order", ORDERS.values(), ids=ORDERS)
async def test_rolling_deploy(installation, simulator, http, order):
    """All processes are replaced under load, and each notification arrives once."""
    await installation.start(SERVICE_PROCESSES.start)
    user_id = await add_grace(http, "upgrade")
    enough, sent = asyncio.Event(), []
    sending = asyncio.create_task(keep_sending(http, user_id, "upgrade", sent, enough))
    await installation.replace_all(SERVICE_PROCESSES.start, order)
    enough.set()
    await sending
    assert sent
    await assert_sent_once(http, simulator, [task.result() for task in sent], [])


# The data of 1.4 includes that of 1.2 and 1.3, so these need not run for each change.
@pytest.mark.parametrize("broker", ["postgres", RABBITMQ])
@pytest.mark.parametrize("release", as_parameters(*RELEASES, long={SEVENTH_FORMAT, RELEASE_1_3}))
async def test_upgrade_after_a_stop(installation, simulator, process_of_then, http, *, release):
    """A release's data opens whole, and its queued messages arrive once. An outdated process is noticed."""
    await installation.start(process_of_then)
    user_id = await add_grace(http, "upgrade")
    of_newsletter = await stock_newsletter(http) if release in {SEVENTH_FORMAT, RELEASE_1_3, PREVIOUS} else []
    to_complainant = (
        await stock_complaint(http, installation.users) if release in {RELEASE_1_3, PREVIOUS} else None
    )
    stored = None if release in {RELEASE, SECOND_FORMAT} else await stock(http, user_id)
    await installation.stop("email", "push")
    body = {"user_id": user_id, "template_id": "upgrade", "variables": {"name": "Ada"}}
    requests = [body | {"channel": one, "request_id": f"waiting-{one}"} for one in ("email", "push")]
    ids = [await send(http, request) for request in requests]
    for one in ids:
        await eventually(partial(has, http, f"notifications/{one}", "status", "queued"))
    later = requests[0] | {
        "request_id": "waiting-for-days",
        "send_at": (now() + timedelta(days=2)).isoformat(),
    }
    await add(http, "/v1/suppressions", {"email": "gone@example.com", "reason": "manual"})
    paths = [f"users/{user_id}", "templates/upgrade", "suppressions", "dead-letters", *of_newsletter]
    paths.append(f"notifications/{await send(http, later)}")
    shown = {path: await call(http, "GET", path) for path in paths}
    await installation.stop()
    for entry in shown["suppressions"]["suppressions"]:
        if entry["reason"] == "complaint":  # the upgrade ends its limit of one security email a day
            entry["allows"] = "required"
            del entry["next_try_at"]

    await installation.start(SERVICE_PROCESSES.start)
    await assert_whole(http, shown)
    assert [await send(http, request) for request in requests] == ids
    others = []
    if stored:
        await assert_whole(http, stored.responses)
        others = await use(http, stored, has_recipient=release != THIRD_FORMAT)
    if of_newsletter:
        others += await use_newsletter(http)
    if to_complainant:
        others += [to_complainant, await use_complaint(http)]
    await assert_sent_once(http, simulator, ids, others)
    account = await call(http, "PUT", "users/external/grace", {"email": "grace@example.com"})
    assert account["id"] != user_id, "PUT takes over no guest, whichever release has stored it"
    if release in {RELEASE, SECOND_FORMAT}:  # their workers do not report themselves
        return

    await installation.stop("email")
    await installation.start(process_of_then, "email")
    await eventually(partial(is_told_to_stop, http))


async def is_told_to_stop(http):
    findings = (await call(http, "GET", "diagnosis"))["findings"]
    return any(
        one["severity"] == "error" and "Stop the processes of 1.x" in one["remedy"] for one in findings
    )
