"""The topics and digests of a person, in short."""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from tidings.console.layout.optional import optional
from tidings.console.layout.request_context import RequestContext
from tidings.console.people.preference_rows import FREQUENCIES
from tidings.contracts.digests import Frequency
from tidings.contracts.users import Category, User

MOST_SHOWN: Final = 3


@dataclass(frozen=True, slots=True)
class SomeTopics:
    """The first topics of a list, and whether it has more."""

    names: list[str]
    more: bool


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


def digests_of(user: User, categories: Iterable[Category]) -> list[tuple[str, str]]:
    """The names of the categories that the person gets as digests, and how often."""
    chosen = {name: choice.every for name, choice in user.preferences.categories.items()}
    every = [(one.name, chosen.get(one.id) or one.digest.every) for one in categories if one.digest]
    return [(name, FREQUENCIES.get(often, often)) for name, often in every if often != Frequency.NOW]
