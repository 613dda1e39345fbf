"""Warnings about local times in an installation without a default time zone."""

import pytest

from gateway.sending.schedules.conftest import wall
from support.world import fresh_address
from tidings.kit.ids import new_id


def assumed_in(response):
    assert response.is_success, response.text
    warnings = response.json().get("warnings", [])
    return [one["field"] for one in warnings if one["code"] == "time_zone_assumed"]


@pytest.mark.parametrize("zone", [None, "UTC"])
@pytest.mark.parametrize("in_list", [False, True])
async def test_local_time(gateway, new_body, zone, in_list):
    """A request, its dry run and its repetition warn, unless the user has a time zone, even UTC."""
    to = {"email": fresh_address(), "time_zone": zone}
    body = new_body(user_id=None, to=[to] if in_list else to, send_at_local=wall(days=1))
    for dry_run in (True, False, False):
        response = await gateway.post("/v1/notifications", json=body, params={"dry_run": dry_run})
        assert assumed_in(response) == ([] if zone else ["$.send_at_local"])


@pytest.mark.parametrize(
    ("fields", "warns"),
    [
        ({"rrule": "FREQ=DAILY"}, True),
        ({"rrule": "FREQ=HOURLY;BYHOUR=9,17"}, True),
        ({"rrule": "FREQ=HOURLY"}, False),
        ({"rrule": "FREQ=DAILY", "time_zone": "UTC"}, False),
    ],
)
async def test_schedule(gateway, new_body, fields, warns):
    """A new schedule warns if it names times of day, and has no time zone."""
    body = {"start_at_local": wall(days=1), "notification": new_body(request_id=None), **fields}
    assert assumed_in(await gateway.post("/v1/schedules", json=body)) == ["$.time_zone"] * warns


@pytest.mark.parametrize("is_list", [False, True])
async def test_broadcast(gateway, is_list):
    """A broadcast and its dry run only warn if a recipient has no time zone, and it has none itself."""
    name = new_id().hex
    rule = {} if is_list else {"filter": {"field": "attributes.group", "is": name}}
    (await gateway.put(f"/v1/audiences/{name}", json={"name": name, **rule})).raise_for_status()

    async def join(zone):
        user = {"external_id": new_id().hex, "email": fresh_address(), "attributes": {"group": name}}
        (await gateway.post("/v1/users/identify", json=user | {"time_zone": zone})).raise_for_status()
        if is_list:
            added = await gateway.post(f"/v1/audiences/{name}/members", json={"add": [user["external_id"]]})
            added.raise_for_status()

    async def broadcast(**fields):
        notification = {"channel": "email", "template_id": "welcome", "variables": {"name": "Ada"}}
        body = {"request_id": new_id().hex, "audience": name, "notification": notification, **fields}
        return [assumed_in(await gateway.post(f"/v1/broadcasts{end}", json=body)) for end in ("/dry-run", "")]

    local = {"send_at_local": wall(days=3), "late": "now"}
    await join("Asia/Tokyo")
    assert await broadcast(**local) == [[], []]
    await join(None)
    assert await broadcast(**local) == [["$.time_zone"]] * 2
    assert await broadcast(**local, time_zone="UTC") == [[], []]
    assert await broadcast() == [[], []]
