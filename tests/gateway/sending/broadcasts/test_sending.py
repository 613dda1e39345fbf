"""A broadcast reaches each recipient once, and counts the outcomes."""

import asyncio
from collections import Counter
from datetime import UTC, datetime, timedelta
from uuid import UUID

import asyncpg
import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, add_newsletter, people
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status

LIKES = {("Ada", "tea"), ("Bo", "milk")}


async def test_each_recipient_once(caster: Caster, audience: Audience):
    """Users who share an address get one notification, and those without an address are skipped."""
    shared = fresh_address()
    first, second, no_address, *others = await audience.join(
        {"email": shared}, {"email": shared.upper()}, {}, *people(3)
    )
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 4)
    await caster.wait_for(broadcast_id, "running", people=6, waiting=4, skipped=2)
    assert sorted(one["user_id"] for one in made) == sorted([first, *others])
    assert {(one["priority"], one["broadcast_id"]) for one in made} == {("bulk", broadcast_id)}
    skipped = await caster.recipients(broadcast_id, outcome="skipped")
    assert {one["user_id"]: one["reason"] for one in skipped} == {
        second: "same_address",
        no_address: "no_address",
    }
    await caster.report(made)
    found = await caster.wait_for(broadcast_id, "finished", sent=4, waiting=0, skipped=2)
    assert found["finished_at"]


async def test_once_per_person(caster: Caster, audience: Audience):
    """With `once_per: person`, both users of a mailbox get the notification."""
    shared = fresh_address()
    both = await audience.join({"email": shared}, {"email": shared})
    broadcast_id = await caster.send(audience, once_per="person")
    made = await caster.created(broadcast_id, 2)
    assert sorted(one["user_id"] for one in made) == sorted(both)
    await caster.report(made)
    await caster.wait_for(broadcast_id, "finished")


async def test_outcomes(caster: Caster, audience: Audience):
    """A broadcast finishes after the last retry. Its numbers lead to the recipients with that outcome."""
    await audience.join(*people(5))
    broadcast_id = await caster.send(audience)
    sent, refused, retried, opted_out, bounced = await caster.created(broadcast_id, 5)
    await caster.report([sent, bounced])
    await caster.report([refused], Status.FAILED, Reason.RECIPIENT_REFUSED)
    await caster.report([retried], Status.RETRYING, Reason.PROVIDER_UNAVAILABLE)
    await caster.report([opted_out], Status.SUPPRESSED, Reason.CATEGORY_SWITCHED_OFF)
    await caster.wait_for(broadcast_id, "running", sent=2, failed=1, on_hold=1, skipped=1, waiting=0)
    await caster.report([bounced], Status.BOUNCED, Reason.HARD_BOUNCE)
    found = await caster.wait_for(broadcast_id, "running", sent=1, failed=2, on_hold=1)
    numbers = found["progress"]
    assert {(one["outcome"], one["reason"], one["count"]) for one in numbers["reasons"]} == {
        ("failed", "recipient_refused", 1),
        ("failed", "hard_bounce", 1),
        ("on_hold", "provider_unavailable", 1),
        ("skipped", "category_switched_off", 1),
    }
    for outcome, expected in (
        ("sent", [sent]),
        ("on_hold", [retried]),
        ("skipped", [opted_out]),
        ("failed", [refused, bounced]),
        ("waiting", []),
    ):
        listed = await caster.recipients(broadcast_id, outcome=outcome)
        assert {one["notification_id"] for one in listed} == {one["id"] for one in expected}
    for outcome in ({"outcome": "failed"}, {}):
        listed = await caster.recipients(broadcast_id, reason="hard_bounce", **outcome)
        assert [one["notification_id"] for one in listed] == [bounced["id"]]
    await caster.report([retried])
    await caster.wait_for(broadcast_id, "finished", sent=2, failed=2, skipped=1)


@pytest.mark.expensive
async def test_same_request_from_ten_processes(caster: Caster, audience: Audience):
    """Repeated requests return the same broadcast, also with a key in the header. Another one is rejected."""
    await audience.join(*people(2))
    responses = await asyncio.gather(*(caster.post(audience, request_id=audience.id) for _ in range(10)))
    assert {response.status_code for response in responses} == {202}
    (broadcast_id,) = {response.json()["id"] for response in responses}
    assert Counter("idempotent-replayed" in response.headers for response in responses) == {True: 9, False: 1}
    await caster.report(await caster.created(broadcast_id, 2))
    await caster.wait_for(broadcast_id, "finished", sent=2)
    again = await caster.post(audience, request_id=audience.id)
    assert (again.json()["id"], again.json()["status"]) == (broadcast_id, "finished")
    other = await caster.post(audience, request_id=audience.id, name="Another one")
    assert (other.status_code, other.json()["code"]) == (422, "idempotency_key_reused")


async def test_users_who_join_later_are_left_out(caster: Caster, audience: Audience):
    """Users who are added after the start get nothing, however long the broadcast takes."""
    await audience.join(*people(3))
    broadcast_id = await caster.send(audience, per_second=1)
    await caster.wait_for(broadcast_id, people=3, complete=True)
    await audience.join(*people(2))
    await caster.send_all(broadcast_id)
    await caster.wait_for(broadcast_id, "finished", people=3, sent=3)


async def test_request_of_a_newer_release(caster: Caster, audience: Audience, admin: asyncpg.Connection):
    """A gateway continues to send a broadcast whose stored request has fields and values that it lacks."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience, warm_up={"limit": 1})
    await caster.wait_for(broadcast_id, "running", complete=True)
    await caster.created(broadcast_id, 1)
    newer = """update broadcasts set request = request - 'warm_up' || '{"once_per": "team", "tone": 1}'"""
    await admin.execute(f"{newer} where id = $1", UUID(broadcast_id))
    await caster.created(broadcast_id, 2)
    await admin.execute("delete from broadcasts where id = $1", UUID(broadcast_id))  # it cannot be listed


async def test_personal_text(caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection):
    """Templates can print the name and the attributes of each recipient, also after a pause."""
    newsletter = f"newsletter-{audience.id}"
    text = "Hello {{ person.name }}, you like {{ person.likes }} and {{ fruit }}"
    await add_newsletter(world, newsletter, {"email": {"subject": "News", "text": text}})
    group = {"group": audience.id}
    await audience.join(
        *people(1, name="Ada", attributes={**group, "likes": "tea"}),
        *people(1, name="Bo", attributes={**group, "likes": "milk"}),
    )
    notification = {"content": None, "template_id": newsletter, "variables": {"fruit": "figs"}}
    broadcast_id = await caster.send(audience, notification=notification)
    await caster.created(broadcast_id, 2)
    assert await _likes(admin, broadcast_id) == LIKES
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    await caster.change(broadcast_id, "resume")
    made = await caster.created(broadcast_id, 2)
    assert await _likes(admin, broadcast_id) == LIKES
    await caster.report(made)
    await caster.wait_for(broadcast_id, "finished")


@pytest.mark.parametrize("waits_for", ["its time", "a pause"])
async def test_person_changes_while_waiting(
    *, caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection, waits_for: str
):
    """A recipient who changes their details after the start gets a text with the new ones."""
    newsletter = f"newsletter-{audience.id}"
    text = "Hello {{ person.name }}, you like {{ person.likes }}"
    await add_newsletter(world, newsletter, {"email": {"subject": "News", "text": text}})
    attributes = {"group": audience.id, "likes": "tea"}
    (user_id,) = await audience.join(*people(1, name="Ada", time_zone="UTC", attributes=attributes))
    in_an_hour = f"{datetime.now(UTC) + timedelta(hours=1):%Y-%m-%dT%H:%M:%S}"
    when = {"send_at_local": in_an_hour, "late": "skip"} if waits_for == "its time" else {}
    notification = {"content": None, "template_id": newsletter}
    broadcast_id = await caster.send(audience, notification=notification, **when)
    await caster.wait_for(broadcast_id, "running", people=1, complete=True)
    await caster.created(broadcast_id, 0 if when else 1)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)

    changes = {"name": "Ada King", "attributes": {"likes": "milk"}}
    assert (await world.users.http.patch(f"/users/{user_id}", json=changes)).is_success
    due = "update broadcast_recipients set due_at = now() where broadcast_id = $1"
    await admin.execute(due, UUID(broadcast_id))
    await caster.change(broadcast_id, "resume")

    made = await caster.created(broadcast_id, 1)
    assert await _likes(admin, broadcast_id) == {("Ada King", "milk")}
    await caster.report(made)
    await caster.wait_for(broadcast_id, "finished")


async def _likes(admin: asyncpg.Connection, broadcast_id: str) -> set[tuple[str, str]]:
    """The personal text in the messages that workers get."""
    statement = """
        select message #>> '{variables,person,name}', message #>> '{variables,person,likes}'
        from notifications where broadcast_id = $1
        """
    return {tuple(row) for row in await admin.fetch(statement, UUID(broadcast_id))}


async def test_audience_deleted_after_it_was_read(caster: Caster, audience: Audience, world: World):
    """The broadcast still finishes, because it has its own list of recipients."""
    await audience.join(*people(1))
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 1)
    await caster.wait_for(broadcast_id, complete=True)
    assert (await world.users.http.delete(f"/audiences/{audience.id}")).is_success
    await caster.report(made)
    await caster.wait_for(broadcast_id, "finished", sent=1)


async def test_quiet_hours_of_many(caster: Caster, audience: Audience, admin: asyncpg.Connection):
    """Recipients with quiet hours do not hold up the others."""
    await audience.join(*people(1))
    later = (datetime.now(UTC) + timedelta(days=1)).isoformat()
    broadcast_id = await caster.send(audience, send_at=later)
    # As if there had been 90,000 others.
    await admin.execute(
        """
        insert into broadcast_changes (broadcast_id, status, reason, change)
        values ($1, 'created', '', 90000), ($1, 'parked', 'quiet_hours', 90000)
        """,
        UUID(broadcast_id),
    )
    await admin.execute("update broadcasts set listing_at = now() where id = $1", UUID(broadcast_id))
    await caster.report(await caster.created(broadcast_id, 1))
    await caster.wait_for(broadcast_id, "running", sent=1, on_hold=90_000)
