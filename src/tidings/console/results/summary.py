"""The results on the page of a template, a category or a sender."""

from dataclasses import dataclass
from typing import Any

from tidings.console.layout.measures import Reading, readings_of
from tidings.console.layout.pages import address_of
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.console.overview.spans import PERIODS, span_of
from tidings.console.results.view import USUAL_PERIOD
from tidings.contracts.results import ResultSplit
from tidings.contracts.scopes import Scope
from tidings.kit.ids import now


@dataclass(frozen=True, slots=True)
class ResultSummary:
    """The figures of a week, and the address of the page with their details."""

    readings: list[Reading]
    url: str


async def summary_of(context: RequestContext, field: ResultSplit, value: str) -> ResultSummary | None:
    """The results of one value of a field. None if they cannot be read."""
    if not context.may(Scope.NOTIFICATIONS_READ):
        return None
    span = span_of(PERIODS[USUAL_PERIOD], context.zone, now())
    wanted: dict[str, Any] = {field.value: value}
    found = await optional(context.tidings.statistics.results(since=span.since, **wanted), None)
    if found is None:
        return None
    return ResultSummary(readings_of(found) if found.counts.total else [], address_of("/results", **wanted))
