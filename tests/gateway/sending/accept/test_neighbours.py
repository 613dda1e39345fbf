"""One caller's trouble and backlog do not reach other callers."""

import asyncio
from uuid import uuid4

import pytest

from client.remote import Reply, problem, running_server
from gateway.keys import add_key
from gateway.sending.accept.crowds import FOLLOWERS, PATH
from support.locks import end_waiting
from support.polling import eventually
from tidings.gateway.sending.batches.acceptance import MAX_IN_FLIGHT

CONTENT = {"content": {"email": {"subject": "Hi", "text": "Hi"}}, "category": "general"}


@pytest.fixture
async def users():
    """A user service that gives the responses that a test sets."""
    async with running_server() as remotes:
        remote = remotes.fresh()
        remote.fixed["/contacts"] = Reply({"contacts": {}})
        yield remote


def email(**fields):
    return {"request_id": str(uuid4()), **CONTENT, **fields}


def topics_of(users):
    return [one.body["topic"] for one in users.asked if one.path == "/participants"]


@pytest.mark.parametrize("is_batch", [False, True])
async def test_failed_look_ups_of_one_key_stop_no_other(open_gateway, admin, users, is_batch):
    """The other key's request is looked up, although the breaker is open for the first key."""
    other = {"Authorization": f"Bearer {await add_key(admin, 'notifications:write')}"}

    async def send(**options):
        body = email(to="ada@example.com")
        path, body = (f"{PATH}/batch", {"notifications": [body]}) if is_batch else (PATH, body)
        return await gateway.post(path, json=body, **options)

    async def is_stopped():
        return "are paused" in (await send()).json()["detail"]

    async with open_gateway(users_url=users.url) as gateway:
        users.replies(problem(503, "database_unavailable"))
        await eventually(is_stopped)
        users.replies(Reply({"recipients": [{"errors": [{"field": "$", "message": "was looked up"}]}]}))
        assert "was looked up" in (await send(headers=other)).text


async def test_code_passes_the_look_ups_of_a_batch(open_gateway, users):
    """The look-ups of a bulk batch wait in the gateway, where a critical request passes them."""
    users.replies(Reply({}, seconds=1))
    async with open_gateway(users_url=users.url) as gateway:
        events = [email(to=FOLLOWERS, topic="news", priority="bulk") for _ in range(500)]
        batch = asyncio.create_task(gateway.post(f"{PATH}/batch", json={"notifications": events}))
        await eventually(lambda: "news" in topics_of(users))
        code = await gateway.post(PATH, json=email(to=FOLLOWERS, topic="codes", priority="critical"))
        users.replies(Reply({}))
        assert (code.status_code, (await batch).json()["accepted"]) == (202, 500)
    assert topics_of(users).index("codes") < MAX_IN_FLIGHT


async def test_batch_ends_when_the_database_is_down(open_gateway, admin, users):
    """The items that are not in progress yet do not wait for time limits of their own."""
    users.replies(Reply({}))
    events = [email(to=FOLLOWERS, topic="news") for _ in range(MAX_IN_FLIGHT + 50)]

    async def has_ended():
        await end_waiting(admin, "idempotency_keys")
        return batch.done()

    async with open_gateway(users_url=users.url) as gateway, admin.transaction():
        await admin.execute("lock table idempotency_keys in exclusive mode")  # commits wait for it
        batch = asyncio.create_task(gateway.post(f"{PATH}/batch", json={"notifications": events}))
        await eventually(has_ended)
    assert (await batch).json()["code"] == "database_unavailable"
    assert topics_of(users).count("news") == MAX_IN_FLIGHT
