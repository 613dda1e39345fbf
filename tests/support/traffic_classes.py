"""Work for a flow, as if a request had begun it."""

import asyncio
from contextvars import copy_context

from tidings.kit.concurrency.fair_queuing import current_traffic_class


def in_traffic_class(flow, work):
    """A task that does the work in this flow."""
    context = copy_context()
    context.run(current_traffic_class.set, flow)
    return asyncio.create_task(work, context=context)
