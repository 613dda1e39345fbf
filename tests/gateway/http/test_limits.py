"""Limits of locales, metadata, attributes and bodies: each refusal names its field and its number."""

import asyncio
import json
from uuid import UUID, uuid4

import pytest

from support.world import fresh_address
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

SENDING = "/v1/notifications"
MIB = 1024 * 1024
STORED_LOCALE = "en" + "-variant" * 400
"""It fits into the index only because PostgreSQL compresses it."""


def locale(length):
    """A valid tag of this length, whose variants cannot be compressed."""
    variants = "".join(f"-{uuid4().hex[:6]}" for _ in range(length // 7))[: (length - 8) // 7 * 7]
    rest = length - len(variants) - 2
    return "en" + variants + ("-" + "w" * (rest - 1) if rest < 10 else "-1www-" + "w" * (rest - 6))


def assert_refused(answer, field, limit):
    """The status and the only error of a response."""
    assert answer.status_code == 422, answer.text[:500]
    [fault] = answer.json()["errors"]
    assert fault["field"] == field
    assert f"{limit:,}" in fault["message"] or f"{limit}" in fault["message"]
    assert len(answer.content) < 1_000


async def test_longest_locale_is_stored(gateway, new_body):
    """A locale of 2,668 characters is accepted in a notification, and for its recipient."""
    to = {"email": fresh_address(), "locale": locale(2_668)}
    answer = await gateway.post(SENDING, json=new_body(user_id=None, to=to, locale=locale(2_668)))
    assert answer.status_code == 202, answer.text


async def test_long_locale_is_refused_everywhere(gateway, new_body, user_id):
    """One character more is refused in fields, keys and query parameters."""
    long = locale(2_669)
    to = {"email": fresh_address(), "locale": long}
    translations = {long: {"name": "News"}, "de": {"name": "Neues"}, "de-u-fw-mon": {"name": "Neues"}}
    for method, path, body, field in [
        ("POST", SENDING, new_body(locale=long), "$.locale"),
        ("POST", SENDING, new_body(user_id=None, to=[fresh_address(), to]), "$.to[1].locale"),
        ("POST", "/v1/users", to, "$.locale"),
        ("PATCH", f"/v1/users/{user_id}", {"locale": locale(1_500_000)}, "$.locale"),
        ("PUT", "/v1/categories/news", {"name": "News", "translations": translations}, "$.translations"),
        ("GET", f"/v1/users/{user_id}/choices?locale={long}", None, "$.locale"),
    ]:
        assert_refused(await gateway.request(method, path, json=body), field, 2_668)


@pytest.mark.parametrize("long", ["en" + "-variant" * 450, "en" + "-a-bb" * 530], ids=len)
async def test_long_locale_fails_only_its_notification(gateway, new_body, long):
    """The other notifications of a batch are accepted."""
    people = [{"email": fresh_address(), "locale": one} for one in ("de", long, "fr")]
    batch = {"notifications": [new_body(user_id=None, to=to) for to in people]}
    items = (await gateway.post(f"{SENDING}/batch", json=batch)).json()["items"]
    assert [one.get("problem", {}).get("status") for one in items] == [None, 422, None]


async def test_large_recipients_at_the_same_time(gateway, new_body):
    """Recipients are found even if together they are larger than a request to the user service."""
    people = [{"email": fresh_address(), "attributes": {"notes": "x" * MIB}} for _ in range(6)]
    sending = (gateway.post(SENDING, json=new_body(user_id=None, to=to)) for to in people)
    assert {answer.status_code for answer in await asyncio.gather(*sending)} == {202}


async def test_metadata_limit(gateway, new_body):
    """Metadata can have 256 KiB as JSON."""
    most = 256 * 1024
    fitting, larger = ({"a": "x" * (size - len('{"a":""}'))} for size in (most, most + 1))
    assert (await gateway.post(SENDING, json=new_body(metadata=fitting))).status_code == 202
    assert_refused(await gateway.post(SENDING, json=new_body(metadata=larger)), "$.metadata", most)


async def test_stored_schedule_beyond_the_limits(gateway, new_body, admin):
    """A schedule with larger metadata and a longer locale can be read, paused and resumed."""
    notification = new_body(request_id=None)
    new = {
        "rrule": "FREQ=YEARLY",
        "time_zone": "UTC",
        "start_at_local": f"{now():%Y-%m-%d}T00:00:00",
        "notification": notification,
    }
    schedule_id = (await gateway.post("/v1/schedules", json=new)).json()["id"]
    beyond = {"metadata": {"a": "x" * 300_000}, "locale": STORED_LOCALE}
    change = "update schedules set notification = notification || $2::jsonb where id = $1"
    await admin.execute(change, UUID(schedule_id), json.dumps(beyond))

    for action in ("pause", "resume"):
        assert (await gateway.post(f"/v1/schedules/{schedule_id}/{action}")).status_code == 200
    read = await gateway.get(f"/v1/schedules/{schedule_id}")
    assert beyond.items() <= read.json()["notification"].items()
    await gateway.delete(f"/v1/schedules/{schedule_id}")


async def test_attributes_cannot_grow_beyond_their_limit(gateway, new_body):
    """Neither a patch nor `to` takes them beyond 2 MiB, and other recipients are not affected."""
    name, more = str(uuid4()), {"attributes": {"b": "x" * MIB}}
    new = {"external_id": name, "email": fresh_address(), "attributes": {"a": "x" * MIB}}
    path = f"/v1/users/{(await gateway.post('/v1/users', json=new)).json()['id']}"
    assert_refused(await gateway.patch(path, json=more), "$.attributes", 2 * MIB)

    people = [fresh_address(), fresh_address(), {"external_id": name, **more}, fresh_address()]
    batch = {"notifications": [new_body(user_id=None, to=to) for to in people]}
    items = (await gateway.post(f"{SENDING}/batch", json=batch)).json()["items"]
    assert ["problem" in one for one in items] == [False, False, True, False]
    assert [one["field"] for one in items[2]["problem"]["errors"]] == ["$.to.attributes"]
    assert list((await gateway.get(path)).json()["attributes"]) == ["a"]
    await gateway.delete(path)


async def test_stored_user_beyond_the_limits(gateway, new_body, users_admin, person):
    """A user with larger attributes and a longer locale can be changed, read and notified."""
    change = "update users.users set attributes = $2::jsonb, locale = $3 where id = $1"
    async with users_admin.transaction():
        await users_admin.execute("set local search_path = users")
        await users_admin.execute(change, UUID(person), json.dumps({"a": "x" * 3 * MIB}), STORED_LOCALE)

    changed = await gateway.patch(f"/v1/users/{person}", json={"attributes": {"plan": "gold"}})
    assert (changed.json()["attributes"]["plan"], changed.json()["locale"]) == ("gold", STORED_LOCALE)
    assert (await gateway.get(f"/v1/users/{person}/choices")).status_code == 200
    assert (await gateway.post(SENDING, json=new_body(user_id=person))).status_code == 202
    await gateway.delete(f"/v1/users/{person}")


async def test_many_attributes_change_together(gateway, person):
    """A patch can set 20,000 attributes."""
    attributes = {f"a{number}": number for number in range(20_000)}
    changed = await gateway.patch(f"/v1/users/{person}", json={"attributes": attributes})
    assert changed.json()["attributes"] == attributes
    await gateway.delete(f"/v1/users/{person}")


@pytest.mark.parametrize(
    ("path", "limit"),
    [("/v1/users", 2 * MIB), ("/v1/templates", 2 * MIB), ("/v1/audiences/preview", 256 * 1024)],
)
async def test_large_body_is_told_the_limit(gateway, path, limit):
    """The refusal has the limit of the operation."""
    answer = await gateway.post(path, json={"name": "x" * limit})
    assert (answer.status_code, answer.json()["code"]) == (413, "body_too_large")
    assert f"{limit:,} bytes" in answer.json()["detail"]


async def test_deep_json_is_told_the_limit(gateway):
    """The refusal says how many levels are read."""
    answer = await gateway.post("/v1/users", content=b"[" * 100_000)
    assert (answer.status_code, answer.json()["code"]) == (400, "malformed_request")
    assert "900 levels" in answer.json()["detail"]
