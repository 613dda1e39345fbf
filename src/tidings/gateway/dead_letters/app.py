"""Puts the recording, the replays and the API of dead letters together."""

from tidings.gateway.accept.resolver import RequestResolver
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.gateway.dead_letters.consumer import DeadLetterRecorder
from tidings.gateway.dead_letters.editor import DeadLetterEditor
from tidings.gateway.dead_letters.reader import DeadLetterReader
from tidings.gateway.dead_letters.replays.replayer import Replayer
from tidings.gateway.dead_letters.replays.store import ReplayStore
from tidings.gateway.dead_letters.replays.worker import ReplayWorker
from tidings.gateway.dead_letters.store import DeadLetterStore
from tidings.gateway.outbox.dispatcher import Dispatcher
from tidings.gateway.search.store import SearchStore
from tidings.kit.database import Database


def build_dead_letters(
    database: Database, dispatcher: Dispatcher, outbox: CallbackOutbox, resolver: RequestResolver
) -> tuple[DeadLetterRecorder, ReplayWorker, list[object]]:
    """The two workers, and the objects that the routes need."""
    letters, replays = DeadLetterStore(database, outbox), ReplayStore(database)
    replayer = Replayer(letters, replays, resolver, dispatcher)
    worker = ReplayWorker(replays, replayer)
    reader, editor = DeadLetterReader(letters, SearchStore(database)), DeadLetterEditor(letters, resolver)
    return DeadLetterRecorder(letters), worker, [letters, reader, editor, replayer, replays, worker]
