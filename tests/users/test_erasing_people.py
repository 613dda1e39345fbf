"""One call erases an account, its merged users, and the guests at the person's addresses."""

import asyncio
import json
from uuid import uuid4

import pytest

from support.world import fresh_address
from tidings.contracts.users.erasures import LAST_NOTIFICATIONS_HEADER
from tidings.users.app import open_app
from users.conftest import fresh_phone

GOODBYE = "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"


async def identify(users, **fields):
    response = await users.post("/users/identify", json={"external_id": f"id-{uuid4()}", **fields})
    return response.raise_for_status().json()


async def erase(users, **fields):
    """Erase a person, with the header that the gateway adds for `after`."""
    headers = {LAST_NOTIFICATIONS_HEADER: json.dumps([GOODBYE])}
    return (await users.post("/users/erase", json=fields, headers=headers)).raise_for_status().json()


async def is_erased(users, user_id):
    return (await users.get(f"/users/{user_id}")).json()["erased_at"] is not None


async def tables_with(connection, *texts):
    tables = await connection.fetchval(
        "select array_agg(tablename) from pg_tables where schemaname = 'users'"
    )
    query = "select true from {} as stored where stored::text ilike any($1)"
    patterns = [f"%{text}%" for text in texts]
    return [table for table in tables if await connection.fetchval(query.format(table), patterns)]


async def test_erasure_covers_the_account_and_all_guests_at_its_addresses(users, add_user, connection):
    """One call erases the account and the guests at the named addresses, in any spelling."""
    email = fresh_address()
    phone = fresh_phone()
    guests = [
        await add_user(email=email),
        await add_user(email=email),
        await add_user(email=None, phone=phone),
    ]
    ada = await identify(users, email=email)
    request = {"external_id": ada["external_id"], "addresses": [email.upper(), f"{phone[:3]} {phone[3:]}"]}
    assert await erase(users, **request) == {"erased": [ada["id"], *sorted(guests)]}
    assert await tables_with(connection, email, phone, ada["external_id"]) == []
    assert await erase(users, **request) == {"erased": []}


async def test_erasure_of_an_unknown_account_covers_its_address(users, add_user):
    """The guest at a named address is erased even if the external id is unknown."""
    email = fresh_address()
    guest = await add_user(email=email)
    assert await erase(users, external_id="never-stored", addresses=[email]) == {"erased": [guest]}


async def refusals_of(users, account):
    """The status and the code that each way to erase an account returns without a decision about guests."""
    body = {"external_id": account["external_id"]}
    headers = {LAST_NOTIFICATIONS_HEADER: json.dumps([GOODBYE])}
    responses = [
        await users.post("/users/erase", json=body),
        await users.post("/users/erase", json=body | {"addresses": None}),
        await users.post("/users/erase", json=body | {"after": GOODBYE}, headers=headers),
        await users.delete(f"/users/{account['id']}"),
        await users.delete(f"/users/external/{account['external_id']}"),
    ]
    return {(one.status_code, one.json()["code"]) for one in responses}


@pytest.mark.parametrize("confirmed", [False, True])
@pytest.mark.parametrize("kind", ["email", "phone"])
async def test_erasure_that_would_leave_a_guest_is_refused(users, add_user, kind, confirmed):
    """Nothing is erased, and nothing waits."""
    address = {kind: fresh_address() if kind == "email" else fresh_phone()}
    guest = await add_user(**address)
    ada = await identify(users, **address, confirmed=confirmed, merge=False)
    assert await refusals_of(users, ada) == {(409, "guest_at_address")}
    for user_id in (ada["id"], guest):
        contact = (await users.get(f"/users/{user_id}/contact")).raise_for_status().json()
        assert "last_notifications" not in contact


@pytest.mark.parametrize("confirmed", [False, True])
async def test_guest_at_a_former_address_also_refuses_the_erasure(users, add_user, confirmed):
    """Naming the former address erases both."""
    ada = await identify(users, email=fresh_address(), confirmed=confirmed)
    await identify(users, external_id=ada["external_id"], email=fresh_address(), confirmed=True)
    guest = await add_user(email=ada["email"])
    assert await refusals_of(users, ada) == {(409, "guest_at_address")}
    erased = await erase(users, external_id=ada["external_id"], addresses=[ada["email"]])
    assert erased == {"erased": [ada["id"], guest]}


@pytest.mark.parametrize("decision", [{"addresses": []}, {"unsubscribe": True}])
async def test_erasure_leaves_the_guest_on_request(users, add_user, decision):
    """The guest at an unconfirmed address may be another person."""
    email = fresh_address()
    guest = await add_user(email=email)
    bob = await identify(users, email=email)
    response = await users.post("/users/erase", json={"external_id": bob["external_id"], **decision})
    assert response.json() == {"erased": [bob["id"]]}
    assert "Tidings-Warning" not in response.headers
    assert not await is_erased(users, guest)


@pytest.mark.parametrize("include_paired", [False, True])
@pytest.mark.parametrize("path", ["/users", "/users/external"])
async def test_delete_erases_or_leaves_the_guests_as_asked(users, add_user, path, include_paired):
    """Another account at the address stays, and so does the guest at a former address."""
    former, email, phone = fresh_address(), fresh_address(), fresh_phone()
    guests = [await add_user(email=email), await add_user(email=None, phone=phone)]
    others = [await add_user(email=former), (await identify(users, email=email))["id"]]
    ada = await identify(users, email=former)
    await identify(users, external_id=ada["external_id"], email=email.upper(), phone=phone)
    response = await users.delete(f"{path}/{ada['external_id']}", params={"include_paired": include_paired})
    assert response.status_code == 204
    assert {"link", "tidings-warning"}.isdisjoint(response.headers)
    erased = [one for one in (ada["id"], *guests, *others) if await is_erased(users, one)]
    assert erased == [ada["id"], *(guests if include_paired else [])]


async def test_other_users_at_the_address_refuse_no_erasure(users, add_user):
    """Only an account needs a decision, and only about guests."""
    email = fresh_address()
    accounts = [(await identify(users, email=email))["id"] for _ in range(2)]
    for user_id in (await add_user(email=email), *accounts):
        assert (await users.delete(f"/users/{user_id}")).status_code == 204


async def test_erasure_warns_of_another_account(users):
    """An address of another account causes a warning, and that account is not erased."""
    bob = await identify(users, email=fresh_address(), confirmed=True)
    response = await users.post("/users/erase", json={"addresses": [fresh_address(), bob["email"]]})
    (warning,) = json.loads(response.headers["Tidings-Warning"])
    assert (warning["code"], warning["field"]) == ("address_of_other_account", "$.addresses[1]")
    assert bob["id"] in warning["message"]
    assert response.json() == {"erased": []}
    assert not await is_erased(users, bob["id"])


async def test_erasure_removes_an_address_that_a_stranger_had_mistyped(users, add_user, connection):
    """The address is removed from the history of an account that had it by mistake."""
    email = fresh_address()
    bob = await add_user(external_id=f"id-{uuid4()}", email=email)
    await users.patch(f"/users/{bob}", json={"email": fresh_address()})
    await erase(users, addresses=[email])
    assert await tables_with(connection, email) == []
    assert not await is_erased(users, bob)


async def test_erasure_keeps_only_suppressions_that_still_protect(users, connection):
    """An erasure keeps active suppressions and deletes expired ones."""
    ada = await identify(users, email=fresh_address(), confirmed=True)
    for reason in ("complaint", "hard_bounce"):
        await users.post("/suppressions", json={"email": ada["email"], "reason": reason})
    await connection.execute("update suppressions set expires_at = now() where reason = 'hard_bounce'")
    await erase(users, external_id=ada["external_id"])
    query = "select array_agg(reason) from suppressions where email = $1"
    assert await connection.fetchval(query, ada["email"]) == ["complaint"]


@pytest.mark.parametrize("method", ["POST", "DELETE"])
async def test_erasure_covers_merged_users_but_refuses_their_ids(users, connection, method):
    """Erasing by a merged id returns 409. Erasing the remaining user erases both."""
    ada, twin = [await identify(users, email=fresh_address(), confirmed=True) for _ in range(2)]
    audience = {"name": "Twin", "filter": {"field": "external_id", "is": twin["external_id"]}}
    (await users.put("/audiences/twin", json=audience)).raise_for_status()
    (await users.post(f"/users/{ada['id']}/merge", json={"from": twin["id"]})).raise_for_status()
    for refused in (
        await users.post("/users/erase", json={"external_id": twin["external_id"]}),
        await users.delete(f"/users/{twin['id']}"),
        await users.delete(f"/users/external/{twin['external_id']}"),
    ):
        assert (refused.status_code, refused.json()["code"]) == (409, "merged_user")
    assert not await is_erased(users, ada["id"])

    if method == "POST":
        assert await erase(users, external_id=ada["external_id"]) == {"erased": [ada["id"], twin["id"]]}
    else:
        (await users.delete(f"/users/{ada['id']}")).raise_for_status()
    assert (await users.delete(f"/users/{twin['id']}")).status_code == 204
    listed = [one["user_id"] for one in (await users.get("/erasures")).json()["erasures"]]
    assert listed[-2:] == [ada["id"], twin["id"]]
    names = [user[field] for user in (ada, twin) for field in ("email", "external_id")]
    assert await tables_with(connection, *names) == []


async def test_erasure_during_a_confirmation_never_erases_the_account(users, add_user):
    """In a race, the guest is either merged or erased, and the account remains."""
    for _ in range(10):
        email = fresh_address()
        guest = await add_user(email=email)
        ada, result = await asyncio.gather(
            identify(users, email=email, confirmed=True), erase(users, addresses=[email])
        )
        assert [*ada.get("merged_ids", []), *result["erased"]] == [guest]
        assert not await is_erased(users, ada["id"])


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({}, "$"),
        ({"addresses": []}, "$"),
        ({"addresses": ["ada@example.com", "ada"]}, "$.addresses[1]"),
        ({"addresses": ["ada@"]}, "$.addresses[0]"),
        ({"external_id": "a\0"}, "$.external_id"),
        ({"external_id": "ada", "after": GOODBYE}, "$.after"),
    ],
)
async def test_invalid_erasure_is_rejected(users, body, field):
    """An invalid request returns 422 and names the field."""
    response = await users.post("/users/erase", json=body)
    assert (response.status_code, response.json()["errors"][0]["field"]) == (422, field)


async def test_user_with_the_external_id_erase_stays_reachable(users, add_user):
    """The route for erasures does not hide a user whose external id is `erase`."""
    user_id = await add_user(external_id="erase")
    assert (await users.get("/users/erase")).json()["id"] == user_id
    assert (await users.get("/users/erase/preferences")).status_code == 200
    assert (await users.delete("/users/erase")).status_code == 204


async def test_another_process_completes_an_overdue_erasure(users, users_settings, add_user, connection):
    """It also covers the changes and the guests of the meantime."""
    ada = await identify(users, email=fresh_address())
    request = {"external_id": ada["external_id"], "addresses": [ada["email"]], "after": GOODBYE}
    assert "last_notifications" not in (await users.get(f"/users/{ada['id']}/contact")).json()
    assert await erase(users, **request) == await erase(users, **request)
    moved = await identify(users, external_id=ada["external_id"], email=fresh_address(), confirmed=True)
    guest = await add_user(email=ada["email"])
    async with open_app(users_settings, background=False) as restarted:
        await restarted.state.jobs.run("overdue_erasures")
        for user_id in (ada["id"], guest):
            assert (await users.get(f"/users/{user_id}/contact")).json()["last_notifications"] == [GOODBYE]
        await connection.execute("update pending_erasures set erase_by = erase_by - interval '1 hour'")
        await restarted.state.jobs.run("overdue_erasures")
    assert await tables_with(connection, ada["email"], moved["email"], ada["external_id"]) == []


async def test_immediate_erasure_ends_the_wait(users, connection):
    """A request without `after` erases at once a user whose erasure is waiting."""
    ada = await identify(users, email=fresh_address())
    request = {"external_id": ada["external_id"], "addresses": [ada["email"]]}
    assert "erase_by" in await erase(users, **request, after=GOODBYE)
    assert await erase(users, **request) == {"erased": [ada["id"]]}
    assert await tables_with(connection, ada["email"]) == []


async def test_waiting_erasure_draws_in_no_other_user(users, add_user):
    """No merge or confirmation joins a user who is being erased with one who is not."""
    leaving, staying = fresh_address(), fresh_address()
    leaving_guest = await add_user(email=leaving)
    staying_guest = await add_user(email=staying)
    ada = await identify(users)
    await erase(users, external_id=ada["external_id"], addresses=[leaving], after=GOODBYE)

    by_post = await add_user(external_id=f"id-{uuid4()}", email=leaving)
    wanted = {"to": {"external_id": f"id-{uuid4()}", "email": leaving}, "actor": "test"}
    (await users.post("/recipients", json={"recipients": [wanted]})).raise_for_status()
    by_send = (await users.get(f"/users/{wanted['to']['external_id']}")).json()["id"]
    bob = await identify(users, email=leaving, confirmed=True)
    assert bob["unmerged_guests"] == [{"id": leaving_guest, "reason": "erasure_pending"}]
    await identify(users, external_id=ada["external_id"], email=staying, confirmed=True)
    for into, other in ((ada, bob), (bob, ada)):
        refused = await users.post(f"/users/{into['id']}/merge", json={"from": other["id"]})
        assert (refused.status_code, refused.json()["code"]) == (409, "erasure_pending")

    assert (await users.get("/erasures")).json()["has_pending"]
    for pending in (await users.get("/erasures/pending")).json():
        (await users.post(f"/erasures/pending/{pending['id']}/completion")).raise_for_status()
    assert not (await users.get("/erasures")).json()["has_pending"]
    everyone = [ada["id"], leaving_guest, staying_guest, bob["id"], by_post, by_send]
    assert [one for one in everyone if await is_erased(users, one)] == [ada["id"], leaving_guest]


async def test_id_or_address_as_external_id_is_refused(users, add_user):
    """Nothing is erased, unless the call covers that user anyway."""
    email, other = fresh_address(), fresh_address()
    guests = [await add_user(email=one) for one in (email, other)]
    for name in (guests[0], email.upper()):
        response = await users.post("/users/erase", json={"external_id": name, "addresses": [other]})
        assert (response.status_code, response.json()["code"]) == (422, "not_an_external_id")
        assert response.json()["errors"][0]["field"] == "$.external_id"
    assert [await is_erased(users, one) for one in guests] == [False, False]
    for erased in (guests[:1], []):
        assert await erase(users, external_id=email, addresses=[email]) == {"erased": erased}


async def test_erasure_tells_a_writer_no_ids(users, add_user, service_token):
    """Without `users:read`, the caller learns that users remain, but not who they are."""
    email = fresh_address()
    guest = await add_user(email=email)
    ada = await identify(users, email=email)
    bob = await identify(users, email=fresh_address(), confirmed=True)
    headers = {"Authorization": f"Bearer {service_token('users', 'users:write')}"}
    for code, body in {
        "guest_at_address": {"external_id": ada["external_id"]},
        "address_of_other_account": {"addresses": [bob["email"]]},
        "not_an_external_id": {"external_id": email},
    }.items():
        response = await users.post("/users/erase", json=body, headers=headers, auth=None)
        answer = f"{response.headers} {response.text}"
        assert code in answer
        for hidden in (guest, bob["id"], bob["external_id"], email):
            assert hidden not in answer


async def test_erasure_forgets_the_lists_that_a_user_has_left(users, connection):
    """`unsubscribe` remembers a membership, and the erasure deletes it."""
    ada = await identify(users, email=fresh_address())
    audience = f"/audiences/news-{uuid4().hex}"
    await users.put(audience, json={"name": "News", "category": "marketing"})
    for action in ("subscribe", "unsubscribe"):
        await users.post(f"{audience}/{action}", json={"to": ada["id"]})
    assert "left_lists" in await tables_with(connection, ada["id"])
    await erase(users, external_id=ada["external_id"])
    assert "left_lists" not in await tables_with(connection, ada["id"])


async def channels_off(users, user_id):
    """The channels with a single address on which workers send the user no optional messages."""
    preferences = (await users.get(f"/users/{user_id}/contact")).json()["preferences"]
    return [channel for channel in ("email", "sms") if preferences.get(channel) is False]


@pytest.mark.parametrize("waiting", [{}, {"after": GOODBYE}])
async def test_erasure_unsubscribes_the_guests_at_unconfirmed_addresses(users, add_user, waiting):
    """Each guest at a present address loses its channel at once, and a repeated call adds no audit entry."""
    former, email, phone = fresh_address(), fresh_address(), fresh_phone()
    guests = [
        await add_user(email=former),
        await add_user(email=email),
        await add_user(email=None, phone=phone),
    ]
    bob = await identify(users, email=email)
    ada = await identify(users, email=former)
    await identify(users, external_id=ada["external_id"], email=email, phone=phone)
    assert [await channels_off(users, one) for one in guests] == [[], [], []]
    for _ in range(2):
        await erase(users, external_id=ada["external_id"], unsubscribe=True, **waiting)
    await users.patch(f"/users/{ada['id']}/preferences?by=recipient", json={"email": True})
    assert [await channels_off(users, one) for one in guests] == [[], ["email"], ["sms"]]
    assert await channels_off(users, bob["id"]) == []
    log = await users.get("/audit-log", params={"action": "preferences.changed", "subject": guests[1]})
    assert [one["detail"]["refused"] for one in log.json()["entries"]] == [["email"]]
    await erase(users, external_id=ada["external_id"], addresses=[])
    assert await channels_off(users, guests[1]) == ["email"]


@pytest.mark.parametrize("confirmed", [True, False])
async def test_unsubscribing_erasure_leaves_no_opt_out_at_erased_addresses(users, add_user, confirmed):
    """Another account at the address, and the person who returns, still get their messages."""
    email = fresh_address()
    other = await identify(users, email=email, confirmed=True)
    await add_user(email=email)
    ada = await identify(users, email=email, confirmed=confirmed)
    await erase(users, external_id=ada["external_id"], addresses=[email], unsubscribe=True)
    returned = await identify(users, external_id=ada["external_id"], email=email, confirmed=True)
    assert [await channels_off(users, one["id"]) for one in (other, returned)] == [[], []]
