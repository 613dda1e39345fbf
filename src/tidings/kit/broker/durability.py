"""Keeps a message until its effect in PostgreSQL is as durable as a commit (see `CommitBarrier`)."""

from time import monotonic
from typing import Final

from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Handler, Settlement
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.commit_barrier import CommitBarrier

RETRY_SECONDS: Final = 1.0


def confirm_acknowledgements(handler: Handler, barrier: CommitBarrier) -> Handler:
    """Wrap a handler, so that it acknowledges messages only once PostgreSQL's standby has earlier commits.

    A handler may skip a message because another commit has already done its work. If a failover lost that
    commit after the acknowledgement, the work would never be repeated.
    """

    async def handle(delivery: Delivery) -> Settlement:
        began = monotonic()
        settlement = await handler(delivery)
        if isinstance(settlement, Acknowledge):
            try:
                await barrier.confirm_reads(since=began)
            except Unavailable:
                return Delay(RETRY_SECONDS, counted=False)
        return settlement

    return handle
