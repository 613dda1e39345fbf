"""The page of results."""

import asyncio
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from litestar import Response

from tidings.console.layout.measures import COMPLAINED, LOST, MEASURES, TOTAL, Counted, Measure, readings_of
from tidings.console.layout.pages import UTC, address_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.words import template_words
from tidings.console.overview.spans import PERIODS, day_name, span_of
from tidings.console.results.trends import highest, sparkline, trend_of
from tidings.console.results.view import DIMENSIONS, ResultView, names_for, view_in
from tidings.contracts.results import Results, ResultSplit
from tidings.contracts.statistics import Interval
from tidings.kit.formats.datetimes import format_time
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now

_LISTED: Final = {ResultSplit.TEMPLATE_ID, ResultSplit.BROADCAST_ID, ResultSplit.CHANNEL}
"""The filters that the list of notifications also has."""

routes = Routes("/results")


@routes.get()
async def results(context: SignedIn) -> Response[str]:
    """The figures of a period, their charts, and a row for each template or other group."""
    view = view_in(context.query)
    choice = PERIODS.get(view.period)
    # Results are also stored by UTC days, so a month of these is much quicker to read than its hours.
    zone = UTC if view.period == "month" else context.zone
    span, by = (span_of(choice, zone, now()), choice.interval) if choice else (None, Interval.DAY)
    since, until = (span.since, span.until) if span else (None, None)
    read = partial(context.tidings.statistics.results, since=since, until=until, **view.filters)
    found, by_channel, names = await asyncio.gather(
        read(by=by, time_zone=zone.key, split=view.split),
        read(split=ResultSplit.CHANNEL),
        names_for(context),
    )
    chosen = (view.measure,) if view.measure and view.measure not in {TOTAL, COMPLAINED} else LOST
    charted = [one for one in ((TOTAL,), chosen, (COMPLAINED,)) if one[0].applies(found) and found.periods]
    applying = _choose_columns([found], view)
    return context.render(
        "results/results.html",
        given=view.given,
        link=view.address,
        period=view.period,
        in_utc=zone.key != context.zone.key,
        periods=[(name, one.words) for name, one in PERIODS.items()],
        split=view.split.value,
        dimensions=[_build_filter_chip(field, names[field], view.given.get(field)) for field in DIMENSIONS],
        used=[one.name for one in by_channel.groups],
        days=[day_name(one.since, zone) for one in found.periods if one.counts.total and by is Interval.DAY],
        total=found.counts.total,
        figures=readings_of(found),
        trends=[trend_of(found, one, by, zone) for one in charted],
        columns=applying,
        times=[
            {"since": period.since, "cells": [one.read(period, found.complaint_limits) for one in applying]}
            for period in found.periods
            if period.counts.total
        ],
        table=_build_table(found, view, names[view.split]),
        listed=_build_list_url(context, found, view),
    )


def _build_filter_chip(field: ResultSplit, names: Mapping[str, str], chosen: str | None) -> dict[str, Any]:
    options = {chosen: template_words(chosen), **names} if chosen and chosen not in names else names
    return {"name": field.value, "word": DIMENSIONS[field].word, "options": list(options.items())}


def _choose_columns(rows: Sequence[Counted], view: ResultView) -> list[Measure]:
    """The chosen figure, and all others that are not zero in every row."""
    return [one for one in MEASURES.values() if one is view.measure or any(map(one.count, rows))]


def _build_table(found: Results, view: ResultView, names: Mapping[str, str]) -> dict[str, Any]:
    """The groups, sorted by the chosen figure. Their small charts have the same scale."""
    without = DIMENSIONS[view.split].without
    order = view.measure or TOTAL
    groups = sorted((one for one in found.groups if one.name or without), key=order.rank, reverse=True)
    columns = _choose_columns(groups, view)
    drawn: Sequence[Measure] = (view.measure,) if view.measure else LOST
    top = highest((period for group in groups for period in group.periods), drawn)
    return {
        "word": DIMENSIONS[view.split].word,
        "columns": columns,
        "order": order.name,
        "drawn": drawn,
        "more": found.more,
        "rows": [
            {
                "name": names.get(group.name) or template_words(group.name) or without,
                "url": group.name and view.address(view.split, group.name, split=None),
                "cells": [one.read(group, found.complaint_limits) for one in columns],
                "sparkline": sparkline(group.periods, drawn, top),
            }
            for group in groups
        ],
    }


def _build_list_url(context: RequestContext, found: Results, view: ResultView) -> str | None:
    """The address of the list of these notifications. None if the list lacks one of the filters."""
    if not _LISTED.issuperset(view.filters):
        return None
    return address_of(
        "/notifications",
        since=format_time(found.since),
        until=format_time(found.until),
        status=view.measure.name if view.measure and view.measure in LOST else None,
        sandbox=None if context.session.sandbox else "false",
        **view.filters,
    )
