"""The list of people, and the page of one."""

import asyncio
from typing import Any, Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.broadcasts.words import OUTCOMES, shown, why
from tidings.console.layout.optional import optional
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import NOT_FOUND, is_id, people_like
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.console.layout.words import MARKS, asked_for
from tidings.console.people.person import read_person
from tidings.console.people.preference_rows import digests_of
from tidings.console.people.topics import topics_of
from tidings.contracts.codes import Channel
from tidings.contracts.notifications import Notifications
from tidings.contracts.users import Users
from tidings.kit.http.routes import Routes

MOST_FOUND: Final = 100
MOST_CHARACTERS: Final = 254
BROADCASTS: Final = 5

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
    return await _listed(context, asked, cursor)


@routes.post()
async def find_people(context: SignedIn) -> Response[str]:
    """People by the beginning of their name or address. The text is not in the address of the page."""
    form = context.form
    text, locale = form.text("text").strip(), form.text("locale").strip()
    if not text:
        return await _listed(context, {"locale": locale})
    users = await people_like(context.tidings, text[:MOST_CHARACTERS], limit=MOST_FOUND)
    people = [one for one in users if not locale or (one.locale or "").casefold() == locale.casefold()]
    more = len(users) == MOST_FOUND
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
            _sent(context, user_id, wanted, cursor=cursor),
            topics_of(context, UUID(user_id)),
            optional(context.tidings.broadcasts.find(user_id=UUID(user_id)).page(limit=BROADCASTS), None),
        )
        found = await or_none(asking, only={"unknown_user"})
    if found is None:
        own = await or_none(context.tidings.users.find(external_id=user_id).page(limit=1), only=NOT_FOUND)
        if own and own.users:
            return redirect(address_of(f"/people/{own.users[0].id}", **asked))
        return context.render("people/unknown.html", status=404, user_id=user_id)
    known, sent, topics, recent = found
    path = f"/people/{user_id}"
    return context.render(
        "people/notifications.html",
        known=known,
        sent=sent.notifications,
        topics=topics,
        broadcasts=[shown(one) for one in recent.broadcasts if one.recipient] if recent else [],
        outcomes={outcome: label._asdict() for outcome, label in OUTCOMES.items()},
        why=why,
        digests=digests_of(known.user, known.categories),
        asked=asked,
        cursor=cursor,
        channels=known.channels,
        older=sent.next_cursor and address_of(path, **asked, cursor=sent.next_cursor),
        tab="notifications",
    )


async def _listed(context: RequestContext, asked: dict[str, str], cursor: str = "") -> Response[str]:
    """A page of the people who match a filter, or the error in the filter."""
    wanted: dict[str, Any] = {name: value or None for name, value in asked.items()}
    page = await submit(context.tidings.users.find(**wanted).page(cursor=cursor or None))
    found, fault = (Users(users=[]), page.first_error) if isinstance(page, Rejection) else (page, "")
    older = found.next_cursor and address_of("/people", **asked, cursor=found.next_cursor)
    return context.render(
        "people/list.html", people=found.users, asked=asked, fault=fault, older=older, cursor=cursor
    )


async def _sent(
    context: RequestContext, user_id: str, wanted: dict[str, Any], *, cursor: str
) -> Notifications:
    """The notifications sent to a person. If no template can have the typed name, there are none."""
    page = context.tidings.notifications.find(user_id=user_id, **wanted).page(cursor=cursor or None)
    return await or_none(page, only={"invalid_request"}) or Notifications(notifications=[])
