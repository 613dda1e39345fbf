"""Schedules whose template has `expires_after`."""

from datetime import datetime, timedelta

from gateway.sending.accept.crowds import add_choosing_template
from gateway.sending.schedules.conftest import made_by, wall


async def test_expiry_counts_from_the_occurrence(gateway, world, add, overdue):
    """An occurrence that is created late has less time left."""
    template_id = await add_choosing_template(world, expires_after={"hours": 2})
    added = await add(start_at_local=wall(days=-1, minutes=-2), notification={"template_id": template_id})
    await overdue(added["id"], hours=1)
    (notification,) = await made_by(gateway, added["id"])
    occurred_at = datetime.fromisoformat(notification["request_id"].partition("/")[2])
    expires_at = datetime.fromisoformat(notification["expires_at"])
    assert expires_at.replace(microsecond=0) == occurred_at + timedelta(hours=2)
