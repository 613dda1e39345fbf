"""Puts the storing, dispatching, states and callbacks of notifications together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from tidings.client.internal.changes import ChangeFeed
from tidings.contracts.codes import Priority
from tidings.contracts.queues import CRITICAL_QUEUES
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.notifications.callbacks.app import Callbacks, open_callbacks
from tidings.gateway.notifications.callbacks.changes import POLL_SECONDS, UserChangePoller
from tidings.gateway.notifications.callbacks.lease_store import NEXT_CALLBACK
from tidings.gateway.notifications.dispatch.dispatcher import LINGER_SECONDS, NotificationDispatcher
from tidings.gateway.notifications.dispatch.losses import CONFIRM_SECONDS, LossRecovery, QueueInspector
from tidings.gateway.notifications.dispatch.overdue_store import NEXT_OVERDUE, OverdueStore
from tidings.gateway.notifications.dispatch.store import next_dispatch
from tidings.gateway.notifications.replacing.store import BlockSends, Replacer
from tidings.gateway.notifications.secrets import NEXT_SECRET, SecretsStore
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.notifications.storage.attachments import AttachmentStore
from tidings.gateway.notifications.store import NotificationStore
from tidings.gateway.parts import Connections, Parts
from tidings.kit.jobs import Job


@dataclass(frozen=True, slots=True, kw_only=True)
class NotificationParts(Parts):
    """The store, state machine, dispatcher and callbacks that other parts of the gateway use."""

    store: NotificationStore
    states: NotificationStates
    dispatcher: NotificationDispatcher
    callbacks: Callbacks
    attachments: AttachmentStore


@asynccontextmanager
async def open_notifications(
    connections: Connections, merged_users: MergedUsers, block_sends: BlockSends
) -> AsyncIterator[NotificationParts]:
    """Set up the storage, dispatch and callbacks of notifications for the duration of the block."""
    settings = connections.settings
    database = connections.database
    broker = connections.broker
    dispatcher = NotificationDispatcher(
        database, broker, bundled=settings.bundle_notifications, window_size=settings.window_size
    )
    recovery = LossRecovery(OverdueStore(database), QueueInspector(broker, settings.cache_url))
    attachments = AttachmentStore(database)
    delete_secrets = SecretsStore(database).delete_due
    async with open_callbacks(settings, database) as callbacks:
        states = NotificationStates(database, callbacks.recorder)
        changes = UserChangePoller(database, callbacks.recorder, ChangeFeed(connections.services()["users"]))
        replacer = Replacer(states, merged_users, block_sends)
        lifetime = timedelta(hours=settings.idempotency_hours)
        yield NotificationParts(
            store=NotificationStore(database, states, replacer, lifetime=lifetime),
            states=states,
            dispatcher=dispatcher,
            callbacks=callbacks,
            attachments=attachments,
            provides=[callbacks, attachments],
            jobs=[
                *dispatch_jobs(dispatcher),
                Job(
                    "lost_messages",
                    recovery.check_queues,
                    due=NEXT_OVERDUE,
                    pause=CONFIRM_SECONDS,
                    waits="lost_messages_not_checked",
                ),
                *_callback_jobs(callbacks, changes),
                Job("secrets", delete_secrets, due=NEXT_SECRET, retry=10, waits="secrets_wait"),
                Job("unused_files", attachments.delete_unused, every=600, waits="cleaning_failed"),
            ],
        )


def dispatch_jobs(dispatcher: NotificationDispatcher) -> list[Job]:
    """The jobs that publish notifications to the broker."""
    marks = dispatcher.marks
    publish = dispatcher.publish_due
    sweep = dispatcher.sweep
    return [
        *(
            Job(
                f"publish.{queue}",
                partial(publish, queue),
                wakeup=backlog.wakeup,
                linger=0 if queue in CRITICAL_QUEUES else LINGER_SECONDS,
                last_step=partial(dispatcher.publish_last, queue),
                polls=True,
                waits="dispatch_failed",
            )
            for queue, backlog in dispatcher.backlogs.items()
        ),
        *(
            Job(f"sweep.{one}", partial(sweep, one), due=next_dispatch(one), waits="sweep_failed")
            for one in Priority
        ),
        Job(
            "marks",
            marks.write_due,
            wakeup=marks.wakeup,
            retry=0.1,
            flush=marks.write_all,
            waits="marks_wait",
        ),
        Job("expired_keys", dispatcher.drop_expired_keys, every=60, waits="cleaning_failed"),
    ]


def _callback_jobs(callbacks: Callbacks, changes: UserChangePoller) -> list[Job]:
    run_round = callbacks.dispatcher.run_round
    wakeup = callbacks.dispatcher.wakeup
    return [
        Job("callbacks", run_round, due=NEXT_CALLBACK, wakeup=wakeup, waits="callbacks_not_dispatched"),
        Job(
            "subscriptions",
            callbacks.subscriptions.refresh,
            every=2,
            follows="gateway",
            waits="subscriptions_not_refreshed",
        ),
        Job(
            "changes",
            changes.catch_up,
            every=POLL_SECONDS,
            follows="users",
            wakeup=changes.wakeup,
            waits="changes_wait",
        ),
        Job("old_callbacks", callbacks.deliveries.drop_old, every=60, waits="cleaning_failed"),
    ]
