"""Looks for problems that need attention and that the person can see. The page does not wait for it."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from datetime import timedelta
from math import inf
from time import monotonic
from typing import Any, Final

import structlog
from cachetools import TTLCache

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.console.layout.navigation import NavigationAlert
from tidings.console.layout.request_context import RequestContext
from tidings.console.overview import attention
from tidings.console.overview.spans import PERIODS, span_of
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.providers import ProviderStates
from tidings.contracts.statistics import Backlog
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

LETTERS_OF: Final = timedelta(days=7)
GROUPS: Final = 20
MAX_CAUSES: Final = 3
FRESH_SECONDS: Final = 4.0
GOOD_SECONDS: Final = 10.0
"""Older results cannot show that all is well, because an outage may have begun since."""
ALERT_SECONDS: Final = 30.0
"""Every page shows the alerts, and grouping many dead letters takes the database a while."""
KEPT_SECONDS: Final = 60.0
WAIT_SECONDS: Final = 0.04
"""A diagnosis takes seconds, so the page shows the last one."""

log = structlog.get_logger(__name__)


async def _check_installation(context: RequestContext) -> Iterable[attention.AttentionItem]:
    return attention.of_diagnosis(await context.tidings.diagnosis.read())


async def _check_providers(context: RequestContext) -> Iterable[attention.AttentionItem]:
    return attention.of_providers(await context.tidings.providers.read())


async def _dead_letters(context: RequestContext) -> Iterable[attention.AttentionItem]:
    since = (now() - LETTERS_OF).replace(second=0, microsecond=0)
    found = await context.tidings.dead_letters.groups(
        DeadLetterFilter(since=since, replayed=False, redacted=False), limit=GROUPS
    )
    typed = {"replayed": "no", "redacted": "no", "since": format_time(since)}
    return attention.of_dead_letters(found, typed, most=MAX_CAUSES)


async def _check_endpoints(context: RequestContext) -> Iterable[attention.AttentionItem]:
    return attention.of_endpoints((await context.tidings.callbacks.find().page(limit=200)).endpoints)


async def _check_complaints(context: RequestContext) -> Iterable[attention.AttentionItem]:
    # A week would hide a bad day, and a day would hide a newsletter of the day before.
    starts = {name: span_of(PERIODS[name], context.zone, now()).since for name in ("week", "day")}
    read = context.tidings.statistics.results
    return attention.of_complaints({name: await read(since=since) for name, since in starts.items()})


async def _fetch_backlog(context: RequestContext) -> Iterable[Backlog]:
    return [await context.tidings.statistics.backlog()]


DiagnosticCheck = Callable[[RequestContext], Awaitable[Iterable[attention.AttentionItem]]]
FindingSource = Callable[[RequestContext], Awaitable[Iterable[Any]]]
_CHECKS: Final[dict[DiagnosticCheck, str]] = {
    _check_installation: "metrics:read",
    _check_providers: "metrics:read",
    _check_complaints: "notifications:read",
    _dead_letters: "dead-letters:read",
    _check_endpoints: "callbacks:read",
}
"""The requests, the most urgent first, each with the scope that it needs."""
_QUICK: Final = (_check_providers, _dead_letters, _check_endpoints)
"""The requests that every page can make, for its navigation. A diagnosis takes seconds."""


@dataclass(slots=True)
class _CachedFindings:
    """The latest response. `found` is None until the first one arrives. `lacking`: the request failed."""

    found: list[Any] | None = None
    lacking: bool = False
    fetched_at: float = -inf
    fetching: asyncio.Task[None] | None = None

    def is_older_than(self, seconds: float) -> bool:
        return monotonic() >= self.fetched_at + seconds

    @property
    def current(self) -> list[Any]:
        """What was found, unless it is too old to describe the present."""
        return [] if self.lacking or self.is_older_than(GOOD_SECONDS) else self.found or []


@dataclass(frozen=True, slots=True)
class AttentionList:
    """The problems that need attention.

    `looking`: some responses are still missing. `whole`: all arrived, and the person can see everything.
    """

    each: list[attention.AttentionItem]
    looking: bool
    whole: bool


class Findings:
    """The latest results for each signed-in person. They are renewed while the person has the page open."""

    def __init__(self) -> None:
        self._cache: TTLCache[object, _CachedFindings] = TTLCache(10_000, KEPT_SECONDS)

    async def newest(self, context: RequestContext) -> AttentionList:
        """The results so far, after a short wait."""
        sources = [source for source, scope in _CHECKS.items() if context.may(scope)]
        found = await asyncio.gather(*(self._wait_for_findings(context, source) for source in sources))
        needs = [need for cached in found for need in cached.found or ()]
        is_lacking = attention.UNCHECKED in needs or any(cached.lacking for cached in found)
        return AttentionList(
            each=attention.in_order(need for need in needs if need is not attention.UNCHECKED),
            looking=any(cached.is_older_than(GOOD_SECONDS) for cached in found),
            whole=len(sources) == len(_CHECKS) and not is_lacking,
        )

    async def about_providers(self, context: RequestContext, states: ProviderStates) -> AttentionList:
        """The doctor's findings about providers that their `states` do not show."""
        cached = await self._wait_for_findings(context, _check_installation)
        needs = attention.in_order([*attention.of_providers(states), *cached.current])
        return AttentionList(
            each=[one for one in needs if one.words == attention.OF_PROVIDER], looking=False, whole=False
        )

    def alerts(self, context: RequestContext) -> dict[str, NavigationAlert]:
        """The pages with a problem for the navigation, as far as that is known.

        Old results are requested again for the next page.
        """
        found: dict[str, NavigationAlert] = {}
        for source in _QUICK:
            if not context.may(_CHECKS[source]):
                continue
            for need in self._refresh_if_stale(context, source, ALERT_SECONDS).found or ():
                page = (need.link or "").partition("?")[0]
                if page and (need.bad or source is not _dead_letters):
                    known = found.get(page, NavigationAlert())
                    found[page] = NavigationAlert(known.bad or need.bad, known.count + need.count)
        return found

    async def backlog(self, context: RequestContext) -> Backlog | None:
        """The waiting notifications. None without a recent response."""
        cached = await self._wait_for_findings(context, _fetch_backlog)
        return next(iter(cached.current), None)

    def _refresh_if_stale(
        self, context: RequestContext, source: FindingSource, seconds: float = FRESH_SECONDS
    ) -> _CachedFindings:
        """The latest response. If it is older than this, it is requested again."""
        key = context.session.id, source
        cached = self._cache[key] = self._cache.get(key) or _CachedFindings()
        if cached.fetching is None and cached.is_older_than(seconds):
            cached.fetching = asyncio.create_task(_fetch_findings(cached, source, context))
        return cached

    async def _wait_for_findings(self, context: RequestContext, source: FindingSource) -> _CachedFindings:
        cached = self._refresh_if_stale(context, source)
        if cached.fetching is not None and cached.is_older_than(GOOD_SECONDS):
            await asyncio.wait([cached.fetching], timeout=WAIT_SECONDS)
        return cached

    async def aclose(self) -> None:
        """End all running requests."""
        fetching = [cached.fetching for cached in self._cache.values() if cached.fetching]
        for task in fetching:
            task.cancel()
        await asyncio.gather(*fetching, return_exceptions=True)


async def _fetch_findings(cached: _CachedFindings, source: FindingSource, context: RequestContext) -> None:
    try:
        cached.found = list(await source(context))
        cached.lacking = False
    except (RemoteProblem, RemoteUnavailable) as error:
        # The rest of the page is still useful.
        log.warning("overview_lacks", error=str(error))
        cached.lacking = True
    finally:
        cached.fetched_at = monotonic()
        cached.fetching = None
