"""Why a notification is where it is, over HTTP."""

import asyncio
from contextlib import suppress
from typing import Final
from uuid import UUID

from litestar.di import NamedDependency

from tidings.contracts.codes import Status
from tidings.contracts.explaining import Explanation
from tidings.contracts.notifications import Notification
from tidings.gateway.access.credentials.visibility import if_visible_to
from tidings.gateway.history.explain import examples
from tidings.gateway.history.explain.explanation import explanation, with_digest
from tidings.gateway.history.explain.outages import OutageFinder
from tidings.gateway.history.explain.store import ExplanationFacts, ExplanationStore
from tidings.gateway.history.explain.summary import IN_TABLE, WaitingConditions, is_due
from tidings.gateway.history.search.store import NOTIFICATION, SearchStore
from tidings.gateway.notifications.channel_services import ChannelServices
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.kit.security.auth import AuthenticatedRequest, requires

FORECAST_SECONDS: Final = 5.0
"""How long an explanation waits for its forecast. A hanging service would delay it for half a minute."""

routes = Routes(
    "/v1/notifications/{notification_id:str}/explain",
    guards=[requires("notifications:read")],
    tags=["notifications"],
)


@routes.get(
    summary="Explain a notification's state",
    responses={200: examples.EXPLAINED_ANSWER},
    errors={404: "`unknown_notification`", 503: "`database_unavailable`"},
)
async def explain_notification(
    *,
    notification_id: IdInPath,
    request: AuthenticatedRequest,
    search_store: NamedDependency[SearchStore],
    explanation_store: NamedDependency[ExplanationStore],
    outage_finder: NamedDependency[OutageFinder],
    channels: NamedDependency[ChannelServices],
) -> Explanation:
    """Lists every decision about a notification in order. If it is waiting, says for what and until when."""

    async def explain(wanted: UUID) -> Explanation | None:
        found = if_visible_to(request.user, await search_store.notification(wanted, request.user))
        # Read second, so that no step of the timeline lacks its trace.
        facts = await explanation_store.read_facts(found.id) if found else None
        if found is None or facts is None:
            return None
        if found.status is Status.SCHEDULED and not is_due(found, facts):
            return explanation(found, facts, await _forecast(found, explanation_store, channels))
        return explanation(
            found, facts, await _find_waiting_conditions(found, facts, explanation_store, outage_finder)
        )

    own = NOTIFICATION.found(await explain(NOTIFICATION.id_of(notification_id)), notification_id)
    digest = await explain(own.digest_id) if own.digest_id else None
    return with_digest(own, digest) if digest else own


async def _forecast(
    found: Notification, explanation_store: ExplanationStore, channels: ChannelServices
) -> WaitingConditions:
    """What would happen to a notification at its scheduled time, unless that takes long to find out."""
    if message := await explanation_store.read_message(found.id):
        with suppress(TimeoutError):
            async with asyncio.timeout(FORECAST_SECONDS):
                return WaitingConditions(forecast=await channels.dry_run(message, found.send_at or now()))
    return WaitingConditions()


async def _find_waiting_conditions(
    found: Notification,
    facts: ExplanationFacts,
    explanation_store: ExplanationStore,
    outage_finder: OutageFinder,
) -> WaitingConditions:
    """The outage or the queue that delays a notification that is due."""
    if found.settled or not is_due(found, facts):
        return WaitingConditions()
    if found.status in IN_TABLE and (outage := await outage_finder.broker()):
        return WaitingConditions(outage)
    channel = await outage_finder.channel(found.channel, found.priority)
    outage = channel.outage
    if outage is not None and (not outage.is_partial or found.reason is outage.reason):
        return WaitingConditions(outage)
    if found.status not in {*IN_TABLE, Status.QUEUED}:
        return WaitingConditions()
    return WaitingConditions(ahead=await explanation_store.count_ahead(found), per_second=channel.per_second)
