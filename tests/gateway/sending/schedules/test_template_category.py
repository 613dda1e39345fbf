"""A schedule with a template may name the template's category, and no other."""

from uuid import uuid4

from gateway.sending.schedules.conftest import made_by


async def test_category_is_checked_but_not_stored(*, gateway, world, new_schedule, add, overdue, read):
    """So the schedule goes on if its template gets another category."""
    template_id = await world.add_template(uuid4().hex, {"email": {"subject": "Hours", "text": "Enter"}})
    notification = {"template_id": template_id, "variables": {}}
    other = new_schedule(notification=notification | {"category": "security"})
    refused = await gateway.post("/v1/schedules", json=other)
    assert [one["field"] for one in refused.json()["errors"]] == ["$.notification.category"]

    schedule = await add(notification=notification | {"category": "general"})
    assert (await read(schedule["id"]))["notification"].get("category") is None
    await overdue(schedule["id"], hours=1)
    assert len(await made_by(gateway, schedule["id"])) == 1
