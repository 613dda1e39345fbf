"""Collects the findings of all services and the reports of all processes, and caches the result.

Its warnings and errors are also a metric, so that each finding can raise an alert.
"""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from time import monotonic

from msgspec.structs import replace
from prometheus_client import Gauge

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.contracts.callbacks import ENDPOINT_SUBJECT
from tidings.contracts.channels import OPTIONAL_SERVICES
from tidings.kit.diagnosis.api import PROCESS
from tidings.kit.diagnosis.check_runner import CHECK_TIMEOUT, CheckRunner
from tidings.kit.diagnosis.configuration import fault_and_remedy
from tidings.kit.diagnosis.findings import Area, Diagnosis, Finding, Severity, Subject, merge_findings, worst
from tidings.kit.diagnosis.processes import check_processes, failed_start
from tidings.kit.diagnosis.reports import ProcessReport, process_reports
from tidings.kit.http.monitoring import Health
from tidings.kit.ids import now
from tidings.kit.jobs import Wakeup
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import check_writes
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.telemetry.gauges import GaugeRefresher
from tidings.kit.telemetry.tracing.spans import unsampled

KEPT_SECONDS = 10.0
"""All callers share one diagnosis for this time: checks are slow, and providers count calls."""
SERVICE_TIMEOUT = CHECK_TIMEOUT + 2.0

_FRONT_ENDS = {
    "console": "TIDINGS_GATEWAY_CONSOLE_SERVICE_URL",
    "intake": "TIDINGS_INTAKE_URL",
    "outbox": "TIDINGS_OUTBOX_URL",
}
"""The services without the service secret, and the variables with their addresses."""


@dataclass(frozen=True, slots=True)
class _ServiceFindings:
    """The findings of one process of a service. `process` is its name, if it stores reports."""

    findings: Sequence[Finding]
    process: str | None = None


class DiagnosisCollector:
    """The findings of the gateway and of all other services. Their processes store reports in Redis.

    `own` are the gateway's checks.
    """

    def __init__(
        self, own: CheckRunner, others: Mapping[str, ServiceHttp | None], cache_url: str | None
    ) -> None:
        self.own = own
        self._others = others
        self._cache_url = cache_url
        self._lock = asyncio.Lock()
        self.last: Diagnosis | None = None
        """The last diagnosis, however old it is."""
        self._expires_at = 0.0

    async def newest(self) -> Diagnosis:
        """A diagnosis that is at most `KEPT_SECONDS` old. Concurrent callers share one."""
        async with self._lock:
            if self.last is None or monotonic() >= self._expires_at:
                self.last = await self._run_diagnosis()
                self._expires_at = monotonic() + KEPT_SECONDS
            return self.last

    async def _run_diagnosis(self) -> Diagnosis:
        reports = await self._read_process_reports()
        own, others = await asyncio.gather(
            self.own.findings(),
            asyncio.gather(
                *(_collect_findings(name, service, reports or ()) for name, service in self._others.items())
            ),
        )
        responded = {"gateway": self.own.process}
        responded |= {name: response.process for name, response in zip(self._others, others, strict=True)}
        every = [*own, *(one for response in others for one in response.findings)]
        if reports is None:
            every.append(_missing_reports_finding(configured=self._cache_url is not None))
        else:
            reports += await self._read_late_reports(responded, reports)
            every.extend(check_processes(reports, responded, many_databases={"outbox"}))
        findings = merge_findings(every)
        return Diagnosis(severity=worst(findings), checked_at=now(), findings=findings)

    async def _read_late_reports(
        self, responded: Mapping[str, str | None], reports: Iterable[ProcessReport]
    ) -> list[ProcessReport]:
        """The reports that `reports` lacks because their processes were starting when it was read."""
        missing = {(service, process) for service, process in responded.items() if process is not None}
        missing -= {(one.service, one.process) for one in reports}
        if not missing:
            return []
        later = await self._read_process_reports() or ()
        return [one for one in later if (one.service, one.process) in missing]

    async def _read_process_reports(self) -> list[ProcessReport] | None:
        """Read the reports that the services' processes store in Redis; None without Redis."""
        if self._cache_url is None:
            return None
        try:
            async with open_redis(self._cache_url) as redis:
                await check_writes(redis)  # a full Redis lacks the reports of running processes
                return await process_reports(redis).read()
        except UNREACHABLE:
            return None


async def _collect_findings(
    name: str, service: ServiceHttp | None, reports: Iterable[ProcessReport]
) -> _ServiceFindings:
    """Run the diagnosis of one service, and return its findings.

    If `name` contains an address, as in `outbox at shop:8009`, the subject of each finding gets it too.
    """
    kind, at, address = name.partition(" at ")
    # A report does not say which of several addresses its process has.
    response = await _diagnose_service(kind, service, () if at else reports)
    findings = [replace(one, subject=one.subject + at + address) for one in response.findings]
    return _ServiceFindings(findings, response.process)


async def _diagnose_service(
    name: str, service: ServiceHttp | None, reports: Iterable[ProcessReport]
) -> _ServiceFindings:
    subject = Subject(Area.SERVICES, name)
    variable = _FRONT_ENDS.get(name, f"TIDINGS_{name}_URL".upper())
    if service is None:
        return _ServiceFindings(
            [subject.unknown("The gateway does not know its address", f"Set {variable}, if you use it")]
        )
    if name in _FRONT_ENDS:
        try:
            return _ServiceFindings(await _diagnose_front_end(subject, variable, service))
        except RemoteUnavailable, RemoteProblem:
            return _ServiceFindings([_unresponsive_finding(subject, variable, reports)])
    try:
        response = await service.call("GET", "/diagnosis")
        found = response.read(list[Finding])
    except RemoteUnavailable:
        return _ServiceFindings([_unresponsive_finding(subject, variable, reports)])
    except RemoteProblem as refused:
        remedy = f"Check {variable}. Give all services the same TIDINGS_SERVICE_SECRET, and the same release"
        return _ServiceFindings([subject.error(f"It rejects the gateway: {refused.code}", remedy)])
    return _ServiceFindings([subject.ok("It responds"), *found], response.headers.get(PROCESS))


async def _diagnose_front_end(subject: Subject, variable: str, service: ServiceHttp) -> Sequence[Finding]:
    """Diagnose the console, the SMTP intake or an outbox relay, starting with its health endpoint."""
    health = (await service.call("GET", "/health/ready")).read(Health)
    if health.service != subject.name:
        return [subject.error(f"Its address leads to the {health.service} service", f"Correct {variable}")]
    own = subject.ok("It responds")
    if subject.name == "outbox":  # its own findings tell a rejected API key from a gateway that is down
        return [own, *await _fetch_findings(service)]
    if (gateway := health.checks.get("gateway")) and gateway.status != "pass":
        remedy = "Check its TIDINGS_GATEWAY_URL, and whether a firewall blocks it"
        own = subject.error(f"It cannot reach the gateway: {gateway.detail}", remedy)
    return [own, *await _fetch_findings(service)] if "certificate" in health.checks else [own]


async def _fetch_findings(service: ServiceHttp) -> list[Finding]:
    return (await service.call("GET", "/health/findings")).read(list[Finding])


def _unresponsive_finding(subject: Subject, variable: str, reports: Iterable[ProcessReport]) -> Finding:
    """Build the `tidings doctor` error for a service that is not responding, with the likely cause.

    The `reports` of its processes show whether it runs but is unreachable, or could not start.
    """
    running = [one for one in reports if one.service == subject.name and one.failed_start is None]
    if running:
        message = f"It is not responding to the gateway, but {running[0].name} is running"
        return subject.error(
            message, f"Check whether {variable} is its address, and whether a firewall blocks it"
        )
    if failed := failed_start(subject.name, reports):
        fault, remedy = fault_and_remedy(failed.failed_start or "")
        return subject.error(f"It could not start at {failed.process}: {fault}", remedy)
    remedy = (
        "Read the end of its log, and restart its process or container. "
        f"If it runs, check whether {variable} is its address"
    )
    if subject.name in {*OPTIONAL_SERVICES, *_FRONT_ENDS}:
        is_opt_in = subject.name in OPTIONAL_SERVICES and subject.name != "inbox"
        change = "take it off" if is_opt_in else f"add no-{subject.name} to"
        remedy += f". If you do not use it, remove that variable, and {change} TIDINGS_OPTIONAL_SERVICES"
    return subject.error("It is not responding", remedy)


def _missing_reports_finding(*, configured: bool) -> Finding:
    """The finding that only one process of each service was checked, because Redis cannot be used."""
    subject = Subject(Area.SERVICES, "processes")
    message = "The doctor saw only one process of each service"
    if configured:
        return subject.unknown(
            f"{message}, because Redis is not responding, or is full",
            "Check whether Redis runs and has free memory",
        )
    remedy = "Set TIDINGS_CACHE_URL for the gateway"
    return subject.unknown(f"{message}, because the gateway does not know the address of Redis", remedy)


FINDINGS = Gauge(
    "tidings_doctor_findings",
    "Warnings and errors in the last diagnosis of `tidings doctor`",
    ["area", "subject", "level"],
)


class FindingsGauge:
    """Exports the last diagnosis as a Prometheus gauge. A gateway that is not scraped runs no checks.

    A diagnosis takes longer than a scrape can wait. So a scrape shows the last one, and asks for the next.
    """

    def __init__(self, diagnoses: DiagnosisCollector) -> None:
        self._diagnoses = diagnoses
        self.scraped = Wakeup()
        self.reading = GaugeRefresher(self._update_gauge, FINDINGS.clear)

    async def diagnose(self) -> None:
        """Refresh the diagnosis that the next scrape shows."""
        with unsampled():
            await self._diagnoses.newest()

    async def _update_gauge(self) -> None:
        self.scraped.wake()
        FINDINGS.clear()
        for one in self._diagnoses.last.findings if self._diagnoses.last else ():
            has_own_alert = one.subject.startswith((PAUSED_SUBJECT, ENDPOINT_SUBJECT))
            if one.severity in {Severity.WARNING, Severity.ERROR} and not has_own_alert:
                FINDINGS.labels(one.area, one.subject, one.severity).inc()
