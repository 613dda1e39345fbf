"""`GET /v1/statistics`."""

from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid4

import msgspec
import pytest

from support.polling import eventually
from support.servers import PATIENCE
from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.contracts.statistics import Interval
from tidings.gateway.history.statistics.periods import periods_in
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


HOUR = timedelta(hours=1)


async def report(world, ids, status, provider):
    """Report events as a worker does."""
    events = [
        StatusEvent(notification_id=one, status=status, provider=provider, attempt=1, at=now()) for one in ids
    ]
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(
            STATUS_QUEUE, [Message(str(uuid4()), msgspec.json.encode(StatusReport(events=events)))]
        )


async def test_filters_and_groups_of_statistics(gateway, trying, world, new_body):
    """Counts can be filtered and grouped, also by hour. Test keys are counted separately."""
    provider = f"provider-{uuid4().hex[:8]}"
    ids = [UUID((await gateway.post("/v1/notifications", json=new_body())).json()["id"]) for _ in range(3)]
    tests = [UUID((await trying.post("/v1/notifications", json=new_body())).json()["id"])]
    await report(world, [*ids, *tests], Status.SENT, provider)
    await report(world, ids[:1], Status.DELIVERED, provider)

    async def asked(client=gateway, **params):
        answer = await client.get("/v1/statistics", params={"provider": provider, **params})
        return answer.json()

    async def counted():
        return (await asked())["counts"] == {"sent": 2, "delivered": 1}

    await eventually(counted)
    hours = await asked(by="hour", split="template_id", status="sent")
    assert hours["counts"] == {"welcome": 2}
    assert len(hours["periods"]) == 24 or len(hours["periods"]) == 25
    assert sum(one["counts"].get("welcome", 0) for one in hours["periods"]) == 2
    assert (await asked(channel="push"))["counts"] == {}
    assert (await asked(trying))["counts"] == (await asked(sandbox=True))["counts"] == {"sent": 1}


@pytest.mark.parametrize(
    ("params", "field"),
    [
        ({"by": "hour", "since": "2020-01-01T00:00:00Z"}, "$.by"),
        ({"time_zone": "Atlantis/Capital"}, "$.time_zone"),
        ({"since": "0001-01-01T00:00:00Z", "until": "9999-12-31T23:59:59Z"}, "$.until"),
        ({"since": "2026-01-02T00:00:00Z", "until": "2026-01-01T00:00:00Z"}, "$.until"),
    ],
)
async def test_invalid_statistics_requests(gateway, params, field):
    """Too many periods, unknown time zones and an empty time span are named."""
    answer = await gateway.get("/v1/statistics", params=params)
    assert (answer.status_code, [one["field"] for one in answer.json()["errors"]]) == (422, [field])


async def test_requests_that_a_draft_would_reject(gateway, world, new_body):
    """Rejected requests are counted by cause, with the variable that was probably meant."""
    name = f"tried-{uuid4().hex[:8]}"
    await world.add_template(name, {"email": {"subject": "Hi {{ name }}", "text": "{{ phone }}"}})
    for phone in ("030 1", "030 2", 30.3):
        body = new_body(template_id=name, variables={"name": "Ada", "phone": phone})
        assert (await gateway.post("/v1/notifications", json=body)).status_code == 202
    asked = {"template_id": name}
    missing = await gateway.get("/v1/statistics/rejections", params=asked)
    assert (missing.status_code, missing.json()["code"]) == (404, "unknown_draft")
    draft = {
        "category": "general",
        "content": {"en": {"email": {"subject": "Hi {{ name }}", "text": "{{ phnoe }}"}}},
        "schema": {"type": "object", "properties": {"phone": {"type": "string"}}},
    }
    saved = await world.templates.http.put(f"/templates/{name}/draft", json=draft)
    assert saved.is_success, saved.text
    found = (await gateway.get("/v1/statistics/rejections", params=asked)).json()
    assert found == {
        "checked": 3,
        "rejected": 3,
        "causes": [
            {"field": "$.variables.phnoe", "count": 3, "suggestion": "phone"},
            {"field": "$.variables.phone", "count": 1, "suggestion": None},
        ],
    }


async def test_draft_is_rendered_with_recent_requests(gateway, world, new_body):
    """The review finds a misspelt field and a wrong format, but does not judge the value of a secret."""
    name = await world.add_template("orders", {"email": {"subject": "Order", "text": "{{ order.total }}"}})
    schema = {"properties": {"pin": {"writeOnly": True}}}
    await world.templates.http.put(
        f"/templates/{name}", json={"schema": schema, "content": in_english("Order")}
    )
    for variables in ({"total": 5}, {"total": "5,50"}, {"amount": 5}):
        body = new_body(template_id=name, variables={"order": variables})
        assert (await gateway.post("/v1/notifications", json=body)).status_code == 202
    body = new_body(template_id=name, variables={"order": {"total": 5}, "pin": 1234})
    assert (await gateway.post("/v1/notifications", json=body)).status_code == 202
    draft = {"content": in_english("{{ order.total|currency('EUR') }} {{ pin|default(1) + 1 }}")}
    saved = await world.templates.http.put(f"/templates/{name}/draft", json=draft)
    assert saved.is_success, saved.text
    found = (await gateway.get("/v1/statistics/rejections", params={"template_id": name})).json()
    assert (found["checked"], found["rejected"]) == (4, 2)
    assert [(one["field"], one["count"]) for one in found["causes"]] == [("$.variables.order.total", 2)]


def in_english(text):
    return {"en": {"email": {"subject": "Order", "text": text}}}


def test_days_in_statistics():
    """A day has 23 or 25 hours at a clock change, and begins with the hour that contains midnight."""
    since = datetime(2026, 3, 27, 23, tzinfo=UTC)  # midnight in Berlin
    days = periods_in((since, since + timedelta(days=3)), Interval.DAY, zone_named("Europe/Berlin"))
    assert [(until - since) / HOUR for since, until in days] == [24, 23, 24, 1]
    (first, _, _) = periods_in((since, since + timedelta(days=2)), Interval.DAY, zone_named("Asia/Kolkata"))
    assert first[1] == datetime(2026, 3, 28, 18, tzinfo=UTC)
