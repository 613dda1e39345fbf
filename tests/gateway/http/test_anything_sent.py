"""Generated requests for every operation in the gateway's description."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from datetime import timedelta
from typing import Any
from urllib.parse import urlsplit

import httpx
import pytest
import schemathesis
from hypothesis import HealthCheck, Phase, example, given, settings
from hypothesis.strategies import booleans
from msgspec.structs import replace
from schemathesis import GenerationMode
from schemathesis.checks import not_a_server_error
from schemathesis.core.result import Ok
from schemathesis.generation.hypothesis.examples import generate_one
from schemathesis.specs.openapi.checks import (
    content_type_conformance,
    response_schema_conformance,
    status_code_conformance,
)

from gateway.conftest import API_KEY, NewBody
from gateway.sending.dead_letters.letters import Letters
from support.ports import free_port
from support.serving import FEW_OR_MANY_CASES, serving
from support.timeouts import TIMEOUT
from support.world import World, fresh_address
from tidings.contracts.broadcasts import EVERYONE
from tidings.delivery.ledger.store import open_ledger
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.expensive

CHECKS = [not_a_server_error, status_code_conformance, content_type_conformance, response_schema_conformance]
SELDOM_TAKEN = {
    "GET /v1/notifications/{notification_id}/events",
    "POST /v1/notifications/{notification_id}/cancel",
    "PATCH /v1/dead-letters/{letter_id}",
    "POST /v1/dead-letters/{letter_id}/replay",
    "DELETE /v1/dead-letters/replays/{job_id}",
    "GET /v1/callback-endpoints/{endpoint_id}/deliveries/{delivery_id}",
    "POST /v1/callback-endpoints/{endpoint_id}/deliveries/{delivery_id}/resend",
    "DELETE /v1/dead-letters",
    "POST /v1/sessions/openid",
    "GET /v1/sessions/current",
    "DELETE /v1/sessions/current",
    "GET /v1/notifications/{notification_id}/content",
    "GET /v1/statistics/rejections",
}
"""Generated requests for existing data are rarely valid. All other operations must succeed now and then."""
AUTHORIZED = {"Authorization": f"Bearer {API_KEY}"}
BY_CHANNELS = {"GET /v1/notifications/{notification_id}/content"}
"""Forwarded to the channels' services, which do not run here, so a 503 is right."""
WITHOUT_AN_END = {"/v1/events"}
"""Live feeds, which never end."""
ENDPOINT = urlsplit("http://127.0.0.1:9/hook")
"""No server uses this port."""


@pytest.fixture(scope="module")
async def url(settings: GatewaySettings, world: World) -> AsyncIterator[str]:
    """A separate gateway with high limits, and a worker's delivery ledger."""
    settings = replace(
        settings,
        cache_url=world.cache_url,
        limit_requests_per_second=1_000_000,
        limit_notifications_per_minute=1_000_000,
        callback_hosts=(ENDPOINT.netloc,),
    )
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis),
        open_app(settings) as app,
        serving(app, free_port()) as url,
    ):
        yield url


@pytest.fixture(scope="module")
async def some_ids(url: str, gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> dict[str, str]:
    """An existing id for each parameter, because generated ids never exist."""
    user_id = await world.add_user(email=fresh_address())
    letters = Letters(gateway, world, new_body, user_id)
    [letter] = await letters.die()
    ids = {"letter_id": letter["id"], "job_id": (await letters.start())["id"]}
    made = {
        "notification_id": ("notifications", new_body(user_id=user_id)),
        "endpoint_id": ("callback-endpoints", {"url": ENDPOINT.geturl(), "events": ["notification.sent"]}),
        "key_id": ("api-keys", {"name": "made for the test", "scopes": ["notifications:read"]}),
        "schedule_id": (
            "schedules",
            {
                "rrule": "FREQ=DAILY",
                "start_at_local": tomorrow(),
                "time_zone": "UTC",
                "notification": new_body(user_id=user_id, request_id=None),
            },
        ),
        "broadcast_id": (
            "broadcasts",
            {
                "request_id": "made for the test",
                "audience": EVERYONE,
                "send_at": f"{tomorrow()}Z",
                "notification": {"channel": "email", "content": {"email": {"subject": "New", "text": "New"}}},
            },
        ),
    }
    made["dry_run_id"] = ("broadcasts/dry-runs", made["broadcast_id"][1])
    made["draft_id"] = ("broadcasts/drafts", {"values": {}})
    async with httpx.AsyncClient(base_url=url, headers=AUTHORIZED, timeout=TIMEOUT) as caller:
        for name, (path, body) in made.items():
            answer = await caller.post(f"/v1/{path}", json=body)
            assert answer.is_success, answer.text
            ids[name] = answer.json()["id"]
        text = {"source": {"content": {"en": {"email": {"subject": "New", "text": "New"}}}}}
        (await caller.post(f"/v1/broadcasts/drafts/{ids['draft_id']}/publish", json=text)).raise_for_status()
    return ids


@FEW_OR_MANY_CASES
async def test_generated_requests_get_documented_responses(
    url: str, gateway: httpx.AsyncClient, new_body: NewBody, some_ids: Mapping[str, str], cases: int
) -> None:
    """No generated request leads to a 5xx or to an undocumented response."""
    schema = (await gateway.get("/schema/gateway/openapi.json")).json()
    results = list(schemathesis.openapi.from_dict(schema).get_all_operations())
    assert all(isinstance(result, Ok) for result in results), results
    operations = [result.ok() for result in results if isinstance(result, Ok)]
    # Deleting and stopping come last, because other requests need the data.
    for operation in sorted(operations, key=lambda one: one.method == "delete" or one.path.endswith("/stop")):
        if not operation.path.startswith("/v1/") or operation.path in WITHOUT_AN_END:
            continue
        # Event streams get an unknown id, because the stream of an existing notification may not end.
        ids = {} if operation.path.endswith("/events") else some_ids
        statuses = await asyncio.to_thread(try_operation, operation, url, new_body, ids, cases)
        assert operation.label in SELDOM_TAKEN or any(status < 300 for status in statuses), operation.label


def try_operation(
    operation: schemathesis.APIOperation[Any, Any, Any, Any],
    url: str,
    new_body: NewBody,
    some_ids: Mapping[str, str],
    cases: int,
) -> set[int]:
    """Send the examples, and generated valid and invalid requests; returns the statuses."""

    @settings(
        max_examples=cases,
        phases=[Phase.explicit, Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(
        case=operation.as_strategy() | operation.as_strategy(GenerationMode.NEGATIVE),
        deliverable=booleans(),
        there=booleans(),
    )
    def send(case: schemathesis.Case[Any], *, deliverable: bool, there: bool) -> None:
        if deliverable:
            case.body = to_somebody(case.body, new_body())
        case.body = with_refused_links(case.body)
        if there and case.path_parameters:
            case.path_parameters = {
                name: some_ids.get(name, value) for name, value in case.path_parameters.items()
            }
        answer = case.call_and_validate(base_url=url, headers=AUTHORIZED, checks=checks)
        statuses.add(answer.status_code)

    checks = CHECKS[1:] if operation.label in BY_CHANNELS else CHECKS
    statuses: set[int] = set()
    # Generated requests may all be invalid, so an acceptable request is always sent too.
    known = operation.Case(path_parameters={one.name: "x" for one in operation.path_parameters})
    for shown in [generate_one(one) for one in operation.get_strategies_from_examples()] or [known]:
        send = example(case=shown, deliverable=True, there=True)(send)
    send()
    return statuses


def tomorrow() -> str:
    """This time tomorrow, without an offset."""
    return f"{now() + timedelta(days=1):%Y-%m-%dT%H:%M:%S}"


def with_refused_links(body: Any) -> Any:
    """Replace the links of attachments with a private one, so that the gateway downloads nothing."""
    match body:
        case {"filename": _, "url": str()}:
            return {**body, "url": ENDPOINT.geturl()}
        case dict():
            return {name: with_refused_links(value) for name, value in body.items()}
        case list():
            return list(map(with_refused_links, body))
    return body


def to_somebody(body: Any, known: Mapping[str, Any]) -> Any:
    """Replace the recipient and the template in a generated body with existing ones.

    Random ids do not exist, so no such request would be accepted.
    """
    match body:
        case {"template_id": _}:
            named = {name: known[name] for name in ("user_id", "template_id", "variables", "channel")}
            return {**body, **named}
        case {"notifications": [*items]}:
            return {**body, "notifications": [to_somebody(item, known) for item in items]}
        case {"notification": dict()} if "rrule" not in body:
            return body  # a broadcast has no recipient
        case {"notification": dict(inner)}:
            rule = {"rrule": "FREQ=DAILY", "start_at_local": tomorrow(), "time_zone": "UTC"}
            return {**body, **rule, "notification": to_somebody(inner, known)}
    return body
