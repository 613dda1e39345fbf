"""The ways to send. Each one sends what its cell describes, or raises `NotSent`."""

import asyncio
import json
import smtplib
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from datetime import UTC, datetime
from email.message import EmailMessage
from functools import partial
from typing import Any

from rules.cell import SENT, Cell
from rules.channels import TRAITS, other_than
from rules.relays import through_outbox
from rules.system import COLLEAGUE, NotSent, content_of
from support.digests import close_digest
from support.polling import eventually
from tidings.contracts.codes import Channel

WORDS = {
    "suppression list": "address_suppressed",
    "cannot use the sender": "sender_not_allowed",
    "Malformed content": "content_refused",
    "has muted the topic": "muted",
    "is the actor": "actor",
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
    channels: Collection[Channel] = tuple(Channel)


def _request_id(cell: Cell) -> dict[str, str]:
    return {"request_id": f"request-{next(cell.system.numbers)}"}


def _request(cell: Cell, *, second: str | None = None) -> dict[str, Any]:
    """With `second`, the cell's channel is in that field. The person has no address on the first one."""
    request = _request_id(cell) | cell.recipient
    if second is None:
        return request | cell.message()
    named = [cell.channel] if second == "also" else {"channel": cell.channel}
    return request | cell.message(other_than(cell.channel)) | {second: named}


def _to_list(cell: Cell) -> dict[str, Any]:
    """The list has the actor, and the person twice."""
    person = cell.recipient.get("to", {"external_id": cell.external_id})
    actor = cell.options.get("actor", COLLEAGUE)
    return (
        _request_id(cell) | {"to": [{"external_id": actor}, person, person], "actor": actor} | cell.message()
    )


def _to_followers(cell: Cell) -> dict[str, Any]:
    """A template chooses the cell's channel, after one on which the person has no address."""
    request = _request_id(cell) | {"to": {"followers": True}, "topic": cell.topic, "actor": COLLEAGUE}
    request |= cell.message()
    if not cell.own_content:
        request["template_id"] += f"-by-{request.pop('channel')}"
    return request


async def _follow(cell: Cell) -> None:
    await cell.system.call("POST", f"/v1/topics/{cell.topic}/followers", {"add": [cell.user_id]})


def _raise_if_left_out(cell: Cell, accepted: dict[str, Any]) -> None:
    if accepted.get("recipients") == 0:
        own = [one for one in accepted["left_out"] if one.get("user_id") == cell.user_id]
        raise NotSent(min(one["reason"] for one in own), accepted)  # any other is before `repeated`


def _expected(cell: Cell, dry_run: dict[str, Any]) -> str:
    own = next((one for one in dry_run["channels"] if one["channel"] == cell.channel), {})
    return dry_run["code"] or own["reason"] or SENT


def _one_request(name: str, request: Callable[[Cell], dict[str, Any]], **traits: Any) -> Way:
    async def send(cell: Cell) -> None:
        _raise_if_left_out(cell, await cell.post("/v1/notifications", request(cell)))

    async def dry_run(cell: Cell) -> str:
        return _expected(cell, await cell.post("/v1/notifications?dry_run=true", request(cell)))

    return Way(name, send, dry_run=dry_run, **traits)


async def _digest(cell: Cell) -> None:
    """Two events that wait for a digest, which is made due."""
    await cell.prefer(categories={cell.category: {"every": "week"}})
    events = []
    for _ in range(2):
        accepted = await cell.post("/v1/notifications", _request(cell))
        _raise_if_left_out(cell, accepted)
        assert accepted["status"] == "scheduled", accepted
        events.append(accepted["id"])
    await close_digest(cell.system.database, events[0])
    await cell.prefer(categories={cell.category: {"every": None}})
    last = await cell.system.call("GET", f"/v1/notifications/{events[1]}")
    if last["reason"] != "digested":
        raise NotSent(last["reason"], last)
    cell.ids += events


def _batch_of(cell: Cell) -> dict[str, Any]:
    return {"defaults": cell.message(), "notifications": [_request_id(cell) | cell.recipient]}


async def _batch(cell: Cell) -> None:
    (item,) = (await cell.post("/v1/notifications/batch", _batch_of(cell)))["items"]
    if "problem" in item:
        raise NotSent(item["problem"]["code"], item)
    _raise_if_left_out(cell, item)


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
    test = cell.recipient | {"notification": cell.message()}
    _raise_if_left_out(cell, await cell.post("/v1/broadcasts/test", test))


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
    email["From"], email["To"] = "app@example.com", cell.address
    email["Subject"] = content_of(cell.channel, cell.category, cell.text)["subject"]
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


async def _outbox(cell: Cell) -> None:
    """A row in the application's table. Once it is accepted, it must not contain the secret any longer."""
    row = await through_outbox(cell.system, cell.key, json.dumps(cell.recipient | cell.message()))
    if row["notification_id"] is None:
        raise NotSent(row["reason"], row["problem"])
    assert cell.code not in str(dict(row))
    if cell.has_topic or "actor" in cell.options:
        found = await cell.system.call("GET", f"/v1/notifications/{row['notification_id']}")
        if found["reason"] == "no_recipients":
            raise _not_sent(found["timeline"][-1]["detail"])


SINGLE = _one_request("single", _request)
WAYS = (
    SINGLE,
    Way("batch", _batch, dry_run=_dry_batch),
    _one_request("also", partial(_request, second="also")),
    _one_request("fallback", partial(_request, second="fallback")),
    _one_request("list", _to_list),
    _one_request("followers", _to_followers, prepare=_follow),
    Way("digest", _digest, channels=[one for one, traits in TRAITS.items() if traits.address]),
    Way("schedule", _schedule),
    Way("broadcast", _broadcast, prepare=_audience, dry_run=_dry_broadcast),
    Way("broadcast test", _broadcast_test),
    Way("template test", _template_test, is_recorded=False, channels=[Channel.EMAIL]),
    Way("repeat", _repeat, prepare=_original),
    Way("replay", _replay, prepare=_dead_letter),
    Way("SMTP", _smtp, channels=[Channel.EMAIL]),
    Way("outbox", _outbox),
)
