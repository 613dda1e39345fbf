"""Quiet hours need a time zone, and apply to the channels that they list."""

from importlib.resources import files
from uuid import uuid4

import msgspec
import pytest

from support.servers import client_of
from tidings.contracts.codes import Channel
from tidings.contracts.users import QuietHours
from tidings.users.app import open_app

NIGHT = {"start": "22:00", "end": "07:00"}
ALL = ["email", "push", "sms", "chat"]
WAYS = pytest.mark.parametrize(("method", "query"), [("PUT", ""), ("PATCH", ""), ("PATCH", "?by=recipient")])


@WAYS
async def test_quiet_hours_need_a_time_zone(users, add_user, method, query):
    """They are refused until the user has one."""
    user_id = await add_user()
    path = f"/users/{user_id}/preferences{query}"
    refused = await users.request(method, path, json={"quiet_hours": [NIGHT]})
    assert (refused.status_code, refused.json()["code"]) == (422, "missing_time_zone")
    assert refused.json()["errors"][0]["field"] == "$.quiet_hours"
    await users.patch(f"/users/{user_id}", json={"time_zone": "Asia/Tokyo"})
    assert (await users.request(method, path, json={"quiet_hours": [NIGHT]})).status_code == 200


async def test_time_zone_of_the_installation_is_enough(users_settings, service_token, add_user):
    """Even UTC counts, if the setting names it. A user's own zone can then be cleared."""
    path = f"/users/{await add_user()}"
    settings = msgspec.structs.replace(users_settings, default_time_zone="UTC")
    async with open_app(settings) as app, client_of(app, service_token("users")) as users:
        assert (await users.put(f"{path}/preferences", json={"quiet_hours": [NIGHT]})).status_code == 200
        for zone in ("Asia/Tokyo", None):
            changed = await users.patch(path, json={"time_zone": zone})
            assert (changed.status_code, changed.json().get("time_zone")) == (200, zone)


@pytest.mark.parametrize("way", ["put", "patch", "identify"])
async def test_quiet_hours_are_not_left_without_a_time_zone(users, add_user, way):
    """A null is refused while the user has them."""
    name = uuid4().hex
    user_id = await add_user(external_id=name, time_zone="Asia/Tokyo")
    method, path = {
        "put": ("PUT", f"/users/external/{name}"),
        "patch": ("PATCH", f"/users/{user_id}"),
        "identify": ("POST", "/users/identify"),
    }[way]
    for hours, code, zone in (([NIGHT], "missing_time_zone", "Asia/Tokyo"), ([], None, None)):
        await users.put(f"/users/{user_id}/preferences", json={"quiet_hours": hours})
        answer = await users.request(method, path, json={"external_id": name, "time_zone": None})
        contact = (await users.get(f"/users/{user_id}/contact")).json()
        assert (answer.json().get("code"), contact.get("time_zone")) == (code, zone)


async def test_omitted_time_zone_stays_while_there_are_quiet_hours(users, add_user):
    """The rest of the `PUT` applies. Without quiet hours, it clears the time zone."""
    name = uuid4().hex
    user_id = await add_user(external_id=name, time_zone="Asia/Tokyo")
    for hours, zone in (([NIGHT], "Asia/Tokyo"), ([], None)):
        await users.put(f"/users/{user_id}/preferences", json={"quiet_hours": hours})
        assert (await users.put(f"/users/external/{name}", json={"name": "Ada"})).status_code == 200
        contact = (await users.get(f"/users/{user_id}/contact")).json()
        assert (contact["name"], contact.get("time_zone")) == ("Ada", zone)


@WAYS
async def test_stored_quiet_hours_need_no_time_zone(users, add_user, connection, method, query):
    """They can be sent back with other changes, also in another order, and can be removed."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    path = f"/users/{user_id}/preferences{query}"
    noon = {"start": "12:00", "end": "13:00"}
    await users.request(method, path, json={"quiet_hours": [NIGHT, noon]})
    await connection.execute("update users set time_zone = null where id = $1", user_id)  # as 1.x allowed
    assert (await users.patch(f"/users/{user_id}", json={"time_zone": None})).status_code == 200
    for hours in ([noon, NIGHT | {"channels": ALL[::-1]}], [NIGHT], []):
        changed = await users.request(method, path, json={"push": False, "quiet_hours": hours})
        assert (changed.status_code, len(changed.json()["quiet_hours"])) == (200, len(hours))


@pytest.mark.parametrize(
    ("given", "quiet"),
    [({}, ALL), ({"channels": ["email", "push"]}, ["email", "push"]), ({"channels": ["inbox"]}, [])],
)
def test_channels_of_quiet_hours(given, quiet):
    """A list means what it says, and the default is every channel that makes a sound."""
    hours = msgspec.convert(NIGHT | given, QuietHours)
    assert [channel for channel in Channel if hours.apply_to(channel)] == quiet


async def test_migration_keeps_all_channels_quiet(users, add_user, connection):
    """Stored lists with email and push meant every channel. Other lists and other preferences stay."""
    listed = [["push"], ["push", "email"], ["email", "sms"], ["email", "push", "sms"]]
    paths = [f"/users/{await add_user(time_zone='Asia/Tokyo')}/preferences" for _ in range(3)]
    before = []
    for path, lists in zip(paths, (listed, listed[:1], []), strict=True):
        body = {"sms": False, "quiet_hours": [NIGHT | {"channels": one} for one in lists]}
        before.append((await users.put(path, json=body)).json())
    await connection.execute(
        files("tidings.users").joinpath("migrations/0079_quiet_channels.sql").read_text()
    )
    before[0]["quiet_hours"][1]["channels"] = before[0]["quiet_hours"][3]["channels"] = ALL
    assert [(await users.get(path)).json() for path in paths] == before
