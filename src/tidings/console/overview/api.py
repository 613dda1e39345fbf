"""The first page."""

import asyncio
from datetime import datetime, timedelta
from typing import Final
from urllib.parse import urlencode

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromQuery

from tidings.console.layout.delays import waiting_in
from tidings.console.layout.measures import is_alarming
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.words import indented
from tidings.console.overview.chart import Bar, draw, failed_share
from tidings.console.overview.findings import Findings
from tidings.console.overview.outcomes import DELAYED, OUTCOMES, QUEUED, compared
from tidings.console.overview.spans import CHOICES, ChartSpan, day_name, span_of
from tidings.console.settings import ConsoleSettings
from tidings.contracts.codes import Channel
from tidings.contracts.results import ResultSplit
from tidings.contracts.statistics import Backlog
from tidings.kit.formats.datetimes import format_time
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now

MAX_TEMPLATES: Final = 6

routes = Routes()


@routes.get("/")
async def overview(
    context: SignedIn,
    findings: NamedDependency[Findings],
    console: NamedDependency[ConsoleSettings],
    period: FromQuery[str] = "day",
) -> Response[str]:
    """The overview: whether unusually many or few notifications are sent, and what needs attention."""
    choice = CHOICES.get(period, CHOICES["day"])
    span = span_of(choice, context.zone, now())
    statistics = context.tidings.statistics
    counted, templates, needs, backlog, before = await asyncio.gather(
        statistics.read(since=span.earlier, until=span.until, by=choice.interval, time_zone=context.zone.key),
        statistics.results(since=span.since, until=span.until, split=ResultSplit.TEMPLATE_ID),
        findings.newest(context),
        findings.backlog(context),
        _earlier_than(context, span.earlier),
    )
    if not counted.counts and not (await context.tidings.notifications.find().page(limit=1)).notifications:
        return context.render(
            "overview/welcome.html", needs=needs, request=await _build_sample_request(context, console)
        )
    chart = draw(counted.periods, choice, context.zone)
    sums = [sum(bar.counts[place] for bar in chart.bars) for place in range(len(OUTCOMES))]
    queued = _count_queued(backlog, span, delayed=sums[OUTCOMES.index(DELAYED)]) if backlog else 0
    total = sum(sums) + queued
    alarming = is_alarming(sums[-1], failed_share(sums))
    waiting = waiting_in(backlog) if backlog else None
    due = sums[0] + sums[-1] + (waiting.count if waiting else 0)
    return context.render(
        "overview/overview.html",
        choices=CHOICES,
        choice=choice,
        period=period if period in CHOICES else "day",
        total=total,
        all=_build_list_url(context, span),
        comparison=compared(total, sum(bar.earlier for bar in chart.bars) if before else 0, choice.before),
        failed=sums[-1] / due if due else 0.0,
        alarming=alarming,
        calm=not (alarming or any(is_alarming(bar.counts[-1], bar.failed) for bar in chart.bars)),
        asked=any(sums[place] for place, one in enumerate(OUTCOMES) if one.tone in {"good", "bad"}),
        sent=sums[0] / due if due else None,
        waiting=waiting,
        chart=chart,
        days=[day_name(bar.since, context.zone) for bar in chart.bars],
        links=[_build_list_url(context, bar) for bar in chart.bars],
        outcomes=[
            {
                "of": outcome,
                "count": sums[place],
                "link": _build_list_url(context, span, status=",".join(outcome.statuses)),
            }
            for place, outcome in enumerate(OUTCOMES)
        ],
        queued={
            "of": QUEUED,
            "count": queued,
            "link": _build_list_url(context, span, status=",".join(QUEUED.statuses)),
        },
        templates=[
            {
                "id": one.name,
                "count": one.counts.total,
                "link": _build_list_url(context, span, template_id=one.name),
            }
            for one in templates.groups[:MAX_TEMPLATES]
        ],
        needs=needs,
    )


def _count_queued(backlog: Backlog, span: ChartSpan, *, delayed: int) -> int:
    """The waiting notifications beyond the `delayed` ones, on channels where none is older than the span."""
    recent = [one for one in backlog.channels if one.oldest_due_at and one.oldest_due_at >= span.since]
    return max(0, sum(one.waiting for one in recent) - delayed)


async def _earlier_than(context: RequestContext, at: datetime) -> bool:
    """Whether notifications were counted in the week before a time. A period that begins then is whole."""
    before = await context.tidings.statistics.read(since=at - timedelta(days=7), until=at)
    return bool(before.counts)


def _build_list_url(context: RequestContext, time: ChartSpan | Bar, **more: str) -> str:
    wanted = {"since": format_time(time.since), "until": format_time(time.until), **more}
    if not context.session.sandbox:  # with both permissions, only live notifications are counted
        wanted["sandbox"] = "false"
    return f"/notifications?{urlencode(wanted)}"


async def _build_sample_request(context: RequestContext, console: ConsoleSettings) -> dict[str, str]:
    """The shell command that sends a first email."""
    people = (await context.tidings.users.find().page(limit=1)).users if context.may("users:read") else []
    shown = {
        "request_id": "hello-1",
        "channel": Channel.EMAIL,
        "to": (people[0].email if people else None) or "you@example.com",
        "template_id": "welcome",
        "variables": {"name": "Ada", "link": "https://example.com/start"},
    }
    address = console.public_url or console.gateway_url
    return {"url": f"{address.rstrip('/')}/v1/notifications", "body": indented(shown)}
