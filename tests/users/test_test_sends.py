"""A send with a test key changes no user whom a live key has stored."""

from datetime import timedelta
from uuid import uuid4

import pytest

from tidings.kit.ids import now
from users.conftest import fresh_phone
from users.test_import_consent import imported
from users.test_recipient_destinations import room
from users.test_recipients import ask, fresh, ids_of, person


def device():
    return {"provider": "fcm", "token": uuid4().hex}


def details():
    return {
        "email": fresh(),
        "phone": fresh_phone(),
        "name": "Tester",
        "locale": "de",
        "time_zone": "Asia/Tokyo",
        "attributes": {"plan": "test"},
        "device": device(),
        "destinations": [room()],
    }


def as_test(to):
    return {"to": to, "actor": "staging", "sandbox": True}


async def look_up(users, *wanted):
    response = await users.post("/recipients", json={"recipients": wanted})
    return response.raise_for_status().json()["recipients"]


@pytest.mark.parametrize("confirmed", [None, False, True])
@pytest.mark.parametrize("way", ["identify", "send", "earlier release"])
async def test_live_account_stays(users, connection, way, confirmed):
    """The test finds the account, and names its own address."""
    account = {"external_id": uuid4().hex, "email": fresh()}
    if way == "identify":
        await users.post("/users/identify", json=account)
    (user_id,) = await ids_of(users, account)
    if way == "earlier release":
        await connection.execute("update users set origin = null where id = $1", user_id)
    before = await person(users, user_id)
    to = account | details() | {"confirmed": confirmed}
    (found,) = await look_up(users, as_test(to))
    assert (found["user_id"], found["email"], found["phone"]) == (user_id, to["email"], to["phone"])
    assert await person(users, user_id) == before


@pytest.mark.parametrize("confirmed", [None, False, True])
async def test_live_guest_stays(users, confirmed):
    """The guest gets no details, is not merged, and the address still means the guest."""
    address = fresh()
    (guest,) = await ids_of(users, address)
    before = await person(users, guest)
    await look_up(users, as_test({"email": address, "name": "Tester", "device": device()}))
    account = {"external_id": uuid4().hex, "email": address, "confirmed": confirmed}
    (found,) = await look_up(users, as_test(account))
    assert found["user_id"] != guest
    assert await ids_of(users, address) == [guest]
    assert await person(users, guest) == before


@pytest.mark.parametrize("has_id", [True, False])
async def test_live_device_stays_with_its_user(users, has_id):
    """A test that names the device with a new id neither moves it nor changes its user."""
    phone = device()
    (owner,) = await ids_of(users, {"device": phone, "external_id": uuid4().hex if has_id else None})
    before = await person(users, owner)
    (found,) = await look_up(users, as_test({"external_id": uuid4().hex, "device": phone}))
    assert found["user_id"]
    assert await person(users, owner) == before


@pytest.mark.parametrize("test_first", [True, False])
async def test_simultaneous_live_send_gets_no_details_of_a_test(users, test_first):
    """The gateway looks up the recipients of several callers together."""
    account = {"external_id": uuid4().hex, "email": fresh()}
    wanted = [{"to": account, "actor": "shop"}, as_test(account | details())]
    first, second = await look_up(users, *(reversed(wanted) if test_first else wanted))
    assert first["user_id"] == second["user_id"]
    user = await person(users, first["user_id"])
    assert (user["email"], user["phone"], user["name"]) == (account["email"], None, None)
    assert (user["tokens"], user["destinations"]) == ([], [])


async def test_users_of_tests_change_until_a_live_key_names_them(users):
    """Tests store and update their own users, with devices and destinations."""
    name = {"external_id": uuid4().hex}
    await look_up(users, as_test(name | details()))
    later = name | details()
    (found,) = await look_up(users, as_test(later))
    user = await person(users, found["user_id"])
    assert (user["email"], len(user["tokens"]), len(user["destinations"])) == (later["email"], 2, 2)
    live = name | {"email": fresh()}
    await ask(users, live)
    await look_up(users, as_test(later))
    assert (await person(users, found["user_id"]))["email"] == live["email"]


async def store_live(users, way, named):
    """Let a live key name a user in one of the ways that store users."""
    name = named.get("external_id")
    if way == "send":
        await ask(users, named)
    elif way == "import":
        await imported(users, f"{','.join(named)}\n{','.join(named.values())}\n")
    else:
        method, path, body = {
            "identify": ("POST", "/users/identify", named),
            "put": ("PUT", f"/users/external/{name}", {"email": named.get("email")}),
            "patch": ("PATCH", f"/users/{name}", {"email": named.get("email")}),
        }[way]
        (await users.request(method, path, json=body)).raise_for_status()


def details_left(user):
    fields = ("phone", "name", "locale", "time_zone", "attributes", "tokens", "destinations")
    return {name: user[name] for name in fields if user[name]}


@pytest.mark.parametrize("address", ["none", "same", "other"])
@pytest.mark.parametrize("way", ["send", "identify", "put", "patch", "import"])
async def test_live_account_inherits_no_details_from_tests(users, way, address):
    """Staging has named the id first. The account only has what the live key gives, and keeps its choices."""
    name, tested = uuid4().hex, details()
    (found,) = await look_up(users, as_test({"external_id": name} | tested))
    await users.patch(f"/users/{name}/preferences?by=recipient", json={"push": False})
    assert (await users.get(f"/users/{found['user_id']}/contact")).json()["tokens"]
    email = {"none": None, "same": tested["email"], "other": fresh()}[address]
    await store_live(users, way, {"external_id": name} | ({"email": email} if email else {}))
    user = await person(users, name)
    assert (user["id"], user["email"], details_left(user)) == (found["user_id"], email, {})
    assert user["preferences"]["push"] is False
    assert (await users.get(f"/users/{user['id']}/contact")).json()["tokens"] == []


@pytest.mark.parametrize("way", ["device", "destination", "follower", "member", "merge"])
async def test_other_live_writes_end_the_details_from_tests(users, way):
    """What the live key has added stays, and later tests add nothing."""
    name = uuid4().hex
    await look_up(users, as_test({"external_id": name} | details()))
    await users.put(f"/audiences/{name}", json={"name": "Readers"})
    (other,) = await ids_of(users, {"external_id": uuid4().hex, "device": device()})
    path, body = {
        "merge": (f"/users/{name}/merge", {"from": other}),
        "device": (f"/users/{name}/tokens", device()),
        "destination": (f"/users/{name}/destinations", room()),
        "follower": (f"/topics/{name}/followers", {"add": [name]}),
        "member": (f"/audiences/{name}/members", {"add": [name]}),
    }[way]
    (await users.post(path, json=body)).raise_for_status()
    await look_up(users, as_test({"external_id": name} | details()))
    assert (await person(users, name))["email"] is None
    await store_live(users, "identify", {"external_id": name})
    left = {field: len(value) for field, value in details_left(await person(users, name)).items()}
    assert left == {"device": {"tokens": 1}, "merge": {"tokens": 1}, "destination": {"destinations": 1}}.get(
        way, {}
    )


@pytest.mark.parametrize("way", ["send", "import", "confirmation"])
async def test_live_guest_inherits_no_details_from_tests(users, way):
    """This includes an account into which the guest is merged."""
    tested = details() | {"destinations": []}
    (found,) = await look_up(users, as_test(tested))
    named = {"email": tested["email"]}
    if way == "confirmation":
        await store_live(users, "identify", named | {"external_id": uuid4().hex, "confirmed": True})
    else:
        await store_live(users, way, named)
    user = await person(users, found["user_id"])
    assert (user["email"], details_left(user)) == (tested["email"], {})


async def test_waiting_live_request_outranks_a_later_test(users):
    """Its details are stored, although the test's were written after them."""
    name = {"external_id": uuid4().hex}
    await look_up(users, as_test(name | details()))
    live = name | {"email": fresh(), "name": "Ada", "attributes": {"plan": "gold"}}
    written_at = (now() - timedelta(hours=1)).isoformat()
    (found,) = await look_up(users, {"to": live, "actor": "shop", "written_at": written_at})
    assert (await person(users, found["user_id"])).items() >= live.items()


async def test_live_send_to_the_device_of_a_test(users):
    """It does not make the test's account, with the tester's address, a live one."""
    tested = {"external_id": uuid4().hex} | details()
    (account,) = await look_up(users, as_test(tested))
    assert await ids_of(users, {"device": tested["device"]}) != [account["user_id"]]
    assert (await person(users, account["user_id"]))["email"] is None
