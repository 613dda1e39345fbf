"""Broadcasts forget erased users."""

from uuid import UUID

import asyncpg

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from support.world import World


async def test_erased_users_are_forgotten(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """Users who are erased before their turn are skipped. Nothing in the tables leads to them."""
    first, second, no_address = await audience.join(*people(2), {})
    broadcast_id = await caster.send(audience, per_second=1, once_per="person")
    (sent,) = await caster.created(broadcast_id, 1)
    await caster.change(broadcast_id, "pause")
    await caster.wait_for(broadcast_id, "paused", people=3, waiting=2, skipped=1)
    await caster.erase(world, second, no_address)
    reasons = [{"outcome": "skipped", "reason": "erased", "count": 2}]
    await caster.wait_for(broadcast_id, "paused", people=3, waiting=1, skipped=2, reasons=reasons)
    skipped = await caster.recipients(broadcast_id, outcome="skipped")
    assert [one["user_id"] for one in skipped] == ["erased", "erased"]
    left = await admin.fetch(
        "select user_id from broadcast_recipients where broadcast_id = $1", UUID(broadcast_id)
    )
    assert {row["user_id"] for row in left}.isdisjoint({UUID(second), UUID(no_address)})
    await caster.change(broadcast_id, "resume")
    (again,) = await caster.created(broadcast_id, 1)
    assert (again["user_id"], sent["user_id"]) == (first, first)
    await caster.report([again])
    await caster.wait_for(broadcast_id, "finished", sent=1, skipped=2)
