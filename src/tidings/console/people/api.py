"""The list of people, and the pages of one with their notifications, topics and inbox."""

import asyncio
from dataclasses import dataclass
from typing import Any, Final, cast
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery
from litestar.response import Redirect

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.broadcasts.words import OUTCOMES, shown, why
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import NOT_FOUND, is_id
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, optional, or_none, submit
from tidings.console.layout.words import MARKS, asked_for
from tidings.console.people.person import read_person
from tidings.console.people.preference_rows import digests_of
from tidings.console.schedules.words import describe_schedule
from tidings.contracts.codes import Channel
from tidings.contracts.inboxes import InboxPage, Selection
from tidings.contracts.notifications import Notifications
from tidings.contracts.users import Users
from tidings.kit.http.routes import Routes

MAX_FOUND: Final = 100
MAX_CHARACTERS: Final = 254
BROADCASTS: Final = 5
SCHEDULES: Final = 5

MAX_TOPICS: Final = 3

SELECTIONS: Final = ("unread", "read", "archived")

routes = Routes("/people")


@routes.get()
async def people(
    *,
    context: SignedIn,
    email: FromQuery[str] = "",
    external_id: FromQuery[str] = "",
    locale: FromQuery[str] = "",
    cursor: FromQuery[str] = "",
) -> Response[str]:
    """People, newest first."""
    asked = {"email": email.strip(), "external_id": external_id.strip(), "locale": locale.strip()}
    return await _render_list_page(context, asked, cursor)


@routes.post()
async def find_people(context: SignedIn) -> Response[str]:
    """People by the beginning of their name or address. The text is not in the address of the page."""
    form = context.form
    text = form.text("text").strip()
    locale = form.text("locale").strip()
    if not text:
        return await _render_list_page(context, {"locale": locale})
    users = await context.tidings.users.search(text[:MAX_CHARACTERS], limit=MAX_FOUND)
    people = [one for one in users if not locale or (one.locale or "").casefold() == locale.casefold()]
    more = len(users) == MAX_FOUND
    return context.render(
        "people/list.html", people=people, asked={"text": text, "locale": locale}, more=more
    )


@routes.get("/{user_id:str}")
async def person(
    *,
    context: SignedIn,
    user_id: FromPath[str],
    status: FromQuery[str] = "",
    channel: FromQuery[str] = "",
    template_id: FromQuery[str] = "",
    cursor: FromQuery[str] = "",
) -> Response[Any]:
    """One person: their details, whether they can be reached, and notifications sent to them."""
    asked = {
        "status": status if status in MARKS else "",
        "channel": channel if channel in [*Channel] else "",
        "template_id": template_id.strip(),
    }
    wanted: dict[str, Any] = {name: value for name, value in asked.items() if value}
    if "status" in wanted:
        wanted |= asked_for(wanted.pop("status"))
    found = None
    if is_id(user_id):
        asking = asyncio.gather(
            read_person(context, UUID(user_id), all_categories=True),
            _fetch_notifications(context, user_id, wanted, cursor=cursor),
            _topics_of(context, UUID(user_id)),
            optional(context.tidings.broadcasts.find(user_id=UUID(user_id)).page(limit=BROADCASTS), None),
            optional(
                context.tidings.schedules.find(user_id=user_id, all_keys=True).page(limit=SCHEDULES), None
            ),
        )
        found = await or_none(asking, only={"unknown_user"})
    if found is None:
        own = await or_none(context.tidings.users.find(external_id=user_id).page(limit=1), only=NOT_FOUND)
        if own and own.users:
            return redirect(address_of(f"/people/{own.users[0].id}", **asked))
        return context.render("people/unknown.html", status=404, user_id=user_id)
    known, sent, topics, recent, schedules = found
    if known.user.id != UUID(user_id):  # The user was merged into another one.
        return redirect(address_of(known.path, **asked))
    path = f"/people/{user_id}"
    return context.render(
        "people/notifications.html",
        known=known,
        sent=sent.notifications,
        topics=topics,
        broadcasts=[shown(one) for one in recent.broadcasts if one.recipient] if recent else [],
        schedules=[describe_schedule(one) for one in schedules.schedules] if schedules else [],
        more_schedules=schedules and schedules.next_cursor,
        outcomes=OUTCOMES,
        why=why,
        digests=digests_of(known.user, known.categories),
        asked=asked,
        cursor=cursor,
        channels=known.channels,
        older=sent.next_cursor and address_of(path, **asked, cursor=sent.next_cursor),
        tab="notifications",
    )


async def _render_list_page(
    context: RequestContext, asked: dict[str, str], cursor: str = ""
) -> Response[str]:
    """A page of the people who match a filter, or the error in the filter."""
    wanted: dict[str, Any] = {name: value or None for name, value in asked.items()}
    page = await submit(context.tidings.users.find(**wanted).page(cursor=cursor or None))
    found, fault = (Users(users=[]), page.first_error) if isinstance(page, Rejection) else (page, "")
    older = found.next_cursor and address_of("/people", **asked, cursor=found.next_cursor)
    return context.render(
        "people/list.html", people=found.users, asked=asked, fault=fault, older=older, cursor=cursor
    )


async def _fetch_notifications(
    context: RequestContext, user_id: str, wanted: dict[str, Any], *, cursor: str
) -> Notifications:
    """The notifications sent to a person. If no template can have the typed name, there are none."""
    page = context.tidings.notifications.find(user_id=user_id, **wanted).page(cursor=cursor or None)
    return await or_none(page, only={"invalid_request"}) or Notifications(notifications=[])


@dataclass(frozen=True, slots=True)
class SomeTopics:
    """The first topics of a list, and whether it has more."""

    names: list[str]
    more: bool


@routes.get("/{user_id:uuid}/topics")
async def show_topics(
    user_id: FromPath[UUID], context: SignedIn, *, cursor: FromQuery[str] = "", mutes: FromQuery[str] = ""
) -> Response[str]:
    """A page of the followed topics, and one of the muted ones. `mutes` is the cursor of the second."""
    topics = context.tidings.topics
    known, followed, muted = await asyncio.gather(
        read_person(context, user_id, all_categories=True),
        topics.followed(user_id).page(cursor=cursor or None),
        topics.mutes(user_id).page(cursor=mutes or None),
    )
    path = f"{known.path}/topics"
    return context.render(
        "people/topics.html",
        known=known,
        followed=followed.topics,
        mutes=muted.mutes,
        categories={one.id: one.name for one in known.categories},
        more_followed=followed.next_cursor and address_of(path, cursor=followed.next_cursor, mutes=mutes),
        more_mutes=muted.next_cursor and address_of(path, cursor=cursor, mutes=muted.next_cursor),
        tab="topics",
    )


async def _topics_of(context: RequestContext, user_id: UUID) -> dict[str, SomeTopics]:
    """The followed and the muted topics by their label. Lists that are empty or unavailable are left out."""
    topics = context.tidings.topics
    followed, muted = await asyncio.gather(
        optional(topics.followed(user_id).page(limit=MAX_TOPICS), None),
        optional(topics.mutes(user_id).page(limit=MAX_TOPICS), None),
    )
    found = {}
    if followed and followed.topics:
        found["Follows"] = SomeTopics([one.topic for one in followed.topics], bool(followed.next_cursor))
    if muted and muted.mutes:
        names = [*dict.fromkeys(one.topic for one in muted.mutes)]
        found["Has muted"] = SomeTopics(names, bool(muted.next_cursor))
    return found


@routes.get("/{user_id:uuid}/inbox")
async def show_inbox(
    user_id: FromPath[UUID], context: SignedIn, *, status: FromQuery[str] = "", before: FromQuery[str] = ""
) -> Response[str]:
    """The messages in a person's inbox, and whether they have been read."""
    known = await read_person(context, user_id)
    chosen = status if status in SELECTIONS else ""
    found: InboxPage | None = None
    fault = ""
    try:
        found = await context.tidings.inboxes.read(
            user_id, status=cast("Selection", chosen or "all"), before=before or None
        )
    except (RemoteProblem, RemoteUnavailable) as error:
        fault = error.problem.detail if isinstance(error, RemoteProblem) else "The inbox is not responding"
    path = f"{known.path}/inbox"
    return context.render(
        "people/inbox.html",
        status=503 if fault else 200,
        known=known,
        found=found,
        fault=fault,
        chosen=chosen,
        selections=SELECTIONS,
        older=found and found.next and address_of(path, status=chosen, before=found.next),
        tab="inbox",
    )


@routes.post("/{user_id:uuid}/inbox/{item_id:uuid}/withdraw")
async def withdraw(user_id: FromPath[UUID], item_id: FromPath[UUID], context: SignedIn) -> Redirect:
    """Remove a message from a person's inbox."""
    # A colleague may have withdrawn it already.
    await submit(context.tidings.inboxes.withdraw(user_id, item_id), only={"unknown_message"})
    return redirect(f"/people/{user_id}/inbox")
