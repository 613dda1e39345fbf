"""Tasks that run for as long as a block."""

import asyncio

from tidings.kit.background import background


async def test_background_work_ends_after_a_lost_cancellation() -> None:
    """If a library catches the first cancellation, the work is cancelled again, and the block ends."""
    caught = asyncio.Event()

    async def work() -> None:
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            caught.set()
        await asyncio.Event().wait()

    async with background(work()):
        await asyncio.sleep(0)  # the work starts
    assert caught.is_set()
