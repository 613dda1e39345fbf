"""Puts the recording, the replays and the API of dead letters together."""

from functools import partial

from tidings.contracts.queues import FAILED_QUEUE
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.parts import Parts, QueueConsumer
from tidings.gateway.sending.dead_letters.consumer import CONCURRENCY as DEAD_LETTERS_AT_ONCE
from tidings.gateway.sending.dead_letters.consumer import DeadLetterRecorder
from tidings.gateway.sending.dead_letters.editor import DeadLetterEditor
from tidings.gateway.sending.dead_letters.reader import DeadLetterReader
from tidings.gateway.sending.dead_letters.replays.replayer import Replayer
from tidings.gateway.sending.dead_letters.replays.store import NEXT_REPLAY, ReplayStore
from tidings.gateway.sending.dead_letters.replays.warnings import ReplayChecker
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.gateway.sending.resend.preparer import ResendPreparer
from tidings.kit.jobs import Job
from tidings.kit.postgres.database import Database


def build_dead_letters(
    database: Database,
    dispatcher: NotificationDispatcher,
    states: NotificationStates,
    preparer: ResendPreparer,
) -> Parts:
    letters = DeadLetterStore(database, states)
    replays = ReplayStore(database)
    recorder = DeadLetterRecorder(letters)
    replayer = Replayer(letters, replays, preparer, dispatcher)
    reader = DeadLetterReader(letters, SearchStore(database))
    editor = DeadLetterEditor(letters, preparer.resolver)
    checker = ReplayChecker(database)
    replaying = partial(Job, waits="replaying_waits", failed="replaying_failed")
    return Parts(
        provides=[letters, reader, editor, replayer, replays, checker],
        consumers=[QueueConsumer(FAILED_QUEUE, recorder, DEAD_LETTERS_AT_ONCE)],
        jobs=[
            replaying("replays", replayer.replay_some, due=NEXT_REPLAY, wakeup=replayer.wakeup),
            Job("dead_letter_providers", recorder.note_providers, every=60, waits="noting_providers_failed"),
        ],
    )
