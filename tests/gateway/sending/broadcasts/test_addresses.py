"""Each address gets a broadcast once, through a user who can get it there."""

from datetime import UTC, datetime, timedelta
from uuid import UUID
from zoneinfo import ZoneInfo

import asyncpg
import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, add_newsletter
from support.polling import eventually
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.expensive


async def listed(caster: Caster, audience: Audience, **changed: object) -> str:
    """A broadcast that has read its audience, and whose recipients in UTC are due in some hours."""
    later = datetime.now(ZoneInfo("UTC")).replace(tzinfo=None) + timedelta(hours=5)
    broadcast_id = await caster.send(
        audience, send_at_local=later.isoformat(), late="now", time_zone="UTC", **changed
    )
    await caster.wait_for(broadcast_id, "running", complete=True)
    return broadcast_id


async def make_due(admin: asyncpg.Connection, broadcast_id: str, *user_ids: str) -> None:
    """Let the time of these users come."""
    statement = """
        update broadcast_recipients
        set due_at = case when due_at is not null then $3::timestamptz end,
            shared_due_at = case when shared_due_at is not null then $3::timestamptz end
        where broadcast_id = $1 and user_id = any($2::uuid[])
        """
    await admin.execute(statement, UUID(broadcast_id), user_ids, datetime.now(UTC))


async def move(world: World, user_id: str, address: str) -> None:
    response = await world.users.http.patch(f"/users/{user_id}", json={"email": address})
    assert response.is_success, response.text


async def test_shared_address_goes_to_a_user_who_wants_it(caster: Caster, audience: Audience, world: World):
    """If the first user with an address has not subscribed, one of the others gets the email."""
    category = {"name": "Club news", "email": False}
    assert (await world.users.http.put(f"/categories/{audience.id}", json=category)).is_success
    first, second, third = await audience.join(*[{"email": fresh_address()}] * 3)
    for user_id in (second, third):
        wanted = {"categories": {audience.id: {"email": True}}}
        assert (await world.users.http.patch(f"/users/{user_id}/preferences", json=wanted)).is_success
    broadcast_id = await caster.send(audience, notification={"category": audience.id})
    made = {one["user_id"]: one for one in await caster.created(broadcast_id, 2)}
    assert made.keys() == {first, second}
    await caster.report([made[first]], Status.SUPPRESSED, Reason.CATEGORY_SWITCHED_OFF)
    await caster.report([made[second]])
    await caster.wait_for(broadcast_id, "finished", people=3, sent=1, skipped=2)
    assert [one["user_id"] for one in await caster.recipients(broadcast_id, reason="same_address")] == [third]


async def test_moving_to_the_address_of_an_earlier_recipient(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """A user who moves to an address that already got the broadcast is skipped."""
    address = fresh_address()
    early, moving = await audience.join({"email": address}, {"email": fresh_address()})
    broadcast_id = await listed(caster, audience)
    await make_due(admin, broadcast_id, early)
    await caster.report(await caster.created(broadcast_id, 1))
    await move(world, moving, address.upper())
    await make_due(admin, broadcast_id, moving)
    reasons = [{"outcome": "skipped", "reason": "same_address", "count": 1}]
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, reasons=reasons)


async def test_users_who_swap_their_addresses(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """A user who moves to an address that its holder has left still gets the broadcast."""
    one, other = fresh_address(), fresh_address()
    ada, bo = await audience.join({"email": one}, {"email": other})
    broadcast_id = await listed(caster, audience)
    await move(world, ada, other)
    await move(world, bo, one)
    await make_due(admin, broadcast_id, ada)
    await caster.wait_for(broadcast_id, skipped=1)
    await make_due(admin, broadcast_id, bo)
    await caster.report(await caster.created(broadcast_id, 2))
    await caster.wait_for(broadcast_id, "finished", people=2, sent=2, skipped=0)


async def test_holder_of_a_shared_address_moves(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """If the first user leaves a shared address, the other one gets the email, with their own details."""
    await add_newsletter(
        world, audience.id, {"email": {"subject": "News", "text": "Hello {{ person.name }}"}}
    )
    shared = fresh_address()
    ada, bo = await audience.join({"email": shared, "name": "Ada"}, {"email": shared, "name": "Bo"})
    broadcast_id = await listed(caster, audience, notification={"content": None, "template_id": audience.id})
    await move(world, ada, fresh_address())
    await make_due(admin, broadcast_id, ada, bo)
    await caster.report(await caster.created(broadcast_id, 2))
    await caster.wait_for(broadcast_id, "finished", people=2, sent=2, skipped=0)
    names = "select user_id, message #>> '{variables,person,name}' from notifications where broadcast_id = $1"
    assert dict(map(tuple, await admin.fetch(names, UUID(broadcast_id)))) == {ada: "Ada", bo: "Bo"}


async def test_holder_of_a_shared_address_is_erased(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """If the first user with an address is erased before their turn, the other one gets the email."""
    erased, other = await audience.join(*[{"email": fresh_address()}] * 2)
    broadcast_id = await listed(caster, audience)
    await make_due(admin, broadcast_id, other)
    await caster.erase(world, erased)
    (made,) = await caster.created(broadcast_id, 1)
    await caster.report([made])
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, skipped=1)
    assert made["user_id"] == other


async def test_next_users_take_over_a_shared_address(caster: Caster, audience: Audience, world: World):
    """After a frequency cap and an email to a new address, the third user gets it at the old one."""
    shared, new = fresh_address(), fresh_address()
    capped, moving, third, _ = await audience.join(*[{"email": shared}] * 4)
    broadcast_id = await caster.send(audience)
    await caster.report(await caster.created(broadcast_id, 1), Status.SUPPRESSED, Reason.FREQUENCY_CAPPED)
    newest, _ = await caster.created(broadcast_id, 2)
    await move(world, moving, new)
    await caster.report([newest], address=new)
    made = await caster.created(broadcast_id, 3)
    assert [one["user_id"] for one in made] == [third, moving, capped]
    await caster.report(made[:1], address=shared.upper())
    await caster.wait_for(broadcast_id, "finished", people=4, sent=2, skipped=2)


async def test_users_of_a_shared_address_move_together(caster: Caster, audience: Audience, world: World):
    """If both users move while the notification waits, their new address gets one email."""
    new, ids = fresh_address(), await audience.join(*[{"email": fresh_address()}] * 2)
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 1)
    for user_id in ids:
        await move(world, user_id, new)
    await caster.report(made, address=new)
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, skipped=1)


@pytest.mark.parametrize(
    "events",
    [
        [(Status.RETRYING, Reason.OUTCOME_UNKNOWN), (Status.SUPPRESSED, Reason.CATEGORY_SWITCHED_OFF)],
        [(Status.FAILED, Reason.RECIPIENT_REFUSED)],
        [(Status.CANCELLED, None)],
    ],
)
async def test_shared_address_is_not_tried_again(caster: Caster, audience: Audience, events: list):
    """No user takes over if the email may have arrived, the address rejects it, or a person cancels it."""
    shared = fresh_address()
    await audience.join(*[{"email": shared}] * 2)
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 1)
    for status, reason in events:
        await caster.report(made, status, reason, shared)
        await eventually(lambda status=status: caster.notifications(broadcast_id, status=status.value))
    await caster.wait_for(broadcast_id, "finished", people=2)
    assert len(await caster.notifications(broadcast_id)) == 1


async def test_holders_are_erased_after_their_notifications_were_created(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """The next user takes over from an erased user, unless the email was sent before the erasure."""
    ids = await audience.join(*[{"email": fresh_address()} for _ in range(3)] * 2)
    holders, others = ids[:3], ids[3:]
    broadcast_id = await caster.send(audience)
    made = {one["user_id"]: one for one in await caster.created(broadcast_id, 3)}
    sent, capped, waiting = (made[user_id] for user_id in holders)
    await caster.report([sent])
    await caster.report([capped], Status.SUPPRESSED, Reason.FREQUENCY_CAPPED)
    await caster.report([waiting], Status.PARKED, Reason.QUIET_HOURS)
    await caster.wait_for(broadcast_id, sent=1, on_hold=1, skipped=4)
    await caster.erase(world, *holders)
    forgotten = "select not exists (select from broadcast_recipients where user_id = any($1::uuid[]))"
    await eventually(lambda: admin.fetchval(forgotten, holders))
    later = (await caster.created(broadcast_id, 5))[:2]
    assert {one["user_id"] for one in later} == set(others[1:])
    await caster.report(later)
    await caster.wait_for(broadcast_id, "finished", people=6, sent=3, failed=0, skipped=3)
