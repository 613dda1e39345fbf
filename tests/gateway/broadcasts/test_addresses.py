"""Each address gets a broadcast once, through a user who can get it there."""

from datetime import UTC, datetime, timedelta
from uuid import UUID
from zoneinfo import ZoneInfo

import asyncpg

from gateway.broadcasts.conftest import Audience, Caster
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status


async def listed(caster: Caster, audience: Audience, **changed: object) -> str:
    """A broadcast that has read its audience, and whose recipients in UTC are due in some hours."""
    later = datetime.now(ZoneInfo("UTC")).replace(tzinfo=None) + timedelta(hours=5)
    broadcast_id = await caster.send(audience, send_at_local=later.isoformat(), late="now", **changed)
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
    answer = await world.users.http.patch(f"/users/{user_id}", json={"email": address})
    assert answer.is_success, answer.text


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
    await world.add_template(audience.id, {"email": {"subject": "News", "text": "Hello {{ person.name }}"}})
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
    assert (await world.users.http.delete(f"/users/{erased}")).is_success
    (made,) = await caster.created(broadcast_id, 1)
    await caster.report([made])
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, skipped=1)
    assert made["user_id"] == other
