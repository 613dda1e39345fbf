"""Broadcasts whose template has `expires_after`."""

from datetime import datetime, timedelta

import pytest

from gateway.sending.accept.crowds import add_choosing_template
from gateway.sending.broadcasts.conftest import people

pytestmark = pytest.mark.expensive


async def test_expiry_counts_from_each_notification(caster, audience, world):
    """The time before the broadcast reaches a recipient does not count."""
    template_id = await add_choosing_template(world, category="marketing", expires_after={"hours": 2})
    await audience.fill(*people(2))
    notification = {"content": None, "template_id": template_id, "variables": {"name": "Ada"}}
    for one in await caster.created(await caster.send(audience, notification=notification), 2):
        lifetime = datetime.fromisoformat(one["expires_at"]) - datetime.fromisoformat(one["accepted_at"])
        assert lifetime == timedelta(hours=2)
