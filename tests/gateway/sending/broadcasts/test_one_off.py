"""Getting a message does not make a subscriber."""

from typing import Any
from uuid import uuid4

import pytest

from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster
from gateway.sending.broadcasts.test_colleagues import bearer, new_key
from support.world import World

pytestmark = pytest.mark.expensive

CSV = {"Content-Type": "text/csv"}


@pytest.fixture
async def domain(world: World) -> Audience:
    """An audience of all users at the domain that is its id."""
    name = f"{uuid4().hex}.example.com"
    body = {"name": name, "filter": {"field": "domain", "is": name}}
    assert (await world.users.http.put(f"/audiences/{name}", json=body)).is_success
    return Audience(world, name)


async def send(caster: Caster, to: object, headers: dict[str, str] | None = None) -> None:
    body = {"request_id": uuid4().hex, "to": to, "content": NEWS, "category": "transactional"}
    response = await caster.http.post("/v1/notifications", json=body, headers=headers)
    assert response.status_code == 202, response.text


def warnings_in(body: dict[str, Any], code: str) -> list[str]:
    return [one["message"] for one in body["warnings"] if one["code"] == code]


@pytest.mark.parametrize("option", [{}, *({"skip_one_off": one} for one in (None, True, False))])
async def test_broadcast_skips_one_off_recipients(caster, domain, option):
    """A broadcast and its dry run include one-off recipients only if `skip_one_off` is false."""
    skip = option.get("skip_one_off") is not False
    await send(caster, {"external_id": domain.id, "email": f"member@{domain.id}"})
    await send(caster, [f"invitee@{domain.id}", {"email": f"buyer@{domain.id}", "attributes": {"order": 7}}])
    recipients = 1 if skip else 3
    plan = (await caster.post(domain, dry_run=True, **option)).json()
    broadcast = (await caster.post(domain, **option)).json()
    assert (plan["recipients"], plan["one_off"]) == (recipients, 2)
    assert broadcast["skip_one_off"] is skip
    await caster.wait_for(broadcast["id"], complete=True, people=recipients)


@pytest.mark.parametrize("call", ["send", "import", "patch", "list", "confirm"])
async def test_recipient_of_a_test_key_gets_no_live_broadcast_until_a_live_call(caster, domain, call):
    """A guest that a test key stored is in no live audience until a live call names it."""
    users = domain.world.users.http
    address = f"invented@{domain.id}"
    test_key = bearer((await new_key(caster, scopes=["notifications:write"], mode="test"))["key"])
    await send(caster, address, test_key)
    await send(caster, [address], test_key)
    plan = (await caster.post(domain, dry_run=True, skip_one_off=False)).json()
    assert (plan["recipients"], plan.get("one_off")) == (0, None)
    await caster.wait_for(await caster.send(domain, skip_one_off=False), complete=True, people=0)
    body = {
        "audience": domain.id,
        "skip_one_off": False,
        "notification": {"channel": "email", "content": NEWS},
    }
    assert (await caster.http.post("/v1/broadcasts/dry-run", json=body, headers=test_key)).json()[
        "recipients"
    ] == 1

    (guest,) = (await users.get("/users", params={"email": address})).json()["users"]
    match call:
        case "send":
            await send(caster, address)
        case "import":
            await users.post("/users/import", content=f"email\n{address}", headers=CSV)
        case "patch":
            await users.patch(f"/users/{guest['id']}", json={"name": "Ada"})
        case "list":
            await users.put(f"/audiences/list-{domain.id}", json={"name": "Readers"})
            await users.post(f"/audiences/list-{domain.id}/members", json={"add": [guest["id"]]})
        case "confirm":
            await users.post(
                "/users/identify", json={"external_id": domain.id, "email": address, "confirmed": True}
            )
    await send(caster, address, test_key)
    plan = (await caster.post(domain, dry_run=True, skip_one_off=False)).json()
    assert (plan["recipients"], plan.get("one_off")) == (1, 1 if call == "send" else None)


@pytest.mark.parametrize("call", ["send", "identify", "put"])
async def test_account_from_a_test_send_gets_no_live_broadcast_until_a_live_call(caster, domain, call):
    """An account that a test send stored is in no live audience until a live call names it."""
    account = {"external_id": domain.id, "email": f"invented@{domain.id}"}
    key = await new_key(caster, scopes=["notifications:write"], mode="test")
    for to in (account, domain.id, [domain.id]):
        await send(caster, to, bearer(key["key"]))
    assert (await caster.post(domain, dry_run=True)).json()["recipients"] == 0
    match call:
        case "send":
            await send(caster, account)
        case "identify":
            await domain.world.users.http.post("/users/identify", json=account)
        case "put":
            await domain.world.users.http.put(
                f"/users/external/{domain.id}", json={"email": account["email"]}
            )
    assert (await caster.post(domain, dry_run=True)).json()["recipients"] == 1


@pytest.mark.parametrize("dry_run", [True, False])
async def test_broadcast_follows_the_category_of_its_list(caster, world, dry_run):
    """The list's category is the default. Another one is rejected, or gets a warning if it is required."""
    readers = Audience(world, uuid4().hex)
    await world.users.http.put(f"/audiences/{readers.id}", json={"name": "Readers", "category": "marketing"})
    for category, count in {None: 0, "marketing": 0, "transactional": 1}.items():
        response = await caster.post(
            readers, dry_run=dry_run, notification={"category": category}, confirm_required=True
        )
        assert response.is_success, response.text
        assert len(warnings_in(response.json(), "other_category")) == count
    await world.users.http.put("/categories/offers", json={"name": "Offers"})
    rejected = await caster.post(readers, dry_run=dry_run, notification={"category": "offers"})
    assert rejected.status_code == 422
    assert "Give the notification the category marketing" in rejected.text


async def test_broadcast_to_part_of_a_list_follows_its_category(caster, world):
    """A filter has the category of a list only if all its users must be on the list."""
    readers = uuid4().hex
    await world.users.http.put(f"/audiences/{readers}", json={"name": "Readers", "category": readers})
    listed = {"field": "audience", "is": readers}
    has_email = {"field": "has", "is": "email"}
    part = Audience(world, uuid4().hex)
    for condition, follows in [
        ({"field": "audience", "in": [readers]}, True),
        ({"all": [has_email, listed]}, True),
        ({"any": [has_email, listed]}, False),
        ({"all": [has_email, {"not": listed}]}, False),
    ]:
        await world.users.http.put(f"/audiences/{part.id}", json={"name": "Part", "filter": condition})
        broadcast = (await caster.post(part)).json()
        assert broadcast["notification"]["category"] == (readers if follows else "marketing")
        read = (await world.users.http.get(f"/audiences/{part.id}")).json()
        assert read.get("list_category") == (readers if follows else None)
        other = await caster.post(part, dry_run=True, notification={"category": "marketing"})
        assert other.status_code == (422 if follows else 200)


@pytest.mark.parametrize("default", [True, False])
async def test_push_broadcast_warns_if_it_reaches_email_subscribers(caster, world, default):
    """A push broadcast to a list warns while the category is on by default for both push and email."""
    offers = Audience(world, uuid4().hex)
    await world.users.http.put(f"/categories/{offers.id}", json={"name": "Offers", "push": default})
    await world.users.http.put(f"/audiences/{offers.id}", json={"name": "Offers", "category": offers.id})
    push = {"channel": "push", "category": offers.id, "content": {"push": {"title": "Sale", "body": "Today"}}}
    response = await caster.post(offers, notification=push)
    assert response.is_success, response.text
    assert bool(warnings_in(response.json(), "channel_on_by_default")) == default
