"""The ways to send. Each one sends what its cell describes, or raises `NotSent`."""

import asyncio
import smtplib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from email.message import EmailMessage
from functools import partial
from typing import Any

from rules.cell import SENT, Cell
from rules.system import NotSent
from support.polling import eventually
from tidings.contracts.codes import Channel

WORDS = {
    "suppression list": "address_suppressed",
    "cannot use the sender": "sender_not_allowed",
    "Malformed content": "content_refused",
}
"""The reasons of the ways that only respond with words."""


async def _nothing(_cell: Cell) -> None:
    """Most ways need no preparation."""


@dataclass(frozen=True)
class Way:
    """`prepare` runs before a rule puts anything in the way. `dry_run` returns the outcome it expects."""

    name: str
    send: Callable[[Cell], Awaitable[Any]]
    prepare: Callable[[Cell], Awaitable[None]] = _nothing
    dry_run: Callable[[Cell], Awaitable[str]] | None = None
    is_recorded: bool = True
    only: Channel | None = None


def _request_id(cell: Cell) -> dict[str, str]:
    return {"request_id": f"request-{next(cell.system.numbers)}"}


def _request(cell: Cell, *, second: str | None = None) -> dict[str, Any]:
    """With `second`, the cell's channel is in that field. The person has no address on the first one."""
    request = _request_id(cell) | cell.recipient
    if second is None:
        return request | cell.message()
    first = Channel.EMAIL if cell.channel is Channel.PUSH else Channel.PUSH
    named = [cell.channel] if second == "also" else {"channel": cell.channel}
    return request | cell.message(first) | {second: named}


def _expected(cell: Cell, dry_run: dict[str, Any]) -> str:
    own = next((one for one in dry_run["channels"] if one["channel"] == cell.channel), {})
    return dry_run["code"] or own["reason"] or SENT


async def _single(cell: Cell, second: str | None = None) -> None:
    await cell.post("/v1/notifications", _request(cell, second=second))


async def _dry_single(cell: Cell, second: str | None = None) -> str:
    return _expected(cell, await cell.post("/v1/notifications?dry_run=true", _request(cell, second=second)))


def _batch_of(cell: Cell) -> dict[str, Any]:
    return {"defaults": cell.message(), "notifications": [_request_id(cell) | cell.recipient]}


async def _batch(cell: Cell) -> None:
    (item,) = (await cell.post("/v1/notifications/batch", _batch_of(cell)))["items"]
    if "problem" in item:
        raise NotSent(item["problem"]["code"], item)


async def _dry_batch(cell: Cell) -> str:
    (item,) = (await cell.post("/v1/notifications/batch?dry_run=true", _batch_of(cell)))["items"]
    return _expected(cell, item)


async def _schedule(cell: Cell) -> None:
    """A daily schedule whose time has just passed, set back so that today's occurrence is due."""
    start = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S}"
    rule = {"rrule": "FREQ=DAILY", "start_at_local": start, "time_zone": "UTC"}
    made = await cell.post("/v1/schedules", rule | {"notification": cell.recipient | cell.message()})
    cell.paths.append(f"/schedules/{made['id']}")
    await cell.system.database.execute(
        "update gateway.schedules set due_at = now(), next_at = next_at - interval '24 hours',"
        " next_local = next_local - interval '24 hours' where id = $1",
        made["id"],
    )


async def _audience(cell: Cell) -> None:
    path = f"/audiences/of-{cell.user_id[-12:]}"
    await cell.system.call("PUT", f"/v1{path}", {"name": "One person"})
    await cell.system.call("POST", f"/v1{path}/members", {"add": [cell.user_id]})


def _broadcast_of(cell: Cell) -> dict[str, Any]:
    return _request_id(cell) | {"audience": f"of-{cell.user_id[-12:]}", "notification": cell.message()}


async def _broadcast(cell: Cell) -> None:
    path = f"/broadcasts/{(await cell.post('/v1/broadcasts', _broadcast_of(cell)))['id']}"
    cell.paths.append(path)

    if not cell.has_address:  # the broadcast makes no notification

        async def recipients() -> list[dict[str, Any]]:
            return (await cell.system.call("GET", f"/v1{path}/recipients"))["recipients"]

        async def is_skipped() -> bool:
            return [one["outcome"] for one in await recipients()] == ["skipped"]

        await eventually(is_skipped)
        raise NotSent((await recipients())[0]["reason"])


async def _dry_broadcast(cell: Cell) -> str:
    plan = await cell.post("/v1/broadcasts", _broadcast_of(cell) | {"dry_run": True})
    return SENT if plan["recipients"] else ", ".join(plan["skipped"])


async def _broadcast_test(cell: Cell) -> None:
    await cell.post("/v1/broadcasts/test", cell.recipient | {"notification": cell.message()})


def _not_sent(words: str) -> NotSent:
    return NotSent(next((reason for part, reason in WORDS.items() if part in words), words), words)


async def _template_test(cell: Cell) -> None:
    test = {"to": cell.address, "variables": cell.variables}
    result = await cell.post(f"/v1/templates/{cell.message()['template_id']}/test", test)
    if not result["sent"]:
        raise _not_sent(result["detail"])


async def _original(cell: Cell) -> None:
    """A notification that has ended without arriving, so that only its repeat can arrive."""
    await cell.prefer(frequency_caps=[{"most": 0, "per": "day"}])
    assert await cell.outcome(SINGLE) == "frequency_capped"
    await cell.prefer(frequency_caps=None)


async def _repeat(cell: Cell) -> None:
    """Secrets are deleted when a notification ends, so they are given again."""
    again = {"variables": {"code": cell.variables["code"]}}
    again = {"content": cell.message()["content"]} if cell.own_content else again
    await cell.post(f"/v1/notifications/{cell.ids[0]}/repeat", again if cell.secret else {})


async def _dead_letter(cell: Cell) -> None:
    """A notification that has failed, and whose cause is corrected."""
    if cell.own_content:
        async with cell.refused_by_provider():
            assert await cell.outcome(SINGLE) == "content_refused"
        await cell.find_dead_letter()
    else:
        cell.variables["parts"] = 0
        assert await cell.outcome(SINGLE) == "render_failed"
        cell.variables["parts"] = 1
        await cell.system.call("PATCH", f"/v1{await cell.find_dead_letter()}", {"variables": {"parts": 1}})


async def _replay(cell: Cell) -> None:
    await cell.post(f"/v1{cell.paths[0]}/replay", {"again": True})


async def _smtp(cell: Cell) -> None:
    email = EmailMessage()
    email["From"], email["To"], email["Subject"] = "app@example.com", cell.address, cell.text
    email["X-Tidings-Category"] = cell.category
    email.set_content(cell.text)

    def submit() -> None:
        with smtplib.SMTP(cell.system.stack.ready["intake"]["smtp"], local_hostname="app") as server:
            server.login("any", cell.system.keys[cell.key])
            server.send_message(email)

    try:
        await asyncio.to_thread(submit)
    except smtplib.SMTPDataError as refusal:
        raise _not_sent(refusal.smtp_error.decode()) from refusal


SINGLE = Way("single", _single, dry_run=_dry_single)
WAYS = (
    SINGLE,
    Way("batch", _batch, dry_run=_dry_batch),
    Way("also", partial(_single, second="also"), dry_run=partial(_dry_single, second="also")),
    Way("fallback", partial(_single, second="fallback"), dry_run=partial(_dry_single, second="fallback")),
    Way("schedule", _schedule),
    Way("broadcast", _broadcast, prepare=_audience, dry_run=_dry_broadcast),
    Way("broadcast test", _broadcast_test),
    Way("template test", _template_test, is_recorded=False, only=Channel.EMAIL),
    Way("repeat", _repeat, prepare=_original),
    Way("replay", _replay, prepare=_dead_letter),
    Way("SMTP", _smtp, only=Channel.EMAIL),
)
