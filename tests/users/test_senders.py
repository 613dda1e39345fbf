"""Senders: the addresses that emails come from."""

import asyncio
from typing import Any

import httpx
import pytest

from support.polling import eventually
from support.servers import SERVICE_SECRET
from tidings.kit.security.auth import ServiceTokens

SHOP = {
    "address": "hello@shop.example",
    "name": "Shop",
    "reply_to": "help@shop.example",
    "logo_url": "https://shop.example/logo.png",
    "color": "#0a7f5a",
    "sms": {"US": "+15551234567", "default": "Shop"},
}
LOOKS = {"reply_to": None, "logo_url": None, "color": None, "sms": {}}


async def test_adding_and_replacing_a_sender(users: httpx.AsyncClient) -> None:
    """PUT returns 201 for a new sender, and 200 for a change. Omitted fields stay, and null removes them."""
    added = await users.put("/senders/shop", json=SHOP)
    read = await users.get("/senders/shop")
    renamed = {"address": " Hi@SHOP.example ", "name": " Shop "}
    changed = await users.put("/senders/shop", json=renamed)
    emptied = await users.put("/senders/shop", json=renamed | dict.fromkeys(LOOKS))
    assert (added.status_code, added.json()) == (201, {"id": "shop", **SHOP})
    assert read.json() == added.json()
    expected = {"id": "shop", "address": "Hi@shop.example", "name": "Shop"}
    assert (changed.status_code, changed.json()) == (200, SHOP | expected)
    assert emptied.json() == expected | LOOKS


@pytest.mark.parametrize(
    ("path", "sender", "fields"),
    [
        ("shop", {}, ["$.address"]),
        ("shop", {"address": "shop", "name": " "}, ["$.address", "$.name"]),
        ("shop", SHOP | {"name": "Shop\r\nBcc: eve@example.com"}, ["$.name"]),
        ("shop", SHOP | {"reply_to": "help"}, ["$.reply_to"]),
        ("shop", SHOP | {"logo_url": "http://shop.example/logo.png"}, ["$.logo_url"]),
        ("shop", SHOP | {"color": "green"}, ["$.color"]),
        ("shop", SHOP | {"sms": {"UK": "Shop"}}, ["$.sms"]),
        ("shop", SHOP | {"from": "eve@example.com"}, ["$.from"]),
        ("default", SHOP, ["$.sender_id"]),
        ("Not%20a%20slug", SHOP, ["$.sender_id"]),
    ],
)
async def test_invalid_senders(
    users: httpx.AsyncClient, path: str, sender: dict[str, Any], fields: list[str]
) -> None:
    """Each error is a 422 that names the field. The id `default` is reserved."""
    answer = await users.put(f"/senders/{path}", json=sender)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == fields


async def test_finding_senders_by_address(users: httpx.AsyncClient) -> None:
    """The address is compared without upper and lower case, and with its domain in either spelling."""
    for sender_id, address in {"m-b": "Büro@münchen.example", "m-a": "büro@MÜNCHEN.example"}.items():
        await users.put(f"/senders/{sender_id}", json={"address": address, "name": "München"})

    async def found_by(address: str) -> list[str]:
        answer = await users.get("/senders", params={"address": address})
        return [sender["id"] for sender in answer.json()["senders"]]

    asked = ("BÜRO@xn--mnchen-3ya.example", "büro@muenchen.example", "büro")
    found = [await found_by(address) for address in asked]
    assert found == [["m-a", "m-b"], [], []]


async def test_senders_of_a_category(users: httpx.AsyncClient) -> None:
    """A category names a sender that exists. The sender cannot be deleted until the category has another."""
    news = {"name": "News", "sender": "club"}
    unknown = await users.put("/categories/club-news", json=news)
    await users.put("/senders/club", json=SHOP)
    named = await users.put("/categories/club-news", json=news)
    in_use = await users.delete("/senders/club")
    moved = await users.put("/categories/club-news", json=news | {"sender": "default"})
    deleted = [await users.delete("/senders/club") for _ in range(2)]
    missing = await users.get("/senders/club")
    assert (unknown.status_code, unknown.json()["code"]) == (422, "unknown_sender")
    assert (named.status_code, named.json()["sender"]) == (201, "club")
    assert (in_use.status_code, in_use.json()["code"]) == (409, "sender_in_use")
    assert "club-news" in in_use.json()["detail"]
    assert moved.json()["sender"] == "default"
    assert [answer.status_code for answer in deleted] == [204, 204]
    assert (missing.status_code, missing.json()["code"]) == (404, "unknown_sender")


async def test_senders_come_with_contacts(users: httpx.AsyncClient) -> None:
    """A look-up of contacts returns all senders, as workers need them."""
    await users.put("/senders/looked-up", json=SHOP)
    read = (await users.get("/senders/looked-up")).json()

    async def looked_up() -> bool:
        found = (await users.post("/contacts", json={"user_ids": []})).json()["senders"]
        return bool(found.get("looked-up") == read)

    await eventually(looked_up)


async def test_limited_caller_sees_only_its_senders(users: httpx.AsyncClient) -> None:
    """A caller that can use only some senders can neither list nor read the others."""
    for sender_id in ("limited-a", "limited-b"):
        await users.put(f"/senders/{sender_id}", json=SHOP)
    token = ServiceTokens("gateway", SERVICE_SECRET).sign(
        "users", ["notifications:write"], senders=["limited-b"]
    )
    headers = {"Authorization": f"Bearer {token}"}
    listed = await users.get("/senders", headers=headers)
    read = [await users.get(f"/senders/limited-{letter}", headers=headers) for letter in "ab"]
    assert [sender["id"] for sender in listed.json()["senders"]] == ["limited-b"]
    assert [answer.status_code for answer in read] == [404, 200]


async def test_postal_address(users: httpx.AsyncClient) -> None:
    """A request without the field keeps the address, and null removes it."""
    sender = {"address": "post@shop.example", "name": "Post"}
    changes = ({"postal_address": " 5 Mill Lane "}, {}, {"postal_address": None})
    stored = [(await users.put("/senders/post", json=sender | change)).json() for change in changes]
    assert [one.get("postal_address", "absent") for one in stored] == ["5 Mill Lane", "5 Mill Lane", "absent"]
    await users.delete("/senders/post")


async def test_brand_of_the_default_sender(users: httpx.AsyncClient) -> None:
    """Omitted fields stay, and null removes them. An invalid field is named, and changes nothing."""
    path = "/senders/default/brand"
    brand = {"name": "Shop", "logo_url": SHOP["logo_url"], "postal_address": "5 Mill Lane"}
    assert (await users.put(path, json=brand)).status_code == 200
    for field, value in {"name": " ", "logo_url": "logo.png", "postal_address": "5\nMill Lane"}.items():
        refused = await users.put(path, json={field: value})
        assert [fault["field"] for fault in refused.json()["errors"]] == [f"$.{field}"]
    assert (await users.get(path)).json() == brand | {"configured_name": "Example & Sons"}
    moved = await users.put(path, json={"postal_address": "7 High Street"})
    assert moved.json() == brand | {"postal_address": "7 High Street", "configured_name": "Example & Sons"}
    await users.put(path, json=dict.fromkeys(brand))
    assert (await users.get(path)).json() == dict.fromkeys(brand) | {"configured_name": "Example & Sons"}


async def test_colour_of_the_default_sender(users: httpx.AsyncClient) -> None:
    """The colour stays if a request leaves it out, and null removes it."""
    path = "/senders/default/brand"
    refused = await users.put(path, json={"color": "green"})
    assert [fault["field"] for fault in refused.json()["errors"]] == ["$.color"]
    assert (await users.put(path, json={"color": "#0a7f5a"})).json()["color"] == "#0a7f5a"
    assert (await users.put(path, json={})).json()["color"] == "#0a7f5a"
    assert (await users.get(path)).json()["color"] == "#0a7f5a"
    assert "color" not in (await users.put(path, json={"color": None})).json()


async def test_limit_on_senders(users: httpx.AsyncClient) -> None:
    """There can be 100, because every look-up returns them. Existing ones can still be replaced."""
    there = len((await users.get("/senders", params={"limit": 200})).json()["senders"])
    for number in range(there, 99):
        await users.put(f"/senders/full-{number}", json=SHOP)
    answers = await asyncio.gather(*(users.put(f"/senders/last-{n}", json=SHOP) for n in range(4)))
    replaced = await users.put("/senders/full-98", json=SHOP)
    refused = [answer.json()["code"] for answer in answers if answer.status_code == 409]
    assert sorted(answer.status_code for answer in answers) == [201, 409, 409, 409]
    assert refused == ["too_many_senders"] * 3
    assert replaced.status_code == 200
