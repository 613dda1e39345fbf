"""Local times in an installation without a default time zone."""

import pytest

from gateway.sending.schedules.conftest import wall
from support.world import fresh_address
from tidings.kit.ids import new_id


def refused_in(response):
    if response.is_success:
        return []
    assert response.json()["code"] == "missing_time_zone", response.text
    assert "TIDINGS_DEFAULT_TIME_ZONE" in response.json()["detail"]
    return [one["field"] for one in response.json()["errors"]]


@pytest.mark.parametrize("zone", [None, "UTC"])
@pytest.mark.parametrize("in_list", [False, True])
async def test_local_time(gateway, new_body, zone, in_list):
    """A request is refused unless each recipient has a time zone, even UTC."""
    to = {"email": fresh_address(), "time_zone": zone}
    other = {"email": fresh_address(), "time_zone": "Asia/Tokyo"}
    body = new_body(user_id=None, to=[other, to] if in_list else to, send_at_local=wall(days=1))
    response = await gateway.post("/v1/notifications", json=body)
    assert refused_in(response) == ([] if zone else ["$.send_at_local"])


@pytest.mark.parametrize(
    ("fields", "is_refused"),
    [
        ({"rrule": "FREQ=DAILY"}, True),
        ({"rrule": "FREQ=HOURLY;BYHOUR=9,17"}, True),
        ({"rrule": "FREQ=DAILY", "time_zone": "UTC"}, False),
    ],
)
async def test_schedule(gateway, new_body, fields, is_refused):
    """A new schedule is refused if neither it nor its recipient has a time zone."""
    body = {"start_at_local": wall(days=1), "notification": new_body(request_id=None), **fields}
    assert refused_in(await gateway.post("/v1/schedules", json=body)) == ["$.time_zone"] * is_refused


@pytest.mark.parametrize("is_list", [False, True])
async def test_broadcast(gateway, is_list):
    """A broadcast and its dry run are refused if neither it nor a recipient has a time zone."""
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
        notification = {"channel": "email", "content": {"email": {"subject": "News", "text": "News"}}}
        body = {"request_id": new_id().hex, "audience": name, "notification": notification, **fields}
        return [refused_in(await gateway.post(f"/v1/broadcasts{end}", json=body)) for end in ("/dry-run", "")]

    local = {"send_at_local": wall(days=3), "late": "now"}
    await join("Asia/Tokyo")
    assert await broadcast(**local) == [[], []]
    await join(None)
    assert await broadcast(**local) == [["$.time_zone"]] * 2
    assert await broadcast(**local, time_zone="UTC") == [[], []]
    assert await broadcast() == [[], []]
