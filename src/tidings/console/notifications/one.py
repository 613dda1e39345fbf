"""The page of one notification."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Final, NamedTuple
from uuid import UUID

import msgspec
from litestar import Response

from tidings.client.http import RemoteUnavailable
from tidings.console.layout.people import people_with
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import Rejection, optional, or_none, submit
from tidings.console.layout.words import WITH_DESTINATIONS, changed_address, indented
from tidings.console.notifications import timeline
from tidings.console.notifications.filters import GROUPS
from tidings.console.notifications.secrets import DeletedSecrets, deleted_secrets
from tidings.console.variables.fields import fields_of
from tidings.contracts.base import RenderedMessage
from tidings.contracts.channels import SINGLE_KINDS
from tidings.contracts.codes import Channel, Reason, Status, Step
from tidings.contracts.contents import NotificationContent
from tidings.contracts.explaining import Explanation
from tidings.contracts.notifications import Notification, Notifications
from tidings.contracts.stored_details import read_sender
from tidings.contracts.users import User
from tidings.kit.ids import new_id, now

OF_CONTENT: Final = ("shown", "source", "headers")
VIEWS: Final = {
    "": "What happened",
    "shown": "Preview",
    "source": "Source",
    "headers": "Headers",
    "attempts": "Attempts",
}
SHOWN_EVENTS: Final = 10
BESIDE_SECONDS: Final = 1.0
"""How long the page waits for the content beside the timeline."""
RECEIPTS_WITHIN: Final = timedelta(minutes=10)
"""How long after sending the page waits for a delivery report."""


class RemedyPage(NamedTuple):
    """A page on which the problem of a notification can be fixed, and what to do on it."""

    path: str
    words: str


_BLOCKED: Final = RemedyPage("/suppressions/for/{notification}", "See why the address is suppressed")
_ADDRESS: Final = RemedyPage("/people/{person}/details", "Change the address")
_WISHES: Final = RemedyPage("/people/{person}/preferences", "Check their preferences")
_PROVIDERS: Final = RemedyPage("/providers", "Check the providers")
_BY_REASON: Final[Mapping[Reason, RemedyPage]] = {
    Reason.ADDRESS_SUPPRESSED: _BLOCKED,
    Reason.HARD_BOUNCE: _BLOCKED,
    Reason.RECIPIENT_REFUSED: _ADDRESS,
    Reason.CHANNEL_SWITCHED_OFF: _WISHES,
    Reason.CATEGORY_SWITCHED_OFF: _WISHES,
    Reason.FREQUENCY_CAPPED: _WISHES,
    Reason.QUIET_HOURS: _WISHES,
    **{kind.missing: RemedyPage(_ADDRESS.path, f"Add their {kind.noun}") for kind in SINGLE_KINDS},
    Reason.NO_EMAIL_ADDRESS: _ADDRESS,
    Reason.NO_PUSH_TOKEN: RemedyPage("/people/{person}/devices", "Check their devices"),
    Reason.NO_DESTINATION: RemedyPage("/people/{person}/destinations", "Add a destination"),
    Reason.TOPIC_MUTED: RemedyPage("/people/{person}/topics", "See what they have muted"),
    Reason.NO_PUSH_PROVIDER: _PROVIDERS,
    Reason.CREDENTIAL_REFUSED: _PROVIDERS,
    Reason.PROVIDER_THROTTLED: _PROVIDERS,
    Reason.PROVIDER_UNAVAILABLE: _PROVIDERS,
    Reason.BUDGET_SPENT: _PROVIDERS,
}


def remedy(one: Notification, explained: Explanation, recipient: User | None) -> RemedyPage | None:
    """The best page to start with; None if there is none."""
    if one.redacted_at is not None:
        return None
    reason = explained.reason or one.reason
    known = _BY_REASON.get(reason) if reason else None
    if known is not None and (recipient is not None or known is _PROVIDERS):
        path = known.path.format(person=recipient.id if recipient else "", notification=one.id)
        return RemedyPage(path, known.words)
    if explained.dead_letter_id is not None:
        return RemedyPage(f"/dead-letters/{explained.dead_letter_id}", "Fix and replay it")
    return None


@dataclass(frozen=True, slots=True)
class RefusedForm:
    """The error of a form on the page, with the typed values. `form` is `again` or `stop`.

    `typed` and `faults` are about secret values.
    """

    form: str
    words: str
    reason: str
    typed: Mapping[str, str] = field(default_factory=dict)
    faults: Mapping[str, str] = field(default_factory=dict)
    code: str = ""


async def show_one(
    notification_id: UUID,
    context: RequestContext,
    *,
    view: str = "",
    images: bool = False,
    again: bool = False,
    refused: RefusedForm | None = None,
) -> Response[str]:
    """One notification, in one of the tabs of its page. `again` opens the form for sending it again."""
    (one, people, secrets), explained, (content, lost), events = await asyncio.gather(
        _with_people(context, notification_id),
        context.tidings.notifications.explain(notification_id),
        _fetch_content(context, notification_id, view),
        _fetch_digest_events(context, notification_id),
    )
    recipient = people.get(one.user_id)
    newer = await _fetch_latest_repeat(context, explained)
    typed, faults = (refused.typed, refused.faults) if refused else ({}, {})
    rendered = content.on(one.channel) if content else None
    attempts = [step for step in one.timeline if step.attempt or step.provider]
    if to_destinations := one.channel in WITH_DESTINATIONS:  # otherwise it would seem to be posted twice
        attempts = timeline.once_for_each_target(attempts)
        explained = msgspec.structs.replace(explained, steps=timeline.once_for_each_target(explained.steps))
    views = {
        name: label for name, label in VIEWS.items() if name != "headers" or one.channel is Channel.EMAIL
    }
    summary = timeline.without_codes(explained.summary, one.reason)
    if one.digest_id:  # the page has a link instead
        summary = summary.replace(f" {one.digest_id}", "")
    return context.render(
        "notifications/one.html",
        status=422 if refused else 200,
        one=one,
        explained=explained,
        version=one.template_version or timeline.version_used(explained),
        summary=summary,
        recipient=recipient,
        to_destinations=to_destinations,
        actor=people.get(one.actor_id or ""),
        events=events,
        remedy=remedy(one, explained, recipient),
        new_address=changed_address(one, recipient),
        newer=newer,
        others_wait=one.status is Status.CANCELLED and await _others_wait(context, one),
        sender=_find_sender_name(explained),
        scenes=list(timeline.story(explained, one.note)),
        remarks=list(timeline.REMARKS),
        without_codes=timeline.without_codes,
        attempts=attempts,
        views=views,
        view=view if view in views else "",
        content=content,
        rendered=rendered,
        sources=_collect_sources(rendered) if rendered else {},
        lost=lost,
        images=images,
        live=_can_still_change(one),
        expired=one.expires_at is not None and one.expires_at <= now(),
        key=new_id(),
        again=again,
        refused=refused,
        secrets=fields_of(secrets.shape, {**secrets.typed, **typed}, faults),
        content_deleted=secrets.lost,
    )


async def _with_people(
    context: RequestContext, notification_id: UUID
) -> tuple[Notification, dict[str, User], DeletedSecrets]:
    """The notification with its recipient, its actor and its deleted secrets, which need a second request."""
    one = await context.tidings.notifications.read(notification_id)
    people = people_with(context, [one.user_id, one.actor_id or ""])
    return one, *await asyncio.gather(people, deleted_secrets(context, one))


async def _fetch_digest_events(context: RequestContext, notification_id: UUID) -> Notifications:
    """The newest events of a digest; none for other notifications."""
    page = context.tidings.notifications.find(digest_id=notification_id).page(limit=SHOWN_EVENTS)
    return await optional(page, Notifications(notifications=[]))


async def _others_wait(context: RequestContext, one: Notification) -> bool:
    """Whether notifications of the same request are still waiting."""
    if one.group_id is None:
        return False
    page = context.tidings.notifications.find(group_id=one.group_id, status=GROUPS["waiting"]).page(limit=1)
    return bool((await optional(page, Notifications(notifications=[]))).notifications)


async def _fetch_content(
    context: RequestContext, notification_id: UUID, view: str
) -> tuple[NotificationContent | None, str | None]:
    """The content, or why it cannot be shown. Beside the timeline, it is left out if it takes long."""
    if view not in {"", *OF_CONTENT}:
        return None, None
    try:
        async with asyncio.timeout(None if view else BESIDE_SECONDS):
            content = await submit(context.tidings.notifications.content(notification_id))
    except TimeoutError:
        return None, None
    except RemoteUnavailable as error:
        return None, error.problem.detail if error.problem else "The gateway is not responding"
    return (None, content.detail) if isinstance(content, Rejection) else (content, None)


async def _fetch_latest_repeat(context: RequestContext, found: Explanation) -> Notification | None:
    """The newest repeat, which may repeat another one. Its state is what support needs to know."""
    if not found.replays:
        return None
    return await or_none(context.tidings.notifications.read(max(found.replays)))


def _find_sender_name(found: Explanation) -> str:
    """The named sender of an email, as the worker noted it last; empty for the installation's own sender."""
    details = [step.detail for step in found.steps if step.step == Step.RENDER]
    return read_sender(details[-1]) if details else ""


def _collect_sources(rendered: RenderedMessage) -> dict[str, str]:
    """The parts of an email by heading, or any other content as JSON."""
    pages = {"HTML": getattr(rendered, "html", None), "Text": getattr(rendered, "text", None)}
    given = {heading: text for heading, text in pages.items() if text}
    return given or {"JSON": indented(rendered)}


def _can_still_change(one: Notification) -> bool:
    """Whether new steps can arrive while the page is open."""
    return not one.settled or (one.status is Status.SENT and now() - one.updated_at < RECEIPTS_WITHIN)
