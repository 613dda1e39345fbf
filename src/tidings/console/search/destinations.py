"""Finds templates, partials, broadcasts, audiences and other pages by the beginnings of their words."""

import asyncio
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote

from cachetools import TTLCache

from tidings.client.paging import Listing
from tidings.console.layout.navigation import NAVIGATION
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.console.layout.words import title_of
from tidings.console.schedules.words import title_of as schedule_title
from tidings.contracts.scopes import Scope

KEPT_SECONDS: Final = 10.0
MAX_LISTED: Final = 200
"""How many of each kind can be found by name."""
_WORD: Final = re.compile(r"[\W_]+")


@dataclass(frozen=True, slots=True)
class Destination:
    """A page to open. `kind` says what it is about."""

    kind: str
    name: str
    path: str
    detail: str = ""


class DestinationFinder:
    """Searches the names that a person can see. They are read again after a few seconds."""

    def __init__(self) -> None:
        self._known: TTLCache[object, list[Destination]] = TTLCache(1_000, KEPT_SECONDS)

    async def find(self, context: RequestContext, text: str, *, again: bool = False) -> list[Destination]:
        """The destinations that match a text: each of its words begins a word of the name. Pages come last.

        With `again`, all names are read again, to find the newest ones too.
        """
        wanted = [*_split_words(text)]
        if not wanted:
            return []
        destinations = None if again else self._known.get(context.session.id)
        if destinations is None:
            destinations = self._known[context.session.id] = await _fetch_destinations(context)
        pages = [Destination("Page", name, path) for path, name, scope in NAVIGATION if context.may(scope)]
        return [one for one in (*destinations, *pages) if _matches_words(wanted, one)]


def _split_words(text: str) -> Iterable[str]:
    return filter(None, _WORD.split(text.casefold()))


def _matches_words(wanted: Iterable[str], destination: Destination) -> bool:
    words = [*_split_words(f"{destination.name} {destination.detail}")]
    return all(any(word.startswith(one) for word in words) for one in wanted)


async def _fetch_destinations(context: RequestContext) -> list[Destination]:
    async def first(listing: Listing[Any, Any], field: str, scope: Scope) -> list[Any]:
        # A service that is not responding is left out, so that the others can still be found.
        page = await optional(listing.page(limit=MAX_LISTED), None) if context.may(scope) else None
        return getattr(page, field) if page else []

    tidings = context.tidings
    templates, partials, broadcasts, schedules, categories, audiences, senders = await asyncio.gather(
        first(tidings.authoring.find(), "templates", Scope.TEMPLATES_READ),
        first(tidings.authoring.find_partials(), "partials", Scope.TEMPLATES_READ),
        first(tidings.broadcasts.find(), "broadcasts", Scope.NOTIFICATIONS_READ),
        first(tidings.schedules.find(all_keys=True), "schedules", Scope.NOTIFICATIONS_READ),
        first(tidings.categories.find(), "categories", Scope.USERS_READ),
        first(tidings.audiences.find(), "audiences", Scope.USERS_READ),
        first(tidings.senders.find(), "senders", Scope.USERS_READ),
    )
    return [
        *(Destination("Template", one.id, f"/templates/{one.id}") for one in templates),
        *(Destination("Partial", one.name, f"/partials/{one.name}") for one in partials),
        *(Destination("Broadcast", title_of(one), f"/broadcasts/{one.id}") for one in broadcasts),
        *(Destination("Schedule", schedule_title(one), f"/schedules/{one.id}") for one in schedules),
        *(Destination("Category", one.name, f"/categories/{one.id}", one.id) for one in categories),
        *(Destination("Audience", one.name, f"/audiences/{quote(one.id)}", one.id) for one in audiences),
        *(Destination("Sender", one.name, f"/senders/{quote(one.id)}", one.address) for one in senders),
    ]
