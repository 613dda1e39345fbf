"""Rows with a `replace_key`."""

from datetime import timedelta
from email.utils import format_datetime
from time import time
from uuid import uuid4

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from outbox.conftest import welcome
from support.world import fresh_address
from tidings.client.http import open_session
from tidings.kit.ids import now
from tidings.outbox.client import RelayClient

pytestmark = pytest.mark.expensive


@pytest.mark.parametrize("first_is_late", [False, True])
async def test_newest_row_wins(outbox, installation, first_is_late):
    """Rows with `send_at` in the request are passed on now, and count in the order of their creation."""
    common = {"to": fresh_address(), "replace_key": "table-17"}
    times = [(now() + timedelta(hours=hour)).isoformat() for hour in (19, 20)]
    rows = [await outbox.add(welcome(**common, send_at=at)) for at in times]
    if first_is_late:
        await outbox.value("update {} set check_at = now() + interval '1 hour' where id = $1", rows[0])
        await outbox.run("send")
        await outbox.value("update {} set check_at = now() where id = $1", rows[0])
    await outbox.run("send")
    query = "select status from notifications where request_id = $1"
    assert [await installation.admin.fetchval(query, f"outbox-{row}") for row in rows] == [
        "cancelled",
        "scheduled",
    ]


async def test_newer_row_waits_in_the_table(outbox, installation):
    """A due row is cancelled if a newer one waits for the same recipient. Another recipient's row is sent."""
    ada = welcome(replace_key="table-17")
    old = await outbox.add(ada, due_in="-1 minute")
    other = await outbox.add(welcome(replace_key="table-17"), due_in="-1 minute")
    new = await outbox.add(ada, due_in="1 hour")
    await outbox.run("send")
    assert [(await outbox.state(row))[0] for row in (old, other, new)] == ["cancelled", "accepted", "waiting"]
    assert (await outbox.row(old))["finished_at"]
    assert not await installation.notifications(old)


async def test_short_delay(outbox):
    """A row that has waited for only a few seconds is also cancelled if a newer one waits."""
    ada = welcome(replace_key="table-17")
    old = await outbox.add(ada)
    await outbox.value("update {} set created_at = send_at - interval '10 s'")
    await outbox.add(ada, due_in="1 hour")
    await outbox.run("send")
    assert (await outbox.state(old))[0] == "cancelled"


async def test_cancel_by_address_stops_a_row_for_a_new_guest(outbox, installation):
    """The cancel stops the rows to that address, although Tidings does not know the guest yet."""
    key = f"table-{uuid4()}"
    ada, bo, cy = [fresh_address() for _ in range(3)]
    rows = [await outbox.add(welcome(replace_key=key, to=to)) for to in (ada, {"email": bo}, cy)]
    for address in (ada, bo):
        cancel = {"filter": {"replace_key": key, "user_id": address}}
        (await installation.api.post("/v1/notifications/cancel", json=cancel)).raise_for_status()
    await outbox.run("send")
    query = "select status = 'cancelled' from notifications where request_id = $1"
    assert [await installation.admin.fetchval(query, f"outbox-{row}") for row in rows] == [True, True, False]


async def test_newer_row_for_another_user_id(outbox, installation):
    """A null in `to` does not make the rows of different users replace each other."""
    users = [await installation.api.post("/v1/users", json={"email": fresh_address()}) for _ in range(2)]
    ada, bo = [welcome(to=None, user_id=one.json()["id"], replace_key="table-17") for one in users]
    due = await outbox.add(ada, due_in="-1 minute")
    await outbox.add(bo, due_in="1 hour")
    await outbox.run("send")
    assert await outbox.state(due) == ("accepted", None)


async def test_newer_row_for_other_followers(outbox):
    """A row for the followers of a topic is only replaced by a row with the same topic."""
    rows = [welcome(to={"followers": True}, topic=f"talk:{one}", replace_key="talk") for one in (1, 2)]
    due = [await outbox.add(one, due_in="-1 minute") for one in rows]
    await outbox.add(rows[0], due_in="1 hour")
    await outbox.run("send")
    assert [(await outbox.row(row))["notification_id"] is None for row in due] == [True, False]


async def test_row_that_is_due_later_than_its_successor(outbox, installation):
    """If a reminder has moved to an earlier time and was passed on, the old row is not sent at its time."""
    ada = welcome(replace_key="table-17")
    old = await outbox.add(ada | {"variables": ada["variables"] | {"name": "Old"}}, due_in="1 hour")
    new = await outbox.add(ada, due_in="-1 minute")
    await outbox.run("send")
    await installation.end(*await installation.notifications(new), "sent")
    await outbox.value("update {} set send_at = now() - interval '1 hour' where id = $1", old)
    await outbox.run("send")
    query = "select status from notifications where request_id = $1"
    assert await installation.admin.fetchval(query, f"outbox-{old}") == "cancelled"


@pytest.mark.parametrize("due_in", ["0", "1 hour"])
async def test_cancel_stops_a_row_in_the_table(outbox, installation, due_in):
    """A row from before a cancel by key is cancelled when it arrives. One from just after it is accepted."""
    ada = welcome(replace_key=f"table-{uuid4()}")
    before = await outbox.add(ada, due_in=due_in)
    cancel = {"filter": {"replace_key": ada["replace_key"]}}
    (await installation.api.post("/v1/notifications/cancel", json=cancel)).raise_for_status()
    after = await outbox.add(ada | {"to": fresh_address()})
    await outbox.value("update {} set send_at = least(send_at, now())")
    await outbox.run("send")
    query = "select status = 'cancelled' from notifications where request_id = $1"
    assert [await installation.admin.fetchval(query, f"outbox-{row}") for row in (before, after)] == [
        True,
        False,
    ]


@pytest.mark.parametrize("seconds", [-0.5, 0.5])
async def test_slightly_different_clock(seconds):
    """After a batch, the relay knows the gateway's clock to within the duration of that call."""
    lead = timedelta(seconds=seconds)

    async def respond(_request):
        at = now() + lead
        items = [{"index": 0, "accepted_at": at.isoformat()}]
        body = {"accepted": 1, "refused": 0, "items": items, "notifications": []}
        return web.json_response(body, headers={"Date": format_datetime(at, usegmt=True)})

    async with RawTestServer(respond) as gateway, open_session() as session:
        client = RelayClient(session, str(gateway.make_url("")), "key")
        began = now()
        await client.send([b"{}"])
        await client.look_up("request_ids", ["one"])
    assert abs(client.on_gateway_clock(time()) - now() - lead) <= now() - began
