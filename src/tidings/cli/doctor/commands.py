"""`tidings doctor`: prints the gateway's diagnosis, or finds out why the gateway is not responding."""

import os
from collections import Counter
from itertools import groupby
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home
from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.options import gateway_options, json_option, run_async
from tidings.cli.output import Style, out, print_result
from tidings.cli.target import Target, find_target
from tidings.client.http import RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.kit.diagnosis.findings import Area, Diagnosis, Finding, Severity
from tidings.kit.diagnosis.processes import failed_start
from tidings.kit.diagnosis.reports import process_reports
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.settings import CacheUrl, Settings, SettingsError, load_settings

COULD_NOT_CHECK = 3
_STYLES: dict[Severity, Style] = {
    Severity.OK: "green",
    Severity.UNKNOWN: "cyan",
    Severity.WARNING: "yellow",
    Severity.ERROR: "red",
}
_EXIT_CODES = {Severity.OK: 0, Severity.UNKNOWN: 0, Severity.WARNING: 1, Severity.ERROR: 2}
_WIDTH = max(map(len, Severity))


@click.command()
@json_option
@gateway_options
@run_async
async def doctor(*, as_json: bool, home: Path, url: str | None, api_key: str | None) -> None:
    """Find problems in an installation and how to fix them.

    The gateway and all other services check their settings, PostgreSQL, Redis, the broker, clocks, the DNS
    and providers. Nothing is sent or changed.

    \b
    Exit codes, as for monitoring plugins:
      0  no problems found, but some checks may be missing
      1  there are warnings
      2  there are errors
      3  the gateway is not responding, or rejects the request
    """  # noqa: D301 - click's mark for lines that stay as they are
    try:
        diagnosis = await _read_diagnosis(find_target(Home(home), url, api_key))
    except CannotContinue as error:
        click.echo(f"Error: {error}", err=True)
        raise click.exceptions.Exit(COULD_NOT_CHECK) from None
    print_result(diagnosis, show_diagnosis, as_json=as_json)
    raise click.exceptions.Exit(_EXIT_CODES[diagnosis.severity])


async def _read_diagnosis(target: Target) -> Diagnosis:
    async with target.open(Tidings) as client:
        try:
            return await client.diagnosis.read()
        except RemoteUnavailable as error:
            raise CannotContinue(await _what_to_try(target.url, error)) from error


async def _what_to_try(url: str, error: RemoteUnavailable) -> str:
    if error.problem is not None:
        problem = f"{error.problem.detail} ({error.problem.code})"
        advice = f"See {url}/health/ready or the log for the reason."
        if error.problem.code == "database_unavailable":
            advice = (
                "Check whether PostgreSQL runs, its log and its free disk space. "
                "If a full disk has stopped it, free some space and start it again."
            )
        return f"The gateway at {url} responds, but cannot run the checks: {problem}.\n{advice}"
    if reason := await _why_it_could_not_start():
        return f"The gateway at {url} is not responding. Its last start failed:\n  {reason}"
    return (
        f"The gateway at {url} is not responding, so nothing could be checked.\n"
        "  Is it running? Read the end of its log, and start its container or process.\n"
        "  Can this machine reach it? Check its port, TIDINGS_HOST and any firewall.\n"
        "  Is this its address? Set another one with --url or TIDINGS_URL."
    )


async def _why_it_could_not_start() -> str | None:
    """The reason that the gateway has left in Redis, if this command has the settings of a service."""
    try:
        settings = load_settings(_Cache, "gateway", with_serve_defaults(os.environ))
        if settings.cache_url is None:
            return None
        async with open_redis(settings.cache_url) as redis:
            failed = failed_start("gateway", await process_reports(redis).read())
    except (SettingsError, *UNREACHABLE):
        return None
    return failed.failed_start if failed else None


class _Cache(Settings, frozen=True, kw_only=True):
    cache_url: CacheUrl | None = None


def show_diagnosis(diagnosis: Diagnosis) -> None:
    """Print all findings by area, each with its remedy, and their number.

    If services disagree about a subject, each finding names its service.
    """
    times = Counter((one.area, one.subject) for one in diagnosis.findings)
    for area, findings in groupby(diagnosis.findings, key=lambda one: one.area):
        out("DNS" if area is Area.DNS else area.capitalize())
        for one in findings:
            whose = one.processes or (one.services if times[area, one.subject] > 1 else ())
            _show_finding(one, whose=f" ({', '.join(whose)})" if whose else "")
        out("")
    numbers = Counter(one.severity for one in diagnosis.findings)
    out(", ".join(f"{numbers[severity]} {severity}" for severity in reversed(Severity) if numbers[severity]))


def _show_finding(one: Finding, *, whose: str) -> None:
    out(f"  {one.severity:<{_WIDTH}}  {one.subject}{whose}: {one.detail}", style=_STYLES[one.severity])
    if one.remedy:
        out(f"  {'':<{_WIDTH}}  {one.remedy}. See {one.docs}")
