"""Higher priorities do not queue behind lower ones, wherever their rows are in the table."""

import asyncio
import random

import pytest

from outbox.conftest import welcome
from support.polling import eventually

pytestmark = pytest.mark.expensive


async def add_many(outbox, count: int, priority: str, due_in: str = "0", **fields: object) -> None:
    """Rows that the relay rejects itself, which costs the gateway nothing."""
    request = {"priority": priority, "request_id": "own", **fields}
    insert = (
        "insert into {} (request, send_at) select $1, now() + $2::text::interval from generate_series(1, $3)"
    )
    await outbox.value(insert, request, due_in, count)


async def finished_before(outbox, row) -> dict[str, int]:
    """How many rows of each priority were rejected before this row was accepted."""
    assert await outbox.state(row) == ("accepted", None)
    return await outbox.value(
        "select coalesce(jsonb_object_agg(priority, count), jsonb_build_object()) from ("
        "select request ->> 'priority' as priority, count(*) from {} "
        "where finished_at < (select accepted_at from {} where id = $1) group by 1) as counted",
        row,
    )


@pytest.mark.parametrize("due_in", ["0", "-90 min", "-3 hours"], ids=["newest", "between", "oldest"])
async def test_backlog(outbox, due_in):
    """A critical and a normal row are sent before a backlog of bulk rows, which is sent too."""
    await add_many(outbox, 700, "bulk", "-2 hours")
    await add_many(outbox, 700, "bulk", "-1 hour")
    normal, critical = [
        await outbox.add(welcome(priority=one), due_in=due_in) for one in ("normal", "critical")
    ]
    await outbox.run("send")
    assert await finished_before(outbox, critical) == await finished_before(outbox, normal) == {}
    assert await outbox.value("select count(*) from {} where attempts = 1 and status <> 'sending'") == 1402


async def test_retry_in_a_backlog(outbox):
    """A critical row that is tried again waits neither for new rows nor for other retries."""
    await add_many(outbox, 600, "normal")
    await outbox.value("update {} set attempts = 1, check_at = now() - interval '1 min'")
    critical = await outbox.add(welcome(priority="critical"))
    await outbox.value("update {} set attempts = 1, check_at = now() where id = $1", critical)
    await add_many(outbox, 600, "normal")
    await outbox.run("send")
    assert await finished_before(outbox, critical) == {}


@pytest.mark.parametrize("others", ["critical", "bulk"])
async def test_oldest_rows_go_first(outbox, others):
    """A backlog of critical rows is sent in its order, also if there are other rows between them."""
    await outbox.value(
        "insert into {} (request, send_at) select jsonb_build_object('request_id', n, 'priority', "
        "case n % 3 when 0 then $1 else 'critical' end), now() - (1500 - n) * interval '1 ms' "
        "from generate_series(1, 1500) as n",
        others,
    )
    await outbox.run("send")
    sent = await outbox.value(
        "select array_agg(send_at order by finished_at, send_at) from {} "
        "where status = 'rejected' and request ->> 'priority' = 'critical'"
    )
    assert len(sent) >= 1000
    assert sent == sorted(sent)


async def test_single_critical_row_does_not_wait_for_sorting(outbox, installation):
    """The gateway gets a new critical row while most of a bulk backlog is still unsorted."""
    await add_many(outbox, 1500, "bulk", "-1 hour")
    await outbox.add(welcome(priority="critical"))
    installation.front.refusal = 503, {"title": "Error", "status": 503, "code": "down", "detail": "Not now"}
    with pytest.raises(Exception, match="Not now"):
        await outbox.run("send")
    assert await outbox.value("select count(*) from {} where check_at is null") >= 1000


@pytest.mark.parametrize(("retries", "new"), [(1, 1100), (1100, 1)])
@pytest.mark.parametrize("status", ["waiting", "sending"])
async def test_retries_and_new_rows_share_a_claim(outbox, retries, new, status):
    """A retry or an expired lease does not wait for a backlog of new rows, nor a new row for retries."""
    await add_many(outbox, retries, "normal", f"-{retries} s")
    await outbox.value("update {} set attempts = 1, status = $1, check_at = now()", status)
    await add_many(outbox, new, "normal", f"-{new} s")
    await outbox.run("send")
    first = "select count(distinct attempts) from {} where finished_at = (select min(finished_at) from {})"
    assert await outbox.value(first) == 2


async def test_backlog_of_large_rows(outbox):
    """A claim does not unpack all large requests, and still finds the critical row behind them."""
    critical = await outbox.add(welcome(priority="critical"), due_in="-1 hour")
    await add_many(outbox, 6, "bulk", text=random.randbytes(500_000).hex())  # noqa: S311 - not a secret
    await outbox.run("send")
    assert await finished_before(outbox, critical) == {}


async def test_busy_senders(outbox, installation):
    """While both senders wait for the gateway with bulk rows, only a higher priority is sent beside them."""
    released, held = asyncio.Event(), []
    async with outbox.relay(background=True):
        try:
            for _ in range(2):
                installation.front.before_response = released.wait
                held.append(await outbox.add(welcome(priority="bulk")))
                await eventually(lambda: installation.front.before_response is None)
            bulk, critical = [await outbox.add(welcome(priority=one)) for one in ("bulk", "critical")]
            await eventually(lambda: outbox.value("select accepted_at from {} where id = $1", critical))
            assert [(await outbox.state(row))[0] for row in (*held, bulk)] == [
                "sending",
                "sending",
                "waiting",
            ]
        finally:
            released.set()


async def test_sorted_backlog_is_overdue(outbox, installation):
    """Sorted rows are `waiting`, and the doctor sees how long they have been due."""
    await outbox.value("insert into {} (request) select $1 from generate_series(1, 500)", welcome())
    await add_many(outbox, 500, "bulk", "-1 hour")
    installation.front.refusal = 503, {"title": "Error", "status": 503, "code": "down", "detail": "Not now"}
    async with outbox.relay() as relay:
        with pytest.raises(Exception, match="Not now"):
            await relay.run("send")
        assert "has been due for 60 min" in (await relay.get("/health/findings")).text
    assert await outbox.value("select count(*) from {} where status = 'waiting' and check_at < now()") == 500
