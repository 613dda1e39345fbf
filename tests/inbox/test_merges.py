"""A merge moves the messages of a user to the remaining user, and ends the merged user's tokens."""

import asyncio
from uuid import UUID, uuid4

import asyncpg
import msgspec
import pytest

from support.locks import end_waiting, until_waiting
from support.polling import eventually
from support.servers import PATIENCE, open_schema
from support.world import fresh_address
from tidings.contracts.inbox import KeptInbox
from tidings.inbox.arrivals.store import Arrival, ArrivalStore
from tidings.kit.errors import Unavailable
from tidings.kit.ids import new_id


async def read_marks(client, path="/inbox"):
    """The title of each message, newest first, and whether it is read."""
    response = (await client.get(path)).raise_for_status()
    return [(one["title"], one["read_at"] is not None) for one in response.json()["items"]]


async def deliver(installation, name, title, **fields):
    sent = await installation.notify(name, title, **fields)

    async def has_arrived():
        return (title, False) in await read_marks(installation.api, f"/v1/users/{name}/inbox")

    await eventually(has_arrived)
    return sent


@pytest.fixture
async def admin(world):
    connection = await asyncpg.connect(world.database_url, server_settings={"search_path": "inbox"})
    yield connection
    await connection.close()


async def test_messages_move_with_their_marks(inboxes, world, user_id, person):
    """Both histories form one list in the order of time, and messages of test keys stay apart."""
    guest = await world.add_user()
    await inboxes.deliver(user_id, "First")
    [second] = await inboxes.deliver(guest, "Second")
    await inboxes.deliver(user_id, "Third")
    await inboxes.deliver(guest, "Fourth")
    await inboxes.deliver(guest, "Test", sandbox=True)
    async with inboxes.open(guest) as old, inboxes.open(user_id, sandbox=True) as tests:
        await old.patch(f"/inbox/{second}", json={"read": True})
        await world.merge_users(user_id, guest)
        await inboxes.deliver(guest, "Fifth")
        await inboxes.jobs.run("erasures", "merges")
        assert await read_marks(old) == []
        assert await read_marks(tests) == [("Test", False)]
    titles = ["Fifth", "Fourth", "Third", "Second", "First"]
    assert await read_marks(person) == [(one, one == "Second") for one in titles]
    assert (await person.get("/inbox/counts")).json()["unread"] == 4


async def test_late_messages_follow_a_chain(inboxes, world, settings, user_id, person):
    """Messages that a slow worker stores under a merged id move too, and a repeated one keeps its marks."""
    first = await world.add_user()
    second = await world.add_user()
    [early] = await inboxes.deliver(first, "Early")
    await world.merge_users(second, first)
    await world.merge_users(user_id, second)
    await inboxes.jobs.run("erasures", "merges")
    await person.patch(f"/inbox/{early}", json={"read": True})
    content = msgspec.json.encode(KeptInbox(title="Late", body="")).decode()
    late = Arrival(
        UUID(first), new_id(), sandbox=False, category="orders", content=content, expires_at=None, topic=None
    )
    async with open_schema(settings.database_url, "inbox") as database:
        await ArrivalStore(database).add([late, late._replace(id=early)], PATIENCE)
    await inboxes.jobs.drain()
    assert await read_marks(person) == [("Late", False), ("Early", True)]


async def test_interrupted_move_is_repeated(inboxes, world, admin, user_id, person):
    """If the connection breaks during a move, nothing has moved, and the next run moves everything."""
    guest = await world.add_user()
    await inboxes.deliver(guest, "Receipt")
    await world.merge_users(user_id, guest)
    await inboxes.jobs.run("erasures")
    async with admin.transaction():
        await admin.execute("select from merges where user_id = $1 for update", guest)
        moving = asyncio.create_task(inboxes.jobs.run("merges"))
        await until_waiting(admin, "update merges")
        await end_waiting(admin, "update merges")
        with pytest.raises(Unavailable):
            await moving
    assert await read_marks(person) == []
    await inboxes.jobs.drain()
    assert await read_marks(person) == [("Receipt", False)]


@pytest.mark.parametrize("jobs_between", [[], ["erasures"], ["erasures", "merges"]])
async def test_erasure_after_a_merge(inboxes, world, admin, user_id, jobs_between):
    """No message remains, however far the merge had come."""
    guest = await world.add_user()
    ids = [*await inboxes.deliver(guest, "Receipt"), *await inboxes.deliver(user_id, "Welcome")]
    await world.merge_users(user_id, guest)
    await inboxes.jobs.run(*jobs_between)
    (await world.users.http.delete(f"/users/{user_id}")).raise_for_status()
    await inboxes.jobs.run("erasures", "merges")
    assert await admin.fetch("select from items where id = any($1)", ids) == []


async def test_back_end_needs_no_job(inboxes, world, user_id):
    """Immediately after a merge, the back end can withdraw and list the merged user's messages."""
    guest = await world.add_user()
    _, offer = await inboxes.deliver(guest, "Receipt", "Offer")
    await world.merge_users(user_id, guest)
    async with inboxes.as_service("notifications:read", "notifications:write") as back_end:
        assert (await back_end.delete(f"/users/{user_id}/inbox/{offer}")).status_code == 204
        assert await read_marks(back_end, f"/users/{user_id}/inbox") == [("Receipt", False)]


@pytest.mark.parametrize("by", ["reading", "withdrawing"])
async def test_moved_message_stops_its_fallback(installation, world, by):
    """The fallback waits under the merged id, and ends when the remaining user no longer needs it."""
    api = installation.api
    kept = await world.add_user(email=fresh_address())
    merged = f"merged-{uuid4()}"
    fallback = {"channel": "email", "after_seconds": 3600, "unless": "displayed"}
    content = {"email": {"subject": "Offer", "text": "Only today"}}
    sent = await deliver(installation, merged, "Offer", fallback=fallback, content=content)
    await world.merge_users(kept, merged)
    assert await read_marks(api, f"/v1/users/{kept}/inbox") == [("Offer", False)]
    if by == "reading":
        async with installation.browser(await installation.token_for({"user_id": kept})) as browser:
            (await browser.patch(f"/v1/inbox/{sent}", json={"read": True})).raise_for_status()
    else:
        (await api.delete(f"/v1/users/{kept}/inbox/{sent}")).raise_for_status()
    fallback_id = (await api.get(f"/v1/notifications/{sent}")).json()["fallback_id"]

    async def has_ended():
        status = (await api.get(f"/v1/notifications/{fallback_id}")).json()["status"]
        return status == "cancelled"

    await eventually(has_ended)


async def test_open_bells_and_export(installation, world):
    """The export is complete immediately. The remaining user's bell recounts, and the other stream ends."""
    kept = f"kept-{uuid4()}"
    merged = f"merged-{uuid4()}"
    content = {"inbox": {"title": "Join?", "actions": [{"id": "agree", "title": "Yes"}]}}
    await deliver(installation, kept, "Welcome")
    sent = await deliver(installation, merged, "Join?", content=content)
    async with (
        installation.browser(await installation.token_for(kept)) as new,
        installation.browser(await installation.token_for(merged)) as old,
        new.stream("GET", "/v1/inbox/stream") as new_stream,
        old.stream("GET", "/v1/inbox/stream") as old_stream,
    ):
        lines = new_stream.aiter_lines()
        await anext(line async for line in lines if line.startswith("data:"))
        (await old.post(f"/v1/inbox/{sent}/click", json={"action": "agree"})).raise_for_status()
        await world.merge_users(kept, merged)
        export = (await installation.api.get(f"/v1/users/{kept}/export")).json()
        await anext(line async for line in lines if sent in line)
        await old_stream.aread()
    assert [one["title"] for one in export["inbox_messages"]] == ["Join?", "Welcome"]
    assert export["inbox_messages"][0]["actions"][0]["pressed"]


@pytest.mark.parametrize("is_stored", [True, False])
async def test_tokens_of_a_merged_user_stop_working(installation, world, is_stored):
    """A token opens nothing of the remaining user, even if its user was only stored for that token."""
    kept = await world.add_user(external_id=f"kept-{uuid4()}", email=fresh_address())
    name = f"merged-{uuid4()}"
    if is_stored:
        await world.add_user(external_id=name, email=fresh_address())
    async with installation.browser(await installation.token_for(name, preferences=True)) as browser:
        assert (await browser.get("/v1/inbox")).is_success
        await world.merge_users(kept, name)
        responses = [await browser.patch("/v1/inbox/preferences", json={"email": False})]
        responses += [await browser.get(f"/v1/inbox{part}") for part in ("/mutes", "/choices", "/counts", "")]
    assert {(one.status_code, one.json()["code"]) for one in responses} == {(401, "invalid_token")}


async def test_new_token_for_a_merged_id(installation, world):
    """Both ids of a merged user lead to the remaining user's inbox."""
    kept = f"kept-{uuid4()}"
    name = f"merged-{uuid4()}"
    await deliver(installation, kept, "Welcome")
    merged = await world.add_user(external_id=name)
    await world.merge_users(kept, merged)
    for recipient in (name, {"user_id": merged}):
        async with installation.browser(await installation.token_for(recipient)) as browser:
            assert await read_marks(browser, "/v1/inbox") == [("Welcome", False)]


async def test_warning_reaches_back_ends_and_browsers(installation, world):
    """The user service's header passes the gateway, and scripts of other websites may read it."""
    address = fresh_address()
    user_id = await world.add_user(email=address)
    await world.users.add("/suppressions", {"email": address, "reason": "complaint"})
    switch = {"categories": {"offers": {"email": True}}}
    by_key = await installation.api.patch(f"/v1/users/{user_id}/preferences", json=switch)
    token = await installation.token_for({"user_id": user_id}, preferences=True)
    async with installation.browser(token) as browser:
        by_token = await browser.patch("/v1/inbox/preferences", json=switch)
    assert by_key.headers["tidings-warning"]
    assert by_token.headers["tidings-warning"]
    assert "Tidings-Warning" in by_token.headers["access-control-expose-headers"]
