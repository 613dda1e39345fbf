"""Rows become notifications, whatever they contain."""

import base64
import json
import random
import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from outbox.conftest import RECIPIENT_LIMIT, welcome
from support.connections import http_client
from support.metrics import sample
from support.polling import eventually
from support.ports import free_port
from support.serving import SERVICE_PROCESSES, service_process
from support.world import fresh_address


async def test_commit_sends(outbox, installation):
    """A running relay sends a committed row, and no row that was rolled back or is not due."""
    async with outbox.relay(background=True):
        await outbox.value("begin")
        rolled_back = await outbox.add()
        await outbox.value("rollback")
        later, committed = await outbox.add(due_in="1 day"), await outbox.add()
        await eventually(lambda: outbox.value("select count(notification_id) = 1 from {}"))
    [notification] = await installation.notifications(committed)
    assert (await outbox.row(committed))["notification_id"] == str(notification)
    assert await outbox.state(later) == ("waiting", None)
    assert await installation.notifications(rolled_back) == await installation.notifications(later) == []


async def test_own_columns(outbox, installation):
    """Own columns stay as they are, whatever their names, and a foreign key cancels a reminder."""
    await outbox.value("create table shop.bookings as select generate_series(1, 2) as id")
    await outbox.value("alter table shop.bookings add primary key (id)")
    own = ["size", "place", "name", "body", "delay", "kind", "finished", "seconds", "bytes_before", "age"]
    await outbox.value(
        "alter table {} add booking_id int not null references shop.bookings on delete cascade, "
        + ", ".join(f"add {name} text default 'own'" for name in own)
    )
    insert = "insert into {} (booking_id, request) values ($1, $2) returning id"
    kept, cancelled = [await outbox.value(insert, booking, welcome()) for booking in (1, 2)]
    await outbox.value("delete from shop.bookings where id = 2")
    await outbox.run("send")
    await outbox.let_time_pass()
    await outbox.run("follow", "delete")
    row = await outbox.row(kept)
    assert (row["booking_id"], {row[name] for name in own}, row["counts"][0]["count"]) == (1, {"own"}, 1)
    assert await installation.notifications(cancelled) == []


ODD = {
    "string": (json.dumps(json.dumps({"to": "ada@example.com"})), "invalid_request", "encoded twice"),
    "array": ('[{"to": "ada@example.com"}]', "invalid_request", "array"),
    "null": ("null", "invalid_request", "null"),
    "own request_id": (json.dumps(welcome(request_id="order-17")), "invalid_request", "dedupe_key"),
    "own send_at": (json.dumps(welcome(send_at="2999-01-01T00:00:00Z")), "invalid_request", "column"),
    "dry_run": (json.dumps(welcome(dry_run=True)), "invalid_request", "dry_run"),
    "unknown template": (json.dumps(welcome(template_id="nothing")), "unknown_template", "nothing"),
    "values": (json.dumps(welcome(variables={"name": [0] * 250_000})), "malformed_request", "values"),
    "deep": ('{"variables": {"n": ' + "[" * 5_000 + "]" * 5_000 + "}}", "", ""),
}


@pytest.mark.expensive
@pytest.mark.parametrize("name", ODD)
async def test_odd_rows(outbox, name):
    """A row that cannot be sent is rejected with its reason, and the rows around it are sent."""
    request, reason, hint = ODD[name]
    rejections = sample("tidings_outbox_rejected_total")
    before = await outbox.add()
    odd = await outbox.value("insert into {} (request) values ($1::text::jsonb) returning id", request)
    after = await outbox.add()
    await outbox.run("send")
    row = await outbox.value("select to_jsonb(t) - 'request' from {} t where id = $1", odd)
    assert row["status"] == "rejected"
    assert reason in row["reason"]
    assert hint in row["problem"]["detail"]
    assert await outbox.state(before) == await outbox.state(after) == ("accepted", None)
    assert sample("tidings_outbox_rejected_total") == rejections + 1


async def test_doctor_reports_that_all_rows_are_rejected(outbox):
    """The finding of a relay's process names the reason, and ends when a row is accepted."""
    port = free_port()
    for _ in range(5):
        await outbox.add(welcome(template_id="renamed"))

    def start(service, environment, log):
        own = {name.replace("TIDINGS_", "TIDINGS_OUTBOX_"): value for name, value in environment.items()}
        return SERVICE_PROCESSES.start(service, own, log)

    async with (
        service_process("outbox", replace(outbox.settings, port=port), start),
        http_client(f"http://127.0.0.1:{port}") as http,
    ):

        async def is_reported():
            found = {one["subject"]: one["detail"] for one in (await http.get("/health/findings")).json()}
            return "unknown_template" in found.get("outbox rows", "")

        async def has_ended():
            return not await is_reported()

        await eventually(is_reported)
        await outbox.add()
        await eventually(has_ended)


@pytest.mark.expensive
async def test_large_rows(outbox):
    """A row above the limit is rejected, and large rows within it are sent beside small ones."""
    insert = "insert into {} (request) values (jsonb_build_object('to', repeat('a', 17000000))) returning id"
    huge = await outbox.value(insert)
    file = {"filename": "a.pdf", "content": base64.b64encode(random.randbytes(900_000)).decode()}  # noqa: S311 - not a secret
    others = [await outbox.add(welcome(email={"attachments": [file]})) for _ in range(2)] + [
        await outbox.add()
    ]
    await outbox.run("send")
    assert await outbox.value("select reason from {} where id = $1", huge) == "body_too_large"
    assert [await outbox.state(one) for one in others] == [("accepted", None)] * 3


async def test_infinite_times(outbox):
    """A row that is due at infinity waits, and one that was due at minus infinity is sent."""
    insert = "insert into {} (request, send_at) values ($1, $2::text::timestamptz) returning id"
    never, always = [await outbox.value(insert, welcome(), at) for at in ("infinity", "-infinity")]
    async with outbox.relay() as relay:
        assert (await relay.get("/health/findings")).json()[0]["severity"] == "error"
        await relay.run("send")
        assert (await relay.get("/health/findings")).json()[0]["severity"] == "ok"
    assert [(await outbox.state(one))[0] for one in (never, always)] == ["waiting", "accepted"]


async def test_corrected_row(outbox):
    """A rejected row is sent when it has been corrected and is `waiting` again, and is not deleted before."""
    row = await outbox.add(welcome(variables={}))
    await outbox.run("send")
    assert await outbox.state(row) == ("rejected", "missing_variable")
    await outbox.value("update {} set finished_at = now() - interval '1 year'")
    await outbox.value("update {} set request = $1, status = 'waiting'", welcome())
    await outbox.run("delete", "send")
    found = await outbox.row(row)
    assert [found[name] for name in ("status", "reason", "problem", "finished_at")] == [
        "accepted",
        *[None] * 3,
    ]


async def test_correction_in_the_manual(outbox):
    """The manual's `update` leaves nothing of the rejection in a row that waits."""
    page = (Path(__file__).parents[2] / "docs/outbox.md").read_text()
    [changes] = re.findall(r"`update tidings_outbox set request = …(.*?)where", page, re.DOTALL)
    row = await outbox.add(welcome(variables={}))
    await outbox.run("send")
    await outbox.value("update {} set request = $1" + changes, welcome())  # noqa: S608 - our text
    found = await outbox.row(row)
    assert [found[name] for name in ("reason", "problem", "finished_at")] == [None] * 3


async def test_secrets_leave_the_row(outbox):
    """On acceptance, variables, content and attachments are deleted. No log shows them, even after errors."""
    file = {"filename": "a.txt", "content": base64.b64encode(b"sesame").decode()}
    content = {"email": {"subject": "Your code", "text": "sesame"}}
    await outbox.add(welcome(variables={"name": "sesame"}, email={"attachments": [file]}))
    await outbox.add(
        {
            "to": fresh_address(),
            "channel": "email",
            "content": content,
            "category": "security",
            "confidential": True,
        }
    )
    await outbox.value("alter table {} add constraint own check (status <> 'sending')")
    with capture_logs() as lines:
        async with outbox.relay(background=True):
            await eventually(lambda: "of the constraint own" in repr(lines))
        await outbox.value("alter table {} drop constraint own")
        await outbox.run("send")
    left = await outbox.value("select jsonb_agg(request) from {} where status = 'accepted'")
    assert sorted(map(sorted, left)) == [["category", "channel", "confidential", "to"], ["template_id", "to"]]
    assert "Failing row" not in repr(lines)
    assert "sesame" not in repr(lines)


async def test_limit_of_a_recipient(outbox, installation):
    """Rows beyond a limit wait with the reason, hold up no others, and are sent when the limit allows it."""
    request = welcome()
    for _ in range(RECIPIENT_LIMIT + 1):
        await outbox.add(request)
    other = await outbox.add()
    await outbox.run("send")
    limited = await outbox.value("select id from {} where status = 'waiting' and reason = 'rate_limited'")
    assert (await outbox.row(limited))["problem"]["limit"] == "recipient"
    assert await outbox.state(other) == ("accepted", None)
    await outbox.let_time_pass()
    await outbox.run("send", api_key=(await installation.key())["key"])
    assert await outbox.state(limited) == ("accepted", None)


async def test_limited_key(outbox, installation):
    """A row that needs more than the key may do waits for a better key, and holds up no others."""
    detailed = await outbox.add(welcome(to={"email": fresh_address(), "name": "Ada"}))
    plain = await outbox.add()
    await outbox.run("send")
    assert await outbox.state(detailed) == ("waiting", "missing_scope")
    assert await outbox.state(plain) == ("accepted", None)
    await outbox.let_time_pass()
    await outbox.run("send", api_key=(await installation.key("*"))["key"])
    assert await outbox.state(detailed) == ("accepted", None)


async def test_destinations_leave_the_row(outbox, installation):
    """An accepted row keeps its recipients, without the secret addresses of their destinations."""
    rooms = {"destinations": [{"provider": "slack", "address": "https://example.com/sesame"}]}
    ada, grace = (
        {"external_id": address, "email": address} for address in (fresh_address(), fresh_address())
    )
    plain = fresh_address()
    rows = [await outbox.add(welcome(to=to)) for to in (ada | rooms, [plain, grace | rooms])]
    await outbox.run("send", api_key=(await installation.key("*"))["key"])
    assert [(await outbox.row(row))["request"]["to"] for row in rows] == [ada, [plain, grace]]
