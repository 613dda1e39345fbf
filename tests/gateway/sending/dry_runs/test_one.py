"""`POST /v1/notifications?dry_run=true`: the outcome of a request, without any effect."""

import base64
from datetime import timedelta
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from delivery.outside import emails_to
from delivery.situations import SITUATIONS, Situation
from gateway.conftest import NewBody, OpenGateway
from gateway.email_service import EmailService, Engines, Followed
from support.ports import free_port
from support.timeouts import TIMEOUT
from support.world import World
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

TABLES = """
select relname from pg_class
where relnamespace = 'gateway'::regnamespace and relkind in ('r', 'p') and not relispartition
"""
OF_REQUESTS = {
    name: situation for name, situation in SITUATIONS.items() if "sandbox" not in situation.changed
}
WITH_LINK = {"variables": {"name": "Ada", "link": "https://example.com"}}
WOULD = {"sent": "send", "parked": "wait"}


async def dry(client: httpx.AsyncClient, body: dict[str, Any], **headers: str) -> dict[str, Any]:
    """Dry-run a notification and return the response."""
    response = await client.post("/v1/notifications", params={"dry_run": True}, json=body, headers=headers)
    assert response.status_code == 200, response.text
    dry_run: dict[str, Any] = response.json()
    return dry_run


def verdicts(steps: list[dict[str, Any]]) -> list[tuple[str, str]]:
    return [(step["step"], step["verdict"]) for step in steps]


async def kept(
    admin: asyncpg.Connection, engines: Engines, body: dict[str, Any]
) -> tuple[dict[str, int], dict[bytes, bytes | None]]:
    """The number of rows about the user or the request in each table, and the counters in Redis.

    Other rows are ignored, because the email service may still process those of earlier tests.
    """
    names = [f"%{body[name]}%" for name in ("user_id", "request_id")]
    counts = (
        f"select '{name}', count(*) from {name} as row where row::text like any($1)"  # noqa: S608 - of the catalogue
        for (name,) in await admin.fetch(TABLES)
    )
    rows = dict(map(tuple, await admin.fetch(" union all ".join(counts), names)))
    async with open_redis(engines.cache_url) as redis:
        kinds = ("frequency", "gateway:limits")  # every look-up caches contacts
        keys = [key for kind in kinds async for key in redis.scan_iter(f"{kind}:*{body['user_id']}*")]
        return rows, {key: await redis.dump(key) for key in keys}


async def unknown_deliveries(admin: asyncpg.Connection, engines: Engines) -> set[str]:
    """Notifications that are in the email service's ledger, but not in the gateway."""
    async with open_redis(engines.cache_url) as redis:
        delivered = {key.decode().split(":")[1] async for key in redis.scan_iter("delivery:*")}
    return delivered - {str(one) for (one,) in await admin.fetch("select id from notifications")}


@pytest.mark.parametrize("situation", OF_REQUESTS.values(), ids=OF_REQUESTS)
async def test_dry_run_predicts_the_outcome(
    *,
    caller: httpx.AsyncClient,
    admin: asyncpg.Connection,
    world: World,
    engines: Engines,
    body: dict[str, Any],
    explained: Followed,
    situation: Situation,
) -> None:
    """A dry run and the request itself have the same outcome, and only the request stores something."""
    body |= msgspec.to_builtins(situation.changed)
    if situation.arrange is not None:
        await situation.arrange(world, body["user_id"])
    before = await kept(admin, engines, body), await unknown_deliveries(admin, engines)
    dry_run = await dry(caller, body)
    assert (await kept(admin, engines, body), await unknown_deliveries(admin, engines)) == before

    response = await caller.post("/v1/notifications", json=body)
    if response.status_code != 202:
        assert (dry_run["would"], dry_run["code"]) == ("not_send", response.json()["code"])
        assert dry_run["steps"][-1]["verdict"] == "stopped"
        return
    happened = await explained(caller, response.json()["id"])
    assert (happened["status"], happened["reason"]) == situation.ends
    assert (dry_run["would"], dry_run["reason"]) == (
        WOULD.get(happened["status"], "not_send"),
        happened["reason"],
    )
    assert dry_run["code"] is None
    assert "+00:00" not in f"{dry_run}{happened}"  # so that times have the same format
    of_the_worker = verdicts(dry_run["channels"][0]["steps"])
    assert situation.decides in of_the_worker
    decided = [one for one in verdicts(happened["steps"]) if one[0] not in {"provider", "claim"}]
    assert [one for one in of_the_worker if one[0] != "provider"] == [
        one for one in decided if one[0] not in {"accepted", "dispatch", "status", "dead_letter"}
    ][1:]


async def test_dry_run_sends_nothing(
    caller: httpx.AsyncClient, email_service: EmailService, body: dict[str, Any], address: str
) -> None:
    """No email arrives, and the request id stays unused."""
    for _ in range(3):
        dry_run = await dry(caller, body)
        assert dry_run["would"] == "send"
        assert dry_run["channels"][0]["steps"][-1]["detail"] == "smtp: it would be tried first"
    found = await caller.get("/v1/notifications", params={"request_id": body["request_id"]})
    assert found.json()["notifications"] == []
    assert await emails_to(email_service.simulator, address) == []


async def test_dry_run_with_reused_idempotency_key(caller: httpx.AsyncClient, body: dict[str, Any]) -> None:
    """The dry run recognises a repeated request, and reports another one with the same key as an error."""
    first = (await caller.post("/v1/notifications", json=body)).json()["id"]
    again = await dry(caller, body)
    other = await dry(caller, body | {"variables": {"name": "Grace"}})
    assert (again["would"], again["code"], again["replay_of"]) == ("not_send", None, first)
    assert (other["would"], other["code"]) == ("not_send", "idempotency_key_reused")
    assert verdicts(again["steps"]) == [("idempotency", "stopped")]


async def test_dry_run_with_used_business_key(caller: httpx.AsyncClient, body: dict[str, Any]) -> None:
    """The dry run names the notification that has the business key."""
    keyed = body | {"dedupe_key": f"order-{body['request_id']}"}
    free = await dry(caller, keyed)
    first = (await caller.post("/v1/notifications", json=keyed)).json()["id"]
    held = await dry(caller, keyed | {"request_id": f"{body['request_id']}-again"})
    assert (free["would"], ("dedupe", "passed") in verdicts(free["steps"])) == ("send", True)
    assert (held["would"], held["replay_of"]) == ("not_send", first)
    assert verdicts(held["steps"])[-1] == ("dedupe", "stopped")


async def test_dry_run_reports_used_up_limit(
    open_gateway: OpenGateway, engines: Engines, email_service: EmailService, body: dict[str, Any]
) -> None:
    """Dry runs use up no limit on notifications, and report one that is used up."""
    known = {"email_url": email_service.url, "cache_url": engines.cache_url}
    async with open_gateway(**known, limit_recipient_per_hour=1) as client:
        for _ in range(3):
            assert (await dry(client, body))["would"] == "send"
        assert (await client.post("/v1/notifications", json=body)).status_code == 202
        dry_run = await dry(client, body | {"request_id": f"{body['request_id']}-second"})
    assert (dry_run["would"], dry_run["code"]) == ("not_send", "rate_limited")
    assert verdicts(dry_run["steps"])[-1] == ("limits", "stopped")
    assert "`recipient`" in dry_run["detail"]


async def test_dry_run_while_a_channel_service_is_down(
    open_gateway: OpenGateway, body: dict[str, Any]
) -> None:
    """The steps of that service are unknown. The gateway still reports its own decisions."""
    async with open_gateway(email_url=f"http://127.0.0.1:{free_port()}") as client:
        down = await dry(client, body)
    async with open_gateway() as client:
        unconfigured = await dry(client, body)
    for dry_run, message in ((down, "is not responding"), (unconfigured, "TIDINGS_GATEWAY_EMAIL_URL")):
        assert (dry_run["would"], dry_run["reason"]) == ("unknown", "service_unavailable")
        assert ("request", "passed") in verdicts(dry_run["steps"])
        assert verdicts(dry_run["channels"][0]["steps"]) == [("channel_service", "unknown")]
        assert message in dry_run["detail"]


async def test_dry_run_reports_each_channel(caller: httpx.AsyncClient, body: dict[str, Any]) -> None:
    """The result has the steps of each channel, and the best outcome of all."""
    dry_run = await dry(caller, body | {"also": ["push"]} | WITH_LINK)
    assert [(one["channel"], one["would"]) for one in dry_run["channels"]] == [
        ("email", "send"),
        ("push", "unknown"),
    ]
    assert dry_run["would"] == "send"


async def test_dry_run_of_a_fallback(caller: httpx.AsyncClient, world: World, body: dict[str, Any]) -> None:
    """The fallback waits for the first channel. If that can never be used, it is due immediately."""
    body |= WITH_LINK
    push_first = body | {"channel": "push", "fallback": {"channel": "email", "after_seconds": 60}}
    dry_run = await dry(caller, push_first)
    assert [(one["would"], one["fallback"]) for one in dry_run["channels"]] == [
        ("unknown", False),
        ("wait", True),
    ]
    email_first = body | {"fallback": {"channel": "push"}}
    await world.users.http.put(f"/users/{body['user_id']}/preferences", json={"email": False})
    dry_run = await dry(caller, email_first)
    assert [one["would"] for one in dry_run["channels"]] == ["not_send", "unknown"]


async def test_dry_run_of_a_scheduled_notification(caller: httpx.AsyncClient, body: dict[str, Any]) -> None:
    """The result is `wait` until the sending time, and the channel decides for that time."""
    later = (now() + timedelta(hours=5)).isoformat()
    dry_run = await dry(caller, body | {"send_at": later})
    assert dry_run["would"] == "wait"
    assert dry_run["until"] == dry_run["steps"][-1]["until"]
    assert ("schedule", "waits") in verdicts(dry_run["steps"])
    assert dry_run["channels"][0]["steps"][-1]["detail"] == "smtp: it would be tried first"


async def test_dry_run_does_not_fetch_attachments(
    caller: httpx.AsyncClient, body: dict[str, Any], files
) -> None:
    """The gateway checks attachments, and neither stores nor fetches them."""
    file = {"filename": "a.txt", "content": base64.b64encode(b"text").decode()}
    linked = files.add()
    dry_run = await dry(caller, body | {"email": {"attachments": [file, linked.attachment]}})
    assert (dry_run["would"], linked.requests) == ("send", 0)
    assert verdicts(dry_run["channels"][0]["steps"])[0] == ("attachments", "skipped")
    private = {"filename": "b.txt", "url": f"http://127.0.0.1:{free_port()}/b.txt"}
    assert (await dry(caller, body | {"email": {"attachments": [private]}}))["code"] == "attachment_refused"


async def test_dry_run_without_a_key(caller: httpx.AsyncClient, new_body: NewBody) -> None:
    """The dry run reports the error that the request would get."""
    dry_run = await dry(caller, new_body(request_id=None))
    assert (dry_run["would"], dry_run["code"]) == ("not_send", "missing_request_id")
    assert verdicts(dry_run["steps"]) == [("request", "stopped")]
    with_header = await dry(caller, new_body(request_id=None), **{"Idempotency-Key": '"of-the-header"'})
    assert with_header["code"] is None


async def test_dry_runs_need_a_service_token(email_service: EmailService) -> None:
    """A channel's service refuses requests without a token."""
    async with httpx.AsyncClient(base_url=email_service.url, timeout=TIMEOUT) as stranger:
        assert (await stranger.post("/rehearsals", json={})).status_code == 401


@pytest.mark.parametrize("scopes", [[], ["notifications:read"], ["users:read"]])
async def test_subject_needs_a_scope_to_read(
    caller: httpx.AsyncClient, body: dict[str, Any], scopes: list[str]
) -> None:
    """A caller who can only send does not see the subject, which can contain the user's details."""
    token = await caller.post("/v1/tokens", json={"scopes": ["notifications:write", *scopes]})
    dry_run = await dry(caller, body, Authorization=f"Bearer {token.json()['access_token']}")
    (step,) = [one for one in dry_run["channels"][0]["steps"] if one["step"] == "subject"]
    assert (step["verdict"], bool(step.get("detail"))) == ("passed", bool(scopes))
