"""Work that release 1.4 has accepted in forms that this release refuses."""

from collections import Counter
from datetime import timedelta
from functools import partial

import httpx
import pytest

from support.polling import eventually
from support.serving import SERVICE_PROCESSES
from support.timeouts import TIMEOUT
from tidings.kit.ids import now
from tidings.kit.postgres.urls import connected
from upgrades.conftest import RABBITMQ
from upgrades.installation import API_KEY
from upgrades.test_effects import is_finished
from upgrades.third_format import call, has

pytestmark = pytest.mark.expensive

LET_TIME_PASS = """
update gateway.notifications set send_at = now(), dispatch_at = now() where status = 'scheduled';
update gateway.schedules set next_local = next_local - interval '7 days', next_at = now(), due_at = now();
update gateway.broadcasts set request = request - 'warm_up', due_at = now()
"""


@pytest.fixture
async def http(installation):
    """A client of the gateway."""
    headers = {"Authorization": f"Bearer {API_KEY}"}
    async with httpx.AsyncClient(base_url=installation.gateway, headers=headers, timeout=TIMEOUT) as client:
        yield client


def email(subject):
    return {"content": {"email": {"subject": subject, "text": "Hello"}}}


def old_forms(prefix):
    """Requests by the code with which a new one is refused. The subject of each is its `request_id`."""
    later = now() + timedelta(days=2)
    fields = {
        "missing_category": {"to": {"external_id": "ada"}},
        "missing_recipient": {"topic": "order:1", "category": "general"},
        "unknown_category": {"to": {"external_id": "ada"}, "category": "marketting"},
        "missing_time_zone": {
            "to": {"external_id": "ada"},
            "category": "general",
            "send_at_local": f"{later:%Y-%m-%dT09:00:00}",
        },
    }
    return {
        code: {"request_id": f"{prefix} {code}", **email(f"{prefix} {code}"), **one}
        for code, one in fields.items()
    }


def with_fallback(name):
    """Ada has no device, so the email is sent."""
    content = email(name)["content"] | {"push": {"title": name}}
    channels = {"channel": "push", "fallback": {"channel": "email"}}
    return {
        "request_id": name,
        "to": {"external_id": "ada"},
        "category": "general",
        "content": content,
    } | channels


async def post(http, request):
    return await http.post("/v1/notifications", json=request)


async def arrivals(simulator):
    """The number of emails by recipient and subject."""
    messages = (await simulator.http.get("/api/inbox?limit=100")).json()["messages"]
    return Counter((one["to"][0].partition("@")[0], one["subject"]) for one in messages)


async def has_arrived(simulator, expected):
    return (await arrivals(simulator)).keys() >= expected


async def store_users(http):
    """Ada, Bob and Cy follow a topic, and are on a list. Bob has turned off `general`, and Cy has left."""
    await call(http, "PUT", "audiences/news", {"name": "News", "category": "marketing"})
    names = ["ada", "bob", "cy"]
    for name in names:
        to = {"external_id": name, "email": f"{name}@example.com"}
        await call(http, "POST", "audiences/news/subscribe", {"to": to})
    await call(http, "POST", "topics/order:1/followers", {"add": names[:2]})
    choice = {"categories": {"general": {"email": False}}}
    await call(http, "PATCH", "users/bob/preferences?by=recipient", choice)
    await call(http, "POST", "audiences/news/unsubscribe", {"to": {"external_id": "cy"}})


@pytest.mark.parametrize("broker", ["postgres", RABBITMQ])
async def test_accepted_work_goes_out_once(installation, simulator, process_of_then, http):
    """Retries send nothing twice, waiting work is sent, and opt-outs hold. New such requests are refused."""
    await installation.start(process_of_then)
    await store_users(http)
    sent = [*old_forms("sent").values(), with_fallback("sent fallback")]
    accepted = [(await post(http, one)).raise_for_status().json() for one in sent]
    await eventually(partial(is_finished, http))

    await installation.stop("email", "push")
    waiting = [*old_forms("waiting").values(), with_fallback("waiting fallback")]
    accepted += [(await post(http, one)).raise_for_status().json() for one in waiting]
    rule = {"rrule": "FREQ=WEEKLY", "start_at_local": f"{now() - timedelta(days=15):%Y-%m-%dT09:00:00}"}
    for name in ("ada", "bob"):
        await call(http, "POST", "schedules", rule | {"notification": email("schedule") | {"user_id": name}})
    # Without a category, it has `general`. The warm-up keeps it running.
    news = email("broadcast") | {"channel": "email"}
    broadcast = {"request_id": "all", "audience": "everyone", "notification": news}
    broadcast["warm_up"] = {"limit": 1, "per": "day"}
    started = await call(http, "POST", "broadcasts", broadcast)
    await eventually(partial(has, http, f"broadcasts/{started['id']}", "status", "running"))
    await installation.stop()

    await installation.start(SERVICE_PROCESSES.start)
    for request, first in zip([*sent, *waiting], accepted, strict=True):
        again = (await post(http, request)).json()
        is_refused = "fallback" in request and again.get("code") == "idempotency_key_reused"
        assert is_refused or again.get("id") == first["id"], again
    assert (await call(http, "POST", "broadcasts", broadcast))["id"] == started["id"]
    for code, request in old_forms("new").items():
        assert (await post(http, request)).json().get("code") == code
    async with connected(installation.settings["gateway"].database_url) as connection:
        await connection.execute(LET_TIME_PASS)
    for category in ("general", "marketing"):
        for name in ("bob", "cy"):
            request = {"request_id": f"{name} {category}", "user_id": name, "category": category}
            (await post(http, request | email(category))).raise_for_status()

    expected = {("ada", one["request_id"]) for one in (*sent, *waiting)}
    expected |= {("ada", "schedule"), ("ada", "broadcast"), ("cy", "broadcast")}
    expected |= {("bob", "marketing"), ("cy", "general")}
    await eventually(partial(has_arrived, simulator, expected))
    await eventually(partial(has, http, f"broadcasts/{started['id']}", "status", "finished"))
    await eventually(partial(is_finished, http))
    assert await arrivals(simulator) == dict.fromkeys(expected, 1)


async def test_running_broadcast_reads_person(installation, simulator, process_of_then, http):
    """A broadcast whose list has copies of `person` goes on, and prints the present names."""
    await installation.start(process_of_then)
    for name in ("ada", "bob"):
        await call(http, "PUT", f"users/external/{name}", {"email": f"{name}@example.com", "name": "Old"})
    content = {"en": {"email": {"subject": "Hello {{ person.name }}", "text": "News"}}}
    await call(http, "POST", "templates", {"id": "news", "category": "marketing", "content": content})
    news = {"channel": "email", "template_id": "news"}
    broadcast = {"request_id": "all", "audience": "everyone", "notification": news}
    broadcast["warm_up"] = {"limit": 1, "per": "day"}
    started = await call(http, "POST", "broadcasts", broadcast)
    await eventually(partial(arrivals, simulator))
    await eventually(partial(is_finished, http))
    ((first, _),) = await arrivals(simulator)
    (second,) = {"ada", "bob"} - {first}
    await installation.stop()

    await installation.start(SERVICE_PROCESSES.start)
    await call(http, "PATCH", f"users/{second}", {"name": "New"})
    async with connected(installation.settings["gateway"].database_url) as connection:
        await connection.execute(LET_TIME_PASS)

    await eventually(partial(has, http, f"broadcasts/{started['id']}", "status", "finished"))
    assert await arrivals(simulator) == {(first, "Hello Old"): 1, (second, "Hello New"): 1}
