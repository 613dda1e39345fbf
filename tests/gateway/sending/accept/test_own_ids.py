"""Requests that name their recipients by the caller's own ids."""

import json
from uuid import uuid4

import pytest

from support.ports import free_port
from support.world import fresh_address

PATH = "/v1/notifications"


async def recipient_of(gateway, response):
    """The `user_id` with which a notification is stored."""
    assert response.status_code == 202, response.text
    return (await gateway.get(f"{PATH}/{response.json()['id']}")).json()["user_id"]


@pytest.mark.parametrize(
    "naming",
    [
        lambda own: {"user_id": own},
        lambda own: {"to": own},
        lambda own: {"to": [own]},
        lambda own: {"to": {"external_id": own}},
        lambda own: {"to": own, "actor": own * 2},
    ],
)
async def test_number_and_digits_are_one_request(gateway, world, new_body, naming):
    """A request with the digits of a number repeats the request with the number."""
    number = uuid4().int % 10**15
    user_id = await world.add_user(external_id=str(number), email=fresh_address())
    body = new_body(user_id=None) | naming(number)
    first = await gateway.post(PATH, json=body)
    assert await recipient_of(gateway, first) == user_id
    as_texts = json.loads(json.dumps(body), parse_int=str)
    assert (await gateway.post(PATH, json=as_texts)).json()["id"] == first.json()["id"]


@pytest.mark.parametrize("value", [True, 1.5, 17.0])
@pytest.mark.parametrize("field", ["user_id", "to", "actor"])
async def test_other_values_are_not_ids(gateway, new_body, field, value):
    """Only a whole number stands for an id."""
    response = await gateway.post(PATH, json=new_body(**{field: value}))
    assert [one["field"] for one in response.json()["errors"]] == [f"$.{field}"]
    assert response.json()["code"] == "invalid_request"


@pytest.mark.parametrize("field", ["user_id", "to"])
async def test_our_id_wins(gateway, world, new_body, field):
    """If the own id of one user is our id of another, the other user gets the notification."""
    ours = await world.add_user(email=fresh_address())
    await world.add_user(external_id=ours, email=fresh_address())
    response = await gateway.post(PATH, json=new_body(user_id=None) | {field: ours})
    assert await recipient_of(gateway, response) == ours


async def test_id_of_an_erased_user_names_no_one(gateway, world, new_body):
    """After an erasure, the id does not pass to a user who has it as an own id."""
    ours = await world.add_user(email=fresh_address())
    other = await world.add_user(external_id=ours, email=fresh_address())
    assert (await gateway.delete(f"/v1/users/{ours}")).is_success
    for naming in ({"user_id": ours}, {"to": ours}):
        assert (await gateway.post(PATH, json=new_body(user_id=None) | naming)).status_code == 422
    assert (await gateway.post(PATH, json=new_body(user_id=None, to=[ours]))).json()["recipients"] == 0
    assert (await gateway.post("/v1/tokens/inbox", json={"recipient": {"user_id": ours}})).status_code == 422
    expressly = await gateway.post(PATH, json=new_body(user_id=None, to={"external_id": ours}))
    assert await recipient_of(gateway, expressly) == other


async def test_unknown_bare_id_creates_no_user(gateway, new_body):
    """An unknown text in `to` is rejected, with a hint at `external_id`."""
    name = f"customer-{uuid4()}"
    [fault] = (await gateway.post(PATH, json=new_body(user_id=None, to=name))).json()["errors"]
    assert (fault["field"], "external_id" in fault["message"]) == ("$.to", True)
    assert (await gateway.get("/v1/users", params={"external_id": name})).json()["users"] == []


async def test_own_ids_need_the_user_service(gateway, open_gateway, world, new_body):
    """Without the user service, our id and repeats work. An own id is neither lost nor matches nothing."""
    names = [f"customer-{uuid4()}", str(uuid4())]
    ids = [await world.add_user(external_id=name, email=fresh_address()) for name in names]
    earlier = new_body(user_id=names[0])
    first = await gateway.post(PATH, json=earlier)
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as alone:
        assert (await alone.post(PATH, json=earlier)).json()["id"] == first.json()["id"]
        assert (await alone.get(PATH, params={"user_id": ids[1]})).json()["notifications"] == []
        for name, user_id in zip(names, ids, strict=True):
            assert (
                await recipient_of(alone, await alone.post(PATH, json=new_body(user_id=user_id))) == user_id
            )
            assert (await alone.get(PATH, params={"user_id": user_id})).json()["notifications"]
            for response in (
                await alone.post(PATH, json=new_body(user_id=name)),
                await alone.get(PATH, params={"user_id": name}),
            ):
                assert (response.status_code, response.json()["code"]) == (503, "users_unavailable")


async def test_address_that_is_an_own_id_gets_a_warning(gateway, world, new_body):
    """The text stays an address. There is no warning if the id and the address belong to one user."""
    login, both = fresh_address(), fresh_address()
    owner = await world.add_user(external_id=login, email=fresh_address())
    await world.add_user(external_id=both, email=both, confirmed=True)

    async def send(**fields):
        response = await gateway.post(PATH, json=new_body(user_id=None, **fields))
        warnings = [(one["code"], one["field"]) for one in response.json().get("warnings", ())]
        return await recipient_of(gateway, response) == owner, warnings

    assert await send(to=[both, login]) == (False, [("address_is_external_id", "$.to[1]")])
    assert await send(to=login, topic="issue:17") == (False, [("address_is_external_id", "$.to")])
    assert await send(to=[{"external_id": login}, both, fresh_address()]) == (True, [])
