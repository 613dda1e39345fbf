"""An installation whose user service has a default time zone."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from support.servers import SERVICE_SECRET
from support.world import fresh_address, open_world
from tidings.kit.ids import new_id
from tidings.kit.settings import SettingsError, load_settings
from tidings.users.settings import UsersSettings

pytestmark = pytest.mark.expensive

TOKYO = "Asia/Tokyo"
HONOLULU = "Pacific/Honolulu"
NEWS = {
    "channel": "email",
    "category": "marketing",
    "content": {"email": {"subject": "News", "text": "News"}},
}


@pytest.fixture(scope="module")
async def world(postgres_admin_url, service_token):
    """Services of this module alone. The setting is in lower case, which is allowed for users too."""
    async with open_world(postgres_admin_url, service_token, default_time_zone=TOKYO.lower()) as world:
        yield world


@pytest.fixture(scope="module")
def written_world(world):
    """The email service uses the same services."""
    return world


def clock(zone, **ahead):
    return (datetime.now(ZoneInfo(zone)) + timedelta(**ahead)).replace(tzinfo=None, microsecond=0)


async def post(caller, path, body, **params):
    return (await caller.post(f"/v1/{path}", json=body, params=params)).raise_for_status().json()


@pytest.mark.parametrize("own", [None, HONOLULU])
async def test_local_times(caller, world, own):
    """Notifications and schedules use the default, unless the user has a time zone."""
    user_id = await world.add_user(email=fresh_address(), time_zone=own)
    wall = clock("UTC", days=2)
    expected = wall.replace(tzinfo=ZoneInfo(own or TOKYO))
    for to in (user_id, [user_id]):
        body = {"request_id": new_id().hex, "to": to, "send_at_local": wall.isoformat(), **NEWS}
        accepted = await post(caller, "notifications", body)
        stored = (await caller.get(f"/v1/notifications/{accepted['id']}")).json()
        assert (datetime.fromisoformat(stored["send_at"]), accepted.get("warnings", [])) == (expected, [])
    body = {"rrule": "FREQ=DAILY", "start_at_local": wall.isoformat(), "notification": NEWS | {"to": user_id}}
    schedule = await post(caller, "schedules", body)
    assert (datetime.fromisoformat(schedule["next_at"][0]), schedule.get("warnings", [])) == (expected, [])
    assert (await caller.get(f"/v1/users/{user_id}")).json()["time_zone"] == own


async def test_worker_uses_it_for_templates_and_quiet_hours(caller, world):
    """A template gets the default as `recipient_time_zone`, and quiet hours count on its clock."""
    await world.add_template("zone", {"email": {"subject": "In {{ recipient_time_zone }}", "text": "Hello"}})
    user_id = await world.add_user(email=fresh_address())
    body = {"request_id": new_id().hex, "to": user_id, "template_id": "zone"}
    assert f"In {TOKYO}" in str(await post(caller, "notifications", body, dry_run=True))
    hours = {"start": f"{clock(TOKYO, hours=-1):%H:%M}", "end": f"{clock(TOKYO, hours=1):%H:%M}"}
    (await caller.patch(f"/v1/users/{user_id}/preferences", json={"quiet_hours": [hours]})).raise_for_status()
    assert (await post(caller, "notifications", body, dry_run=True))["reason"] == "quiet_hours"


async def test_daily_digest(caller, world):
    """It comes at 08:00 in the default time zone."""
    category = {"name": "Reviews", "digest": {"every": "day", "template_id": "activity-digest"}}
    (await caller.put("/v1/categories/reviews", json=category)).raise_for_status()
    content = {"en": {"email": {"subject": "A review", "text": "Hello"}}}
    await world.templates.add("/templates", {"id": "review", "category": "reviews", "content": content})
    body = {"request_id": new_id().hex, "to": fresh_address(), "template_id": "review"}
    accepted = await post(caller, "notifications", body)
    stored = (await caller.get(f"/v1/notifications/{accepted['id']}")).json()
    assert datetime.fromisoformat(stored["send_at"]).astimezone(UTC).hour == 23


async def test_time_zone_of_a_broadcast_takes_precedence(caller, world):
    """A time that has passed in the default time zone is still ahead in that of the broadcast."""
    await world.add_user(email=fresh_address(), external_id="late", attributes={"group": "late"})
    audience = {"name": "Late", "filter": {"field": "attributes.group", "is": "late"}}
    (await caller.put("/v1/audiences/late", json=audience)).raise_for_status()
    times = {"send_at_local": clock("UTC", hours=1).isoformat(), "late": "skip"}
    body = {"request_id": "late", "audience": "late", "notification": NEWS, **times}
    assert (await post(caller, "broadcasts/dry-run", body))["recipients"] == 0
    assert (await post(caller, "broadcasts/dry-run", body | {"time_zone": HONOLULU}))["recipients"] == 1
    broadcast = await post(caller, "broadcasts", body)
    assert broadcast["time_zone"] == TOKYO
    assert (await post(caller, "broadcasts", body))["id"] == broadcast["id"]


def test_unknown_time_zone_stops_the_start():
    """The error names the variable."""
    environ = {
        "TIDINGS_SERVICE_SECRET": SERVICE_SECRET,
        "TIDINGS_DATABASE_URL": "postgresql://db/tidings",
        "TIDINGS_CACHE_URL": "redis://cache",
        "TIDINGS_DEFAULT_TIME_ZONE": "Europe/Atlantis",
    }
    with pytest.raises(SettingsError, match="TIDINGS_DEFAULT_TIME_ZONE is malformed: 'Europe/Atlantis'"):
        load_settings(UsersSettings, "users", environ)
