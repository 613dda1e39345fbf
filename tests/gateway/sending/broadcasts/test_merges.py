"""A person whose users are merged during a broadcast gets it once."""

from uuid import UUID

import pytest

from gateway.sending.broadcasts.conftest import people
from gateway.sending.broadcasts.test_addresses import listed, make_due
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.expensive


@pytest.mark.parametrize("once_per", ["address", "person"])
@pytest.mark.parametrize("is_older_kept", [True, False])
@pytest.mark.parametrize("is_first_sent", [True, False])
async def test_merged_recipients_get_one_notification(
    caster, audience, admin, *, once_per, is_older_kept, is_first_sent
):
    """The second id is skipped, whichever user remains, and whether or not the first already got it."""
    ids = await audience.join(*people(2))
    broadcast_id = await listed(caster, audience, once_per=once_per)
    if is_first_sent:
        await make_due(admin, broadcast_id, ids[0])
        await caster.report(await caster.created(broadcast_id, 1))
    await audience.world.merge_users(*(ids if is_older_kept else reversed(ids)))
    await make_due(admin, broadcast_id, *ids)
    await caster.send_all(broadcast_id)
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, skipped=1)
    assert len(await caster.recipients(broadcast_id, reason="same_address")) == 1
    for user_id in ids:
        [found] = (await caster.http.get("/v1/broadcasts", params={"user_id": user_id})).json()["broadcasts"]
        assert found["recipient"]["outcome"] == "sent"


async def test_broadcasts_of_a_confirmed_address(caster, audience):
    """The list takes an account's confirmed address as its `user_id`."""
    [member] = await audience.fill(*people(1, confirmed=True))
    broadcast_id = await listed(caster, audience)
    found = (await caster.http.get("/v1/broadcasts", params={"user_id": member["email"]})).json()
    assert [one["id"] for one in found["broadcasts"]] == [str(broadcast_id)]


async def test_member_merged_into_another_user(caster, audience, world, admin):
    """A listed member still gets the broadcast, and the remaining user's export shows that it waits."""
    [member] = await audience.join(*people(1))
    broadcast_id = await listed(caster, audience)
    account = await world.add_user(email=fresh_address())
    await world.merge_users(account, member)
    export = (await caster.http.get(f"/v1/users/{account}/export")).json()
    assert [one["id"] for one in export["broadcasts"]] == [broadcast_id]
    await make_due(admin, broadcast_id, member)
    await caster.send_all(broadcast_id)
    await caster.wait_for(broadcast_id, "finished", sent=1)


async def test_merge_while_the_audience_is_listed(caster, audience, world, admin):
    """Members are found who were merged into a user before the listing's position, or after its end."""
    older = await world.add_user(email=fresh_address())
    await audience.join(*people(1))
    broadcast_id = await listed(caster, audience)
    position = await world.add_user()
    first, second = await audience.join(*people(2))
    newer = await world.add_user(email=fresh_address())
    await world.merge_users(older, first)
    await world.merge_users(newer, second)
    resume = "update broadcasts set listed_after = $2, listed_up_to = $3, listing_at = now() where id = $1"
    await admin.execute(resume, UUID(broadcast_id), position, second)
    await caster.wait_for(broadcast_id, complete=True, people=3)
    assert {older, newer} < {one["user_id"] for one in await caster.recipients(broadcast_id)}


async def test_repeat_for_a_person_who_got_it(caster, audience, world):
    """A failed notification is not sent again if the person got the broadcast under another id."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    failed, sent = await caster.created(broadcast_id, 2)
    await caster.report([failed], Status.FAILED, Reason.RECIPIENT_REFUSED)
    await caster.report([sent])
    await caster.wait_for(broadcast_id, "finished")
    await world.merge_users(failed["user_id"], sent["user_id"])
    await caster.http.run("receive_erasures")
    response = await caster.http.post(f"/v1/notifications/{failed['id']}/repeat", json={})
    assert response.json()["code"] == "already_sent"
