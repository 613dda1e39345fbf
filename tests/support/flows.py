"""Work for a flow, as if a request had begun it."""

import asyncio
from contextvars import copy_context

from tidings.kit.concurrency.fair_queuing import current_flow


def in_flow(flow, work):
    """A task that does the work in this flow."""
    context = copy_context()
    context.run(current_flow.set, flow)
    return asyncio.create_task(work, context=context)
