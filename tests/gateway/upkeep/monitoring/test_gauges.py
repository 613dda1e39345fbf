"""Metrics of waiting notifications, with a separate database and broker."""

import re
from datetime import datetime, timedelta
from pathlib import Path

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families

from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import storing
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import provision
from tidings.contracts.codes import Reason
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

STATES = Path(__file__).parents[4] / "docs/states.md"
_GIVE_REASON = "update notifications set reason = $2 where id = $1"
_KEEP_QUIET = """
insert into events (notification_id, attempt, status, at, reason, next_attempt_at)
values ($1, 1, 'parked', now() - interval '8 hours', 'quiet_hours', $2)
"""
_LET_IT_BE_DUE = """
update notifications set send_at = accepted_at, dispatch_at = now() - interval '1 minute' where id = $1
"""


async def test_metrics_of_waiting_notifications(open_gateway: OpenGateway, postgres_admin_url: str) -> None:
    """They include the age of waiting notifications, consumers, failing callbacks, and the clock."""
    url = await create_migrated_database(postgres_admin_url)
    async with storing(url) as stored:
        await stored.notification(now() - timedelta(hours=2), status="queued")
        await stored.notification(now() - timedelta(hours=9), status="sent")
        await stored.connection.execute(
            """
            insert into callback_endpoints
                (id, owner, url, events, channels, status, secret, failing_since, created_at, updated_at)
            values (gen_random_uuid(), '', 'https://example.com', '{}', '{}', 'active', '',
                now() - interval '1 hour', now(), now())
            """
        )
    database, broker = await provision(url, "gateway"), await provision(url, "broker")
    email = f"http://127.0.0.1:{free_port()}"
    found: dict[tuple[str, ...], float] = {}

    async def are_complete() -> bool:
        # A value is left out while its source takes too long to respond.
        found.update(await metrics_of(gateway))
        others = (found.get(("tidings_service_answers", name)) for name in ("users", "templates"))
        return all(others) and ("tidings_queue_messages", "email.queue") in found

    async with open_gateway(
        background=True, database_url=database, broker_url=broker, email_url=email
    ) as gateway:
        await eventually(are_complete)
    assert 7_200 <= found["tidings_oldest_waiting_seconds", "email", "normal"] < 9_000
    assert found["tidings_oldest_waiting_seconds", "push", "critical"] == 0
    answers = {name: found["tidings_service_answers", name] for name in ("users", "templates", "email")}
    assert answers == {"users": 1, "templates": 1, "email": 0}
    assert 3_600 <= found["tidings_callbacks_failing_seconds",] < 5_400
    assert (
        found["tidings_queue_messages", "email.queue"] == found["tidings_queue_consumers", "email.queue"] == 0
    )
    assert found["tidings_partitions_until_seconds",] > (now() + timedelta(weeks=4)).timestamp()
    assert abs(found["tidings_clock_seconds",] - now().timestamp()) < 600


async def test_held_and_overdue_notifications_in_metrics(
    open_gateway: OpenGateway, postgres_admin_url: str
) -> None:
    """On hold, being retried or due and unpublished: each wait shows, but not that for quiet hours."""
    url = await create_migrated_database(postgres_admin_url)
    database, broker = await provision(url, "gateway"), await provision(url, "broker")
    async with storing(url) as stored:
        held = {
            "service_unavailable": ("parked", 3),
            "outcome_unknown": ("retrying", 2),
            "quiet_hours": ("parked", 9),
            "provider_throttled": ("parked", 8),
        }
        ids = {
            reason: await stored.notification(now() - timedelta(hours=hours), status=status)
            for reason, (status, hours) in held.items()
        }
        await stored.connection.executemany(_GIVE_REASON, [(held, reason) for reason, held in ids.items()])
        # It first waited for the end of quiet hours, until an hour ago.
        await stored.connection.execute(_KEEP_QUIET, ids["provider_throttled"], now() - timedelta(hours=1))
        await stored.connection.execute(_KEEP_QUIET, ids["quiet_hours"], now() + timedelta(hours=1))
        overdue = await stored.notification(now() - timedelta(hours=5), status="scheduled")
        await stored.connection.execute(_LET_IT_BE_DUE, overdue)
        async with stored.connection.transaction():
            # The gateway publishes no notification that another process has locked.
            await stored.connection.execute("select from notifications where id = $1 for update", overdue)
            async with open_gateway(background=True, database_url=database, broker_url=broker) as gateway:
                found = await metrics_of(gateway)
                backlog = (await gateway.get("/v1/statistics/backlog")).json()
    email, push = backlog["channels"][:2]
    assert (email["waiting"], push["waiting"]) == (4, 0)  # all but the one held back by quiet hours
    waited = datetime.fromisoformat(backlog["checked_at"]) - datetime.fromisoformat(email["oldest_due_at"])
    assert timedelta(hours=8) <= waited < timedelta(hours=9)
    hours = {
        key[3:]: int(value // 3600) for key, value in found.items() if key[0] == "tidings_oldest_held_seconds"
    }
    assert hours == {
        ("service_unavailable", "parked"): 3,
        ("outcome_unknown", "retrying"): 2,
        ("provider_throttled", "parked"): 1,
        ("quiet_hours", "parked"): 0,
    }
    assert int(found["tidings_oldest_waiting_seconds", "email", "normal"] // 3600) == 5


async def metrics_of(gateway: httpx.AsyncClient) -> dict[tuple[str, ...], float]:
    """All samples by name and label values."""
    text = (await gateway.get("/metrics")).text
    return {
        (sample.name, *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }


async def test_metrics_start_at_zero(gateway: httpx.AsyncClient) -> None:
    """Alerts only notice the first failures of a process if the metric existed before."""
    text = (await gateway.get("/metrics")).text
    for route in ("/v1/notifications", "/v1/notifications/batch"):
        labels = f'method="POST",route="{route}",status="5xx"'
        assert f"tidings_http_request_seconds_count{{{labels}}} " in text
    states = STATES.read_text()
    failed, dead = (
        re.search(rf"^\| `{state}` .*$", states, re.MULTILINE) for state in ("failed", "dead_lettered")
    )
    for reason in re.findall(r"`(\w+)`", failed[0] + dead[0]):
        if reason in set(Reason):
            assert f'tidings_dead_letters_total{{queue="email.queue",reason="{reason}"}} ' in text, reason
