"""Of a user's notifications with the same `dedupe_key`, only the first one within its time is created."""

import asyncio
from collections import defaultdict
from datetime import timedelta
from typing import Any

import asyncpg
import httpx
import pytest
from hypothesis import given
from hypothesis import settings as at_most
from hypothesis import strategies as st

from gateway.conftest import NewBody, OpenGateway
from gateway.http.test_refusals import assert_problem
from gateway.keys import add_key
from support.polling import eventually
from support.servers import open_schema
from support.world import World, fresh_address
from tidings.gateway.notifications.dispatch.store import DispatchStore
from tidings.gateway.settings import GatewaySettings
from tidings.kit.ids import new_id, now


async def count_of(admin: asyncpg.Connection, dedupe_key: str) -> int:
    """The number of notifications with the key in their metadata."""
    found: int = await admin.fetchval(
        "select count(*) from notifications where message -> 'metadata' ->> 'key' = $1", dedupe_key
    )
    return found


async def batch_of(gateway: httpx.AsyncClient, items: list[Any], **fields: object) -> list[dict[str, Any]]:
    """Send a batch and return the results of its notifications."""
    answer = await gateway.post("/v1/notifications/batch", json={"notifications": items, **fields})
    assert answer.status_code == 202, answer.text
    return answer.json()["items"]


@pytest.fixture
def keyed(new_body: NewBody) -> NewBody:
    """Creates bodies with one business key, which is also in their metadata."""
    key = str(new_id())

    def make(**changed: object) -> dict[str, Any]:
        return new_body(**{"dedupe_key": key, "metadata": {"key": key}, **changed})

    return make


async def test_second_request_returns_the_first_notification(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """Another request with the same business key gets the first one's id, and nothing is sent."""
    body, other = keyed(), keyed(variables={"name": "Grace"}, also=["push"])
    other["variables"]["link"] = "https://example.com"
    first = await gateway.post("/v1/notifications", json=body)
    second = await gateway.post("/v1/notifications", json=other)
    assert "deduplicated" not in first.json()
    assert (second.status_code, second.json()["deduplicated"]) == (202, True)
    assert second.json()["id"] == first.json()["id"]
    assert second.json()["request_id"] == other["request_id"]
    assert second.headers["Location"] == first.headers["Location"]
    assert "others" not in second.json()
    assert "Idempotent-Replayed" not in second.headers
    assert await count_of(admin, body["dedupe_key"]) == 1


async def test_repeating_requests_with_a_business_key(gateway: httpx.AsyncClient, keyed: NewBody) -> None:
    """Each repeated request gets its own first response. Another body under its key is rejected."""
    bodies = [keyed(), keyed()]
    before = [await gateway.post("/v1/notifications", json=body) for body in bodies]
    after = [await gateway.post("/v1/notifications", json=body) for body in bodies]
    assert [answer.json() for answer in after] == [answer.json() for answer in before]
    assert all(answer.headers["Idempotent-Replayed"] == "true" for answer in after)
    changed = bodies[1] | {"variables": {"name": "Grace"}}
    assert_problem(await gateway.post("/v1/notifications", json=changed), 422, "idempotency_key_reused")


async def test_business_key_expires(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """After its time, a new request is sent, and the deduplicated one keeps its first response."""
    body, folded = keyed(), keyed()
    first = await gateway.post("/v1/notifications", json=body)
    second = await gateway.post("/v1/notifications", json=folded)
    await admin.execute("update dedupe_keys set expires_at = now() where key = $1", body["dedupe_key"])
    third = await gateway.post("/v1/notifications", json=keyed())
    again = await gateway.post("/v1/notifications", json=folded)
    assert "deduplicated" not in third.json()
    assert third.json()["id"] != first.json()["id"]
    assert again.json() == second.json()


async def test_lifetime_of_a_business_key(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """It applies for `dedupe_seconds`, by default an hour, after the first request was accepted."""
    for seconds, expected in ((None, 3600), (60, 60)):
        body = keyed(dedupe_key=str(new_id()), dedupe_seconds=seconds)
        await gateway.post("/v1/notifications", json=body)
        window = await admin.fetchval(
            """
            select extract(epoch from d.expires_at - n.accepted_at) from dedupe_keys d
            join notifications n on n.id = d.notification_id where d.key = $1
            """,
            body["dedupe_key"],
        )
        assert window == expected


async def test_dedupe_seconds_need_a_key(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """Alone it would do nothing, so it is rejected. Null removes a batch's default."""
    answer = await gateway.post("/v1/notifications", json=new_body(dedupe_seconds=60))
    assert_problem(answer, 422, "invalid_request", "$.dedupe_seconds")
    assert "Add a `dedupe_key`" in answer.json()["detail"]
    items = [new_body(), new_body() | {"dedupe_seconds": None}, new_body(dedupe_key=str(new_id()))]
    batch = {"defaults": {"dedupe_seconds": 60}, "notifications": items}
    results = (await gateway.post("/v1/notifications/batch", json=batch)).json()["items"]
    assert [item.get("problem", {}).get("code") for item in results] == ["invalid_request", None, None]
    assert results[0]["problem"]["detail"] == answer.json()["detail"]


async def test_concurrent_requests_with_one_business_key(
    gateway: httpx.AsyncClient, second_gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """Of 100 requests at two gateways, exactly one is sent."""
    bodies = [keyed() for _ in range(100)]
    answers = await asyncio.gather(
        *(
            (gateway, second_gateway)[number % 2].post("/v1/notifications", json=body)
            for number, body in enumerate(bodies)
        )
    )
    assert {answer.status_code for answer in answers} == {202}
    assert len({answer.json()["id"] for answer in answers}) == 1
    assert sum("deduplicated" not in answer.json() for answer in answers) == 1
    assert await count_of(admin, bodies[0]["dedupe_key"]) == 1


@at_most(max_examples=15)
@given(picks=st.lists(st.tuples(st.integers(0, 5), st.integers(0, 3)), min_size=1, max_size=24))
async def test_mixed_request_and_business_keys(
    gateway: httpx.AsyncClient,
    second_gateway: httpx.AsyncClient,
    new_body: NewBody,
    picks: list[tuple[int, int]],
) -> None:
    """For any combination of keys at two gateways, each business key has one notification."""
    salt = str(new_id())
    # The same request always has the same business key.
    bodies = [
        new_body(request_id=f"{salt}-{request}-{business}", dedupe_key=f"{salt}-{business}")
        for request, business in picks
    ]
    answers = await asyncio.gather(
        *(
            (gateway, second_gateway)[number % 2].post("/v1/notifications", json=body)
            for number, body in enumerate(bodies)
        )
    )
    ids: defaultdict[str, set[str]] = defaultdict(set)
    senders: defaultdict[str, set[str]] = defaultdict(set)
    for body, answer in zip(bodies, answers, strict=True):
        assert answer.status_code == 202, answer.text
        ids[body["dedupe_key"]].add(answer.json()["id"])
        if "deduplicated" not in answer.json():
            senders[body["dedupe_key"]].add(body["request_id"])
    assert {key: len(found) for key, found in ids.items()} == dict.fromkeys(ids, 1)
    assert {key: len(found) for key, found in senders.items()} == dict.fromkeys(ids, 1)


async def test_expired_business_keys_are_deleted(
    gateway: httpx.AsyncClient, settings: GatewaySettings, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """A business key is deleted after its time, and not earlier."""
    over, held = keyed(), keyed(dedupe_key=str(new_id()))
    for body in (over, held):
        await gateway.post("/v1/notifications", json=body)
    await admin.execute("update dedupe_keys set expires_at = now() where key = $1", over["dedupe_key"])
    async with open_schema(settings.database_url, "gateway") as database:
        store = DispatchStore(database)
        while await store.drop_expired_keys(limit=1_000):
            pass

    async def is_kept(body: dict[str, Any]) -> bool:
        query = "select exists (select from dedupe_keys where key = $1)"
        return bool(await admin.fetchval(query, body["dedupe_key"]))

    async def is_gone() -> bool:  # another gateway may be deleting it, which is skipped here
        return not await is_kept(over)

    await eventually(is_gone)
    assert await is_kept(held)


async def test_business_keys_belong_to_their_caller(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """Another caller can use the same business key."""
    mine = await gateway.post("/v1/notifications", json=keyed())
    key = await add_key(admin, "*")
    theirs = await gateway.post("/v1/notifications", json=keyed(), headers={"Authorization": f"Bearer {key}"})
    assert theirs.status_code == 202
    assert "deduplicated" not in theirs.json()
    assert mine.json()["id"] != theirs.json()["id"]


async def test_rejected_request_uses_no_business_key(gateway: httpx.AsyncClient, keyed: NewBody) -> None:
    """Its business key stays free."""
    refused = await gateway.post("/v1/notifications", json=keyed(variables={}))
    taken = await gateway.post("/v1/notifications", json=keyed())
    assert (refused.status_code, taken.status_code) == (422, 202)
    assert "deduplicated" not in taken.json()


async def test_attachments_of_deduplicated_request(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """They are not stored."""
    email = {"attachments": [{"filename": f"{new_id()}.txt", "content": "VGhhbmsgeW91IQo="}]}
    await gateway.post("/v1/notifications", json=keyed())
    answer = await gateway.post("/v1/notifications", json=keyed(email=email))
    assert answer.json()["deduplicated"]
    kept = "select count(*) from attachments where filename = $1"
    assert await admin.fetchval(kept, email["attachments"][0]["filename"]) == 0


async def test_business_keys_in_a_batch(gateway: httpx.AsyncClient, keyed: NewBody) -> None:
    """Notifications to one recipient with the same business key become one, and each refers to it."""
    items = [keyed() for _ in range(3)]
    answer = await gateway.post(
        "/v1/notifications/batch", json={"defaults": {"dedupe_seconds": 60}, "notifications": items}
    )
    results = answer.json()["items"]
    assert answer.json()["accepted"] == 3
    assert len({item["id"] for item in results}) == 1
    assert [item.get("deduplicated", False) for item in results].count(False) == 1


@pytest.mark.parametrize(("together", "people"), [(False, 30), (True, 3)])
async def test_each_recipient_of_a_batch_holds_the_key(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection, *, together: bool, people: int
) -> None:
    """Each gets one notification. A later request gets that person's id, or a new one for a new person."""
    addresses = [fresh_address() for _ in range(people)]
    items = [keyed(user_id=None, to=to) for to in addresses * 2]
    results = await batch_of(gateway, items, all_or_nothing=together)
    ids = [item["id"] for item in results[:people]]
    assert [item["id"] for item in results[people:]] == ids
    assert len(set(ids)) == await count_of(admin, items[0]["dedupe_key"]) == people
    assert not any("warnings" in item for item in results)

    later = await batch_of(gateway, [keyed(user_id=None, to=to) for to in (*addresses, fresh_address())])
    assert ["deduplicated" in item for item in later] == [True] * people + [False]
    assert [item["id"] for item in later[:-1]] == ids
    for to, expected in zip(addresses[:3], ids, strict=False):
        dry = await gateway.post("/v1/notifications?dry_run=true", json=keyed(user_id=None, to=to))
        single = await gateway.post("/v1/notifications", json=keyed(user_id=None, to=to))
        assert dry.json()["replay_of"] == single.json()["id"] == expected


async def test_repeated_batch_reaches_recipients_that_were_rejected(
    gateway: httpx.AsyncClient, keyed: NewBody
) -> None:
    """The key of the accepted recipient does not stop them, also in a dry run."""
    items = [keyed(user_id=None, to=fresh_address()) for _ in range(2)]
    first = await batch_of(gateway, [items[0], items[1] | {"variables": {}}])
    dry = await gateway.post("/v1/notifications/batch?dry_run=true", json={"notifications": items})
    again = await batch_of(gateway, items)
    assert (first[1]["problem"]["code"], again[0]["replayed"]) == ("missing_variable", True)
    assert dry.json()["items"][1]["replay_of"] is None
    assert again[1].keys() == {"index", "id", "request_id", "status", "accepted_at"}


async def test_recipients_hold_the_key_only_for_its_time(
    gateway: httpx.AsyncClient, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """After that, each of them gets a new notification."""
    addresses = [fresh_address() for _ in range(2)]
    items = [keyed(user_id=None, to=to) for to in addresses]
    await batch_of(gateway, items)
    await admin.execute("update dedupe_keys set expires_at = now() where key = $1", items[0]["dedupe_key"])
    await batch_of(gateway, [keyed(user_id=None, to=to) for to in addresses])
    assert await count_of(admin, items[0]["dedupe_key"]) == 4


async def test_separate_requests_to_several_users(gateway, keyed):
    """Each user gets one notification, also if the requests arrive together."""
    addresses = [fresh_address() for _ in range(3)]
    sends = [gateway.post("/v1/notifications", json=keyed(user_id=None, to=to)) for to in addresses * 2]
    ids = [one.json()["id"] for one in await asyncio.gather(*sends)]
    assert (len(set(ids)), ids[:3]) == (3, ids[3:])


async def test_each_user_holds_the_key_for_their_own_time(gateway, keyed, admin, user_id, person):
    """The end of the first user's time does not free the key for a user who got it later."""
    body = keyed()
    await batch_of(gateway, [body, keyed(user_id=person)])
    expire = "update dedupe_keys set expires_at = now() where key = $1 and user_id = $2"
    await admin.execute(expire, body["dedupe_key"], user_id)
    again = await batch_of(gateway, [keyed(), keyed(user_id=person)])
    assert ["deduplicated" in item for item in again] == [False, True]


async def test_two_addresses_of_a_user_are_one_recipient(gateway, keyed):
    """The key holds for the user, whichever address a request names."""
    user = {"external_id": str(new_id())}
    recipients = [user | {"email": fresh_address()}, user | {"email": fresh_address()}, user]
    results = await batch_of(gateway, [keyed(user_id=None, to=to) for to in recipients])
    assert len({item["id"] for item in results}) == 1


async def test_deduplicated_request_is_refunded(
    world: World, open_gateway: OpenGateway, keyed: NewBody, admin: asyncpg.Connection
) -> None:
    """It does not count against its caller's limits."""
    limiting = {"cache_url": world.cache_url, "limit_notifications_per_day": 2}
    async with open_gateway(**limiting) as gateway:
        gateway.headers["Authorization"] = f"Bearer {await add_key(admin, '*')}"
        for _ in range(4):
            await gateway.post("/v1/notifications", json=keyed())

        async def one_is_left() -> bool:
            limits = (await gateway.get("/v1/limits")).json()["limits"]
            return any(one["name"] == "day" and one["remaining"] == 1 for one in limits)

        await eventually(one_is_left)


async def test_renewed_request_leaves_other_idempotency_keys_alone(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection, person: str
) -> None:
    """Other requests stay repeats, also those of another API key with the same `request_id`."""
    tomorrow = (now() + timedelta(days=1)).isoformat()
    reminder = {"user_id": person, "replace_key": str(new_id()), "send_at": tomorrow}
    first, second = [new_body(**reminder, variables={"name": name}) for name in ("Ada", "Grace")]
    foreign = {"Authorization": f"Bearer {await add_key(admin, '*')}"}
    others = [{"json": new_body()}, {"json": new_body(request_id=first["request_id"]), "headers": foreign}]

    async def send(**request: Any) -> dict[str, Any]:
        return (await gateway.post("/v1/notifications", **request)).raise_for_status().json()

    before = [await send(**one) for one in others]
    ids = {(await send(json=body))["id"] for body in (first, second, first)}
    assert len(ids) == 3
    assert [await send(**one) for one in others] == before
