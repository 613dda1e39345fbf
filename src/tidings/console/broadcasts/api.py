"""The list of broadcasts, and the pages of one."""

import asyncio
import dataclasses
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from http import HTTPStatus
from operator import attrgetter
from typing import Any, Final
from uuid import UUID

import msgspec
from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.params import FromPath, FromQuery
from litestar.response import Stream
from msgspec.structs import replace

from tidings.console.broadcasts.preview import saved_preview
from tidings.console.broadcasts.words import OUTCOMES, STATES, counts_of, shown, why
from tidings.console.layout.choices import categories_of
from tidings.console.layout.measures import MEASURES, SKIPPED, TOTAL, Counted, Measure, Reading
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import people_with
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.spreadsheets import download
from tidings.console.layout.submitting import Rejection, optional, submit
from tidings.console.layout.words import plural
from tidings.contracts.broadcast_changes import BroadcastRetry
from tidings.contracts.broadcasts import (
    EXPORTED,
    Broadcast,
    BroadcastOutcome,
    BroadcastProgress,
    BroadcastRevision,
    BroadcastStatus,
)
from tidings.contracts.codes import Reason, Status
from tidings.contracts.results import COMPLAINT_LIMITS, ResultCounts, ResultGroup, ResultShares, ResultSplit
from tidings.contracts.scopes import Scope
from tidings.kit.http.routes import Routes

BROADCASTS: Final = 20
DRAFTS: Final = 10
RECIPIENTS: Final = 25
ENDED: Final = "broadcast_ended"
CONFLICT: Final = {HTTPStatus.CONFLICT}

LISTED: Final = [
    MEASURES[name] for name in ("sent", "bounced", "failed", "skipped", "complained", "unsubscribed")
]
"""The columns of the list of broadcasts."""
_BOUNCES: Final = {Reason.RECIPIENT_REFUSED, Reason.HARD_BOUNCE, Reason.SOFT_BOUNCE, Status.BOUNCED}

routes = Routes("/broadcasts")


@routes.get()
async def broadcasts(
    context: SignedIn, status: FromQuery[str] = "", cursor: FromQuery[str] = "", drafts: FromQuery[str] = ""
) -> Response[str]:
    """Drafts and broadcasts with their results, newest first. `drafts` is the cursor of the drafts."""
    wanted = BroadcastStatus(status) if status in STATES else None
    page = await context.tidings.broadcasts.find(status=wanted).page(cursor=cursor or None, limit=BROADCASTS)
    results = await _results_of(context, page.broadcasts)
    figures = {one.id: listed_figures(one.progress, results.get(str(one.id))) for one in page.broadcasts}
    unsent = None
    if context.may(Scope.NOTIFICATIONS_WRITE) and not cursor and not context.region:
        listing = context.tidings.broadcast_drafts.find()
        unsent = await optional(listing.page(cursor=drafts or None, limit=DRAFTS), None)
    return context.render(
        "broadcasts/list.html",
        drafts=unsent,
        older_drafts=unsent and unsent.next_cursor and address_of("/broadcasts", drafts=unsent.next_cursor),
        found=[{**shown(one), "figures": figures[one.id]} for one in page.broadcasts],
        columns=[one for one in LISTED if any(one.name in row for row in figures.values())],
        states=[(state, label.word) for state, label in STATES.items()],
        wanted=wanted,
        fresh=not cursor,
        older=page.next_cursor and address_of("/broadcasts", status=wanted, cursor=page.next_cursor),
    )


@routes.get("/{broadcast_id:uuid}")
async def show_broadcast(
    *,
    broadcast_id: FromPath[UUID],
    context: SignedIn,
    outcome: FromQuery[str] = "",
    reason: FromQuery[str] = "",
    cursor: FromQuery[str] = "",
) -> Response[str]:
    """The results of a broadcast, and its recipients with an outcome."""
    wanted = _parse_outcome(outcome)
    recipients = context.tidings.broadcasts.recipients(broadcast_id, outcome=wanted, reason=reason or None)
    broadcast, page, results = await asyncio.gather(
        context.tidings.broadcasts.read(broadcast_id),
        recipients.page(cursor=cursor or None, limit=RECIPIENTS),
        optional(context.tidings.statistics.results(broadcast_id=broadcast_id), None),
    )
    path = f"/broadcasts/{broadcast_id}"
    may_name = context.may(Scope.USERS_READ)
    return context.render(
        "broadcasts/one.html",
        **shown(broadcast),
        audience=may_name and await optional(context.tidings.audiences.read(broadcast.audience), None),
        figures=all_figures(broadcast.progress, results),
        counts=counts_of(broadcast.progress),
        outcome=wanted,
        reason=reason,
        recipients=[
            {"one": one, "label": OUTCOMES[one.outcome], "why": why(one.reason)} for one in page.recipients
        ],
        people=await people_with(context, (one.user_id for one in page.recipients)),
        more=page.next_cursor and address_of(path, outcome=wanted, reason=reason, cursor=page.next_cursor),
        export=address_of(f"{path}/recipients.csv", outcome=wanted, reason=reason),
    )


@routes.get("/{broadcast_id:uuid}/recipients.csv")
async def download_recipients(
    broadcast_id: FromPath[UUID], context: SignedIn, outcome: FromQuery[str] = "", reason: FromQuery[str] = ""
) -> Stream:
    """The recipients that match the filter, as a file."""
    recipients = context.tidings.broadcasts.recipients(
        broadcast_id,
        outcome=_parse_outcome(outcome),
        reason=reason or None,
        addresses=context.may(Scope.USERS_READ),
    )
    return await download("recipients", recipients, {name: attrgetter(name) for name in EXPORTED})


@routes.get("/{broadcast_id:uuid}/message")
async def show_message(
    broadcast_id: FromPath[UUID], context: SignedIn, revision: FromQuery[str] = ""
) -> Response[str]:
    """The notification of a broadcast, in its present revision or an earlier one."""
    broadcast = await context.tidings.broadcasts.read(broadcast_id)
    # The gateway lists no revisions for a caller who cannot read notifications.
    revisions = broadcast.revisions or [msgspec.convert(broadcast, BroadcastRevision, from_attributes=True)]
    chosen = next((one for one in revisions if str(one.revision) == revision), revisions[-1])
    outlook, categories = await asyncio.gather(
        saved_preview(context, chosen, broadcast.audience), categories_of(context)
    )
    return context.render(
        "broadcasts/message.html", **shown(broadcast), chosen=chosen, outlook=outlook, categories=categories
    )


@routes.get("/{broadcast_id:uuid}/retry")
async def ask_for_retry(broadcast_id: FromPath[UUID], context: SignedIn) -> Response[str]:
    """The number of people who would get the broadcast again."""
    context.require(Scope.NOTIFICATIONS_WRITE)
    counted = await submit(context.tidings.broadcasts.retry(broadcast_id, dry_run=True), only=CONFLICT)
    return await _retry_page(context, broadcast_id, counted)


@routes.post("/{broadcast_id:uuid}/retry")
async def retry_broadcast(broadcast_id: FromPath[UUID], context: SignedIn) -> Response[Any]:
    """Send the broadcast again to the people for whom it failed."""
    retry = context.tidings.broadcasts.retry(broadcast_id, newest_template=bool(context.form.text("newest")))
    retried = await submit(retry, only={*CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY})
    if isinstance(retried, Rejection):
        return await _retry_page(context, broadcast_id, retried)
    return redirect(f"/broadcasts/{broadcast_id}")


@routes.post("/{broadcast_id:uuid}/{action:str}")
async def change_broadcast(
    broadcast_id: FromPath[UUID], action: FromPath[str], context: SignedIn
) -> Response[Any]:
    """Pause, resume or stop a broadcast. One that has ended does not change."""
    client = context.tidings.broadcasts
    resume = partial(client.resume, newest_template=bool(context.form.text("newest")))
    actions: dict[str, Callable[[UUID], Awaitable[Broadcast]]]
    actions = {"pause": client.pause, "resume": resume, "stop": client.stop}
    if action not in actions:
        raise NotFoundException
    changed = await submit(actions[action](broadcast_id), only={ENDED, HTTPStatus.UNPROCESSABLE_ENTITY})
    if isinstance(changed, Rejection) and changed.code != ENDED:  # the newest version does not fit
        values = shown(await client.read(broadcast_id))
        return context.render("broadcasts/not_resumed.html", status=422, **values, fault=changed.all_errors)
    return redirect(f"/broadcasts/{broadcast_id}")


async def _retry_page(
    context: RequestContext, broadcast_id: UUID, counted: BroadcastRetry | Rejection
) -> Response[str]:
    broadcast = await context.tidings.broadcasts.read(broadcast_id)
    fault = counted.detail if isinstance(counted, Rejection) else ""
    return context.render("broadcasts/retry.html", **shown(broadcast), counted=counted, fault=fault)


async def _results_of(context: RequestContext, found: Sequence[Broadcast]) -> dict[str, Counted | None]:
    """The results of broadcasts by their ids. Empty if they cannot be read now."""
    since = min((one.started_at for one in found if one.started_at), default=None)
    if since is None:
        return {}
    results = await optional(
        context.tidings.statistics.results(since=since, split=ResultSplit.BROADCAST_ID), None
    )
    if results is None:
        return {}
    known: dict[str, Counted | None] = {group.name: group for group in results.groups}
    # A response only has the largest groups.
    smaller = [one.id for one in found if results.more and one.started_at and str(one.id) not in known]
    each = await asyncio.gather(
        *(optional(context.tidings.statistics.results(broadcast_id=one), None) for one in smaller)
    )
    return known | dict(zip(map(str, smaller), each, strict=True))


def _parse_outcome(name: str) -> BroadcastOutcome | None:
    return BroadcastOutcome(name) if name in OUTCOMES else None


def listed_figures(progress: BroadcastProgress, results: Counted | None) -> dict[str, Reading]:
    """The figures in the list that apply to a broadcast, by name."""
    counted = _by_person(progress, results)
    return {one.name: one.read(counted, COMPLAINT_LIMITS) for one in LISTED if one.applies(counted)}


def all_figures(progress: BroadcastProgress, results: Counted | None) -> list[Reading]:
    """The figures that apply to a broadcast."""
    counted = _by_person(progress, results)
    return [
        _with_people(one, counted)
        for one in MEASURES.values()
        if one not in {TOTAL, SKIPPED} and one.applies(counted)
    ]


def _with_people(measure: Measure, counted: Counted) -> Reading:
    reading = measure.read(counted, COMPLAINT_LIMITS)
    return dataclasses.replace(reading, note=reading.note and plural(measure.count(counted), "user"))


def _by_person(progress: BroadcastProgress, results: Counted | None) -> ResultGroup:
    """The results, with the outcomes from the progress, which counts a person once even after a retry."""
    failures = (one for one in progress.reasons if one.outcome is BroadcastOutcome.FAILED)
    bounced = sum(one.count for one in failures if one.reason in _BOUNCES)
    outcomes = {
        "sent": progress.sent + progress.delivered,
        "delivered": progress.delivered,
        "bounced": bounced,
        "failed": progress.failed - bounced,
    }
    attempted = outcomes["sent"] + progress.failed
    shares = {name: count / attempted if attempted else None for name, count in outcomes.items()}
    return ResultGroup(
        name="",
        counts=replace(
            results.counts if results else ResultCounts(), waiting=0, skipped=progress.skipped, **outcomes
        ),
        shares=replace(results.shares if results else ResultShares(), **shares),
    )
