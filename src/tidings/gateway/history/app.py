"""Puts tracking, the search, live events, explanations and all counts together."""

from dataclasses import dataclass

import asyncpg

from tidings.client.internal.templates import TemplatesClient
from tidings.client.internal.users import UsersClient
from tidings.contracts.queues import STATUS_QUEUE
from tidings.gateway.access.app import AccessParts
from tidings.gateway.history.events.feed import CHANNEL, EventFeed
from tidings.gateway.history.events.store import EventStore
from tidings.gateway.history.explain.outages import OutageFinder
from tidings.gateway.history.explain.store import ExplanationStore
from tidings.gateway.history.providers.client import ProviderReader
from tidings.gateway.history.results.reactions import Unsubscriptions
from tidings.gateway.history.results.store import ResultStore
from tidings.gateway.history.search.expected import ExpectedSubjects
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.history.search.user_ids import UserIdResolver
from tidings.gateway.history.statistics.backlog import BacklogStore
from tidings.gateway.history.statistics.rejections import COMPILE_TIMEOUT, DraftImpactChecker
from tidings.gateway.history.statistics.store import OutcomeStore
from tidings.gateway.history.tracking.consumer import CONCURRENCY as REPORTS_AT_ONCE
from tidings.gateway.history.tracking.consumer import StatusReportHandler
from tidings.gateway.history.tracking.engagement import EngagementRecorder
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications.app import NotificationParts
from tidings.gateway.parts import READ_TIMEOUT, Connections, Parts, QueueConsumer
from tidings.kit.jobs import Job
from tidings.kit.listener import listener_job


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryParts(Parts):
    user_ids: UserIdResolver


def build_history(
    connections: Connections, access: AccessParts, notifications: NotificationParts
) -> HistoryParts:
    """Build the status consumer, event streams, search and statistics of the gateway."""
    settings = connections.settings
    database = connections.database
    tracking = TrackingStore(notifications.states, notifications.dispatcher.marks.drop)
    events = EventStore(database)
    outcomes = OutcomeStore(database)
    results = ResultStore(database)
    feed = EventFeed(events, max_streams=settings.limit_event_streams)
    providers = ProviderReader(connections.services())
    users = UsersClient(connections.services(max(READ_TIMEOUT, settings.look_up_seconds))["users"])
    user_ids = UserIdResolver(users, SearchStore(database), access.merged_users)
    return HistoryParts(
        user_ids=user_ids,
        provides=[
            EngagementRecorder(TrackingStore(notifications.states), settings.service_secrets),
            SearchStore(database),
            user_ids,
            ExpectedSubjects(database, TemplatesClient(connections.services()["templates"])),
            TemplatesClient(connections.services(COMPILE_TIMEOUT)["templates"]),
            events,
            feed,
            ExplanationStore(database),
            providers,
            OutageFinder(providers, connections.broker),
            outcomes,
            BacklogStore(database),
            DraftImpactChecker(database, connections.renderer),
            results,
            Unsubscriptions(database),
        ],
        consumers=[QueueConsumer(STATUS_QUEUE, StatusReportHandler(tracking), REPORTS_AT_ONCE)],
        jobs=[
            *event_stream_jobs(feed, settings.database_direct_url or settings.database_url),
            Job("statistics", outcomes.add_up, every=10, follows="gateway", waits="counts_wait"),
            Job("results", results.add_up, every=10, follows="gateway", waits="counts_wait"),
        ],
        on_stop=[feed.end_streams],
    )


def event_stream_jobs(feed: EventFeed, url: str) -> list[Job]:
    """The jobs that follow the events in the database at `url`, and send them to the open streams."""
    outages = (asyncpg.PostgresError,)
    return [
        listener_job(
            url,
            CHANNEL,
            lambda _: feed.wakeup.wake(),
            name="tidings-gateway-events",
            wakeup=feed.listener,
            is_wanted=feed.has_streams,
        ),
        Job(
            "events",
            feed.distribute_events,
            wakeup=feed.wakeup,
            polls=True,
            waits="events_not_read",
            outages=outages,
        ),
        Job("event_readers", feed.check_readers, every=3, waits="readers_not_checked"),
    ]
