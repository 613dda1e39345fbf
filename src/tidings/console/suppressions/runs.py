"""The addresses that a provider's run of rejections has suppressed, and the page that removes them."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

import msgspec
from litestar import Response
from litestar.exceptions import NotFoundException
from litestar.response import Redirect

from tidings.console.layout.forms import whole_number
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import optional
from tidings.console.suppressions.words import words_of_source
from tidings.contracts.codes import Channel
from tidings.contracts.providers import ProviderStates, RejectionRun
from tidings.contracts.scopes import Scope
from tidings.contracts.users import SuppressionReason, Suppressions
from tidings.contracts.users.suppressions import BounceRemoval
from tidings.kit.http.routes import Routes

PATH: Final = "/suppressions/rejections"
ENTRIES: Final = 50
STORING_TIME: Final = timedelta(seconds=5)
"""A worker adds an entry a moment after its rejection."""

routes = Routes(PATH)


@dataclass(frozen=True, slots=True)
class SuppressingRun:
    """A run of rejections, some of whose suppressions still exist. `link` leads to them."""

    provider: str
    run: RejectionRun
    link: str


async def find_suppressing_runs(
    context: RequestContext, states: ProviderStates, *, min_count: int = 0
) -> list[SuppressingRun]:
    """The runs of email providers whose suppressions have not been removed, if the person can see those."""
    if not context.may(Scope.USERS_READ):
        return []
    found = []
    for provider in (
        one for each in states.channels if each.channel is Channel.EMAIL for one in each.providers
    ):
        for run in provider.rejection_runs:
            wanted = BounceRemoval(provider=provider.name, since=run.since, until=run.until + STORING_TIME)
            if run.count >= min_count and await _may_have_entries(context, wanted):
                found.append(SuppressingRun(provider.name, run, _link_to(wanted)))
    return found


@routes.get()
async def rejections(context: SignedIn) -> Response[str]:
    """The entries that a provider's bounces have added in a period, with the button that removes them."""
    wanted = _read_removal(context.query)
    page = await _fetch_entries(context, wanted, limit=ENTRIES, cursor=context.query.get("cursor"))
    return context.render(
        "suppressions/rejections.html",
        wanted=wanted,
        fields=msgspec.to_builtins(wanted),
        entries=[(one, words_of_source(one)[0]) for one in page.suppressions],
        is_complete=not page.next_cursor and not context.query.get("cursor"),
        older=_link_to(wanted, cursor=page.next_cursor) if page.next_cursor else None,
        removed=whole_number(context.query.get("removed", "")),
    )


@routes.post()
async def remove_bounces(context: SignedIn) -> Redirect:
    """Remove these entries. Doing it twice is not an error."""
    wanted = _read_removal(context.form.typed())
    result = await context.tidings.suppressions.remove_bounces(wanted)
    return redirect(_link_to(wanted, removed=result.removed))


async def _may_have_entries(context: RequestContext, wanted: BounceRemoval) -> bool:
    """Without the user service, the run stays listed."""
    page = await optional(_fetch_entries(context, wanted, limit=1), None)
    return page is None or bool(page.suppressions)


async def _fetch_entries(
    context: RequestContext, wanted: BounceRemoval, *, limit: int, cursor: str | None = None
) -> Suppressions:
    found = context.tidings.suppressions.find(
        reason=SuppressionReason.HARD_BOUNCE, provider=wanted.provider, since=wanted.since, until=wanted.until
    )
    return await found.page(limit=limit, cursor=cursor)


def _link_to(wanted: BounceRemoval, **more: object) -> str:
    return address_of(PATH, **msgspec.to_builtins(wanted), **more)


def _read_removal(typed: Mapping[str, str]) -> BounceRemoval:
    try:
        return msgspec.convert(
            {name: typed.get(name) for name in BounceRemoval.__struct_fields__}, BounceRemoval
        )
    except msgspec.ValidationError as error:
        raise NotFoundException from error
