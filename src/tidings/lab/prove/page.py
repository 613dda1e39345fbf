"""The report as a page: one file without scripts that loads nothing, for readers who do not know Tidings."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from importlib.resources import files

from minijinja import Environment

from tidings.lab.prove.application import PARTS
from tidings.lab.prove.channels import WORKERS
from tidings.lab.prove.report import Downtime, Report, downtime, format_seconds

MAX_ROWS = 50
_LEFT, _RIGHT = 150.0, 990.0
_TOP, _BOTTOM = 10.0, 100.0
_ROW = 22
_TICKS = (1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 3600)
_MAX_TICKS = 12

COMPONENTS = {
    "gateway": "accepts requests and reports the outcome",
    "users": "stores users and their addresses",
    "templates": "stores the templates",
    **WORKERS,
    **PARTS,
    "postgresql": "stores all accepted notifications",
    "rabbitmq": "connects the services with queues",
    "valkey": "prevents duplicates (Redis)",
    **{f"valkey-{number}": "prevents duplicates, as a primary or a replica" for number in range(1, 7)},
    **{f"sentinel-{number}": "chooses the primary" for number in range(1, 4)},
}


def page_of(report: Report) -> str:
    source = files(__package__).joinpath("page.html").read_text(encoding="utf-8")
    environment = Environment(
        templates={"page.html": source}, filters={"thousands": "{:,}".format, "seconds": format_seconds}
    )
    found = report.findings
    return environment.render_template(
        "page.html",
        report=report,
        found=found,
        unexplained=found.unexplained,
        share=f"{100 * len(found.duplicates) / max(found.accepted, 1):.2f} %",
        length=_format_duration(report.seconds),
        started=report.started_at.strftime("%d %B %Y, %H:%M UTC"),
        components=COMPONENTS,
        most=MAX_ROWS,
        chart=_build_chart(report),
    )


def _format_duration(seconds: float) -> str:
    return f"{seconds:.0f} seconds" if seconds < 100 else f"{seconds / 60:.0f} minutes"  # noqa: PLR2004 - as people say it


def _build_chart(report: Report) -> dict[str, object]:
    seconds = max(report.seconds, 1.0)
    most = max([*report.accepted_per_second, *report.arrived_per_second, 1])

    def across(second: float) -> float:
        return round(_LEFT + (_RIGHT - _LEFT) * min(second / seconds, 1.0), 1)

    def line(counts: Sequence[int]) -> str:
        points = (
            f"{across(second)} {_BOTTOM - (_BOTTOM - _TOP) * count / most:.1f}"
            for second, count in enumerate(counts)
        )
        return "L".join(points)

    def bars(events: Sequence[Downtime]) -> Iterator[dict[str, object]]:
        for event in events:
            ends = event.at + (seconds if event.seconds is None else event.seconds)
            width = max(2.5, across(ends) - across(event.at))
            title = f"{event.what}, second {event.at:.0f}, for {ends - event.at:.1f} s"
            yield {"x": across(event.at), "width": round(width, 1), "title": title}

    by_name: defaultdict[tuple[str, str], list[Downtime]] = defaultdict(list)
    for event in report.kills:
        by_name["killed", event.what].append(event)
    for event in report.troubles:
        by_name["failing", event.what.rpartition(" ")[0]].append(event)
    if network := report.findings.network:
        by_name["failing", "network"] = [downtime(one.what, one.at, one.seconds) for one in network.outages]
    rows = [
        {"name": name, "kind": kind, "y": _BOTTOM + 14 + number * _ROW, "bars": list(bars(events))}
        for number, ((kind, name), events) in enumerate(sorted(by_name.items(), reverse=True))
    ]
    step = next((tick for tick in _TICKS if seconds / tick <= _MAX_TICKS), _TICKS[-1])
    return {
        "height": int(_BOTTOM + 14 + len(rows) * _ROW + 24),
        "most": most,
        "accepted": f"M{_LEFT} {_BOTTOM}L{line(report.accepted_per_second)}L{_RIGHT} {_BOTTOM}Z",
        "arrived": f"M{line(report.arrived_per_second)}",
        "ticks": [
            {"x": across(second), "label": f"{second // 60}:{second % 60:02}"}
            for second in range(0, int(seconds) + 1, step)
        ],
        "rows": rows,
    }
