"""The topics that a person follows, and those that they have muted."""

import asyncio
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.optional import optional
from tidings.console.layout.pages import address_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.people.person import read_person
from tidings.kit.http.routes import Routes

MOST_SHOWN: Final = 3


@dataclass(frozen=True, slots=True)
class SomeTopics:
    """The first topics of a list, and whether it has more."""

    names: list[str]
    more: bool


routes = Routes("/people/{user_id:uuid}/topics")


@routes.get()
async def show_topics(
    user_id: FromPath[UUID], context: SignedIn, *, cursor: FromQuery[str] = "", mutes: FromQuery[str] = ""
) -> Response[str]:
    """A page of each list. `mutes` is the cursor of the second."""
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


async def topics_of(context: RequestContext, user_id: UUID) -> dict[str, SomeTopics]:
    """The followed and the muted topics by their label. Lists that are empty or unavailable are left out."""
    topics = context.tidings.topics
    followed, muted = await asyncio.gather(
        optional(topics.followed(user_id).page(limit=MOST_SHOWN), None),
        optional(topics.mutes(user_id).page(limit=MOST_SHOWN), None),
    )
    found = {}
    if followed and followed.topics:
        found["Follows"] = SomeTopics([one.topic for one in followed.topics], bool(followed.next_cursor))
    if muted and muted.mutes:
        names = [*dict.fromkeys(one.topic for one in muted.mutes)]
        found["Has muted"] = SomeTopics(names, bool(muted.next_cursor))
    return found
