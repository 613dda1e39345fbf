"""`identify` and `confirmed`: whom an address means, and when its guest is merged into an account."""

import asyncio
import json
from datetime import timedelta
from uuid import uuid4

import asyncpg
import pytest

from tidings.kit.ids import now
from users.conftest import fresh_phone, keep_addresses
from users.test_one_person import by_patch, by_post, by_put, by_to
from users.test_recipients import BY_ADDRESS, ask, fresh, ids_of, people_at, person


async def identify(users, name, /, **fields):
    response = await users.post("/users/identify", json={"external_id": name, **fields})
    assert response.status_code == 200, response.text
    return response.json()


EVERY_CHANGE = pytest.mark.parametrize("store", [identify, by_put, by_patch, by_to])
EVERY_WAY = pytest.mark.parametrize("store", [identify, by_put, by_patch, by_to, by_post])


@pytest.fixture
def name():
    """An unused external id."""
    return uuid4().hex[:20]


@pytest.fixture
def email():
    """An unused address."""
    return fresh()


@pytest.fixture
async def guest(users, email):
    """The id of a guest with a tag, at `email`."""
    return (await ids_of(users, {"email": email, "attributes": {"tags": ["news"]}}))[0]


@pytest.fixture
async def sql(module_database):
    """A connection to the service's database, to let time pass."""
    connection = await asyncpg.connect(module_database, server_settings={"search_path": "users"})
    yield connection
    await connection.close()


def warning_codes(response):
    return [one["code"] for one in json.loads(response.headers.get("Tidings-Warning", "[]"))]


async def test_identify_changes_only_what_it_names(users, name, email):
    """Null clears a field or an attribute."""
    await identify(users, name, email=email, name="Ada", locale="de", attributes={"a": 1, "b": 2, "c": None})
    user = await identify(users, name, locale=None, attributes={"b": None})
    assert (user["email"], user["name"], user["locale"], user["attributes"]) == (email, "Ada", None, {"a": 1})
    assert user["confirmed"] == {"email": False}
    assert not user.keys() & {"unmerged_guests", "merged_ids"}


@pytest.mark.parametrize(
    "body", [{}, {"external_id": None}, {"external_id": "a\0"}, {"external_id": "a", "email": "b"}]
)
async def test_invalid_identify(users, body):
    """It needs an external id, and valid details."""
    assert (await users.post("/users/identify", json=body)).status_code == 422


async def test_concurrent_calls_leave_one_user(users, name, email):
    """`identify` is safe to repeat, also while sends name the address."""
    calls = [identify(users, name, email=email, confirmed=True) for _ in range(3)]
    await asyncio.gather(
        ids_of(users, email), *calls, by_to(users, name, email=email, confirmed=True), ids_of(users, email)
    )
    assert [one["external_id"] for one in await people_at(users, email)] == [name]


@EVERY_WAY
@BY_ADDRESS
async def test_confirmation_merges_the_guest(users, store, name, field, address):
    """The address and the guest's id then mean the account."""
    address = address()
    (guest,) = await ids_of(users, {field: address, "name": "Ada"})
    await store(users, name, **{field: address}, confirmed=True)
    (account,) = await people_at(users, address)
    assert (account["external_id"], account["name"]) == (name, "Ada")
    assert (account["merged_ids"], account["confirmed"]) == ([guest], {field: True})
    assert await ids_of(users, address.upper()) == [account["id"]]
    assert await person(users, guest) == account


@EVERY_CHANGE
async def test_new_address_brings_its_lists(users, store, name, email, guest):
    """The account has the subscriber's tags, also after further changes, and can leave the list."""
    await users.put(f"/audiences/{name}", json={"name": "News"})
    (await users.post(f"/audiences/{name}/members", json={"add": [guest]})).raise_for_status()
    for address in (fresh(), email, email, fresh()):
        await store(users, name, email=address, confirmed=True)
    assert (await person(users, name))["attributes"] == {"tags": ["news"]}
    assert (await users.post(f"/audiences/{name}/members", json={"remove": [name]})).json()["removed"] == 1


@BY_ADDRESS
@pytest.mark.parametrize(("method", "path"), [("POST", "identify"), ("PUT", "external/{}"), ("PATCH", "{}")])
async def test_replacing_a_confirmed_address_warns(*, users, name, field, address, method, path):
    """There is no warning for the same address, for none, or if the call says whether it is confirmed."""

    async def replace_confirmed(old, **fields):
        await identify(users, name, **{field: old}, confirmed=True)
        body = {"external_id": name, **fields}
        response = await users.request(method, f"/users/{path.format(name)}", json=body)
        return warning_codes(response.raise_for_status())

    old = address()
    assert await replace_confirmed(old, **{field: address()}) == ["new_address_unconfirmed"]
    assert await replace_confirmed(old, **{field: old.upper()}) == []
    assert await replace_confirmed(old, **{field: None}) == []
    for confirmed in (False, True):
        assert await replace_confirmed(old, **{field: address()}, confirmed=confirmed) == []


@pytest.mark.parametrize("is_kept", [False, True])
async def test_replacing_a_kept_address_warns(users, name, email, sql, is_kept):
    """An address that 1.x has stored without `confirmed` may work. An unconfirmed one may be mistyped."""
    await by_put(users, name, email=email)
    if is_kept:
        await keep_addresses(sql, name)
    for address, expected in ((email, []), (fresh(), ["new_address_unconfirmed"] * is_kept)):
        response = await users.post("/users/identify", json={"external_id": name, "email": address})
        assert warning_codes(response.raise_for_status()) == expected


@BY_ADDRESS
@pytest.mark.parametrize("is_stored", [False, True])
async def test_first_address_gets_no_warning(users, name, field, address, is_stored):
    """A sign-up replaces no address, also if it is repeated, or if the account was stored without one."""
    if is_stored:
        await identify(users, name)
    body = {"external_id": name, field: address()}
    for _ in range(2):
        assert warning_codes((await users.post("/users/identify", json=body)).raise_for_status()) == []


@pytest.mark.parametrize("store", [identify, by_put, by_patch])
async def test_address_stays_confirmed_until_it_changes(users, store, name, email):
    """Another spelling is not a change. An address that comes back needs a new confirmation."""
    await identify(users, name, email=email, confirmed=True)
    await store(users, name, email=email.upper(), phone=fresh_phone(), confirmed=False)
    assert (await person(users, name))["confirmed"] == {"email": True, "phone": False}
    await store(users, name, email=fresh())
    await store(users, name, email=email)
    account = await person(users, name)
    assert account["confirmed"]["email"] is False
    assert await ids_of(users, email) != [account["id"]]


@EVERY_CHANGE
async def test_kept_address_still_means_its_account(users, store, name, email, sql):
    """A write without `confirmed` leaves it so, and a new address beside it is unconfirmed."""
    await identify(users, name, email=email)
    await keep_addresses(sql, name)
    await store(users, name, email=email, phone=fresh_phone())
    account = await person(users, name)
    assert account["confirmed"] == {"phone": False}
    assert await ids_of(users, email) == [account["id"]]


@EVERY_CHANGE
@pytest.mark.parametrize("is_stated", [False, True])
async def test_kept_address_ends(users, store, name, email, sql, *, is_stated):
    """It is unconfirmed after `"confirmed": false`, and when it comes back after a change."""
    account = await identify(users, name, email=email)
    await keep_addresses(sql, name)
    if is_stated:
        await store(users, name, email=email, confirmed=False)
    else:
        for address in (fresh(), email):
            await store(users, name, email=address)
    assert (await person(users, name))["confirmed"] == {"email": False}
    assert await ids_of(users, email) != [account["id"]]


@EVERY_CHANGE
@pytest.mark.parametrize("earlier", [{}, {"confirmed": True}])
async def test_each_confirmation_merges_all_guests(users, store, name, email, earlier):
    """It merges all guests at the address, even if the address is confirmed already."""
    await by_put(users, name, email=email, **earlier)
    for _ in range(2):
        await by_post(users, None, email=email)
    await store(users, name, email=email, confirmed=True)
    assert [one["external_id"] for one in await people_at(users, email)] == [name]


@pytest.mark.parametrize("more", [{}, {"confirmed": False}])
@pytest.mark.parametrize("together", [False, True])
async def test_notice_does_not_restore_the_old_address(users, name, email, more, together):
    """It goes to the address that it names, also in one batch with the confirmation."""
    await identify(users, name, email=email, confirmed=True)
    change = {"external_id": name, "email": fresh(), "confirmed": True}
    notice = {"external_id": name, "email": email, "name": "Ada", **more}
    if not together:
        await ask(users, change)
    found = await ask(users, *([change, notice] if together else [notice]))
    account = await person(users, name)
    assert (found[-1]["user_id"], found[-1]["email"]) == (account["id"], email)
    assert (account["email"], account["name"], account["confirmed"]) == (
        change["email"],
        "Ada",
        {"email": True},
    )


async def test_batch_confirms_only_the_named_addresses(users, name, email, guest):
    """Requests that share a call do not share `confirmed`."""
    await ask(
        users,
        {"external_id": name, "email": email, "confirmed": False},
        {"external_id": name, "phone": fresh_phone(), "confirmed": True},
    )
    assert (await person(users, name))["confirmed"] == {"email": False, "phone": True}
    alone, own = await ids_of(users, email, {"external_id": name, "email": email, "confirmed": True})
    assert alone == own != guest


async def test_older_confirmation_undoes_no_change(users, name, email, guest):
    """A row that waited in an outbox only confirms an address that the account still has."""
    present = fresh()
    await identify(users, name, email=present)
    for address in (email, present):
        to = {"external_id": name, "email": address, "confirmed": True}
        wanted = {"to": to, "actor": "test", "written_at": (now() - timedelta(hours=1)).isoformat()}
        (await users.post("/recipients", json={"recipients": [wanted]})).raise_for_status()
        account = await person(users, name)
        assert (account["email"], account["confirmed"]) == (present, {"email": address == present})
    assert await ids_of(users, email) == [guest]


async def test_dry_runs_and_test_keys_merge_nothing(users, name, email, guest):
    """The next confirmation with a live key does."""
    to = {"external_id": name, "email": email, "confirmed": True}
    await ask(users, to, dry_run=True)
    wanted = {"to": to, "actor": "test", "sandbox": True}
    (await users.post("/recipients", json={"recipients": [wanted]})).raise_for_status()
    assert (await person(users, guest))["id"] == guest
    await ask(users, to)
    assert (await person(users, name))["merged_ids"] == [guest]


async def test_writer_reads_nothing_of_the_guest(users, name, email, guest, service_token):
    """Without `users:read`, the response contains only what the caller has sent."""
    headers = {"Authorization": f"Bearer {service_token('users', 'users:write')}"}
    body = {"external_id": name, "email": email, "confirmed": True}
    response = await users.post("/users/identify", json=body, headers=headers, auth=None)
    assert response.json()["attributes"] == {}
    assert guest not in response.text


@pytest.mark.parametrize(
    ("method", "path"), [("POST", ""), ("POST", "/identify"), ("PUT", "/external/{}"), ("PATCH", "/{}")]
)
async def test_confirmation_without_an_address_is_refused(users, name, email, method, path):
    """`confirmed` only covers the addresses in the call. `false` needs none."""
    if path:
        await identify(users, name, email=email)
    before = await people_at(users, email)
    url = f"/users{path.format(name)}"
    response = await users.request(method, url, json={"external_id": name, "confirmed": True})
    assert (response.status_code, [one["field"] for one in response.json()["errors"]]) == (
        422,
        ["$.confirmed"],
    )
    assert await people_at(users, email) == before
    (await users.request(method, url, json={"external_id": name, "confirmed": False})).raise_for_status()


async def test_guest_cannot_confirm(users, name, email, guest):
    """The request needs an account, which PATCH can make of a guest."""
    body = {"email": email, "confirmed": True}
    for response in (await users.post("/users", json=body), await users.patch(f"/users/{guest}", json=body)):
        assert [one["field"] for one in response.json()["errors"]] == ["$.confirmed"]
    account = (await users.patch(f"/users/{guest}", json=body | {"external_id": name})).json()
    assert account["confirmed"] == {"email": True}


async def test_confirmation_leaves_a_further_address_of_the_guest_unconfirmed(users, name, email):
    """Anyone may have typed the phone number beside the email address."""
    phone = fresh_phone()
    await ids_of(users, {"email": email, "phone": phone})
    account = await identify(users, name, email=email, confirmed=True)
    assert (account["phone"], account["confirmed"]) == (phone, {"email": True, "phone": False})


@pytest.mark.parametrize("has_address", [False, True])
@pytest.mark.parametrize("guest_remains", [False, True])
async def test_explicit_merge_confirms_the_address_of_the_guest(
    users, name, email, guest, *, has_address, guest_remains
):
    """The address then means the account, whose switches have not become opt-outs."""
    await identify(users, name, email=email if has_address else None)
    (await users.patch(f"/users/{name}/preferences", json={"email": False})).raise_for_status()
    into, other = (guest, name) if guest_remains else (name, guest)
    account = (await users.post(f"/users/{into}/merge", json={"from": other})).json()["user"]
    assert (account["confirmed"], account["opt_outs"]) == ({"email": True}, [])
    assert await ids_of(users, email) == [account["id"]]


async def test_explicit_merge_does_not_redirect_the_account(users, name, email, guest):
    """The account keeps its unconfirmed address, and the guest's becomes a former one."""
    before = await identify(users, name, email=fresh())
    account = (await users.post(f"/users/{name}/merge", json={"from": guest})).json()["user"]
    assert (account["email"], account["confirmed"]) == (before["email"], {"email": False})
    assert await ids_of(users, email) == [account["id"]]


async def test_shared_mailbox(users, name, email, guest):
    """Accounts stay apart, the address means the first that confirmed it, and `merge` can spare the guest."""
    await identify(users, f"{name}-older", email=email)
    first = await identify(users, name, email=email, confirmed=True, merge=False)
    await by_to(users, f"{name}-older", email=email, confirmed=True, merge=False)
    assert first["unmerged_guests"] == [{"id": guest, "reason": "merge_off"}]
    assert len(await people_at(users, email)) == 3
    assert await ids_of(users, email) == [first["id"]]


@pytest.mark.parametrize("has_email", [False, True])
async def test_phone_merges_no_guest_with_another_email(users, name, email, has_email):
    """A family may share a number."""
    phone = fresh_phone()
    (guest,) = await ids_of(users, {"email": email, "phone": phone})
    account = await identify(users, name, email=fresh() if has_email else None, phone=phone, confirmed=True)
    assert account["unmerged_guests"] == [{"id": guest, "reason": "other_email"}]


@BY_ADDRESS
async def test_former_address_stays_for_30_days(users, name, sql, field, address):
    """A send to it finds the account, and does not restore the address."""
    old = address()
    await identify(users, name, **{field: old}, confirmed=True)
    account = await identify(users, name, **{field: address()}, confirmed=True)
    for days in (29, 31):
        await sql.execute("update left_addresses set left_at = now() - $1::interval", timedelta(days))
        assert (await ids_of(users, old) == [account["id"]]) is (days == 29)
    assert await person(users, name) == account


async def test_former_address_passes_to_its_next_owner(users, name, email, sql):
    """It does not return to the first account, and an erasure leaves no former address behind."""
    for one in (name, f"{name}-next"):
        await identify(users, one, email=email, confirmed=True)
        account = await identify(users, one, email=fresh(), confirmed=True)
        assert await ids_of(users, email) == [account["id"]]
    (await users.delete(f"/users/{name}-next")).raise_for_status()
    assert not await sql.fetch(
        "select from left_addresses where address = $1 or user_id = $2", email, account["id"]
    )
    assert await sql.fetchval("select confirmations from users where id = $1", account["id"]) is None


async def test_guest_at_a_bounced_address_is_not_merged(users, name, email, guest, sql):
    """That also holds after the suppression has expired. `PUT` says so in a warning."""
    entry = {"email": email, "reason": "hard_bounce"}
    (await users.post("/suppressions", json=entry)).raise_for_status()
    await sql.execute("update suppressions set expires_at = now() where email = $1", email)
    account = await identify(users, name, email=email, confirmed=True)
    assert account["unmerged_guests"] == [{"id": guest, "reason": "bounced"}]
    assert warning_codes(await by_put(users, name, email=email, confirmed=True)) == ["guest_not_merged"]
    assert await ids_of(users, email) == [account["id"]]


@pytest.mark.parametrize(
    ("before", "after", "is_merged"), [(300, 300, True), (370, 0, False), (40, 370, False)]
)
async def test_guest_with_a_gap_of_a_year_is_not_merged(
    users, name, email, guest, sql, *, before, after, is_merged
):
    """The email that asks for the confirmation does not close the gap."""
    wait = "update users set used_at = used_at - $2::interval where id = $1"
    await sql.execute(wait, guest, timedelta(before))
    (await users.get(f"/users/{guest}/contact")).raise_for_status()
    await sql.execute(wait, guest, timedelta(after))
    account = await identify(users, name, email=email, confirmed=True)
    assert account.get("unmerged_guests") == (None if is_merged else [{"id": guest, "reason": "unused"}])


@EVERY_CHANGE
async def test_merged_external_id_leads_to_the_remaining_user(users, store, name, email):
    """The remaining user keeps the own external id, and the export names the other."""
    old = f"{name}-old"
    remaining = await identify(users, name)
    merged = await identify(users, old)
    (await users.post(f"/users/{name}/merge", json={"from": old})).raise_for_status()
    await store(users, old, external_id=old, email=email, confirmed=True)
    (user,) = await people_at(users, email)
    assert (user["id"], user["external_id"]) == (remaining["id"], name)
    for query in ({"external_id": old}, {"id": merged["id"]}):
        assert (await users.get("/users", params=query)).json()["users"] == [user]
    assert (await users.post("/users/search", json={"text": old})).json()["users"] == [user]
    export = (await users.get(f"/users/{old}/export")).json()
    assert (export["user"], export["merged_external_ids"]) == (user, [old])
    assert (await users.delete(f"/users/{old}")).status_code == 409


@EVERY_CHANGE
async def test_merged_external_id_only_fills_gaps(users, store, name, email):
    """A login hook of the old account does not overwrite the remaining one."""
    old = f"{name}-old"
    await identify(users, name, email=email, confirmed=True, name="Ada", attributes={"a": 1})
    await identify(users, old)
    (await users.post(f"/users/{name}/merge", json={"from": old})).raise_for_status()
    await store(
        users, old, email=fresh(), confirmed=True, name="Old", locale="de", attributes={"a": 2, "b": 2}
    )
    assert warning_codes(await users.patch(f"/users/{old}", json={"name": None})) == ["merged_external_id"]
    user = await person(users, name)
    assert (user["email"], user["name"], user["locale"]) == (email, "Ada", "de")
    assert (user["attributes"], user["confirmed"]) == ({"a": 1, "b": 2}, {"email": True})


async def test_merged_external_id_outlasts_the_remaining_one(users, name):
    """`identify` still finds the remaining user after that user's own external id is cleared."""
    ada = await identify(users, name)
    old = await identify(users, f"{name}-old")
    (await users.post(f"/users/{name}/merge", json={"from": old["id"]})).raise_for_status()
    (await users.patch(f"/users/{name}", json={"external_id": None})).raise_for_status()
    assert (await identify(users, old["external_id"], name="Ada"))["id"] == ada["id"]


async def test_confirmed_address_wins_in_a_merge(users, name, email):
    """The mistyped address does not lead to the account afterwards."""
    mistyped = await identify(users, name, email=fresh())
    other = await identify(users, f"{name}-old", email=email, confirmed=True)
    (await users.post(f"/users/{name}/merge", json={"from": other["id"]})).raise_for_status()
    user = await person(users, name)
    assert (user["email"], user["confirmed"]) == (email, {"email": True})
    assert await ids_of(users, mistyped["email"]) != [user["id"]]


async def test_identify_with_missing_values(users, name, email):
    """An empty address clears the stored one, and the text of a missing id is rejected."""
    await identify(users, name, email=email, phone=fresh_phone())
    user = await identify(users, name, email="", phone="")
    assert (user["email"], user["phone"]) == (None, None)
    for missing in ("None", "undefined"):
        for path in ("/users/identify", "/users"):
            assert (await users.post(path, json={"external_id": missing, "email": email})).status_code == 422


@EVERY_CHANGE
async def test_user_of_a_token_becomes_the_account(users, store, name, email, guest):
    """An inbox token from before the confirmation keeps its user."""
    wanted = {"to": {"external_id": name}, "actor": "test", "id_is_enough": True}
    found = (await users.post("/recipients?for_token=true", json={"recipients": [wanted]})).json()
    await store(users, name, email=email, confirmed=True)
    assert (await person(users, guest))["id"] == found["recipients"][0]["user_id"]


@pytest.mark.parametrize("name", ["identify", "erase", "confirm"])
async def test_names_of_operations_are_valid_ids(users, name):
    """Such users are reachable in every path."""
    await identify(users, name)
    assert (await users.patch(f"/users/{name}", json={"name": "Ada"})).json()["external_id"] == name
    (await users.post(f"/users/{name}/mutes", json={"add": [{"topic": "a"}]})).raise_for_status()
    assert (await users.get(f"/users/{name}/export")).json()["user"] == await person(users, name)
    assert (await users.delete(f"/users/{name}")).status_code == 204


@EVERY_WAY
async def test_null_confirms_nothing(users, name, email, store):
    """Null in `confirmed` and `merge` counts as left out, so a new address is unconfirmed."""
    await store(users, name, email=email, confirmed=None, merge=None)
    assert (await person(users, name))["confirmed"] == {"email": False}


@EVERY_CHANGE
async def test_null_takes_no_confirmation_back(users, name, email, store):
    """Unlike false, null leaves an address confirmed."""
    await identify(users, name, email=email, confirmed=True)
    await store(users, name, email=email, confirmed=None)
    assert (await person(users, name))["confirmed"] == {"email": True}


async def test_null_gets_the_warning_about_an_unconfirmed_change(users, name, email):
    """Null is not a decision, so the caller is warned as without the field."""
    warnings = []
    for number, fields in enumerate(({}, {"confirmed": None})):
        await identify(users, name, email=email, confirmed=True)
        body = {"external_id": name, "email": f"{number}{email}", **fields}
        warnings.append((await users.post("/users/identify", json=body)).headers["Tidings-Warning"])
    assert warnings[0] == warnings[1]


async def confirm_all(users, path="/users/confirm"):
    pages = []
    while not pages or pages[-1]["next_cursor"]:
        body = {"limit": 20, "cursor": pages[-1]["next_cursor"] if pages else None}
        pages.append((await users.post(path, json=body)).raise_for_status().json())
    return [sum(page[count] for page in pages) for count in ("confirmed", "merged")]


async def test_confirm_all(users, name, email, guest, sql):
    """It confirms kept addresses as its dry run says, and leaves unconfirmed addresses alone."""
    await confirm_all(users)
    await identify(users, f"{name}-stranger", email=email)
    await identify(users, name, email=email)
    await keep_addresses(sql, name)
    assert await confirm_all(users, "/users/confirm/dry-run") == [1, 1]
    assert await confirm_all(users) == [1, 1]
    assert await confirm_all(users) == [0, 0]
    assert (await person(users, guest))["external_id"] == name
    assert (await person(users, f"{name}-stranger"))["confirmed"] == {"email": False}
