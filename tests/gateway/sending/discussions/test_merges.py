"""The history and the waiting notifications of a merged user belong to the remaining user."""

import re
from dataclasses import replace
from datetime import datetime, timedelta
from uuid import uuid4

import pytest

from client.remote import problem, running_server
from support.polling import eventually
from support.world import fresh_address
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


async def add_schedule(discussion, user_id):
    notification = {
        "channel": "email",
        "user_id": user_id,
        "template_id": "mention",
        "variables": {"text": "Hi"},
    }
    start = f"{now() + timedelta(days=3):%Y-%m-%d}T09:00:00"
    body = {"rrule": "FREQ=DAILY", "start_at_local": start, "notification": notification}
    return (await discussion.call("POST", "schedules", body))["id"]


async def test_search_follows_a_chain(discussion):
    """Each id finds the whole history immediately, also with further filters, and no other user's."""
    users = [await discussion.person() for _ in range(4)]
    sent = [await discussion.comment("1", user_id=one) for one in users]
    await discussion.world.merge_users(users[1], users[0])
    await discussion.world.merge_users(users[2], users[1])
    for user_id in users[:3]:
        for more in ({}, {"status": "scheduled"}, {"topic": discussion.prefix}):
            assert await discussion.find(user_id=user_id, **more) == sent[:3]


async def test_export_and_erasure_cover_all_ids(discussion):
    """The export is complete immediately, and an erasure ends everything that waits under the merged id."""
    kept = await discussion.person()
    merged = await discussion.person()
    held = await discussion.comment("1", user_id=merged)
    schedule = await add_schedule(discussion, merged)
    await discussion.world.merge_users(kept, merged)
    export = await discussion.call("GET", f"users/{kept}/export")
    assert [one["id"] for one in (*export["notifications"], *export["schedules"])] == [held, schedule]
    await discussion.call("DELETE", f"users/{kept}")
    await discussion.gateway.run("receive_erasures", "apply_erasures")
    assert (await discussion.wait_for(held, "cancelled"))["user_id"] == "erased"


@pytest.mark.parametrize("by", ["filter", "removal"])
async def test_cancel_covers_all_ids(discussion, by):
    """A cancel and a removal from a topic reach what waits under the merged id."""
    kept = await discussion.person()
    merged = await discussion.person("1")
    held = await discussion.comment("1")
    await discussion.world.merge_users(kept, merged)
    if by == "filter":
        await discussion.call("POST", "notifications/cancel", {"filter": {"user_id": kept}})
    else:
        await discussion.call("DELETE", f"users/{kept}/topics", topic=discussion.prefix)
    assert await discussion.states(held) == ["cancelled"]


async def test_search_and_cancel_without_the_list_of_merges(discussion, open_gateway):
    """They still work if the user service cannot list merges, and use those that are known."""
    kept = await discussion.person()
    merged = await discussion.person()
    held = await discussion.comment("1", user_id=merged)
    await discussion.call("POST", f"users/{kept}/merge", {"from": merged})
    async with running_server() as remotes:
        users = remotes.fresh()
        users.replies(problem(503, "error"))
        async with open_gateway(users_url=users.url) as gateway:
            alone = replace(discussion, gateway=gateway)
            assert await alone.find(user_id=kept) == [held]
            await alone.call("POST", "notifications/cancel", {"filter": {"user_id": kept}})
    assert await discussion.states(held) == ["cancelled"]


async def test_fallback_uses_the_remaining_user(discussion):
    """A fallback that becomes due after the merge goes to the remaining user's address."""
    kept = await discussion.person()
    merged = await discussion.person()
    request = {
        "request_id": str(uuid4()),
        "channel": "push",
        "user_id": merged,
        "category": "marketing",
        "content": {"push": {"title": "Offer"}, "email": {"subject": "Offer", "text": "Only today"}},
        "fallback": {"channel": "email", "after_seconds": 3600},
    }
    first = await discussion.call("POST", "notifications", request)
    fallback = (await discussion.read(first["id"]))["fallback_id"]
    user = await discussion.world.merge_users(kept, merged)
    await discussion.make_due(fallback)
    assert (await discussion.wait_for(fallback, "sent"))["recipient"]["address"] == user["email"]


async def test_digest_uses_the_remaining_user(discussion):
    """A waiting digest goes to the remaining user's address, and its repeat obeys that user's choice."""
    kept = await discussion.person()
    merged = await discussion.person("1")
    events = [await discussion.comment("1") for _ in range(2)]
    user = await discussion.world.merge_users(kept, merged)
    digest = await discussion.wait_for(await discussion.close(*events), "sent")
    assert (digest["user_id"], digest["recipient"]["address"]) == (merged, user["email"])
    await discussion.call("PATCH", f"users/{kept}/preferences", {"email": False})
    repeat = await discussion.call("POST", f"notifications/{digest['id']}/repeat", {})
    assert (await discussion.wait_for(repeat["id"], "suppressed"))["reason"] == "channel_switched_off"


async def test_dead_letter_is_found_and_replayed(discussion, admin):
    """The dead letter of a user without an address reaches the remaining user."""
    kept = await discussion.person()
    merged = await discussion.world.add_user()
    failed = await discussion.comment("1", template_id="mention", user_id=merged)
    await eventually(lambda: admin.fetchval("select id from dead_letters where notification_id = $1", failed))
    user = await discussion.world.merge_users(kept, merged)
    [letter] = (await discussion.call("GET", "dead-letters", user_id=kept))["dead_letters"]
    await discussion.call("POST", f"dead-letters/{letter['id']}/replay", {})
    [replay] = await discussion.find(replay_of=failed)
    assert (await discussion.wait_for(replay, "sent"))["recipient"]["address"] == user["email"]


async def test_schedule_takes_the_remaining_time_zone(discussion):
    """A schedule for nine o'clock moves to nine o'clock of the remaining user."""
    kept = await discussion.world.add_user(email=fresh_address(), time_zone="Asia/Tokyo")
    merged = await discussion.person()
    schedule = await add_schedule(discussion, merged)
    await discussion.world.merge_users(kept, merged)
    await discussion.gateway.run("moves")

    async def has_moved():
        found = await discussion.call("GET", f"schedules/{schedule}")
        return datetime.fromisoformat(found["next_at"][0]).utctimetuple().tm_hour == 0

    await eventually(has_moved)


async def test_event_treats_both_ids_as_one_person(discussion):
    """The person gets an event once, none that they caused, and none whose `dedupe_key` they already had."""
    kept = await discussion.person()
    merged = await discussion.person()
    key = str(uuid4())
    first = await discussion.comment("1", user_id=merged, dedupe_key=key)
    await discussion.call("POST", f"users/{kept}/merge", {"from": merged})
    await discussion.comment("1", to=[kept], dedupe_key=key)
    await discussion.comment("1", user_id=merged, actor=kept)
    await discussion.comment("1", user_id=kept, actor=merged)
    assert await discussion.find(user_id=kept) == [first]
    await discussion.comment("1", to=[merged, kept])
    assert len(await discussion.find(user_id=kept)) == 2


@pytest.mark.parametrize("way", ["single", "list", "batch", "schedule"])
async def test_confirmed_in_to_merges_the_guest(discussion, address, way):
    """Every request with `to` can confirm an address, and the account then has the guest's history."""
    earlier = await discussion.comment("1", to=address)
    name = f"member-{uuid4()}"
    await discussion.call("POST", "users/identify", {"external_id": name, "email": address})
    assert await discussion.find(user_id=name) == []
    to = {"external_id": name, "email": address, "confirmed": True}
    fields = {"channel": "email", "to": to, "template_id": "mention", "variables": {"text": "Hi"}}
    request = {"request_id": name, **fields}
    requests = {
        "single": ("notifications", request),
        "list": ("notifications", request | {"to": [to]}),
        "batch": ("notifications/batch", {"notifications": [request]}),
        "schedule": (
            "schedules",
            {
                "rrule": "FREQ=DAILY",
                "start_at_local": f"{now():%Y-%m-%d}T09:00:00",
                "time_zone": "UTC",
                "notification": fields,
            },
        ),
    }
    await discussion.call("POST", *requests[way])
    assert earlier in await discussion.find(user_id=name)


@pytest.mark.parametrize("category", ["general", "transactional"])
@pytest.mark.parametrize("is_former", [True, False])
async def test_links_at_another_address(discussion, outside, address, category, is_former):
    """An email to a former or other address can unsubscribe that address, and does not open the account."""
    name = f"member-{uuid4()}"
    for one in [address, fresh_address()] if is_former else [fresh_address()]:
        await discussion.call(
            "POST", "users/identify", {"external_id": name, "email": one, "confirmed": True}
        )
    content = {"en": {"email": {"subject": "News", "text": "{{ unsubscribe_url }} {{ preferences_url }}"}}}
    await discussion.world.templates.add("/templates", {"id": name, "category": category, "content": content})
    to = address if is_former else {"external_id": name, "email": address}
    sent = await discussion.comment("1", to=to, template_id=name, variables={})
    await discussion.wait_for(sent, "sent")
    assert await discussion.find(user_id=name) == [sent]
    [email] = (await outside.http.get("/api/inbox", params={"to": address})).json()["messages"]
    text = (await outside.http.get(f"/api/inbox/{email['id']}")).json()["text"]
    [path] = set(re.findall(r"/(?:unsubscribe|preferences)/[\w-]+", text))
    pages = [
        await discussion.gateway.get(path),
        await discussion.gateway.post(path, data={"List-Unsubscribe": "One-Click"}),
    ]
    assert all(page.is_success and "/preferences/" not in page.text for page in pages)
    await discussion.wait_for(await discussion.comment("1", to=to, template_id="mention"), "suppressed")
    await discussion.wait_for(await discussion.comment("1", to=name, template_id="mention"), "sent")
