"""Puts forwarding, the inbox, the API description and the diagnosis together."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import msgspec

from tidings.client.http import RemoteProblem
from tidings.client.internal.inboxes import InboxesClient
from tidings.client.internal.users import UsersClient
from tidings.gateway.access.app import AccessParts
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.front.diagnosis.app import build_diagnosis_collector
from tidings.gateway.front.diagnosis.collector import FindingsGauge
from tidings.gateway.front.inbox.feed import CountFeed
from tidings.gateway.front.proxy.calls import Route
from tidings.gateway.front.proxy.categories import TemplateCategories
from tidings.gateway.front.proxy.changes import ForwardedChangeValidator
from tidings.gateway.front.proxy.erasures import LastNotifications
from tidings.gateway.front.proxy.exports import UserExports
from tidings.gateway.front.proxy.forwarding import Forwarder
from tidings.gateway.front.proxy.routes import build_route_table
from tidings.gateway.front.proxy.services import ServiceProxy
from tidings.gateway.front.proxy.user_ids import ForwardedUserIds
from tidings.gateway.front.proxy.webhooks import open_webhooks
from tidings.gateway.front.proxy.withdrawals import Withdrawals
from tidings.gateway.front.schema.api import READ_SECONDS, ServicePages
from tidings.gateway.history.app import HistoryParts
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.parts import Connections, Parts
from tidings.gateway.sending.app import SendingParts
from tidings.kit.jobs import Job


@asynccontextmanager
async def open_front(
    connections: Connections,
    access: AccessParts,
    history: HistoryParts,
    sending: SendingParts,
    document: Callable[[], dict[str, Any]],
) -> AsyncIterator[Parts]:
    """Set up the parts that make the gateway the entry point to the other services, while the block runs.

    They forward requests and webhooks, stream inbox counts, export user data, serve the API reference and
    collect diagnostic findings. `document` returns the OpenAPI description of the gateway's own routes.
    """
    settings = connections.settings
    inbox = connections.services().get("inbox")
    inboxes = None if inbox is None else InboxesClient(inbox)
    counts = CountFeed(inboxes)
    diagnosed = build_diagnosis_collector(connections, access.concerns)
    findings = FindingsGauge(diagnosed)
    diagnosing = Job(
        "diagnosis", findings.diagnose, wakeup=findings.scraped, pause=120, waits="diagnosis_failed"
    )
    urls = {"users": settings.users_url, "templates": settings.templates_url, "inbox": settings.inbox_url}
    forwarder = Forwarder(connections.session, {name: url for name, url in urls.items() if url})
    routes = _build_forwarded_routes(connections, access, history, sending, inboxes)
    async with open_webhooks(settings.channel_urls) as webhooks:
        yield Parts(
            provides=[
                forwarder,
                ServiceProxy(forwarder, connections.tokens, routes),
                webhooks,
                counts,
                ServicePages(connections.services(READ_SECONDS), document),
                diagnosed,
                diagnosed.own,
            ],
            jobs=[*_inbox_stream_jobs(counts), diagnosing],
            readings=[findings.reading],
            on_stop=[counts.end_streams],
        )


def _build_forwarded_routes(
    connections: Connections,
    access: AccessParts,
    history: HistoryParts,
    sending: SendingParts,
    inboxes: InboxesClient | None,
) -> list[Route[Any]]:
    database = connections.database
    broadcasts = sending.broadcasts
    merged_users = access.merged_users
    return build_route_table(
        categories=TemplateCategories(UsersClient(connections.services()["users"])),
        changes=ForwardedChangeValidator(
            connections.services(), KeyStore(database), broadcasts.needs, broadcasts.receivers
        ),
        erasures=LastNotifications(database),
        exports=UserExports(database, inboxes, merged_users.feed, sending.schedule_planner),
        user_ids=ForwardedUserIds(history.user_ids, merged_users.feed),
        withdrawals=Withdrawals(SearchStore(database), sending.canceller, sending.removals, merged_users),
    )


def _inbox_stream_jobs(feed: CountFeed) -> list[Job]:
    job = partial(Job, outages=(RemoteProblem, msgspec.DecodeError))
    return [
        job(
            "inbox_changes", feed.follow, wakeup=feed.follower, endless=True, waits="inbox_changes_not_heard"
        ),
        job("inbox_counts", feed.send_due_counts, wakeup=feed.wakeup, waits="inboxes_not_counted"),
        Job("inbox_readers", feed.check_readers, every=5, waits="readers_not_checked"),
    ]
