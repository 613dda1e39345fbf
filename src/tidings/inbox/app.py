"""Puts the inbox service together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from litestar import Litestar

from tidings.client.http import RemoteProblem
from tidings.contracts.codes import Channel
from tidings.delivery.providers_file import providers_in_order
from tidings.delivery.worker import Collaborators, open_channel_app, open_collaborators, open_runtime
from tidings.inbox.arrivals.channel import InboxChannel
from tidings.inbox.arrivals.provider import InboxConfig, InboxProvider
from tidings.inbox.arrivals.store import ArrivalStore
from tidings.inbox.engagement.store import NEXT_REPORT, EngagementStore, ReportsDue
from tidings.inbox.items.store import ItemStore
from tidings.inbox.merges.store import NEXT_MERGE, MergeStore
from tidings.inbox.merges.worker import InboxMerger
from tidings.inbox.people import LISTENER, NEWS
from tidings.inbox.retention.store import NEXT_EXPIRY, NEXT_STRAGGLERS, RetentionStore
from tidings.inbox.retention.worker import Trimmer, follow_erasures
from tidings.inbox.routes import API
from tidings.inbox.settings import InboxSettings
from tidings.inbox.streams.changes import InboxChanges
from tidings.inbox.withdrawals.store import WithdrawalStore
from tidings.kit.audit.retention import audit_retention
from tidings.kit.audit.store import AuditLog
from tidings.kit.diagnosis.postgresql import database_checks
from tidings.kit.http.process import Service, serving
from tidings.kit.jobs import Job, Jobs, PollConfig
from tidings.kit.listener import listener_job
from tidings.kit.postgres.database import Database, open_database


@asynccontextmanager
async def open_inbox(settings: InboxSettings, *, background: bool = True) -> AsyncIterator[Litestar]:
    """The application, with the channel's consumers and all background work, as long as the block runs.

    Without `background`, it still consumes its queues, but `app.state.jobs` only run on request.
    """
    async with (
        open_database(
            settings.database_url,
            direct_url=settings.database_direct_url,
            schema="inbox",
            package="tidings.inbox",
            min_timeout=settings.database_seconds,
            migrating=settings.migrate,
        ) as database,
        open_collaborators(Channel.INBOX, settings) as given,
    ):
        trimmer = Trimmer(RetentionStore(database), most=settings.max_messages)
        merges = MergeStore(database)
        merger = InboxMerger(merges, given.users, trimmer.note, after=await merges.last_received())
        changes = InboxChanges()
        due = ReportsDue()
        provider = InboxProvider(ArrivalStore(database), trimmer.note)
        providers = providers_in_order({provider.name: InboxConfig()})
        jobs = _build_jobs(
            settings, database, given, trimmer=trimmer, merger=merger, changes=changes, due=due
        )
        production = settings.environment == "production"
        async with (
            open_runtime(InboxChannel(given.renderer, provider), providers, given) as runtime,
            jobs.running(loops=background),
            open_channel_app(
                runtime,
                API,
                database_checks(database, settings.database_url, schema="inbox", production=production),
                provides=[
                    database.barrier,
                    ItemStore(database),
                    WithdrawalStore(database),
                    merger,
                    changes,
                    due,
                    AuditLog(database),
                ],
                checks={"postgresql": database.ping},
                on_stop=[changes.end_streams],
            ) as app,
        ):
            app.state.jobs = jobs
            yield app


def _build_jobs(
    settings: InboxSettings,
    database: Database,
    given: Collaborators,
    *,
    trimmer: Trimmer,
    merger: InboxMerger,
    changes: InboxChanges,
    due: ReportsDue,
) -> Jobs:
    store = RetentionStore(database)
    url = settings.database_direct_url or settings.database_url
    reports = partial(EngagementStore(database).hand_over, given.reporter)
    old = partial(store.delete_old, days=settings.retention_days)
    erasures = partial(follow_erasures, store, given.users, merger.feed)
    jobs = [
        listener_job(
            url, NEWS, changes.receive, name=LISTENER, wakeup=changes.listener, is_wanted=changes.has_feeds
        ),
        Job("reports", reports, due=NEXT_REPORT, wakeup=due, retry=2, waits="reports_wait"),
        Job("trim", trimmer.trim, wakeup=trimmer.wakeup, waits="inboxes_not_trimmed"),
        Job("expired_messages", store.hide_expired, due=NEXT_EXPIRY, pause=1, waits="expired_messages_stay"),
        Job("old_messages", old, every=600, waits="old_messages_stay"),
        Job("erasures", erasures, every=5, follows="users", waits="erasures_wait", outages=(RemoteProblem,)),
        Job("merges", merger.apply_next, due=NEXT_MERGE, wakeup=merger.wakeup, waits="merges_wait"),
        Job("stragglers", store.erase_stragglers, due=NEXT_STRAGGLERS, waits="erasures_wait"),
        audit_retention(database, settings.audit_retention_days),
    ]
    return Jobs("inbox", jobs, PollConfig(database, seconds=2))


SERVICE = Service("inbox", InboxSettings, serving(open_inbox, id_from="users"))
