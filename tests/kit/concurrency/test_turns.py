"""Large bodies take turns in the memory of a process."""

import asyncio

import pytest

from support.timeouts import TIMEOUT
from tidings.kit.concurrency.sharing import sharing
from tidings.kit.concurrency.turns import MAX_BYTES, MAX_LASTING_BYTES, Demand, Turns, open_turns
from tidings.kit.errors import Unavailable

HALF = MAX_BYTES // 2
WHOLE = Demand(MAX_BYTES, peak=MAX_BYTES)


async def start_taking(turns, holder, size, demand):
    """Returns a task that is done if the turn was granted without a wait."""
    taking = asyncio.create_task(turns.take(holder, size, demand, TIMEOUT))
    await asyncio.sleep(0)
    return taking


async def test_holder_waits_until_its_peak_fits():
    """A holder waits although its first bytes would fit. A smaller one passes it."""
    turns = Turns()
    await turns.take("first", HALF, Demand(HALF, peak=HALF))
    large = await start_taking(turns, "large", 1, Demand(1, peak=HALF + 1))
    small = await start_taking(turns, "small", 1, Demand(1, peak=HALF))
    assert (large.done(), small.done()) == (False, True)
    turns.lower("first", 1)
    await large


async def test_slow_holder_only_has_its_bytes():
    """The demand of a body that has hardly begun keeps no other body waiting."""
    turns = Turns()
    await turns.take("slow", 1, WHOLE)
    assert (await start_taking(turns, "quick", HALF, Demand(HALF, peak=HALF))).done()


async def test_lasting_holders_leave_room():
    """A second import waits for the first, while another request of the same size passes."""
    turns = Turns()
    size = MAX_LASTING_BYTES
    await turns.take("import", size, Demand(size, peak=size, lasting=True))
    second = await start_taking(turns, "second import", 1, Demand(size, peak=size, lasting=True))
    email = await start_taking(turns, "email", size, Demand(size, peak=size))
    assert (second.done(), email.done()) == (False, True)
    turns.release("import")
    await second


async def test_import_lets_arriving_emails_finish():
    """An import would fit beside parts of emails, but they could not finish for minutes. So it waits."""
    turns = Turns()
    email = Demand(HALF, peak=MAX_BYTES - MAX_LASTING_BYTES)
    for holder in ("first", "second"):
        await turns.take(holder, HALF // 4, email)
    size = MAX_LASTING_BYTES
    importing = await start_taking(turns, "import", size, Demand(size, peak=size, lasting=True))
    assert not importing.done()
    assert (await start_taking(turns, "first", HALF, email)).done()
    turns.release("first")
    await importing


async def test_wait_ends_with_busy():
    """A holder that gets no turn in time is told to retry, and holds nothing."""
    turns = Turns()
    await turns.take("first", 1, WHOLE)
    with pytest.raises(Unavailable) as refused:
        await turns.take("second", HALF, WHOLE, seconds=0)
    assert refused.value.code == "busy"
    assert (await start_taking(turns, "first", MAX_BYTES, WHOLE)).done()


async def test_growing_holders_with_calls_all_finish():
    """Bodies that grow together, and then call a service that takes a turn, stay within the memory."""
    turns = Turns()
    part = MAX_BYTES // 12
    held = {}
    totals = []

    async def hold(holder, size, demand):
        await turns.take(holder, size, demand, TIMEOUT)
        held[holder] = size
        totals.append(sum(held.values()))
        await asyncio.sleep(0)

    async def send():
        body = object()
        call = object()
        for parts in range(1, 5):
            await hold(body, parts * part, Demand(4 * part, peak=8 * part))
        await hold(call, 4 * part, Demand(4 * part, peak=4 * part))
        for holder in (call, body):
            del held[holder]
            turns.release(holder)

    await asyncio.gather(*(send() for _ in range(16)))
    assert len(totals) == 16 * 5
    assert max(totals) <= MAX_BYTES


async def test_services_of_a_process_share_the_turns():
    """A turn in one service makes a body in another service wait."""
    with sharing():
        async with open_turns() as gateway, open_turns() as intake:
            await gateway.take("request", 1, WHOLE)
            with pytest.raises(Unavailable):
                await intake.take("email", 1, WHOLE, seconds=0)
