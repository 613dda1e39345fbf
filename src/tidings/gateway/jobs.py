"""Everything that a gateway does in the background, except for consuming queues."""

from dataclasses import dataclass
from functools import partial
from typing import Final

import asyncpg
import msgspec

from tidings.client.http import RemoteProblem
from tidings.contracts.codes import Priority
from tidings.gateway.access.credentials.verification import KeyChecks
from tidings.gateway.access.idempotency.middleware import IdempotencyMiddleware
from tidings.gateway.front.diagnosis.gauges import FindingsGauge
from tidings.gateway.front.inbox.feed import CountFeed
from tidings.gateway.history.events.feed import CHANNEL, Feed
from tidings.gateway.history.results.store import ResultStore
from tidings.gateway.history.statistics.store import OutcomeStore
from tidings.gateway.notifications.callbacks.app import Callbacks
from tidings.gateway.notifications.callbacks.changes import ChangeFollower
from tidings.gateway.notifications.callbacks.delivery_store import NEXT_CALLBACK
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.notifications.dispatch.store import next_dispatch
from tidings.gateway.notifications.secrets import NEXT_SECRET, SecretsStore
from tidings.gateway.notifications.storage.short_rows import NEXT_TO_MAKE_WHOLE, ShortRowStore
from tidings.gateway.sending.broadcasts.app import BroadcastParts
from tidings.gateway.sending.dead_letters.consumer import DeadLetterRecorder
from tidings.gateway.sending.dead_letters.replays.store import NEXT_REPLAY
from tidings.gateway.sending.dead_letters.replays.worker import ReplayWorker
from tidings.gateway.sending.digests.closing import DigestCloser
from tidings.gateway.sending.digests.rescheduling import DigestRescheduler
from tidings.gateway.sending.digests.store import NEXT_DIGEST, WHILE_HELD
from tidings.gateway.sending.removals.store import NEXT_REMOVAL
from tidings.gateway.sending.removals.worker import Removals
from tidings.gateway.sending.schedules.time_zone_changes import TimeZoneFollower
from tidings.gateway.sending.schedules.worker import ScheduleWorker
from tidings.gateway.sending.schedules.worker_store import NEXT_SCHEDULE
from tidings.gateway.settings import GatewaySettings
from tidings.gateway.upkeep.retention.erasures import NEXT_ERASURE, ErasureFollower
from tidings.gateway.upkeep.retention.worker import RetentionWorker
from tidings.kit.audit.retention import audit_retention
from tidings.kit.database import Database
from tidings.kit.jobs import Job, Jobs, Look
from tidings.kit.listener import listening

LOOK_SECONDS: Final = 0.5
"""How late a gateway notices work that it did not know of, such as a notification that was just scheduled."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Workers:
    """The parts of the gateway that have steps."""

    dispatcher: NotificationDispatcher
    schedules: ScheduleWorker
    moves: TimeZoneFollower
    digests: DigestCloser
    digest_times: DigestRescheduler
    removals: Removals
    broadcasts: BroadcastParts
    callbacks: Callbacks
    changes: ChangeFollower
    dead_letters: DeadLetterRecorder
    replays: ReplayWorker
    erasures: ErasureFollower
    retention: RetentionWorker


def gateway_jobs(
    settings: GatewaySettings,
    database: Database,
    workers: Workers,
    *,
    api_keys: KeyChecks,
    idempotency: IdempotencyMiddleware,
    events: Feed,
    counts: CountFeed,
    findings: FindingsGauge,
) -> Jobs:
    """All jobs of a gateway."""
    url = settings.database_direct_url or settings.database_url
    jobs = [
        *dispatching(workers.dispatcher),
        *_sending_later(workers),
        *_digests(workers),
        *_broadcasts(database, workers),
        *_callbacks(workers),
        *_retention(settings, database, workers),
        *event_streams(events, url),
        *_inbox_streams(counts),
        Job(
            "key_uses", api_keys.store_uses, every=60, flush=api_keys.store_uses, waits="key_uses_not_stored"
        ),
        # A quarter of the lease, so that it survives two failed renewals.
        Job(
            "claims",
            idempotency.renew_claims,
            every=settings.idempotency_lease_seconds / 4,
            waits="claims_not_renewed",
        ),
        Job("expired_responses", idempotency.drop_expired, every=60, waits="cleaning_failed"),
        Job("statistics", OutcomeStore(database).add_up, every=10, waits="counts_wait"),
        Job("results", ResultStore(database).add_up, every=10, waits="counts_wait"),
        Job("diagnosis", findings.diagnose, wakeup=findings.scraped, pause=120, waits="diagnosis_failed"),
    ]
    return Jobs("gateway", jobs, Look(database, LOOK_SECONDS))


def dispatching(dispatcher: NotificationDispatcher) -> list[Job]:
    """The jobs that publish notifications to the broker."""
    marks = dispatcher.marks
    return [
        *(
            Job(
                f"publish.{queue}",
                partial(dispatcher.publish_fresh, queue),
                wakeup=backlog.wakeup,
                waits="dispatch_failed",
            )
            for queue, backlog in dispatcher.fresh.items()
        ),
        *(
            Job(
                f"sweep.{priority}",
                partial(dispatcher.sweep, priority),
                due=next_dispatch(priority),
                waits="sweep_failed",
            )
            for priority in Priority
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


def _sending_later(workers: Workers) -> list[Job]:
    replays = workers.replays
    return [
        Job(
            "schedules",
            workers.schedules.work,
            due=NEXT_SCHEDULE,
            waits="schedules_wait",
            failed="schedules_failed",
        ),
        Job(
            "moves",
            workers.moves.follow,
            every=5,
            retry=10,
            waits="moves_wait",
            failed="moves_failed",
            outages=(RemoteProblem,),
        ),
        Job("removals", workers.removals.look_again, due=NEXT_REMOVAL, waits="removals_wait"),
        Job(
            "replays",
            replays.replay_some,
            due=NEXT_REPLAY,
            wakeup=replays.wakeup,
            waits="replaying_waits",
            failed="replaying_failed",
        ),
        Job(
            "dead_letter_providers",
            workers.dead_letters.note_providers,
            every=60,
            waits="noting_providers_failed",
        ),
    ]


def _digests(workers: Workers) -> list[Job]:
    job = partial(Job, waits="digests_wait", failed="digests_failed", outages=(RemoteProblem,))
    return [
        job("digests", workers.digests.close_due, due=NEXT_DIGEST),
        job("digest_periods", workers.digest_times.follow_categories, due=WHILE_HELD, pause=5),
    ]


def _broadcasts(database: Database, workers: Workers) -> list[Job]:
    return [
        *workers.broadcasts.jobs,
        Job(
            "whole_rows", ShortRowStore(database).make_whole, due=NEXT_TO_MAKE_WHOLE, waits="whole_rows_wait"
        ),
    ]


def _callbacks(workers: Workers) -> list[Job]:
    dispatcher, subscriptions = workers.callbacks.dispatcher, workers.callbacks.subscriptions
    return [
        Job(
            "callbacks",
            dispatcher.publish_due,
            due=NEXT_CALLBACK,
            wakeup=dispatcher.wakeup,
            waits="callbacks_not_dispatched",
        ),
        Job("subscriptions", subscriptions.refresh, every=2, waits="subscriptions_not_refreshed"),
        Job("changes", workers.changes.catch_up, every=2, waits="changes_wait"),
        Job("old_callbacks", dispatcher.drop_old, every=60, waits="cleaning_failed"),
    ]


def _retention(settings: GatewaySettings, database: Database, workers: Workers) -> list[Job]:
    erasures, retention = workers.erasures, workers.retention
    erasing = partial(
        Job, waits="erasures_wait", failed="erasing_failed", outages=(RemoteProblem, asyncpg.PostgresError)
    )
    return [
        erasing("receive_erasures", erasures.receive, every=settings.erasure_seconds),
        erasing("apply_erasures", erasures.apply, due=NEXT_ERASURE, wakeup=erasures.received),
        Job(
            "retention",
            retention.apply,
            every=600,
            retry=1,
            wakeup=retention.wakeup,
            waits="data_life_waits",
            failed="data_life_failed",
            outages=(asyncpg.PostgresError,),
        ),
        Job("secrets", SecretsStore(database).delete_due, due=NEXT_SECRET, retry=10, waits="secrets_wait"),
        audit_retention(database, settings.audit_retention_days),
    ]


def event_streams(feed: Feed, url: str) -> list[Job]:
    """The jobs that follow the events in the database at `url`, and send them to the open streams."""
    return [
        listening(
            url, CHANNEL, lambda _: feed.wakeup.wake(), name="tidings-gateway-events", wakeup=feed.listener
        ),
        Job(
            "events",
            feed.hand_out,
            wakeup=feed.wakeup,
            waits="events_not_read",
            outages=(asyncpg.PostgresError,),
        ),
        Job("event_readers", feed.check_readers, every=3, waits="readers_not_checked"),
    ]


def _inbox_streams(feed: CountFeed) -> list[Job]:
    outages = (RemoteProblem, msgspec.DecodeError)
    return [
        Job(
            "inbox_changes",
            feed.follow,
            wakeup=feed.follower,
            endless=True,
            waits="inbox_changes_not_heard",
            outages=outages,
        ),
        Job("inbox_counts", feed.send_some, wakeup=feed.wakeup, waits="inboxes_not_counted", outages=outages),
        Job("inbox_readers", feed.check_readers, every=5, waits="readers_not_checked"),
    ]
