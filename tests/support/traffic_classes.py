"""Work for a traffic class, as if a request had begun it."""

import asyncio
from contextvars import copy_context

from tidings.kit.concurrency.fair_queuing import current_traffic_class


def in_traffic_class(traffic_class, work):
    """A task that does the work in this traffic class."""
    context = copy_context()
    context.run(current_traffic_class.set, traffic_class)
    return asyncio.create_task(work, context=context)
