"""Merging two users: what happens to each kind of data, and the route."""

import json
from uuid import uuid4

import pytest

from support.servers import SERVICE_SECRET
from tidings.contracts.followers import MAX_MUTES
from tidings.contracts.users.destinations import MAX_DESTINATIONS
from tidings.contracts.users.fields import MAX_ATTRIBUTES_BYTES
from tidings.kit.ids import now
from tidings.kit.postgres.urls import connected
from tidings.kit.security.auth import ServiceTokens
from users.conftest import MAX_DEVICES, fresh_phone
from users.test_older_requests import send
from users.test_recipients import fresh, ids_of, people_at, person
from users.test_replies import receive, texts_from


async def post(users, path, body):
    return (await users.post(path, json=body)).raise_for_status().json()


async def merge(users, into, other, suffix=""):
    return await post(users, f"/users/{into}/merge{suffix}", {"from": other})


async def export_of(users, user_id):
    return (await users.get(f"/users/{user_id}/export")).raise_for_status().json() | {"exported_at": None}


async def contact_of(users, user_id):
    return (await post(users, "/contacts", {"user_ids": [user_id]}))["contacts"].get(user_id)


async def merges_of(users, *user_ids):
    listed = (await users.get("/merges")).json()["merges"]
    return [(one["user_id"], one["merged_into"]) for one in listed if one["user_id"] in user_ids]


async def choose(users, user_id, **switches):
    (await users.patch(f"/users/{user_id}/preferences?by=recipient", json=switches)).raise_for_status()


async def opt_outs_of(users, user_id):
    return sorted(one["channel"] for one in (await person(users, user_id))["opt_outs"])


async def add_device(users, user_id, token=None):
    return await post(users, f"/users/{user_id}/tokens", {"provider": "fcm", "token": token or uuid4().hex})


async def add_destination(users, user_id, path):
    body = {"provider": "webhook", "address": f"https://hooks.example.com/{path}"}
    return (await post(users, f"/users/{user_id}/destinations", body))["id"]


async def add_audience(users, **fields):
    name = uuid4().hex
    (await users.put(f"/audiences/{name}", json={"name": "News", **fields})).raise_for_status()
    return name


async def matching(users, condition):
    audience = await add_audience(users, filter=condition)
    return [one["id"] for one in (await users.get(f"/audiences/{audience}/members")).json()["users"]]


async def test_remaining_details_win_and_the_others_fill_gaps(users, add_user):
    """Tags are united, other lists are not, and false is a value."""
    phone = fresh_phone()
    own = {"paid": False, "tags": ["a", "b"], "size": [1, 2], "city": ""}
    into = await add_user(name="Ada", attributes=own)
    others = {"paid": True, "tags": ["c", "a"], "size": [3, 4], "city": "Rome", "age": 36}
    other = await add_user(name="A.", phone=phone, locale="de", attributes=others)
    result = await merge(users, into, other)
    user = await person(users, into)
    assert (result["user"], result["merged_id"]) == (user, other)
    assert (user["name"], user["phone"], user["locale"]) == ("Ada", phone, "de")
    assert user["attributes"] == own | {"tags": ["a", "b", "c"], "city": "Rome", "age": 36}
    assert sorted(result["discarded"]) == ["attributes.paid", "attributes.size", "email", "name"]


async def test_imported_cells_keep_their_meaning(users, add_user):
    """Filters still read `yes` as true, and a cell with commas as tags."""
    other = uuid4().hex
    into = await add_user(external_id=uuid4().hex, attributes={"interests": ["golf"]})
    lines = f'external_id,email,attributes.sailor,interests\n{other},{fresh()},yes,"chess, polo"\n'
    headers = {"Content-Type": "text/csv"}
    await users.post("/users/import?other_columns=attributes", content=lines, headers=headers)
    assert (await merge(users, into, other))["user"]["attributes"]["interests"] == ["golf", "chess", "polo"]
    assert await matching(users, {"field": "attributes.sailor", "is": True}) == [into]


async def test_attributes_beyond_the_limit_are_discarded(users, add_user):
    """The merge still succeeds."""
    into, other = [await add_user(attributes={name: "x" * (MAX_ATTRIBUTES_BYTES // 2)}) for name in "ab"]
    result = await merge(users, into, other)
    assert (list(result["user"]["attributes"]), result["discarded"]) == (["a"], ["email", "attributes.b"])


async def test_put_keeps_the_details_of_a_merged_guest(users, add_user):
    """The application does not know them, so it cannot send them."""
    name = uuid4().hex
    await add_user(external_id=name)
    user = (await merge(users, name, await add_user(attributes={"tags": ["a"]})))["user"]
    replaced = await users.put(f"/users/external/{name}", json={"email": user["email"]})
    assert replaced.json()["attributes"] == {"tags": ["a"]}


async def test_switches_that_are_off_win(users, add_user):
    """Quiet hours and caps are not switches, so they only fill gaps."""
    into = await add_user()
    other = await add_user(time_zone="Asia/Tokyo")
    for user_id, is_on, more in [(into, True, []), (other, False, [{"start": "22:00", "end": "07:00"}])]:
        switches = {"email": is_on, "sms": not is_on}
        caps = [{"most": 5 if is_on else 1, "per": "day"}]
        body = switches | {"categories": {"marketing": switches}, "frequency_caps": caps, "quiet_hours": more}
        (await users.patch(f"/users/{user_id}/preferences", json=body)).raise_for_status()
    result = await merge(users, into, other)
    found = result["user"]["preferences"]
    for part in (found, found["categories"]["marketing"]):
        assert (part["email"], part["sms"]) == (False, False)
    assert (found["push"], found["frequency_caps"][0]["most"], len(found["quiet_hours"])) == (True, 5, 1)
    assert result["discarded"] == ["email", "preferences.frequency_caps"]


async def test_opt_outs_are_united_until_the_person_opts_in(users, add_user):
    """They apply to both addresses. The opt-in also ends the copy at the address that gave way."""
    addresses = [fresh(), fresh()]
    into, other = [await add_user(email=one) for one in addresses]
    await choose(users, into, sms=False)
    await choose(users, other, email=False)
    await merge(users, into, other)
    twins = [await add_user(email=one) for one in addresses]
    assert [await opt_outs_of(users, one) for one in twins] == [["email", "sms"], ["email"]]
    assert await opt_outs_of(users, into) == ["email", "sms"]
    await choose(users, into, email=True)
    assert [await opt_outs_of(users, one) for one in (into, *twins)] == [["sms"], ["sms"], []]


@pytest.mark.parametrize("direction", [1, -1])
async def test_opt_outs_of_an_address_or_a_device_are_kept(users, add_user, direction):
    """One user only has them from an erased user, and the other has a device without an opt-out."""
    address = fresh()
    for fields, channel in [({"email": address}, "email"), ({}, "push")]:
        earlier = await add_user(**fields)
        device = await add_device(users, earlier)
        await choose(users, earlier, **{channel: False})
        await users.delete(f"/users/{earlier}")
    pair = [await add_user(email=address), await add_user()]
    await add_device(users, pair[0], device["token"])
    await add_device(users, pair[1])
    user = (await merge(users, *pair[::direction]))["user"]
    assert await opt_outs_of(users, user["id"]) == ["email", "push"]


async def test_lists_topics_and_mutes_are_united(users, add_user):
    """Entries that both users have count once."""
    into = await add_user()
    other = await add_user()
    names = sorted([await add_audience(users) for _ in range(3)])
    for name, members in zip(names, [[into], [other], [into, other]], strict=True):
        await post(users, f"/audiences/{name}/members", {"add": members})
        await post(users, f"/topics/{name}/followers", {"add": members})
        for member in members:
            await post(users, f"/users/{member}/mutes", {"add": [{"topic": name}]})
    assert (await merge(users, into, other))["audiences"] == names
    export = await export_of(users, into)
    assert [one["topic"] for one in export["topics"]] == [one["topic"] for one in export["mutes"]] == names


async def test_newest_devices_stay(users, add_user):
    """The export shows the removed devices of both users."""
    pair = [await add_user(), await add_user()]
    devices = [(await add_device(users, pair[number % 2]))["id"] for number in range(MAX_DEVICES + 3)]
    await users.delete(f"/users/{pair[1]}/tokens/{devices[1]}")
    await merge(users, *pair)
    export = await export_of(users, pair[0])
    assert {one["id"] for one in export["user"]["tokens"]} == set(devices[3:])
    assert {one["id"] for one in export["removed_tokens"]} == set(devices[:3])


async def test_newest_destinations_stay_sealed(users, add_user):
    """Of a destination that both users have, the remaining user's stays, with its secret."""
    pair = [await add_user(), await add_user()]
    ids = [await add_destination(users, pair[number % 2], number) for number in range(MAX_DESTINATIONS + 1)]
    duplicate = await add_destination(users, pair[1], 2)
    sealed = {
        one["id"]: one for user_id in pair for one in (await contact_of(users, user_id))["destinations"]
    }
    await merge(users, *pair)
    assert (await contact_of(users, pair[0]))["destinations"] == [sealed[one] for one in ids[1:]]
    removed = (await export_of(users, pair[0]))["removed_destinations"]
    assert {one["id"] for one in removed} == {ids[0], duplicate}


async def test_replies_are_exported_and_erased_with_the_remaining_user(users, add_user):
    """They came from a phone number that gave way."""
    phone = fresh_phone()
    await receive(users, phone, "before")
    into = await add_user(phone=fresh_phone())
    other = await add_user(phone=phone)
    await receive(users, phone, "stored")
    await merge(users, into, other)
    assert [one["text"] for one in (await export_of(users, into))["replies"]] == ["before", "stored"]
    await users.delete(f"/users/{into}")
    assert await texts_from(users, phone) == []


async def test_filter_with_a_merged_external_id_means_the_remaining_user(users, add_user):
    """A filter that excludes the id excludes the person."""
    name = uuid4().hex
    into = await add_user(external_id=uuid4().hex)
    await merge(users, into, await add_user(external_id=name))
    assert await matching(users, {"field": "external_id", "is": name}) == [into]
    assert into not in await matching(users, {"not": {"field": "external_id", "in": [name]}})


async def test_every_id_of_a_chain_leads_to_the_current_contact(users, add_user):
    """The contacts were cached before. A later time zone is listed for the schedules of each id."""
    ids = [await add_user() for _ in range(3)]
    for one in ids * 2:
        await contact_of(users, one)
    await merge(users, ids[1], ids[0])
    await merge(users, ids[2], ids[1])
    assert await merges_of(users, *ids) == [(ids[0], ids[1]), (ids[1], ids[2])]
    assert [(await contact_of(users, one))["user_id"] for one in ids] == [ids[2]] * 3
    moves = (await users.get("/moves")).json()
    assert set(ids[:2]) <= set(moves["user_ids"])

    await users.patch(f"/users/{ids[2]}", json={"name": "Ada", "time_zone": "Asia/Tokyo"})
    assert set((await users.get("/moves", params={"after": moves["up_to"]})).json()["user_ids"]) == set(ids)
    details = await post(users, "/contacts/details", {"user_ids": ids})
    for one in ids:
        addressed = await post(users, "/contacts/addressed", {"user_id": one, "email": fresh()})
        found = [details[one], addressed["contacts"][one], await contact_of(users, one)]
        assert [its["name"] for its in found] == ["Ada"] * 3
    await users.delete(f"/users/{ids[2]}")
    assert [await contact_of(users, one) for one in ids] == [None] * 3


@pytest.mark.parametrize("is_guest", [False, True])
async def test_merge_is_safe_to_repeat(users, add_user, is_guest):
    """It is listed and audited once. A remaining guest gets the external id."""
    name = uuid4().hex
    own_name = None if is_guest else uuid4().hex
    into = await add_user(external_id=own_name)
    other = await add_user(external_id=name)
    first = await merge(users, into, name)
    assert first["user"]["external_id"] == (own_name or name)
    for pair in [(into, name), (into, other), (other, into)]:
        assert await merge(users, *pair) == first | {"discarded": []}
    assert await merges_of(users, into, other) == [(other, into)]
    log = (await users.get("/audit-log", params={"subject": into, "action": "user.merged"})).json()
    assert [one["detail"] for one in log["entries"]] == [{"merged_id": other}]


async def test_dry_run_changes_nothing(users, add_user):
    """Its response is that of the merge."""
    pair = [await add_user(), await add_user(name="Ada")]
    before = [await export_of(users, one) for one in pair]
    preview = await merge(users, *pair, "/dry-run")
    assert [await export_of(users, one) for one in pair] == before
    assert await merges_of(users, *pair) == []
    result = await merge(users, *pair)
    preview["user"]["updated_at"] = result["user"]["updated_at"]
    assert preview == result


@pytest.mark.parametrize("suffix", ["", "/dry-run"])
async def test_impossible_merges_change_nothing(users, add_user, suffix):
    """The other user is the same one, erased or unknown."""
    name = uuid4().hex
    user_id = await add_user(external_id=name)
    erased = await add_user()
    await users.delete(f"/users/{erased}")
    before = await export_of(users, user_id)
    for into, other, expected in [
        (user_id, user_id, (422, "same_user")),
        (user_id, name, (422, "same_user")),
        (user_id, erased, (410, "erased_user")),
        (erased, user_id, (410, "erased_user")),
        (user_id, "a\0", (404, "unknown_user")),
        (uuid4(), user_id, (404, "unknown_user")),
    ]:
        response = await users.post(f"/users/{into}/merge{suffix}", json={"from": other})
        assert (response.status_code, response.json()["code"]) == expected
    assert await export_of(users, user_id) == before


async def test_preview_of_a_merge_without_the_scope_to_read(users, add_user):
    """Without `users:read`, the response has no details."""
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("users", ["users:write"], on_behalf_of="key")
    path = f"/users/{await add_user()}/merge"
    request = {"json": {"from": await add_user()}, "headers": {"Authorization": f"Bearer {token}"}}
    preview = (await users.post(f"{path}/dry-run", **request)).json()
    assert (preview["user"]["email"], preview["discarded"]) == (None, [])


@pytest.mark.parametrize("accounts", [0, 1, 2])
async def test_address_that_gave_way_leads_to_the_person_until_the_erasure(users, add_user, accounts):
    """The remaining user keeps its own address, and the export lists the other."""
    address = fresh()
    into = await add_user(external_id=uuid4().hex if accounts else None, confirmed=accounts > 0)
    other = await add_user(
        email=address, external_id=uuid4().hex if accounts == 2 else None, confirmed=accounts == 2
    )
    user = (await merge(users, into, other))["user"]
    assert await ids_of(users, address) == [into]
    await users.post("/users/import", content=f"email\n{address}\n", headers={"Content-Type": "text/csv"})
    assert await people_at(users, address) == []
    export = await export_of(users, into)
    assert (export["user"]["email"], export["former_addresses"]) == (user["email"], [address])
    await users.delete(f"/users/{into}")
    assert await ids_of(users, address) not in ([into], [other])


@pytest.mark.parametrize("confirmed", [True, False])
async def test_addresses_stay_confirmed_or_unconfirmed(users, add_user, confirmed):
    """The phone number fills a gap, and the email address gives way. Unconfirmed ones lead to guests."""
    addresses = {"email": fresh(), "phone": fresh_phone()}
    into = await add_user(external_id=uuid4().hex, confirmed=True)
    other = await add_user(external_id=uuid4().hex, confirmed=confirmed, **addresses)
    assert (await merge(users, into, other))["user"]["confirmed"] == {"email": True, "phone": confirmed}
    assert [one == into for one in await ids_of(users, *addresses.values())] == [confirmed] * 2


async def test_requests_from_before_a_merge_do_not_undo_it(users, add_user):
    """Only a request for the remaining account still changes details, also those that filled a gap."""
    into, other = [uuid4().hex for _ in range(2)]
    old = {"email": fresh(), "locale": "de"}
    await add_user(external_id=into)
    await add_user(external_id=other, **old)
    written_at = now()
    address = (await merge(users, into, other))["user"]["email"]
    assert await send(users, other, (written_at, old)) == [old["email"]]
    await send(users, into, (written_at, {"locale": "fr"}))
    user = await person(users, into)
    assert (user["email"], user["locale"]) == (address, "fr")


async def test_mutes_beyond_the_limit_stay_and_can_be_replaced(users, add_user):
    """Their number cannot grow."""
    pair = [await add_user(), await add_user()]
    for one in pair:
        mutes = [{"topic": f"{one}/{number}"} for number in range(MAX_MUTES)]
        await post(users, f"/users/{one}/mutes", {"add": mutes})
    await merge(users, *pair)
    path = f"/users/{pair[0]}/mutes"
    await post(users, path, {"add": [{"topic": "a"}], "remove": mutes[:1]})
    assert (await users.post(path, json={"add": [{"topic": "b"}]})).json()["code"] == "too_many_mutes"
    assert len((await contact_of(users, pair[0]))["mutes"]) == 2 * MAX_MUTES


async def test_user_with_the_choices_of_two_users_can_opt_out(users, users_settings, add_user):
    """Each has as many choices as a request may name, for categories that were deleted since."""
    pair = [await add_user(), await add_user()]
    async with connected(users_settings.database_url) as connection:
        for one in pair:
            stored = json.dumps({"categories": {f"{one}-{number}": {"sms": False} for number in range(300)}})
            await connection.execute("update users.users set preferences = $2 where id = $1", one, stored)
    await merge(users, *pair)
    await choose(users, pair[0], push=False, categories={"marketing": {"email": False}})
    assert await opt_outs_of(users, pair[0]) == ["email", "push"]
    assert len((await contact_of(users, pair[0]))["preferences"]["categories"]) == 601
