"""Many notifications in one request, each accepted or rejected independently."""

import asyncio
import itertools
from typing import Any
from uuid import uuid4

import asyncpg
import httpx
import msgspec
import pytest
from litestar import Litestar

from gateway.conftest import API_KEY, Gateway, NewBody
from gateway.http.test_refusals import assert_problem
from gateway.queues import taking
from support.polling import eventually
from support.ports import free_port
from support.serving import serving
from support.world import World
from tidings.client import Tidings
from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.notifications import NewNotification
from tidings.gateway.notifications.store import DISPATCH_GRACE
from tidings.kit.ids import now

BATCH = "/v1/notifications/batch"

Answer = dict[str, Any]


async def send(
    gateway: httpx.AsyncClient,
    items: list[Any],
    *,
    defaults: dict[str, Any] | None = None,
    key: str | None = None,
) -> Answer:
    """Send a batch and return the response, after checking that it has each item in its place."""
    body = {"notifications": items} | ({} if defaults is None else {"defaults": defaults})
    response = await gateway.post(BATCH, json=body, headers={"Idempotency-Key": key} if key else {})
    assert response.status_code == 202, response.text
    batch: Answer = response.json()
    assert [item["index"] for item in batch["items"]] == list(range(len(items)))
    assert batch["accepted"] == sum("id" in item for item in batch["items"])
    assert batch["refused"] == sum("problem" in item for item in batch["items"])
    assert batch["accepted"] + batch["refused"] == len(items)
    return batch


def ids_of(batch: Answer) -> list[str]:
    return [item["id"] for item in batch["items"] if "id" in item]


def codes_of(batch: Answer) -> list[str | None]:
    return [item.get("problem", {}).get("code") for item in batch["items"]]


@pytest.mark.timeout(120)  # seconds; it would take minutes if the sources were read for each notification
async def test_batch_with_a_costly_template(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """Rendering stops when the batch has used its time. The rest is accepted, and left to the workers."""
    text = "{% for one in range(5000) %}{{ one|number }}{% endfor %}{{ order.total }}"
    name = await world.add_template("costly", {"email": {"subject": "Hi", "text": text}})
    bodies = [new_body(template_id=name, variables={"order": {}}) for _ in range(300)]
    codes = codes_of(await send(gateway, bodies))
    assert (codes[0], codes[-1]) == ("missing_variable", None)


@pytest.mark.expensive
async def test_batch_of_a_thousand(
    gateway: Gateway, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """A full batch is committed in few transactions, and each notification is queued once."""
    bodies = [new_body() for _ in range(1_000)]
    began = now()
    async with taking(world.broker_url, "email.queue") as taken:
        batch = await send(gateway, bodies)
        ids = ids_of(batch)
        assert len(set(ids)) == 1_000
        assert [item["request_id"] for item in batch["items"]] == [body["request_id"] for body in bodies]
        await gateway.drain()
        await eventually(lambda: set(ids) <= taken.ids.keys())
        counts = {taken.ids[one] for one in ids}
        # On a slow machine, the sweeper may also publish notifications that take longer than that.
        assert counts == {1} or now() - began > DISPATCH_GRACE
    transactions = await admin.fetchval(
        "select count(distinct xmin::text) from idempotency_keys where notification_id = any($1::uuid[])", ids
    )
    # Groups of 25 only share a transaction if they arrive during another one, which depends on the machine.
    assert transactions <= 1_000 / 25


async def test_notification_of_batch_equals_a_single_one(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """It can be read like any other notification, and repeated by a single request."""
    body = new_body(metadata={"order": "7"}, locale="pt-BR")
    [item] = (await send(gateway, [body]))["items"]
    found = (await gateway.get(f"/v1/notifications/{item['id']}")).json()
    again = await gateway.post("/v1/notifications", json=body)
    assert (found["metadata"], found["locale"]) == ({"order": "7"}, "pt-BR")
    assert again.headers["Idempotent-Replayed"] == "true"
    assert again.json() == {name: item[name] for name in ("id", "request_id", "status", "accepted_at")}


async def test_invalid_notifications_do_not_refuse_the_batch(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """Each notification that is malformed or cannot be delivered is refused with its reason."""
    bad: list[tuple[Any, str, list[str]]] = [
        (7, "invalid_request", ["$"]),
        (None, "invalid_request", ["$"]),
        ([], "invalid_request", ["$"]),
        ({}, "invalid_request", ["$.channel"]),
        (new_body(channel="fax"), "invalid_request", ["$.channel"]),
        (new_body(chanel="email"), "invalid_request", ["$.chanel"]),
        (new_body(email={"cc": ["no address"]}), "invalid_request", ["$.email.cc[0]"]),
        (new_body(variables={"name": "nul\0"}), "invalid_request", ["$.variables.name"]),
        (new_body(request_id=None), "missing_request_id", ["$.request_id"]),
        (new_body(user_id="nobody"), "unknown_user", ["$.user_id"]),
        (new_body(template_id="no-such-template"), "unknown_template", ["$.template_id"]),
        (new_body(variables={}), "missing_variable", ["$.variables.name"]),
        (new_body(variables={"name": "n" * 2 * 1024 * 1024}), "body_too_large", []),
    ]
    items = [item for one, _, _ in bad for item in (new_body(), one)]
    batch = await send(gateway, items)
    assert batch["accepted"] == batch["refused"] == len(bad)
    assert codes_of(batch)[::2] == [None] * len(bad)
    problems = [item["problem"] for item in batch["items"][1::2]]
    for problem, (_, code, fields) in zip(problems, bad, strict=True):
        assert (problem["code"], [fault["field"] for fault in problem.get("errors", [])]) == (code, fields)
        assert problem["detail"]
        assert problem["status"] == (413 if code == "body_too_large" else 422)


async def test_notification_of_batch_gets_the_error_of_a_single_request(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """The problem of a notification is the one that the same request gets alone."""
    body = new_body(variables={})
    [item] = (await send(gateway, [body]))["items"]
    alone = (await gateway.post("/v1/notifications", json=body)).json()
    assert item["problem"] == {name: alone[name] for name in ("status", "code", "detail", "errors")}


async def test_notification_of_batch_is_read_like_a_single_request(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """Other spellings, such as a number in quotes, mean the same in a batch and alone."""
    body = new_body(locale="pt_BR", dedupe_key=str(uuid4()), dedupe_seconds="60")
    [item] = (await send(gateway, [body]))["items"]
    again = await gateway.post("/v1/notifications", json=body)
    assert (again.json()["id"], again.headers["Idempotent-Replayed"]) == (item["id"], "true")


async def test_batch_defaults(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """The fields of a notification replace the defaults; variables and metadata are merged by name."""
    body = new_body(metadata={"campaign": "launch", "part": "a"}, locale="en")
    user_id, request_id = body.pop("user_id"), body.pop("request_id")
    template_id = await world.add_template(
        "launch", {"email": {"subject": "{{ name }} {{ link }}", "text": "{{ link }}"}}
    )
    defaults = {**body, "template_id": template_id, "variables": {"name": "friend", "link": "https://a.test"}}
    items: list[dict[str, Any]] = [
        {"user_id": user_id, "request_id": f"{request_id}-a"},
        {
            "user_id": user_id,
            "request_id": f"{request_id}-b",
            "variables": {"name": "Ada"},
            "metadata": {"part": "b"},
            "locale": None,
        },
        {"user_id": user_id, "request_id": f"{request_id}-c", "template_id": "no-such-template"},
        {"request_id": f"{request_id}-d"},
    ]
    batch = await send(gateway, items, defaults=defaults)
    assert codes_of(batch) == [None, None, "unknown_template", "missing_recipient"]
    first, second = [(await gateway.get(f"/v1/notifications/{one}")).json() for one in ids_of(batch)]
    assert (first["metadata"], first["locale"]) == ({"campaign": "launch", "part": "a"}, "en")
    assert (second["metadata"], second["locale"]) == ({"campaign": "launch", "part": "b"}, None)
    whole = {**defaults, **items[1], "variables": {"name": "Ada", "link": "https://a.test"}}
    alone = await gateway.post("/v1/notifications", json={**whole, "metadata": second["metadata"]})
    assert (alone.status_code, alone.json()["id"]) == (202, second["id"])


@pytest.mark.parametrize(
    ("body", "fields"),
    [
        ({}, ["$.notifications"]),
        ({"notifications": []}, ["$.notifications"]),
        ({"notifications": [{}] * 1_001}, ["$.notifications"]),
        ({"notifications": {}}, ["$.notifications"]),
        ({"notifications": [{}], "default": {}}, ["$.default"]),
        ({"notifications": [{}], "defaults": {"request_id": "r"}}, ["$.defaults.request_id"]),
        ({"notifications": [{}], "defaults": {"channel": "fax"}}, ["$.defaults.channel"]),
        ({"notifications": [{}], "defaults": {"variables": {"a": "b" * 65_536}}}, ["$.defaults"]),
    ],
    ids=[
        "empty",
        "none",
        "too many",
        "no list",
        "unknown",
        "one id for all",
        "bad defaults",
        "large defaults",
    ],
)
async def test_invalid_batch_is_refused(
    gateway: httpx.AsyncClient, body: dict[str, Any], fields: list[str]
) -> None:
    """A body that is not a batch of 1 to 1,000, or has invalid defaults, is a 422."""
    assert_problem(await gateway.post(BATCH, json=body), 422, "invalid_request", *fields)


async def test_too_large_batch_is_refused(gateway: httpx.AsyncClient) -> None:
    """More than 16 MiB are not read."""
    response = await gateway.post(BATCH, content=b" " * (16 * 1024 * 1024 + 1))
    assert_problem(response, 413, "body_too_large")
    assert "into several batches" in response.json()["detail"]


async def test_large_batches_are_accepted_one_after_the_other(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """Small requests do not wait for batches of more than 2 MiB."""
    text = {"email": {"subject": "A long letter", "text": "x" * 50_000}}
    written = {"template_id": None, "variables": None, "content": text, "category": "general"}
    bodies = [
        [{name: value for name, value in (new_body() | written).items() if value} for _ in range(60)]
        for _ in range(3)
    ]
    batches = await asyncio.gather(*(send(gateway, some) for some in bodies))
    times = sorted((min(at), max(at)) for at in map(accepted_at, batches))
    assert all(end <= begin for (_, end), (begin, _) in itertools.pairwise(times))


def accepted_at(batch: Answer) -> list[str]:
    """The times at which the notifications of the batch were accepted."""
    assert batch["refused"] == 0, batch
    return [item["accepted_at"] for item in batch["items"]]


async def test_repeated_batch(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """Accepted notifications are replayed with the same ids, and refused ones are tried again."""
    good, corrected = [new_body() for _ in range(20)], new_body()
    first = await send(gateway, [*good, corrected | {"variables": {}}])
    again = await send(gateway, [*good, corrected])
    assert ids_of(again)[:20] == ids_of(first)
    assert [item.get("replayed", False) for item in again["items"]] == [True] * 20 + [False]
    assert not any("replayed" in item for item in first["items"])


async def test_one_key_twice_in_a_batch(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """The same notification twice is sent once. Another notification under its key is refused."""
    body = new_body()
    batch = await send(gateway, [body, body, body | {"variables": {"name": "Grace"}}])
    assert len(set(ids_of(batch))) == 1
    assert [item.get("replayed", False) for item in batch["items"][:2]] == [False, True]
    assert codes_of(batch) == [None, None, "idempotency_key_reused"]


async def test_concurrent_copies_of_a_batch(
    gateway: httpx.AsyncClient,
    second_gateway: httpx.AsyncClient,
    new_body: NewBody,
    admin: asyncpg.Connection,
) -> None:
    """Four copies at two gateways, in different orders, create each notification once."""
    bodies = [new_body() for _ in range(150)]
    batches = await asyncio.gather(
        *(
            send(which, order)
            for _ in range(2)
            for which, order in ((gateway, bodies), (second_gateway, bodies[::-1]))
        )
    )
    assert len({one for batch in batches for one in ids_of(batch)}) == 150
    fresh = [item for batch in batches for item in batch["items"] if not item.get("replayed")]
    assert len(fresh) == 150
    ids = [body["request_id"] for body in bodies]
    assert await admin.fetchval("select count(*) from notifications where request_id = any($1)", ids) == 150


async def test_idempotency_key_of_a_batch(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """With an `Idempotency-Key`, notifications without a `request_id` are identified by their index."""
    key = new_body()["request_id"]
    items = [new_body(request_id=None) for _ in range(3)] + [new_body()]
    first, again = await send(gateway, items, key=key), await send(gateway, items, key=f'"{key}"')
    assert [item["request_id"] for item in first["items"][:3]] == [f"{key}/{index}" for index in range(3)]
    assert first["items"][3]["request_id"] == items[3]["request_id"]
    assert len(set(ids_of(first))) == 4
    assert ids_of(again) == ids_of(first)
    changed = await send(gateway, [items[0] | {"variables": {"name": "Grace"}}, *items[1:]], key=key)
    assert codes_of(changed) == ["idempotency_key_reused", None, None, None]


async def test_attachments_in_a_batch(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """Notifications can have their own attachments, and share small ones."""
    one, other = (
        {"attachments": [{"filename": name, "content": "aGVsbG8="}]} for name in ("own.txt", "shared.txt")
    )
    items = [new_body(email=one), *(new_body() for _ in range(9))]
    batch = await send(gateway, items, defaults={"email": other})
    rows = await admin.fetch(
        "select notification_id::text as id, filename, content from attachments"
        " where notification_id = any($1::uuid[])",
        ids_of(batch),
    )
    assert {row["content"] for row in rows} == {b"hello"}
    names = {row["id"]: row["filename"] for row in rows}
    assert [names[one] for one in ids_of(batch)] == ["own.txt"] + ["shared.txt"] * 9


async def test_batch_from_python(gateway_app: Litestar, new_body: NewBody) -> None:
    """The client sends notifications and defaults, and returns the outcome of each notification."""
    shared = new_body(request_id=None)
    user_id = shared.pop("user_id")
    whole = msgspec.convert(new_body(), NewNotification)
    batch = NewBatch(
        defaults=msgspec.convert(shared, BatchDefaults),
        notifications=[{"user_id": user_id}, whole, {"user_id": "nobody"}],
    )
    async with serving(gateway_app, free_port()) as url, Tidings(url, API_KEY) as tidings:
        response = await tidings.notifications.send_batch(batch)
        assert (response.accepted, response.refused) == (2, 1)
        first, second, third = response.items
        assert second.request_id == whole.request_id
        assert third.problem is not None
        assert third.problem.code == "unknown_user"
        assert first.id is not None
        assert (await tidings.notifications.read(first.id)).user_id == user_id
