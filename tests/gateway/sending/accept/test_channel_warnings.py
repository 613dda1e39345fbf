"""Warnings about requests whose channel or fallback cannot work."""

from uuid import uuid4

import pytest

from gateway.sending.accept.crowds import PATH, accepted, add_choosing_template
from gateway.sending.accept.test_recipients import fresh_phone
from gateway.sending.cancel.conftest import in_a_while
from support.ports import free_port
from support.world import WELCOME, fresh_address
from users.test_refusals import browser as browser_at

pytestmark = pytest.mark.expensive

NO_ADDRESS = [("no_address_for_channel", "$.to")]
ALWAYS = [("fallback_always_sent", "$.fallback.unless")]
FORMS = WELCOME | {"sms": {"text": "Hello"}, "chat": {"title": "Hello"}, "inbox": {"title": "Hello"}}


def app():
    return {"provider": "fcm", "token": f"token-{uuid4()}"}


def browser():
    return browser_at(f"https://push.example.com/{uuid4()}")


@pytest.fixture(scope="module")
async def warnings_of(open_gateway, world, new_body):
    """Gives the warnings of a request, which are the same in its dry run and its repetition."""
    template_id = await add_choosing_template(world, content={"en": FORMS})
    urls = {f"{name}_url": f"http://127.0.0.1:{free_port()}" for name in ("sms", "chat", "inbox")}
    async with open_gateway(**urls) as gateway:

        async def ask(**changed):
            body = new_body(**{"user_id": None, "channel": None, "template_id": template_id, **changed})
            body["variables"] = {"name": "Ada", "link": "https://example.com"}
            dry = (await gateway.post(f"{PATH}/dry-run", json=body)).json()
            first, again = [(await accepted(gateway, body)).get("warnings", []) for _ in range(2)]
            assert dry["warnings"] == first == again
            return [(one["code"], one["field"]) for one in first]

        yield ask


@pytest.mark.parametrize(
    ("to", "fields", "expected"),
    [
        (fresh_phone, {}, NO_ADDRESS),
        (fresh_address, {"channel": "sms"}, NO_ADDRESS),
        (fresh_address, {"channel": "push"}, NO_ADDRESS),
        (lambda: {"device": app()}, {}, NO_ADDRESS),
        (lambda: {"external_id": str(uuid4()), "phone": fresh_phone()}, {"topic": "a"}, NO_ADDRESS),
        (lambda: [fresh_address(), fresh_phone()], {}, [("no_address_for_channel", "$.to[1]")]),
        (fresh_phone, {"channel": "sms"}, []),
        (fresh_phone, {"channel": "inbox"}, []),
        (fresh_phone, {"channel": "email", "fallback": {"channel": "sms", "unless": "sent"}}, []),
        (fresh_phone, {"send_at": in_a_while(days=30)}, []),
    ],
)
async def test_address_of_another_channel(warnings_of, to, fields, expected):
    """A new user gets a warning if none of the request's channels can reach them now."""
    assert await warnings_of(to=to(), **fields) == expected


async def test_stored_address_needs_no_warning(warnings_of, world):
    """A phone number also names a user who has an email address."""
    phone = fresh_phone()
    await world.add_user(email=fresh_address(), phone=phone)
    assert await warnings_of(to=phone) == []


@pytest.mark.parametrize(
    ("channel", "reported"),
    [
        ("email", {"sent", "delivered"}),
        ("sms", {"sent", "delivered"}),
        ("chat", {"sent"}),
        ("inbox", {"sent", "delivered", "displayed", "clicked"}),
    ],
)
async def test_fallback_after_state_that_channel_never_reports(warnings_of, world, channel, reported):
    """Only those states get a warning."""
    user_id = await world.add_user(email=fresh_address())
    for unless in ("reached", "sent", "delivered", "displayed", "clicked"):
        found = await warnings_of(
            user_id=user_id, channel=channel, fallback={"channel": "push", "unless": unless}
        )
        assert found == ([] if unless in {"reached", *reported} else ALWAYS)


@pytest.mark.parametrize(
    ("devices", "unless", "expected"),
    [
        ([app], "displayed", ALWAYS),
        ([app], "sent", []),
        ([app], "reached", []),
        ([app, browser], "displayed", []),
        ([], "displayed", []),
    ],
)
async def test_fallback_after_push_to_apps(warnings_of, world, devices, unless, expected):
    """Only browsers report. Without any device, the fallback is meant to be sent."""
    name = str(uuid4())
    user_id = await world.add_user(external_id=name, phone=fresh_phone())
    for device in devices:
        (await world.users.http.post(f"/users/{user_id}/tokens", json=device())).raise_for_status()
    topic = f"thread:{uuid4()}"
    (await world.users.http.post(f"/topics/{topic}/followers", json={"add": [name]})).raise_for_status()
    for named in (
        {"user_id": user_id},
        {"to": {"external_id": name}},
        {"to": [{"external_id": str(uuid4())}, {"external_id": name}]},
        {"to": {"followers": True}, "topic": topic},
        {"user_id": user_id, "send_at": in_a_while()},
    ):
        assert (
            await warnings_of(channel="push", fallback={"channel": "sms", "unless": unless}, **named)
            == expected
        )


async def test_fallback_waits_for_reached_by_default(gateway, new_body, admin):
    """Every channel can report that, so there is no warning."""
    variables = {"name": "Ada", "link": "https://example.com"}
    response = await gateway.post(PATH, json=new_body(variables=variables, fallback={"channel": "push"}))
    query = "select fallback_unless from notifications where fallback_of = $1"
    assert await admin.fetchval(query, response.json()["id"]) == "reached"
    assert "warnings" not in response.json()


async def test_fallback_in_batch_and_schedule(gateway, world, new_body):
    """Both warn about a user with only an app, and name the remedy."""
    user_id = await world.add_user(email=fresh_address())
    (await world.users.http.post(f"/users/{user_id}/tokens", json=app())).raise_for_status()
    variables = {"name": "Ada", "link": "https://example.com"}
    fallback = {"channel": "email", "unless": "displayed"}
    body = new_body(user_id=user_id, channel="push", variables=variables, fallback=fallback)
    batch = await gateway.post(f"{PATH}/batch", json={"notifications": [body]})
    notification = {name: value for name, value in body.items() if name != "request_id"}
    schedule = {
        "rrule": "FREQ=DAILY",
        "start_at_local": in_a_while(days=2)[:19],
        "time_zone": "UTC",
        "notification": notification,
    }
    scheduled = await gateway.post("/v1/schedules", json=schedule)
    for response in (batch.raise_for_status().json()["items"][0], scheduled.raise_for_status().json()):
        (warning,) = response["warnings"]
        assert warning["code"] == "fallback_always_sent"
        assert "`reached`" in warning["message"]


async def test_fallback_of_template(warnings_of, world):
    """The warning names the template, because the request has no such field."""
    fallback = {"channel": "push", "unless": "displayed"}
    template_id = await add_choosing_template(world, channels=["email"], fallback=fallback)
    found = await warnings_of(to=fresh_address(), template_id=template_id)
    assert found == [("fallback_always_sent", "$.template_id")]
