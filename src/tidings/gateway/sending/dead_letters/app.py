"""Puts the recording, the replays and the API of dead letters together."""

from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.dead_letters.consumer import DeadLetterRecorder
from tidings.gateway.sending.dead_letters.editor import DeadLetterEditor
from tidings.gateway.sending.dead_letters.reader import DeadLetterReader
from tidings.gateway.sending.dead_letters.replays.replayer import Replayer
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore
from tidings.gateway.sending.dead_letters.replays.worker import ReplayWorker
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.kit.database import Database


def build_dead_letters(
    database: Database,
    dispatcher: NotificationDispatcher,
    recorder: CallbackRecorder,
    resolver: RequestResolver,
) -> tuple[DeadLetterRecorder, ReplayWorker, list[object]]:
    """The two workers, and the objects that the routes need."""
    letters, replays = DeadLetterStore(database, recorder), ReplayStore(database)
    replayer = Replayer(letters, replays, resolver, dispatcher)
    worker = ReplayWorker(replays, replayer)
    reader, editor = DeadLetterReader(letters, SearchStore(database)), DeadLetterEditor(letters, resolver)
    return DeadLetterRecorder(letters), worker, [letters, reader, editor, replayer, replays, worker]
