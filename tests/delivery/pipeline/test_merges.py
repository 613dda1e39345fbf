"""Frequency caps and bounces of notifications that wait under the id of a merged user."""

import msgspec
import pytest

from delivery.outside import emails_to, misbehave
from support.world import fresh_address
from tidings.contracts.codes import Reason
from tidings.contracts.tracing import Trace
from tidings.kit.ids import now


@pytest.fixture
async def capped_user(world, new_message):
    """The user at `address`, who gets one notification a day."""
    user_id = new_message().user_id
    cap = {"frequency_caps": [{"most": 1, "per": "day"}]}
    (await world.users.http.put(f"/users/{user_id}/preferences", json=cap)).raise_for_status()
    return user_id


async def test_frequency_cap_counts_both_ids(*, handler, reports, world, new_message, capped_user):
    """The remaining user's count from before the merge also stops a notification for the merged id."""
    merged = await world.add_user(email=fresh_address())
    await handler.deliver(new_message())
    await world.merge_users(capped_user, merged)
    waiting = new_message(user_id=merged)
    await handler.deliver(waiting)
    assert (await reports.settled(waiting.notification_id)).reason is Reason.FREQUENCY_CAPPED


async def test_unsent_email_frees_the_cap(*, handler, simulator, world, new_message, address, capped_user):
    """An email for the merged id does not count if its worker dies, and the email then expires."""
    merged = await world.add_user()
    await world.merge_users(capped_user, merged)
    lost = new_message(user_id=merged)
    await handler.runtime.preparation.prepare(lost, Trace(), at=now())
    await handler.deliver(msgspec.structs.replace(lost, expires_at=now()), redelivered=True)
    await handler.deliver(new_message())
    assert len(await emails_to(simulator, address)) == 1


@pytest.mark.parametrize("is_named", [True, False])
async def test_bounce_suppresses_the_used_address(
    *, handler, simulator, world, new_message, address, is_named
):
    """That is the remaining user's address, unless the request has named the merged user's."""
    former = fresh_address()
    merged = await world.add_user(email=former)
    await world.merge_users(new_message().user_id, merged)
    used = former if is_named else address
    await misbehave(simulator, {"smtp_code": 550, "text": "5.1.1 No such user", "match": used})
    await handler.deliver(new_message(user_id=merged, address=former if is_named else None))
    response = await world.users.http.post("/suppressions/check", json={"emails": [address, former]})
    assert response.json()["suppressed"] == [used]
