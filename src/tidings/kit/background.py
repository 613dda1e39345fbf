"""Runs tasks for as long as a block runs."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from typing import Any

CANCEL_AGAIN = 2.0
"""Seconds until a task that has not ended is cancelled again. A client that is just connecting may catch the
first cancellation, and the task would continue for as long as the process."""


@asynccontextmanager
async def background(*works: Coroutine[Any, Any, object]) -> AsyncIterator[None]:
    """Run coroutines beside the block. At its end, cancel them and wait for them."""
    tasks = [asyncio.create_task(work) for work in works]
    try:
        yield
    finally:
        left = set(tasks)
        while left:
            for task in left:
                task.cancel()
            _, left = await asyncio.wait(left, timeout=CANCEL_AGAIN)
        await asyncio.gather(*tasks, return_exceptions=True)
