"""Puts the recording, the replays and the API of dead letters together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta

from tidings.gateway.accept.resolver import RequestResolver
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.gateway.dead_letters.consumer import recording_dead_letters
from tidings.gateway.dead_letters.editor import DeadLetterEditor
from tidings.gateway.dead_letters.reader import DeadLetterReader
from tidings.gateway.dead_letters.replays.replayer import Replayer
from tidings.gateway.dead_letters.replays.store import ReplayStore
from tidings.gateway.dead_letters.replays.worker import ReplayWorker
from tidings.gateway.dead_letters.store import DeadLetterStore
from tidings.gateway.outbox.dispatcher import Dispatcher
from tidings.gateway.search.store import ReadingStore
from tidings.kit.background import background, repeat
from tidings.kit.broker.port import Broker
from tidings.kit.database import Database
from tidings.kit.ids import now

BURST = 500
NOTING_SECONDS = 60.0
REPORTED_WITHIN = timedelta(minutes=10)
"""Delay after the last attempt, because the report and the dead letter use different queues."""


@asynccontextmanager
async def open_dead_letters(
    database: Database,
    broker: Broker,
    dispatcher: Dispatcher,
    outbox: CallbackOutbox,
    resolver: RequestResolver,
    *,
    limit: float,
) -> AsyncIterator[list[object]]:
    """Record and replay dead letters while the block runs; yields what the routes need.

    `limit`: seconds that the last dead letters may take at the end.
    """
    letters, replays = DeadLetterStore(database, outbox), ReplayStore(database)
    replayer = Replayer(letters, replays, resolver, dispatcher)
    worker = ReplayWorker(replays, replayer)

    async def note_providers() -> None:
        while await letters.note_providers(before=now() - REPORTED_WITHIN, limit=BURST) == BURST:
            pass

    noting = repeat(note_providers, seconds=NOTING_SECONDS, failed="noting_providers_failed")
    async with recording_dead_letters(letters, broker, limit=limit), background(worker.work(), noting):
        yield [
            letters,
            DeadLetterReader(letters, ReadingStore(database)),
            DeadLetterEditor(letters, resolver),
            replayer,
            replays,
            worker,
        ]
