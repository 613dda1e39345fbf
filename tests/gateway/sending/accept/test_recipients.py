"""Requests that name their recipient with `to`, and the users that result from them."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from gateway.conftest import NewBody, OpenGateway
from support.ports import free_port
from support.world import World, fresh_address
from tidings.contracts.recipients import MAX_RECIPIENTS

PATH = "/v1/notifications"


@pytest.fixture
def to_body(new_body: NewBody) -> NewBody:
    """Makes the body of a request that has no `user_id`."""

    def make(**changed: object) -> dict[str, Any]:
        return new_body(**{"user_id": None, **changed})

    return make


def fresh_phone() -> str:
    """A mobile number that no other test uses."""
    return f"+44790{uuid4().int % 10**7:07}"


async def recipient(gateway: httpx.AsyncClient, answer: httpx.Response) -> dict[str, Any]:
    """The recipient of an accepted notification."""
    assert answer.status_code == 202, answer.text
    notification = (await gateway.get(answer.headers["Location"])).json()
    found: dict[str, Any] = (await gateway.get(f"/v1/users/{notification['user_id']}")).json()
    return found


async def people_at(world: World, email: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = (await world.users.http.get("/users", params={"email": email})).json()[
        "users"
    ]
    return found


async def test_recipient_by_address(gateway: httpx.AsyncClient, to_body: NewBody) -> None:
    """An address is enough: a new user is stored, and also gets the next notification."""
    email = fresh_address()
    first, second = [await gateway.post(PATH, json=to_body(to=email)) for _ in range(2)]
    person = await recipient(gateway, first)
    assert (person["email"], person["name"], person["external_id"]) == (email, None, None)
    assert (await recipient(gateway, second))["id"] == person["id"]


async def test_recipient_by_phone_number(gateway: httpx.AsyncClient, to_body: NewBody) -> None:
    """A number is enough, too, in a text or in an object."""
    phone = fresh_phone()
    spelled = [f"{phone[:3]} {phone[3:7]} {phone[7:]}", {"phone": phone}]
    people = [await recipient(gateway, await gateway.post(PATH, json=to_body(to=one))) for one in spelled]
    assert [(one["id"], one["phone"], one["email"]) for one in people] == [(people[0]["id"], phone, None)] * 2


async def test_recipient_by_external_id(gateway: httpx.AsyncClient, world: World, to_body: NewBody) -> None:
    """The external id is enough for a stored user."""
    own_id = uuid4().hex
    user_id = await world.add_user(external_id=own_id, email=fresh_address())
    response = await gateway.post(PATH, json=to_body(to={"external_id": own_id}))
    assert (await recipient(gateway, response))["id"] == user_id


async def test_recipient_with_details(gateway: httpx.AsyncClient, to_body: NewBody) -> None:
    """The details are stored with the user, and updated by a later request."""
    ada = {"external_id": uuid4().hex, "email": fresh_address(), "name": "Ada", "locale": "en"}
    first = await recipient(gateway, await gateway.post(PATH, json=to_body(to=ada)))
    moved = ada | {"email": fresh_address(), "time_zone": "Europe/London"}
    second = await recipient(gateway, await gateway.post(PATH, json=to_body(to=moved)))
    assert {name: first[name] for name in ada} == ada
    assert {name: second[name] for name in moved} == moved
    assert first["id"] == second["id"]


@pytest.mark.parametrize("path", ["below the framework", "through the framework"])
async def test_invalid_recipient_names_its_field(
    gateway: httpx.AsyncClient, to_body: NewBody, user_id: str, path: str
) -> None:
    """The error names the field at fault, with and without the framework."""
    cases: list[tuple[dict[str, object], str, str]] = [
        ({}, "missing_recipient", "$.to"),
        ({"to": "ada@example.com", "user_id": user_id}, "invalid_request", "$.to"),
        ({"to": "customer-4711"}, "invalid_request", "$.to"),
        ({"to": {"email": "ada"}}, "invalid_request", "$.to.email"),
        ({"to": "+49 30 123456"}, "invalid_request", "$.to"),
        (
            {"to": {"email": "ada@example.com", "time_zone": "Mars/Olympus"}},
            "invalid_request",
            "$.to.time_zone",
        ),
        ({"to": {"e-mail": "ada@example.com"}}, "invalid_request", "$.to.e-mail"),
        ({"to": {"external_id": uuid4().hex}}, "unknown_user", "$.to.external_id"),
    ]
    for changed, code, field in cases:
        body = to_body(**changed)
        headers = {"Idempotency-Key": body["request_id"]} if path.startswith("through") else {}
        response = await gateway.post(PATH, json=body, headers=headers)
        problem = response.json()
        assert (response.status_code, problem["code"]) == (422, code), response.text
        assert [fault["field"] for fault in problem["errors"]] == [field]


async def test_repeated_request_does_not_store_erased_user(
    gateway: httpx.AsyncClient, world: World, to_body: NewBody
) -> None:
    """A repeated request stays the same if the user has moved or was erased, and stores no user again."""
    email = fresh_address()
    body = to_body(to={"external_id": uuid4().hex, "email": email, "name": "Ada"})
    first = await gateway.post(PATH, json=body)
    person = await recipient(gateway, first)
    await world.users.http.patch(f"/users/{person['id']}", json={"email": fresh_address(), "name": "Grace"})
    changed = await gateway.post(PATH, json=body)
    kept = (await gateway.get(f"/v1/users/{person['id']}")).json()
    await world.users.http.delete(f"/users/{person['id']}")
    erased = await gateway.post(PATH, json=body)
    assert first.json() == changed.json() == erased.json()
    assert erased.headers["Idempotent-Replayed"] == "true"
    assert kept["name"] == "Grace"
    assert await people_at(world, email) == []


async def test_other_recipient_under_used_key_is_refused(
    gateway: httpx.AsyncClient, to_body: NewBody
) -> None:
    """The recipient is part of the request."""
    body = to_body(to=fresh_address())
    await gateway.post(PATH, json=body)
    response = await gateway.post(PATH, json=body | {"to": fresh_address()})
    assert (response.status_code, response.json()["code"]) == (422, "idempotency_key_reused")


async def test_concurrent_requests_to_a_new_address_store_one_user(
    gateway: httpx.AsyncClient,
    second_gateway: httpx.AsyncClient,
    world: World,
    to_body: NewBody,
    admin: asyncpg.Connection,
) -> None:
    """A hundred concurrent requests at two gateways create a hundred notifications to one user."""
    email = fresh_address()
    responses = await asyncio.gather(
        *(one.post(PATH, json=to_body(to=email)) for _ in range(50) for one in (gateway, second_gateway))
    )
    ids = [UUID(response.json()["id"]) for response in responses]
    rows = await admin.fetch("select distinct user_id from notifications where id = any($1)", ids)
    assert len(set(ids)) == 100
    assert [row["user_id"] for row in rows] == [one["id"] for one in await people_at(world, email)]


async def test_recipient_needs_the_user_service(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway, to_body: NewBody, new_body: NewBody
) -> None:
    """While it is down, new requests get a 503 with `Retry-After`. Repeated requests get their response."""
    taken = to_body(to=fresh_address())
    first = await gateway.post(PATH, json=taken)
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as alone:
        again = await alone.post(PATH, json=taken)
        new = await alone.post(PATH, json=to_body(to=fresh_address()))
        batch = {"notifications": [to_body(to=fresh_address()), new_body()]}
        mixed = (await alone.post(f"{PATH}/batch", json=batch)).json()["items"]
    assert again.json() == first.json()
    assert (new.status_code, new.json()["code"]) == (503, "users_unavailable")
    assert int(new.headers["Retry-After"]) > 0
    assert mixed[0]["problem"]["code"] == "users_unavailable"
    assert mixed[0]["problem"]["retry_after"] > 0
    assert mixed[1]["status"] == "accepted"


async def test_recipient_details_need_users_write(
    gateway: httpx.AsyncClient, world: World, to_body: NewBody
) -> None:
    """Without that scope a key can name a recipient by address or id, but not store details."""
    made = await gateway.post("/v1/api-keys", json={"name": "app", "scopes": ["notifications:write"]})
    headers = {"Authorization": f"Bearer {made.json()['key']}"}
    email = fresh_address()
    ada = {"external_id": uuid4().hex, "email": email}
    refused = await gateway.post(PATH, json=to_body(to=ada), headers=headers)
    assert (refused.status_code, refused.json()["code"]) == (403, "missing_scope")
    assert "users:write" in refused.json()["detail"]
    assert await people_at(world, email) == []
    taken = await gateway.post(PATH, json=to_body(to=f"Ada <{email}>"), headers=headers)
    assert (await recipient(gateway, taken))["name"] == "Ada"


async def test_local_time_uses_time_zone_of_new_recipient(
    gateway: httpx.AsyncClient, to_body: NewBody
) -> None:
    """`send_at_local` uses the time zone in `to`."""
    to = {"email": fresh_address(), "time_zone": "Asia/Tokyo"}
    day = (datetime.now(UTC) + timedelta(days=3)).date()
    body = to_body(to=to, send_at_local=f"{day}T09:00:00")
    dry = (await gateway.post(PATH, json=body, params={"dry_run": "true"})).json()
    response = await gateway.post(PATH, json=body)
    found = (await gateway.get(response.headers["Location"])).json()
    assert found["send_at"] == f"{day}T00:00:00Z"
    assert any(step["until"] == found["send_at"] for step in dry["steps"] if "until" in step)


async def test_dry_run_does_not_store_the_recipient(
    gateway: httpx.AsyncClient, world: World, to_body: NewBody
) -> None:
    """The dry run reports that the user would be stored."""
    email = fresh_address()
    response = await gateway.post(PATH, json=to_body(to=email), params={"dry_run": "true"})
    steps = {step["step"]: step for step in response.json()["steps"]}
    assert response.status_code == 200
    assert (steps["contact"]["verdict"], steps["template"]["verdict"]) == ("passed", "passed")
    assert await people_at(world, email) == []
    unknown_name = f"nobody-{uuid4().hex}"
    refused = await gateway.post(PATH, json=to_body(to=unknown_name), params={"dry_run": "true"})
    assert (refused.json()["would"], refused.json()["code"]) == ("not_send", "invalid_request")


async def test_refused_request_does_not_store_the_recipient(
    gateway: httpx.AsyncClient, world: World, to_body: NewBody
) -> None:
    """An address is not stored for content, email options or a schedule that are refused."""
    email = fresh_address()
    wrong = {"template_id": "there-is-none"}
    schedule = {"rrule": "FREQ=DAILY", "start_at_local": f"{datetime.now(UTC).date()}T09:00:00"}
    cases: list[tuple[str, dict[str, Any], str]] = [
        (PATH, to_body(to=email, **wrong), "unknown_template"),
        (PATH, to_body(to=email, email={"cc": ["nobody"]}), "invalid_request"),
        (
            "/v1/schedules",
            schedule | {"notification": to_body(to=email, request_id=None, **wrong)},
            "unknown_template",
        ),
        (
            "/v1/schedules",
            {**schedule, "rrule": "DAILY", "notification": to_body(to=email, request_id=None)},
            "invalid_rule",
        ),
    ]
    for path, body, code in cases:
        refused = await gateway.post(path, json=body)
        assert refused.json()["code"] == code, refused.text
    assert await people_at(world, email) == []


async def test_recipients_in_a_batch(gateway: httpx.AsyncClient, to_body: NewBody, user_id: str) -> None:
    """Each notification can name its recipient, which replaces the one in the defaults."""
    shared, own, phone = fresh_address(), fresh_address(), fresh_phone()
    body = to_body(request_id=None)

    async def people(items: list[dict[str, Any]], **defaults: object) -> list[str | None]:
        batch = {"notifications": items, "defaults": body | defaults}
        response = await gateway.post(f"{PATH}/batch", json=batch, headers={"Idempotency-Key": uuid4().hex})
        assert response.json()["refused"] == 0, response.text
        found = [(await gateway.get(f"{PATH}/{one['id']}")).json() for one in response.json()["items"]]
        users = [(await gateway.get(f"/v1/users/{one['user_id']}")).json() for one in found]
        return [one["email"] or one["phone"] for one in users]

    stored = (await gateway.get(f"/v1/users/{user_id}")).json()["email"]
    assert await people([{}, {"to": own}, {"user_id": user_id}], to=shared) == [shared, own, stored]
    assert await people([{}, {"to": {"email": own}}], user_id=user_id) == [stored, own]
    assert await people([{}, {"to": own}, {"to": {"phone": phone}}], to=phone) == [phone, own, phone]


async def test_batch_stores_many_new_recipients(
    gateway: httpx.AsyncClient, world: World, to_body: NewBody
) -> None:
    """A repeated batch stores no more users."""
    domain, count = f"{uuid4().hex}.example", MAX_RECIPIENTS + 50  # more than one look-up
    items = [to_body(to=f"person{number}@{domain}") for number in range(count)]
    first, again = [
        (await gateway.post(f"{PATH}/batch", json={"notifications": items})).json() for _ in range(2)
    ]
    assert (first["accepted"], again["accepted"]) == (count, count)
    assert [one["id"] for one in first["items"]] == [one["id"] for one in again["items"]]
    assert len(await people_at(world, f"person{count - 1}@{domain}")) == 1


@pytest.mark.parametrize(("field", "fresh"), [("email", fresh_address), ("phone", fresh_phone)])
async def test_recipient_of_a_schedule(
    gateway: httpx.AsyncClient, to_body: NewBody, field: str, fresh: Callable[[], str]
) -> None:
    """The recipient is found when the schedule is created. Errors name the field within `notification`."""
    to = {field: fresh(), "time_zone": "Asia/Tokyo"}
    begins = f"{(datetime.now(UTC) + timedelta(days=3)).date()}T09:00:00"
    body = {
        "rrule": "FREQ=DAILY",
        "start_at_local": begins,
        "notification": to_body(request_id=None, to=to),
    }
    made = (await gateway.post("/v1/schedules", json=body)).json()
    person = (await gateway.get(f"/v1/users/{made['notification']['user_id']}")).json()
    assert (person[field], made["notification"]["to"]) == (to[field], None)
    assert made["next_at"][0].endswith("T00:00:00Z")
    await gateway.delete(f"/v1/schedules/{made['id']}")
    body["notification"] = to_body(request_id=None, to={field: "ada"})
    refused = (await gateway.post("/v1/schedules", json=body)).json()
    assert [fault["field"] for fault in refused["errors"]] == [f"$.notification.to.{field}"]
