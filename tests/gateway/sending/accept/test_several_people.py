"""Events: requests with a list in `to`, a topic or an actor."""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

import asyncpg
import pytest

from gateway.conftest import Gateway, OpenGateway
from gateway.keys import add_key
from gateway.sending.accept.crowds import PATH, accepted, add_crowd, reasons, sent_for
from support.ports import free_port
from support.world import World, fresh_address


async def test_list(gateway: Gateway, world: World) -> None:
    """Each person of a list gets one notification, except the actor, repeats and unknown users."""
    crowd, address = await add_crowd(world, 2), fresh_address()
    to = [*crowd.to(0, 1), f"{crowd.names[1]}@example.com", {"external_id": str(uuid4())}, address, address]
    body = crowd.event(to=to, actor=crowd.names[0])
    response = await accepted(gateway, body)
    first, new = await sent_for(gateway, body)
    assert (response["id"], response["recipients"], response["left_out_count"]) == (first["id"], 2, 4)
    assert response["left_out"] == [
        {"reason": "actor", "user_id": crowd.ids[0], "index": 0},
        {"reason": "repeated", "user_id": crowd.ids[1], "index": 2},
        {"reason": "unknown_user", "index": 3},
        {"reason": "repeated", "user_id": new["user_id"], "index": 5},
    ]
    assert (first["user_id"], new["recipient"]["address"]) == (crowd.ids[1], address)
    for one in (first, new):
        assert (one["topic"], one["actor_id"]) == (crowd.topic, crowd.ids[0])
        assert one["group_id"] == response["group_id"]


async def test_list_of_ids(gateway: Gateway, world: World) -> None:
    """A list names users by `id` or by their own id, which can be a UUID. Unknown ids create no user."""
    crowd, own = await add_crowd(world, 2), str(uuid4())
    third = await world.add_user(external_id=own, email=fresh_address())
    to = [crowd.ids[0].upper(), crowd.names[1], own, crowd.ids[1], str(uuid4()), f"no-{own}"]
    body = crowd.event(to=to)
    response = await accepted(gateway, body)
    assert [one["user_id"] for one in await sent_for(gateway, body)] == [*crowd.ids, third]
    assert [one["reason"] for one in response["left_out"]] == ["repeated", "unknown_user", "unknown_user"]
    assert (await accepted(gateway, crowd.event(to=crowd.ids[0])))["recipients"] == 1


@pytest.mark.parametrize("lost", [{}, {"to": None}, {"user_id": None}])
async def test_lost_recipient_does_not_mean_followers(gateway, world, lost):
    """A topic without a recipient is refused alone, in a batch and in its defaults. The error says how."""
    crowd = await add_crowd(world, 2)
    body = crowd.event(to=None)
    problems = [(await gateway.post(PATH, json=body | lost)).json()]
    for batch in ({"notifications": [body | lost]}, {"notifications": [body], "defaults": lost}):
        problems += [
            (await gateway.post(f"{PATH}/batch", json=batch)).json()["items"][0]["problem"],
            (await gateway.post(f"{PATH}/batch", json=batch | {"all_or_nothing": True})).json(),
        ]
    assert {one["code"] for one in problems} == {"missing_recipient"}
    assert all('"to": {"followers": true}' in one["detail"] for one in problems)
    assert await sent_for(gateway, body) == []
    body |= {"user_id": crowd.ids[0]} if "to" in lost else {"to": crowd.to(0)}
    response = await accepted(gateway, body | lost)
    assert (response["recipients"], await accepted(gateway, body)) == (1, response)


async def test_followers_with_fallbacks(gateway: Gateway, world: World) -> None:
    """Each of many followers has a first notification that is published, and a later id for its fallback."""
    crowd = await add_crowd(world, 20)
    body = crowd.event(channel="push", fallback={"channel": "email"})
    response = await accepted(gateway, body)
    rows = await sent_for(gateway, body)
    assert sorted(one["user_id"] for one in rows[::2]) == sorted(crowd.ids)
    assert response["others"] == [{"id": rows[1]["id"], "channel": "email", "status": "scheduled"}]
    for push, email in zip(rows[::2], rows[1::2], strict=True):
        assert (push["fallback_id"], email["fallback_of"]) == (email["id"], push["id"])
        assert push["user_id"] == email["user_id"]

    await gateway.drain()
    assert [one["status"] for one in await sent_for(gateway, body)] == ["queued", "scheduled"] * 20


async def test_muted(gateway: Gateway, world: World) -> None:
    """Followers who have muted all channels of an event are left out."""
    crowd = await add_crowd(world, 3)
    await crowd.mute(0)
    await crowd.mute(1, channel="email")
    assert reasons(await accepted(gateway, crowd.event())) == dict.fromkeys(crowd.ids[:2], "muted")
    assert reasons(await accepted(gateway, crowd.event(also=["push"]))) == {crowd.ids[0]: "muted"}


@pytest.mark.parametrize("way", ["list", "to", "user_id"])
async def test_named_user_who_has_muted_has_a_notification(gateway: Gateway, world: World, way: str) -> None:
    """A user whom the request names is not left out, so that their history can say why they got nothing."""
    crowd = await add_crowd(world, 1)
    await crowd.mute(0)
    ways = {"list": {"to": crowd.to(0)}, "to": {"to": crowd.names[0]}, "user_id": {"user_id": crowd.ids[0]}}
    body = crowd.event(**ways[way])
    assert reasons(await accepted(gateway, body)) == {}
    assert [one["user_id"] for one in await sent_for(gateway, body)] == crowd.ids


async def test_explanation_counts_who_was_left_out(gateway: Gateway, world: World) -> None:
    """If everyone is left out, the explanation says how many for each reason."""
    crowd = await add_crowd(world, 3)
    await crowd.mute(1)
    await crowd.mute(2)
    response = await accepted(gateway, crowd.event(actor=crowd.ids[0]))
    explained = (await gateway.get(f"{PATH}/{response['id']}/explain")).json()
    assert explained["summary"].endswith("everyone was left out (1 is the actor, 2 have muted the topic).")
    assert "followers" not in explained["advice"]


@pytest.mark.parametrize("way", ["followers", "list", "user_id", "empty list"])
async def test_no_recipients(gateway: Gateway, world: World, way: str) -> None:
    """An event that no one gets has an id, which can be read and explained but not sent again."""
    crowd = await add_crowd(world, 1)
    ways = {"list": {"to": crowd.to(0)}, "user_id": {"user_id": crowd.ids[0]}, "empty list": {"to": []}}
    body = crowd.event(
        actor=crowd.ids[0], fallback={"channel": "push"}, dedupe_key="news", **ways.get(way, {})
    )
    response = await accepted(gateway, body)
    assert (response["status"], response["recipients"]) == ("suppressed", 0)
    assert await accepted(gateway, body) == response
    (row,) = await sent_for(gateway, body)
    assert (row["id"], row["status"], row["reason"]) == (response["id"], "suppressed", "no_recipients")
    assert (await gateway.get(f"{PATH}/{row['id']}/explain")).json()["reason"] == "no_recipients"
    assert (await gateway.post(f"{PATH}/{row['id']}/repeat", json={})).json()["code"] == "unknown_user"


async def test_unknown_actor(gateway: Gateway, world: World) -> None:
    """An unknown actor is a warning."""
    response = await accepted(gateway, (await add_crowd(world, 1)).event(actor=str(uuid4())))
    assert (response["recipients"], [one["code"] for one in response["warnings"]]) == (1, ["unknown_actor"])


async def test_repeat(gateway: Gateway, world: World, open_gateway: OpenGateway) -> None:
    """Repeats get the first response: at the same time, after a change, and without the user service."""
    crowd = await add_crowd(world, 3)
    body = crowd.event(actor=crowd.names[0])
    async with open_gateway() as other:
        first, *same = await asyncio.gather(*(accepted(one, body) for one in (gateway, other, gateway)))
    await crowd.mute(1)
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as alone:
        assert [*same, await accepted(gateway, body), await accepted(alone, body)] == [first] * 4
        for changed in ({}, {"to": crowd.to(1)}, {"user_id": crowd.ids[1], "actor": crowd.names[0]}):
            response = await alone.post(PATH, json=crowd.event(**changed))
            assert (response.status_code, response.json()["code"]) == (503, "users_unavailable")
        assert (await accepted(alone, crowd.event(user_id=crowd.ids[2])))["recipients"] == 1
    assert len(await sent_for(gateway, body)) == 2
    assert (await gateway.post(PATH, json=body | {"actor": "other"})).json()[
        "code"
    ] == "idempotency_key_reused"


async def test_key_that_is_used_again(gateway: Gateway, world: World, admin: asyncpg.Connection) -> None:
    """A stored response does not apply to a later request that has taken the expired key."""
    crowd = await add_crowd(world, 2)
    body = crowd.event()
    await accepted(gateway, body)
    await admin.execute(
        "update idempotency_keys set expires_at = accepted_at where key = $1", body["request_id"]
    )
    plain = crowd.event(request_id=body["request_id"], topic=None, user_id=crowd.ids[0])
    first = await accepted(gateway, plain)
    assert "recipients" not in first
    assert await accepted(gateway, plain) == first


async def test_dedupe_key(gateway: Gateway, world: World) -> None:
    """A business key applies to each recipient, also if a single request had it first."""
    crowd = await add_crowd(world, 3)
    key = {"dedupe_key": str(uuid4()), "also": ["push"]}
    single = await accepted(gateway, crowd.event(topic=None, user_id=crowd.ids[0], **key))
    body = crowd.event(to=crowd.to(0, 1), **key)
    response = await accepted(gateway, body)
    rows = await sent_for(gateway, body)
    assert response["left_out"] == [{"reason": "deduplicated", "user_id": crowd.ids[0], "index": 0}]
    assert [one["user_id"] for one in rows] == [crowd.ids[1]] * 2
    assert [response["id"], response["others"][0]["id"]] == [one["id"] for one in rows]
    assert await accepted(gateway, body) == response
    together = await asyncio.gather(*(accepted(gateway, crowd.event(**key)) for _ in range(3)))
    assert sorted(one["recipients"] for one in together) == [0, 0, 1]
    late = await accepted(gateway, crowd.event(to=crowd.to(0, 1, 2), **key))
    assert (late["id"], late["deduplicated"], late["left_out_count"]) == (single["id"], True, 3)


async def test_local_time(gateway: Gateway, world: World) -> None:
    """`send_at_local` follows each person's clock."""
    wall = (datetime.now(UTC) + timedelta(days=3)).replace(microsecond=0)
    to = [{"email": fresh_address(), "time_zone": zone} for zone in ("Asia/Tokyo", "UTC")]
    body = (await add_crowd(world, 0)).event(topic=None, to=to, send_at_local=wall.isoformat()[:19])
    assert (await accepted(gateway, body))["status"] == "scheduled"
    times = [datetime.fromisoformat(one["send_at"]) for one in await sent_for(gateway, body)]
    assert times == [wall - timedelta(hours=9), wall]


async def test_attachments(trying: Gateway, world: World, admin: asyncpg.Connection) -> None:
    """All emails share one stored file, and all notifications of a test key stay in the sandbox."""
    name = f"{uuid4()}.txt"
    body = (await add_crowd(world, 3)).event(email={"attachments": [{"filename": name, "content": "SGk="}]})
    await accepted(trying, body)
    assert [one["sandbox"] for one in await sent_for(trying, body)] == [True] * 3
    (file,) = await admin.fetch("select id from attachments where filename = $1", name)
    assert (
        await admin.fetchval("select count(*) from attachment_uses where attachment_id = $1", file["id"]) == 3
    )


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"to": ["ada@example.com", "no address@"]}, "$.to[1]"),
        ({"to": ["ada@example.com"] * 1_001}, "$.to"),
        ({"to": ["ada@example.com"], "user_id": "ada"}, "$.to"),
        ({"topic": "workspace:4/"}, "$.topic"),
        ({"topic": None, "to": None, "actor": "ada"}, "$.to"),
        ({"expires_at": "2001-01-01T00:00:00Z"}, "$.expires_at"),
    ],
)
async def test_invalid(gateway: Gateway, world: World, changed: dict[str, Any], field: str) -> None:
    """An invalid event names its field, and creates no notification."""
    body = (await add_crowd(world, 0)).event(**changed)
    response = await gateway.post(PATH, json=body)
    assert (response.status_code, [one["field"] for one in response.json()["errors"]]) == (422, [field])
    assert await sent_for(gateway, body) == []


async def test_details_need_their_scope(gateway: Gateway, world: World, admin: asyncpg.Connection) -> None:
    """A key that may only send can use followers, but cannot store details through a list."""
    crowd = await add_crowd(world, 1)
    key = {"Authorization": f"Bearer {await add_key(admin, 'notifications:write')}"}
    assert (await gateway.post(PATH, json=crowd.event(), headers=key)).status_code == 202
    to = [fresh_address(), {"email": fresh_address(), "name": "Ada"}]
    assert (await gateway.post(PATH, json=crowd.event(to=to), headers=key)).json()["code"] == "missing_scope"


async def test_too_large(gateway: Gateway, world: World) -> None:
    """The copies of the values have a limit, which the refusal names."""
    variables = {"name": "x" * 1_800_000, "link": "https://example.com"}
    large = {"to": [fresh_address() for _ in range(40)], "variables": variables}
    response = await gateway.post(PATH, json=(await add_crowd(world, 0)).event(also=["push"], **large))
    assert (response.status_code, response.json()["code"]) == (413, "event_too_large")
    assert "128 MiB" in response.json()["detail"]


@pytest.mark.expensive
async def test_large_events(
    gateway: Gateway, world: World, admin: asyncpg.Connection, users_admin: asyncpg.Connection
) -> None:
    """Events for more than 1,000 followers are committed whole, one after the other."""
    crowd = await add_crowd(world, 0)
    added = await users_admin.fetch(
        "insert into users.users (id) select gen_random_uuid() from generate_series(1, 1100)"
        " returning id::text"
    )
    for part in (added[:1_000], added[1_000:]):
        changes = {"add": [row["id"] for row in part]}
        (await world.users.http.post(f"/topics/{crowd.topic}/followers", json=changes)).raise_for_status()
    later = (datetime.now(UTC) + timedelta(days=300)).isoformat()
    responses = await asyncio.gather(*(accepted(gateway, crowd.event(send_at=later)) for _ in range(2)))
    for response in responses:
        stored = await admin.fetch(
            "delete from notifications where group_id = $1 returning user_id", response["group_id"]
        )
        assert sorted(row["user_id"] for row in stored) == sorted(row["id"] for row in added)


@pytest.mark.parametrize("all_or_nothing", [False, True])
async def test_batch(gateway: Gateway, world: World, *, all_or_nothing: bool) -> None:
    """The items of a batch can be events, with the topic and the actor of the defaults."""
    crowd = await add_crowd(world, 3)
    items = [{"request_id": str(uuid4()), **own} for own in ({}, {"to": crowd.to(0, 1)}, {"to": crowd.to(0)})]
    defaults = crowd.event(request_id=None, actor=crowd.names[0])
    batch = {"defaults": defaults, "notifications": items, "all_or_nothing": all_or_nothing}
    first, again = [(await gateway.post(f"{PATH}/batch", json=batch)).json()["items"] for _ in range(2)]
    assert [(one["recipients"], reasons(one)) for one in first] == [
        (count, {crowd.ids[0]: "actor"}) for count in (2, 1, 0)
    ]
    assert again == [one | {"replayed": True} for one in first]


async def test_dry_run(gateway: Gateway, world: World) -> None:
    """A dry run lists who would get an event and who is left out, and stores nothing."""
    crowd, key = await add_crowd(world, 4), str(uuid4())
    await crowd.mute(1)
    await accepted(gateway, crowd.event(to=crowd.to(2), dedupe_key=key))
    body = crowd.event(actor=crowd.names[0], dedupe_key=key)
    dry = (await gateway.post(PATH, params={"dry_run": "true"}, json=body)).json()
    assert (dry["recipients"], dry["user_ids"], len(dry["channels"])) == (1, [crowd.ids[3]], 1)
    assert reasons(dry) == dict(zip(crowd.ids, ["actor", "muted", "deduplicated"], strict=False))
    assert await sent_for(gateway, body) == []
    own = crowd.event(to=crowd.to(1), actor=crowd.ids[1])
    no_one = (await gateway.post(PATH, params={"dry_run": "true"}, json=own)).json()
    assert (no_one["would"], no_one["reason"], no_one["recipients"]) == ("not_send", "no_recipients", 0)
    twice = crowd.event(to=[fresh_address()] * 2)
    assert (await gateway.post(PATH, params={"dry_run": "true"}, json=twice)).json()["recipients"] == 1


async def test_events_for_no_one_in_a_batch(gateway: Gateway, world: World) -> None:
    """If several events of a batch reach no one, each timeline says who was left out of that event."""
    crowd = await add_crowd(world, 1)
    await crowd.mute(0)
    events = [crowd.event(actor=actor) for actor in (crowd.ids[0], None) * 10]
    items = (await gateway.post(f"{PATH}/batch", json={"notifications": events})).json()["items"]
    details = [(await gateway.get(f"{PATH}/{one['id']}")).json()["timeline"][-1]["detail"] for one in items]
    assert details == ["1 is the actor", "1 has muted the topic"] * 10
