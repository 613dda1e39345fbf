"""The HTTP API for results."""

from datetime import UTC, datetime, timedelta
from typing import Annotated, Final
from uuid import UUID

from litestar.di import NamedDependency, Provide
from litestar.params import QueryParameter

from tidings.contracts.results import (
    COMPLAINT_LIMITS,
    MailboxProvider,
    ResultCounts,
    ResultGroup,
    ResultPeriod,
    Results,
    ResultShares,
    ResultSplit,
)
from tidings.gateway.history.results.store import NOTHING, ResultQuery, ResultStore
from tidings.gateway.history.search.filters import INVALID, ChannelName, Since, Template, Until
from tidings.gateway.history.statistics.api import By, Tests, Zone, periods_in_query
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

MAX_GROUPS: Final = 200
MAX_PERIODS_OF_GROUPS: Final = 10_000
"""The limit for the periods of all groups together."""

_NAME: Final = r"^[\w.-]{1,100}(?!\n)$"
SplitBy = Annotated[ResultSplit | None, QueryParameter(description="Also return a group for each of these")]
OfBroadcast = Annotated[UUID | None, QueryParameter(description="Only notifications of this broadcast")]
InCategory = Annotated[
    str | None, QueryParameter(pattern=_NAME, description="Only notifications in this category")
]
OfSender = Annotated[
    str | None,
    QueryParameter(pattern=_NAME, description="Only notifications of this sender; your own is `default`"),
]
AtProvider = Annotated[
    MailboxProvider | None, QueryParameter(description="Only notifications to mailboxes of this provider")
]
InCountry = Annotated[
    str | None,
    QueryParameter(pattern=_NAME, description="Only notifications to numbers in this country, such as `GB`"),
]

_NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
_EXAMPLE = Results(
    since=_NOON,
    until=_NOON + timedelta(days=1),
    counts=ResultCounts(
        total=1010, skipped=10, attempted=1000, sent=1000, delivered=1000, complained=1, unsubscribed=4
    ),
    shares=ResultShares(sent=1, delivered=1, bounced=0, failed=0, complained=0.001, unsubscribed=0.004),
    complaint_limits=COMPLAINT_LIMITS,
)


async def parse_result_query(
    request: AuthenticatedRequest,
    *,
    split: SplitBy = None,
    template_id: Template = None,
    broadcast_id: OfBroadcast = None,
    category: InCategory = None,
    sender: OfSender = None,
    channel: ChannelName = None,
    mailbox_provider: AtProvider = None,
    country: InCountry = None,
    sandbox: Tests = False,
) -> ResultQuery:
    """The query for the results. With a test key, it only counts test notifications."""
    given = {
        ResultSplit.TEMPLATE_ID: template_id,
        ResultSplit.BROADCAST_ID: broadcast_id,
        ResultSplit.CATEGORY: category,
        ResultSplit.SENDER: sender,
        ResultSplit.CHANNEL: channel,
        ResultSplit.MAILBOX_PROVIDER: mailbox_provider,
        ResultSplit.COUNTRY: country and country.upper(),
    }
    filters = {name: str(value) for name, value in given.items() if value is not None}
    return ResultQuery(sandbox=sandbox or request.user.sandbox, filters=filters, split=split)


routes = Routes("/v1/results", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="Read the shares of deliveries, bounces and complaints",
    dependencies={"wanted": Provide(parse_result_query)},
    operation_class=example_of(response_body=_EXAMPLE),
    errors={400: "`malformed_request`", 422: INVALID, 503: "`database_unavailable`"},
)
async def read_results(
    wanted: NamedDependency[ResultQuery],
    results: NamedDependency[ResultStore],
    *,
    since: Since = None,
    until: Until = None,
    by: By = None,
    time_zone: Zone = "UTC",
) -> Results:
    """Returns the results of the notifications accepted in a period, as counts and shares.

    A late bounce or complaint counts in the hour in which its notification was accepted. Only whole hours are
    counted. The default is the last 24 hours, or with `broadcast_id` the whole time of the broadcast.

    A repeat or a replay is another notification, and its original stays `failed`. In a broadcast, it replaces
    an original that was not sent. An unsubscription stays counted if the recipient undoes it. Changes in the
    preference centre or at a provider are not counted. Results contain no users or addresses, so they outlast
    their notifications and erasures.
    """
    broadcast_id = wanted.filters.get(ResultSplit.BROADCAST_ID)
    if broadcast_id and since is None and until is None:
        since, until = await results.span_of(broadcast_id) or (None, None)
    periods = await periods_in_query(since=since, until=until, by=by, time_zone=time_zone)
    max_groups = min(MAX_GROUPS, MAX_PERIODS_OF_GROUPS // len(periods))
    found = await results.read(periods, wanted, limit=max_groups + 1 if wanted.split else 0)

    def periods_of(name: str | None) -> list[ResultPeriod]:
        each = ((span, found.get((name, index), NOTHING)) for index, span in enumerate(periods if by else ()))
        return [ResultPeriod(since=a, until=b, counts=one, shares=shares) for (a, b), (one, shares) in each]

    groups = [(name, one) for (name, index), one in found.items() if name is not None and index is None]
    counts, shares = found.get((None, None), NOTHING)
    return Results(
        since=periods[0][0],
        until=periods[-1][1],
        counts=counts,
        shares=shares,
        complaint_limits=COMPLAINT_LIMITS,
        periods=periods_of(None),
        split=wanted.split,
        groups=[
            ResultGroup(name=name, counts=one[0], shares=one[1], periods=periods_of(name))
            for name, one in groups[:max_groups]
        ],
        more=len(groups) > max_groups,
    )
