"""The search box at the top of every page, and the search for subjects.

Texts are sent in bodies, so that names and addresses get neither into the browser's history nor into the logs
of proxies. Links can use the query, for ids.
"""

import asyncio
from typing import Any, Final

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromQuery
from msgspec.structs import replace

from tidings.console.layout.pages import redirect
from tidings.console.layout.people import people_with
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, optional, submit
from tidings.console.search.destinations import Destination, DestinationFinder
from tidings.console.search.lookups import SearchResults, address_in, ids_in, is_correlation_id, look_up
from tidings.console.suppressions.words import describe_effect
from tidings.contracts.scopes import Scope
from tidings.contracts.subjects import SubjectMatches, SubjectSearch
from tidings.contracts.users import User
from tidings.kit.http.routes import Routes

MAX_CHARACTERS: Final = 254
MAX_PEOPLE: Final = 6
MAX_DESTINATIONS: Final = 5

MAX_SUBJECTS: Final = 50
OLDER_SECONDS: Final = 3.0
"""How long one click on "Search older notifications" continues while nothing matches."""

Finder = NamedDependency[DestinationFinder]

routes = Routes("/search")


@routes.get()
async def search(context: SignedIn, destination_finder: Finder, q: FromQuery[str] = "") -> Response[Any]:
    """Open the page of the only result, or list all results."""
    return await _show_results(context, destination_finder, q)


@routes.post()
async def search_for(context: SignedIn, destination_finder: Finder) -> Response[Any]:
    """Open the page of the only result, or list all results."""
    return await _show_results(context, destination_finder, context.form.text("q"))


@routes.post("/suggestions")
async def suggest(context: SignedIn, destination_finder: Finder) -> Response[str]:
    """The best results for a text that is still being typed."""
    text = context.form.text("q").strip()[:MAX_CHARACTERS]
    people, destinations = await asyncio.gather(
        _search_people(context, text), destination_finder.find(context, text)
    )
    ids = [Destination("ID", str(one), f"/search?q={one}") for one in ids_in(text)]
    return context.render(
        "search/suggestions.html", people=people, destinations=[*ids, *destinations[:MAX_DESTINATIONS]]
    )


async def _show_results(
    context: RequestContext, destination_finder: DestinationFinder, typed: str
) -> Response[Any]:
    text = typed.strip()[:MAX_CHARACTERS]
    found = SearchResults()
    destinations = list[Destination]()
    if text:
        # Reading all names again costs a fifth of a search, so addresses and numbers use the recent ones.
        is_name = address_in(text) is None and any(map(str.isalpha, text))
        found, destinations = await asyncio.gather(
            look_up(context, text), destination_finder.find(context, text, again=is_name)
        )
    # The name of a template can also be the beginning of others.
    named = [one for one in destinations if one.name.casefold() == text.casefold()] or destinations
    only = found.only if not destinations else named[0].path if len(named) == 1 and not found else None
    if only:
        return redirect(only)
    return context.render(
        "search/search.html",
        search=text,
        found=found,
        describe_effect=describe_effect,
        destinations=destinations,
        recipients=await people_with(
            context, (one.user_id for one in (*found.notifications, *found.by_subject))
        ),
        correlation_id=is_correlation_id(text),
    )


async def _search_people(context: RequestContext, text: str) -> list[User]:
    if not text or not context.may(Scope.USERS_READ):
        return []
    return await optional(context.tidings.users.search(text, limit=MAX_PEOPLE), [])


@routes.get("/subjects")
async def ask_for_subject(context: SignedIn) -> Response[str]:
    """The empty form of the page that searches subjects, further and further back."""
    return context.render("search/subjects.html", text="")


@routes.post("/subjects")
async def search_subjects(context: SignedIn) -> Response[str]:
    """The newest matches, or the next ones after a cursor."""
    text = context.form.text("text").strip()[:MAX_CHARACTERS]
    cursor = context.form.text("cursor")
    if not text:
        return context.render("search/subjects.html", text="")
    found = await submit(
        _next_matches(context, SubjectSearch(text=text, cursor=cursor or None, limit=MAX_SUBJECTS))
    )
    if isinstance(found, Rejection):
        return context.render("search/subjects.html", text=text, fault=found.first_error)
    recipients = await people_with(context, (one.user_id for one in found.notifications))
    return context.render(
        "search/subjects.html", text=text, matches=found, recipients=recipients, continued=bool(cursor)
    )


async def _next_matches(context: RequestContext, search: SubjectSearch) -> SubjectMatches:
    clock = asyncio.get_running_loop().time
    until = clock() + OLDER_SECONDS
    found = await context.tidings.notifications.search(search)
    while search.cursor and found.next_cursor and not found.notifications and clock() < until:
        found = await context.tidings.notifications.search(replace(search, cursor=found.next_cursor))
    return found
