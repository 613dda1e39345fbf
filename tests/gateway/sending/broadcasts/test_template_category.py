"""A broadcast with a template may name the template's category, and no other."""

from datetime import timedelta
from uuid import uuid4

from gateway.sending.broadcasts.conftest import NEWS, add_newsletter
from tidings.kit.ids import now


async def test_category_is_checked_but_not_stored(caster, audience, world):
    """So the broadcast can take a later version of its template. The same goes for a correction."""
    template_id = await add_newsletter(world, uuid4().hex, NEWS)
    own = {"channel": "email", "template_id": template_id, "content": None, "category": "marketing"}
    other = own | {"category": "general"}
    later = (now() + timedelta(days=1)).isoformat()
    broadcast_id = await caster.send(audience, send_at=later, notification=own)
    assert (await caster.read(broadcast_id))["notification"].get("category") is None
    assert (await caster.edit(broadcast_id, notification=own)).is_success
    assert (await caster.read(broadcast_id))["notification"].get("category") is None

    for refused in (
        await caster.post(audience, notification=other),
        await caster.edit(broadcast_id, notification=other),
    ):
        assert [one["field"] for one in refused.json()["errors"]] == ["$.notification.category"]
        assert "is in the category `marketing`" in refused.json()["detail"]
