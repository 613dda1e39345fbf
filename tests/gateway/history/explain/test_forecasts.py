"""The explanation of a scheduled notification asks its channel what would happen."""

from datetime import timedelta

from delivery.situations import preferences
from tidings.kit.ids import now


async def test_scheduled_notification_follows_the_preferences(caller, world, body):
    """It is only said to be sent while nothing would hold or stop it at its time."""
    due = (now() + timedelta(days=2)).replace(hour=23, minute=0, second=0, microsecond=0)
    accepted = await caller.post("/v1/notifications", json=body | {"send_at": due.isoformat()})
    path = f"/v1/notifications/{accepted.raise_for_status().json()['id']}/explain"

    async def summary():
        return (await caller.get(path)).raise_for_status().json()["summary"]

    at = f"{due:%Y-%m-%dT%H:%M:%SZ}"
    assert await summary() == f"It will be sent at {at}."
    await world.users.http.patch(f"/users/{body['user_id']}", json={"time_zone": "UTC"})
    await preferences(quiet_hours=[{"start": "22:00", "end": "07:00"}])(world, body["user_id"])
    held = f"the user's quiet hours will hold it until {due + timedelta(hours=8):%Y-%m-%dT%H}:"
    assert (await summary()).startswith(f"It is due at {at}. As things stand, {held}")
    await preferences(categories={"sender:default": {"email": False}})(world, body["user_id"])
    assert (await summary()).startswith(f"It is due at {at}. As things stand, it will not be sent: ")
    assert (await summary()).endswith("(channel_switched_off).")
