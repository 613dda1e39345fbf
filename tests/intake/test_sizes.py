"""The turn of a large email ends when its sender stops."""

import asyncio

import pytest

from support.timeouts import TIMEOUT
from tidings.intake.replies import Rejected
from tidings.intake.sizes import EmailMemory, EmailReader
from tidings.kit.concurrency.turns import MAX_BYTES, MIB, Demand, Turns


async def test_stalled_email_gives_its_turn_back():
    """Others get the memory while the connection is still open. If the rest arrives, the reply is 451."""
    turns = Turns()
    stream = asyncio.StreamReader()
    stream.feed_data(bytes(2 * MIB))
    with EmailMemory(turns).reserve() as reservation:
        reading = asyncio.create_task(EmailReader(stream, reservation, pause_seconds=0.01).read())
        await asyncio.sleep(0)
        assert reservation.needs_turn
        await turns.take("other", MAX_BYTES, Demand(MAX_BYTES, peak=MAX_BYTES), TIMEOUT)
        stream.feed_data(b"\r\n.\r\n")
        with pytest.raises(Rejected) as rejected:
            await reading
    assert rejected.value.code == 451


async def test_lost_connection_ends_the_reading():
    """The system's timeout of a connection is not taken for a pause."""
    stream = asyncio.StreamReader()
    stream.set_exception(TimeoutError())
    with EmailMemory(Turns()).reserve() as reservation, pytest.raises(TimeoutError):
        await EmailReader(stream, reservation).read()
