"""Finds differences between the processes of an installation, and problems that only some of them have."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from urllib.parse import urlsplit

from msgspec.structs import replace

from tidings.kit.data_format import STOP_OUTDATED
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.diagnosis.reports import ProcessReport

_SHARED = {"broker_url": Area.BROKER, "public_url": Area.SETTINGS}
"""Settings that are the same for all services."""
_NOT_CHANNELS = ("users", "templates")
"""The services with optional settings that are not channels."""


def check_processes(
    reports: Sequence[ProcessReport],
    responders: Mapping[str, str | None],
    many_databases: Collection[str] = (),
) -> Iterable[Finding]:
    """Compare the status reports of all processes, to find mixed releases, differing settings and problems.

    `responders` maps each service to the process that was already diagnosed over HTTP, whose problems are not
    reported again. The processes of a service must share one database, unless the service is in
    `many_databases`.
    """
    running = [one for one in reports if one.failed_start is None]
    counts = Counter(one.service for one in running)
    message = ", ".join(f"{count} {service}" for service, count in sorted(counts.items()))
    yield Subject(Area.SERVICES, "processes").ok(f"Running: {message or 'none has reported yet'}")
    yield from _check_missing_reports(running, responders)
    yield from _check_outdated_processes(sorted(one.name for one in running if one.is_outdated))
    yield from _check_mixed_releases([one for one in running if not one.is_outdated])
    yield from _check_missing_settings(running)
    for setting, area in _SHARED.items():
        yield from _check_setting_matches(running, setting, area)
    for service in sorted(counts.keys() - many_databases):
        own = [one for one in running if one.service == service]
        yield from _check_setting_matches(own, "database_url", Area.DATABASE)
    for report in running:
        if responders.get(report.service) != report.process:
            for problem in report.problems():
                yield replace(problem, services=[report.service], processes=[report.name])


def _check_outdated_processes(names: Sequence[str]) -> Iterable[Finding]:
    if names:
        listed = _summarize_names(names)
        message = f"A release with an older data format is running, and can lose notifications: {listed}"
        finding = Subject(Area.SERVICES, "outdated release").error(message, STOP_OUTDATED)
        yield replace(finding, processes=list(names))


def failed_start(service: str, reports: Iterable[ProcessReport]) -> ProcessReport | None:
    """The last failed start of a service."""
    failed = [one for one in reports if one.service == service and one.failed_start]
    return max(failed, key=lambda one: one.at, default=None)


def _check_missing_reports(
    running: Iterable[ProcessReport], responders: Mapping[str, str | None]
) -> Iterable[Finding]:
    known = {(one.service, one.process) for one in running}
    for service, process in responders.items():
        if process is not None and (service, process) not in known:
            message = (
                f"{service} at {process} uses another Redis than the gateway: notifications may be sent twice"
            )
            remedy = "Set the same TIDINGS_CACHE_URL for all services, and restart this one"
            yield replace(Subject(Area.CACHE, "redis").error(message, remedy), services=[service])


def _check_missing_settings(running: Sequence[ProcessReport]) -> Iterable[Finding]:
    services = {one.service for one in running}
    channels = services.difference(_NOT_CHANNELS)
    # Each setting, the services that need it, the service that makes it necessary, and the effect without it.
    needs = [
        ("email_sender", channels - {"email"}, "email", "`sender` has no name in templates"),
        ("gateway_url", channels, "gateway", "cancelled notifications may be sent if Redis fails"),
    ]
    for setting, needing, beside, effect in needs:
        lacking = sorted({one.service for one in running if setting in one.lacks} & needing)
        if lacking and beside in services:
            message = f"TIDINGS_{setting.upper()} is not set for {', '.join(lacking)}, so {effect}"
            yield replace(Subject(Area.SETTINGS, setting).warning(message, "Set it there"), services=lacking)


def _check_mixed_releases(running: Sequence[ProcessReport]) -> Iterable[Finding]:
    releases: dict[tuple[int, str], list[str]] = {}
    for one in running:
        releases.setdefault((one.data_format, one.release), []).append(one.name)
    if len(releases) > 1:
        message = "; ".join(
            f"{release}: {_summarize_names(names)}" for (_, release), names in sorted(releases.items())
        )
        remedy = "Finish the upgrade: restart the processes of the older release"
        yield Subject(Area.SERVICES, "releases").warning(f"Several releases are running. {message}", remedy)


def _check_setting_matches(running: Sequence[ProcessReport], setting: str, area: Area) -> Iterable[Finding]:
    """Findings for the processes whose setting differs from that of the majority."""
    urls = {one.name: one.uses[setting] for one in running if setting in one.uses}
    # Hosts may have several names, and clusters several hosts.
    ends = {name: url if setting == "public_url" else _scheme_and_path(url) for name, url in urls.items()}
    if len(set(ends.values())) <= 1:
        return
    gateway = next((ends[one.name] for one in running if one.service == "gateway" and one.name in ends), None)
    counts = Counter(ends.values())
    usual = max(counts, key=lambda end: (counts[end], end == gateway))
    variable = f"TIDINGS_{setting}".upper()
    expected = next(url for name, url in urls.items() if ends[name] == usual)
    for one in running:
        if one.name in ends and ends[one.name] != usual:
            message = f"{one.name} uses {urls[one.name]}, but most other processes use {expected}"
            remedy = f"Set the same {variable} for all processes, and restart this one"
            finding = Subject(area, setting).error(message, remedy)
            yield replace(finding, services=[one.service], processes=[one.name])


def _scheme_and_path(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme.rstrip('s')}:{parts.path or '/'}"


def _summarize_names(names: Sequence[str]) -> str:
    return names[0] if len(names) == 1 else f"{names[0]} and {len(names) - 1} more"
