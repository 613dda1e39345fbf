"""Requests whose template has `expires_after`."""

from datetime import datetime, timedelta
from uuid import uuid4

import pytest

from gateway.sending.accept.crowds import PATH, accepted, add_choosing_template, sent_for
from support.ports import free_port
from support.world import fresh_address
from tidings.contracts.messages import decode_message
from tidings.kit.ids import now

VARIABLES = {"name": "Ada", "link": "https://example.com/reset?token=b7c1", "valid_minutes": 10}
TEN_MINUTES = timedelta(minutes=10)


@pytest.fixture(scope="module")
async def template_id(world):
    schema = {"properties": {"link": {"writeOnly": True}, "valid_minutes": {}}}
    return await add_choosing_template(world, schema=schema, expires_after={"minutes": "valid_minutes"})


@pytest.fixture
def code(new_body, template_id):
    def make(valid_minutes=10, **changed):
        variables = VARIABLES | {"valid_minutes": valid_minutes}
        return new_body(template_id=template_id, variables=variables, **changed)

    return make


def time_of(notification, name="expires_at"):
    return datetime.fromisoformat(notification[name])


def lifetime_of(notification):
    return time_of(notification) - time_of(notification, "accepted_at")


async def send(gateway, body):
    await accepted(gateway, body)
    return await sent_for(gateway, body)


def warnings_in(response):
    return [(one["code"], one["field"]) for one in response.get("warnings", [])]


@pytest.mark.parametrize(("value", "seconds"), [(10, 600), ("10", 600), (1.5, 90), ("1.50", 90)])
async def test_expiry_counts_from_the_acceptance(gateway, code, value, seconds):
    """The variable is a number, also as text."""
    (notification,) = await send(gateway, code(value))
    assert lifetime_of(notification) == timedelta(seconds=seconds)


@pytest.mark.parametrize("value", [0, -1, "ten", "", "nan", True, None, [10]])
async def test_unusable_variable(gateway, code, value):
    """The error names the variable, and nothing is stored."""
    body = code(value)
    response = await gateway.post(PATH, json=body)
    assert response.status_code == 422
    assert [one["field"] for one in response.json()["errors"]] == ["$.variables.valid_minutes"]
    assert await sent_for(gateway, body) == []


@pytest.mark.parametrize("value", [527_041, 10**18])
async def test_variable_above_the_limit(gateway, code, value):
    """A link that is valid for years is accepted, and its notification gets the longest time."""
    (notification,) = await send(gateway, code(value))
    assert lifetime_of(notification) == timedelta(days=366)


async def test_expiry_of_the_request_wins(gateway, code):
    """With `expires_at`, the variable is only text."""
    later = now() + timedelta(days=1)
    (notification,) = await send(gateway, code("ten", expires_at=later.isoformat()))
    assert time_of(notification) == later


async def test_expiry_counts_from_the_send_time(gateway, code):
    """Each recipient of a scheduled request has the whole time, however long the request has waited."""
    later, earlier = now() + timedelta(days=1), now() - timedelta(days=1)
    to = [fresh_address(), fresh_address()]
    body = code(user_id=None, to=to, send_at=later.isoformat(), written_at=earlier.isoformat())
    assert [time_of(one) for one in await send(gateway, body)] == [later + TEN_MINUTES] * 2


async def test_expiry_counts_from_the_writing(gateway, code):
    """The time that a request has waited counts, even if none is left."""
    for waited in (timedelta(minutes=4), timedelta(hours=1)):
        written_at = now() - waited
        (notification,) = await send(gateway, code(written_at=written_at.isoformat()))
        assert time_of(notification) == written_at + TEN_MINUTES


@pytest.mark.parametrize("written_at", ["1970-01-01T00:00:00Z", "9999-01-01T00:00:00Z"])
async def test_impossible_time_of_writing(gateway, code, written_at):
    """A time that cannot be true does not move the expiry."""
    (notification,) = await send(gateway, code(written_at=written_at))
    assert lifetime_of(notification) == TEN_MINUTES


async def test_channels_expire_together(gateway, code):
    """A fallback does not get a time of its own, and the response warns if it would be too late."""
    for seconds, warnings in ((599, []), (600, [("expires_before_fallback", "$.fallback.after_seconds")])):
        body = code(fallback={"channel": "push", "after_seconds": seconds, "unless": "sent"})
        response = await accepted(gateway, body)
        first, fallback = await sent_for(gateway, body)
        assert time_of(first) == time_of(fallback)
        assert warnings_in(response) == warnings_in(await accepted(gateway, body)) == warnings


async def test_batch_items_have_their_own_expiry(gateway, code):
    """Each item counts its own variable."""
    items = [code(5), code(20)]
    assert (await gateway.post(f"{PATH}/batch", json={"notifications": items})).is_success
    found = [lifetime_of(one) for item in items for one in await sent_for(gateway, item)]
    assert found == [timedelta(minutes=5), timedelta(minutes=20)]


async def test_expiry_without_the_template_service(open_gateway, admin, code):
    """The worker is told when the time began, which is the same for the fallback."""
    written_at = now() - timedelta(minutes=4)
    body = code(written_at=written_at.isoformat(), fallback={"channel": "push", "after_seconds": 60})
    async with open_gateway(templates_url=f"http://127.0.0.1:{free_port()}") as alone:
        await accepted(alone, body)
    rows = await admin.fetch(
        "select message::text from notifications where request_id = $1", body["request_id"]
    )
    assert [decode_message(row["message"]).expires_from for row in rows] == [written_at] * 2


async def test_secret_in_a_visible_field(gateway, code):
    """The response names the fields that repeat a secret value, but does not show it."""
    link = VARIABLES["link"]
    response = await accepted(gateway, code(request_id=f"{uuid4()}-{link}", metadata={"url": link}))
    assert warnings_in(response) == [("secret_exposed", "$.request_id"), ("secret_exposed", "$.metadata")]
    assert link not in str(response["warnings"])
    assert warnings_in(await accepted(gateway, code(metadata={"name": "Ada"}))) == []


async def test_secret_in_the_replace_key(gateway, code):
    """Colleagues can read a `replace_key`, so the response warns if it contains the link."""
    response = await accepted(gateway, code(replace_key=f"{uuid4()}-{VARIABLES['link']}"))
    assert warnings_in(response) == [("secret_exposed", "$.replace_key")]
