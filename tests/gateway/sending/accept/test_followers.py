"""`"to": {"followers": true}`, and `written_at`, which does not change what request it is."""

import pytest

from gateway.sending.accept.crowds import FOLLOWERS, PATH, accepted, add_crowd, sent_for

BATCH = f"{PATH}/batch"


async def test_request_for_followers(gateway, world):
    """All followers get it, and every other spelling of the request repeats it."""
    crowd = await add_crowd(world, 2)
    body, to = crowd.event(to=None), {"to": FOLLOWERS}
    assert (await gateway.post(f"{PATH}/dry-run", json=body | to)).json()["recipients"] == 2
    first = await accepted(gateway, body | to)
    assert {one["user_id"] for one in await sent_for(gateway, body)} == set(crowd.ids)
    assert await accepted(gateway, body) == first
    assert await accepted(gateway, body | to | {"user_id": None}) == first
    assert (
        await gateway.post(PATH, json=body | to, headers={"Idempotency-Key": body["request_id"]})
    ).json() == first
    for batch in (
        {"notifications": [body | to]},
        {"notifications": [body], "defaults": to},
        {"notifications": [body], "defaults": to | {"user_id": None}},
        {"notifications": [body | to | {"user_id": None}]},
        {"notifications": [body | to], "defaults": {"user_id": crowd.ids[0]}},
    ):
        for together in (False, True):
            (item,) = (await gateway.post(BATCH, json=batch | {"all_or_nothing": together})).json()["items"]
            assert (item["id"], item["replayed"]) == (first["id"], True)


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"topic": None}, "$.topic"),
        ({"user_id": "someone"}, "$.to"),
        ({"to": {"followers": False}}, "$.to.followers"),
        ({"to": {"followers": 1}}, "$.to.followers"),
        ({"to": {"followers": None}}, "$.to.followers"),
        ({"to": FOLLOWERS | {"email": None}}, "$.to.followers"),
        ({"to": [FOLLOWERS]}, "$.to[0].followers"),
    ],
)
async def test_unclear_request_for_followers_is_rejected(gateway, world, changed, field):
    """The followers need a topic, and nothing else may name a recipient."""
    crowd = await add_crowd(world, 1)
    body = crowd.event(**{"to": FOLLOWERS} | changed)
    alone = (await gateway.post(PATH, json=body)).json()
    (item,) = (await gateway.post(BATCH, json={"notifications": [body]})).json()["items"]
    assert [one["errors"][0]["field"] for one in (alone, item["problem"])] == [field, field]
    assert await sent_for(gateway, body) == []


async def test_recipient_of_an_item_replaces_default_followers(gateway, world):
    """An item with a recipient reaches only them, and one with a null recipient reaches no one."""
    crowd = await add_crowd(world, 2)
    own = [{"user_id": crowd.ids[0]}, {"to": crowd.to(1)[0]}, {"user_id": None}, {"to": None}]
    batch = {"notifications": [crowd.event(to=None) | one for one in own], "defaults": {"to": FOLLOWERS}}
    items = (await gateway.post(BATCH, json=batch)).json()["items"]
    assert [one.get("recipients") for one in items] == [1, 1, None, None]
    wrong = await gateway.post(BATCH, json=batch | {"defaults": {"to": {"followers": False}}})
    assert wrong.json()["errors"][0]["field"] == "$.defaults.to.followers"


async def test_written_at_does_not_change_the_request(gateway, world):
    """A request is repeated with another `written_at`, or none. The time needs an offset."""
    crowd = await add_crowd(world, 1)
    body = crowd.event(to=crowd.to(0)[0])
    first = await accepted(gateway, body | {"written_at": "2020-01-31T09:00:00Z"})
    assert await accepted(gateway, body | {"written_at": "2020-02-01T09:00:00+01:00"}) == first
    assert await accepted(gateway, body) == first
    naive = await gateway.post(PATH, json=body | {"written_at": "2020-01-31T09:00:00"})
    assert naive.json()["errors"][0]["field"] == "$.written_at"


@pytest.mark.parametrize("recipient", [{}, {"to": None}, {"user_id": None}])
async def test_broadcast_test_needs_a_recipient(gateway, world, recipient):
    """The test of a broadcast with a topic does not go to the topic's followers."""
    crowd = await add_crowd(world, 1)
    body = {"notification": crowd.event(request_id=None, to=None)} | recipient
    response = await gateway.post("/v1/broadcasts/test", json=body)
    assert response.status_code == 422, response.text
    assert response.json()["errors"][0]["field"] == "$.to"
