"""The HTTP API for statistics."""

from collections import Counter
from datetime import UTC, datetime, timedelta
from typing import Annotated, Final

from litestar.di import NamedDependency, Provide
from litestar.params import QueryParameter

from tidings.contracts.codes import Status
from tidings.contracts.statistics import Interval, Period, Split, Statistics
from tidings.gateway.history.search.filters import (
    INVALID,
    ChannelName,
    Since,
    States,
    Template,
    Until,
    validate_time_range,
)
from tidings.gateway.history.statistics.periods import Span, periods_in, span_asked_for
from tidings.gateway.history.statistics.store import OutcomeStore, StatisticsQuery
from tidings.kit.errors import invalid_field
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.kit.security.auth import AuthenticatedRequest, requires

MAX_NAMES: Final = 50

By = Annotated[Interval | None, QueryParameter(description="Also return the counts for each hour or day")]
SplitBy = Annotated[Split, QueryParameter(description="Return separate counts for each of these")]
ProviderName = Annotated[
    str | None,
    QueryParameter(
        pattern=r"^[\w.-]{0,100}(?!\n)$",
        description="Only notifications that this provider was asked to send",
    ),
]
Tests = Annotated[
    bool,
    QueryParameter(
        description="With `true`, count the notifications sent with test keys instead of the others"
    ),
]
Zone = Annotated[
    str,
    QueryParameter(
        min_length=1, max_length=100, description="Time zone in which days begin, such as Europe/Lisbon"
    ),
]

_NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
_EXAMPLE = Statistics(
    since=_NOON,
    until=_NOON + timedelta(hours=2),
    split=Split.STATUS,
    counts={Status.DELIVERED: 812, Status.SENT: 40, Status.BOUNCED: 3},
    more=False,
    periods=[
        Period(
            since=_NOON, until=_NOON + timedelta(hours=1), counts={Status.DELIVERED: 800, Status.BOUNCED: 3}
        ),
        Period(
            since=_NOON + timedelta(hours=1),
            until=_NOON + timedelta(hours=2),
            counts={Status.DELIVERED: 12, Status.SENT: 40},
        ),
    ],
)


async def periods_in_query(
    *, since: Since = None, until: Until = None, by: By = None, time_zone: Zone = "UTC"
) -> list[Span]:
    """Divide the time range of a statistics request into the hours or days that `by` asks for.

    Raises:
        Unprocessable: a time or time zone is invalid, or there would be too many periods.
    """
    span = span_asked_for(*validate_time_range(since, until), at=now())
    try:
        return periods_in(span, by, zone_named(time_zone))
    except ValueError as error:
        raise invalid_field("$.time_zone", str(error)) from error


async def parse_statistics_query(
    request: AuthenticatedRequest,
    *,
    split: SplitBy = Split.STATUS,
    status: States = None,
    channel: ChannelName = None,
    template_id: Template = None,
    provider: ProviderName = None,
    sandbox: Tests = False,
) -> StatisticsQuery:
    """The query for the statistics. With a test key, it only counts test notifications."""
    return StatisticsQuery(
        split=split,
        sandbox=sandbox or request.user.sandbox,
        channel=channel,
        template_id=template_id,
        provider=provider,
        status=status,
    )


routes = Routes("/v1/statistics", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="Count notifications by outcome",
    dependencies={"periods": Provide(periods_in_query), "wanted": Provide(parse_statistics_query)},
    operation_class=example_of(response_body=_EXAMPLE),
    errors={400: "`malformed_request`", 422: INVALID, 503: "`database_unavailable`"},
)
async def read_statistics(
    periods: NamedDependency[list[Span]],
    wanted: NamedDependency[StatisticsQuery],
    outcomes: NamedDependency[OutcomeStore],
    by: By = None,
) -> Statistics:
    """Counts the notifications accepted in a period by their current state.

    Notifications that are waiting for their first attempt are not counted. Only whole hours are counted;
    `since` and `until` in the response show the exact period. The default is the last 24 hours.
    """
    found = await outcomes.read(periods, wanted, limit=MAX_NAMES + 1)
    totals = Counter[str]()
    for one in found:
        totals[one.name] += one.count
    names = dict(totals.most_common(MAX_NAMES))
    each = [Period(since=since, until=until, counts={}) for since, until in periods]
    for one in found:
        if one.name in names:
            each[one.period].counts[one.name] = one.count
    return Statistics(
        since=periods[0][0],
        until=periods[-1][1],
        split=wanted.split,
        counts=names,
        more=len(totals) > len(names),
        periods=each if by else [],
    )
