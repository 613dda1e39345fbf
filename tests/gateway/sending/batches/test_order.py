"""If notifications of a batch have a common key or user, their order in the batch decides."""

from typing import Any

import httpx
import pytest

from gateway.conftest import NewBody
from gateway.notifications.dispatch.test_business_keys import batch_of
from support.world import World, fresh_address
from tidings.kit.ids import new_id

FILE = {"attachments": [{"filename": "thanks.txt", "content": "VGhhbmsgeW91IQo="}]}


async def uncached_template(world: World) -> dict[str, Any]:
    """The fields of a request that has to wait for the template service."""
    name = f"t{new_id().hex}"
    email = {"en": {"email": {"subject": "News", "text": "News"}}}
    await world.templates.add("/templates", {"id": name, "category": "general", "content": email})
    return {"template_id": name, "variables": None}


@pytest.mark.parametrize(("together", "people"), [(False, 3), (False, 60), (True, 10)])
@pytest.mark.parametrize("email", [None, FILE], ids=["plain", "attachment"])
async def test_lowest_index_gets_the_dedupe_key(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, email: object, *, together: bool, people: int
) -> None:
    """That holds if the earlier notifications take longer, and if their request ids sort last."""
    key, addresses = str(new_id()), [fresh_address() for _ in range(people)]
    slow = await uncached_template(world) | {"email": email}
    items = [
        new_body(request_id=f"{prefix}{key}{to}", user_id=None, to=to, dedupe_key=key, **fields)
        for prefix, fields in (("z", slow), ("a", {}))
        for to in addresses
    ]
    results = await batch_of(gateway, items, all_or_nothing=together)
    assert [item.get("deduplicated", False) for item in results] == [False] * people + [True] * people
    other = await gateway.post(
        "/v1/notifications", json=new_body(user_id=None, to=addresses[0], dedupe_key=key)
    )
    assert other.json()["id"] == results[0]["id"]


async def test_lowest_index_gets_the_request_id(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """The later notification with the same `request_id` is the one that is rejected."""
    first = new_body(email=FILE, **await uncached_template(world))
    results = await batch_of(gateway, [first, new_body(request_id=first["request_id"])])
    assert [item.get("problem", {}).get("code") for item in results] == [None, "idempotency_key_reused"]


@pytest.mark.parametrize("together", [False, True])
async def test_user_keeps_the_last_address_of_a_batch(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, *, together: bool
) -> None:
    """A warning to the old address that comes first does not replace the new address."""
    old, new = ({"external_id": name, "email": fresh_address()} for name in [str(new_id())] * 2)
    items = [new_body(user_id=None, to=old, **await uncached_template(world)), new_body(user_id=None, to=new)]
    results = await batch_of(gateway, items, all_or_nothing=together)
    user_id = (await gateway.get(f"/v1/notifications/{results[0]['id']}")).json()["user_id"]
    assert (await gateway.get(f"/v1/users/{user_id}")).json()["email"] == new["email"]


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize("stored_in_list", [False, True])
@pytest.mark.parametrize("form", ["list", "objects", "to", "number", "user_id", "actor"])
async def test_own_id_finds_the_user_of_an_earlier_item(
    gateway, world, new_body, *, form, stored_in_list, together
):
    """Every form of the own id finds the user, even if the item that stores them is slower and far ahead."""
    number, address = new_id().int % 10**15, fresh_address()
    name = str(number)
    user = {"external_id": name, "email": address, "confirmed": True}
    named = {
        "list": {"to": [name]},
        "objects": {"to": [{"external_id": name}]},
        "to": {"to": name},
        "number": {"to": [number]},
        "user_id": {"user_id": name},
        "actor": {"to": [address, fresh_address()], "actor": name},
    }[form]
    first = new_body(user_id=None, to=[user] if stored_in_list else user, **await uncached_template(world))
    items = [first, *(new_body() for _ in range(25)), new_body(**{"user_id": None} | named)]
    last = (await batch_of(gateway, items, all_or_nothing=together))[-1]
    assert last.get("status") == "accepted", last
    assert [one["reason"] for one in last.get("left_out", [])] == ["actor"] * (form == "actor")
