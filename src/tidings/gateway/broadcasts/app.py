"""Sets up broadcasts in a gateway: the objects for the API, and the workers."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from tidings.client.internal.users import UsersClient
from tidings.gateway.accept.acceptance import Acceptance
from tidings.gateway.accept.resolver import RequestResolver
from tidings.gateway.broadcasts.checks import RunningChecks
from tidings.gateway.broadcasts.counts import CountStore
from tidings.gateway.broadcasts.ending import BroadcastEnding
from tidings.gateway.broadcasts.halting import BroadcastHalter
from tidings.gateway.broadcasts.listing import AudienceLister
from tidings.gateway.broadcasts.planner import BroadcastPlanner
from tidings.gateway.broadcasts.recipients import RecipientStore
from tidings.gateway.broadcasts.sending import BroadcastSender
from tidings.gateway.broadcasts.store import BroadcastStore
from tidings.gateway.broadcasts.watching import RefusalWatch
from tidings.gateway.broadcasts.worker import BroadcastWorkers
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.gateway.cancel.canceller import Canceller
from tidings.kit.background import background, repeat
from tidings.kit.database import Database

ADD_UP_SECONDS: Final = 1.0
WATCH_SECONDS: Final = 2.0


@asynccontextmanager
async def open_broadcasts(
    database: Database,
    acceptance: Acceptance,
    resolver: RequestResolver,
    canceller: Canceller,
    *,
    outbox: CallbackOutbox,
    users: UsersClient,
) -> AsyncIterator[list[object]]:
    """Work on broadcasts while the block runs. Yields the objects that the routes need."""
    ending = BroadcastEnding(users, outbox)
    workers = BroadcastWorkers(
        database,
        AudienceLister(database, users, outbox),
        BroadcastSender(database, acceptance, RunningChecks(users, resolver.templates), ending, outbox),
        BroadcastHalter(database, canceller, ending, outbox),
    )
    async with background(
        *workers.works(),
        repeat(CountStore(database).add_up, seconds=ADD_UP_SECONDS, failed="broadcast_counts_wait"),
        repeat(RefusalWatch(database, outbox).look, seconds=WATCH_SECONDS, failed="broadcast_watch_waits"),
    ):
        yield [
            BroadcastStore(database, outbox),
            RecipientStore(database),
            BroadcastPlanner(resolver, users),
            workers,
        ]
