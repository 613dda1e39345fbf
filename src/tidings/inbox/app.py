"""Puts the inbox service together."""

from collections.abc import AsyncIterator, Coroutine, Iterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from litestar import Litestar

from tidings.client.internal.users import UsersClient
from tidings.delivery.providers_file import in_order
from tidings.delivery.worker import channel_app, consuming, open_runtime
from tidings.inbox.arrivals.channel import InboxChannel
from tidings.inbox.arrivals.provider import InboxConfig, InboxProvider
from tidings.inbox.arrivals.store import ArrivalStore
from tidings.inbox.engagement.store import ReportStore
from tidings.inbox.engagement.worker import ReportsDue, publish_reports
from tidings.inbox.items.store import ItemStore
from tidings.inbox.retention.store import RemovalStore
from tidings.inbox.retention.worker import (
    ERASURE_SECONDS,
    EXPIRY_SECONDS,
    OLD_SECONDS,
    Trimmer,
    delete_old,
    follow_erasures,
    hide_expired,
)
from tidings.inbox.routes import API
from tidings.inbox.settings import InboxSettings
from tidings.inbox.streams.changes import open_changes
from tidings.kit.audit.retention import keeping_audit_log
from tidings.kit.audit.store import AuditLog
from tidings.kit.background import background, repeat
from tidings.kit.database import open_database
from tidings.kit.diagnosis.postgresql import look_at_database
from tidings.kit.http.process import Service, run_process, serving
from tidings.rendering.bounded import open_renderer


@asynccontextmanager
async def open_inbox(settings: InboxSettings) -> AsyncIterator[Litestar]:
    """The application, with the channel's consumers and all background work, as long as the block runs."""
    async with (
        open_database(
            settings.database_url,
            direct_url=settings.database_direct_url,
            schema="inbox",
            package="tidings.inbox",
            patience=settings.database_seconds,
            migrating=settings.migrate,
        ) as database,
        keeping_audit_log(database, settings.audit_retention_days),
        open_renderer() as renderer,
        open_changes(settings.database_direct_url or settings.database_url) as changes,
    ):
        trimmer = Trimmer(removals := RemovalStore(database), most=settings.max_messages)
        provider = InboxProvider(ArrivalStore(database), trimmer.note)
        async with (
            open_runtime(
                "inbox",
                settings,
                in_order({provider.name: InboxConfig()}),
                lambda _: InboxChannel(renderer, provider),
            ) as runtime,
            background(
                publish_reports(ReportStore(database), runtime.collaborators.reporter, due := ReportsDue()),
                trimmer.run(),
                *_cleaning(removals, runtime.collaborators.users, settings),
            ),
            runtime.providers.telling(),
            consuming(runtime, settings),
        ):
            yield channel_app(
                runtime,
                settings,
                API,
                look_at_database(
                    database,
                    settings.database_url,
                    schema="inbox",
                    production=settings.environment == "production",
                ),
                provides=[ItemStore(database), changes, due, AuditLog(database)],
                checks={"postgresql": database.ping},
                on_stop=[changes.end_streams],
            )


def _cleaning(
    store: RemovalStore, users: UsersClient, settings: InboxSettings
) -> Iterator[Coroutine[Any, Any, None]]:
    yield repeat(partial(hide_expired, store), seconds=EXPIRY_SECONDS, failed="expired_messages_stay")
    yield repeat(
        partial(delete_old, store, days=settings.retention_days),
        seconds=OLD_SECONDS,
        failed="old_messages_stay",
    )
    yield repeat(partial(follow_erasures, store, users), seconds=ERASURE_SECONDS, failed="erasures_wait")


SERVICE = Service("inbox", InboxSettings, serving(open_inbox))


def main() -> None:
    run_process(SERVICE)
