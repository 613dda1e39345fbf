"""The findings of a diagnosis."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

import msgspec


class Severity(StrEnum):
    """The severity of a finding. `unknown`: the check could not run, and the detail contains the reason."""

    OK = "ok"
    UNKNOWN = "unknown"
    WARNING = "warning"
    ERROR = "error"


class Area(StrEnum):
    """The part of an installation that a finding is about. docs/doctor.md has a section for each."""

    SERVICES = "services"
    SETTINGS = "settings"
    DATABASE = "database"
    BROKER = "broker"
    CACHE = "cache"
    CLOCKS = "clocks"
    DNS = "dns"
    PROVIDERS = "providers"


class DnsRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A record that a domain should have: `value` is the record to publish, `found` the existing one.

    `value` is missing if only the domain's owner can know it.
    """

    kind: str
    type: str
    name: str
    value: str | None = None
    found: tuple[str, ...] = ()


class Finding(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one check.

    `subject` is the thing that was checked: a queue, a domain, a provider. `detail` says what was found,
    `remedy` what to do about it, and `docs` names the section of the manual. `services` lists the services
    with this finding. `processes` lists the processes with it, if others of the same service do not have it.
    `record` is set if the finding is about a DNS record.
    """

    area: Area
    subject: str
    severity: Severity
    detail: str
    remedy: str | None = None
    docs: str
    services: list[str] = []
    processes: list[str] = []
    record: DnsRecord | None = None


class Diagnosis(msgspec.Struct, frozen=True, kw_only=True):
    """The findings of all services, the worst first within an area. `severity` is that of the worst."""

    severity: Severity
    checked_at: datetime
    findings: list[Finding]


@dataclass(frozen=True, slots=True)
class Subject:
    """A checked component, such as a queue or a server. Its methods create findings about it."""

    area: Area
    name: str

    def ok(self, detail: str) -> Finding:
        return self._build_finding(Severity.OK, detail)

    def unknown(self, why: str, remedy: str | None = None) -> Finding:
        """The check could not run."""
        return self._build_finding(Severity.UNKNOWN, why, remedy)

    def warning(self, detail: str, remedy: str) -> Finding:
        """The subject works, but less well than it could, or not for long."""
        return self._build_finding(Severity.WARNING, detail, remedy)

    def error(self, detail: str, remedy: str) -> Finding:
        """The subject does not work, or is not safe."""
        return self._build_finding(Severity.ERROR, detail, remedy)

    def _build_finding(self, severity: Severity, detail: str, remedy: str | None = None) -> Finding:
        return Finding(
            area=self.area,
            subject=self.name,
            severity=severity,
            detail=detail,
            remedy=remedy,
            docs=f"docs/doctor.md#{self.area}",
        )


_SEVERITIES = list(Severity)
_AREAS = list(Area)


def worst(findings: Iterable[Finding]) -> Severity:
    """The worst severity; `ok` if there are no findings."""
    return max((one.severity for one in findings), key=_SEVERITIES.index, default=Severity.OK)


def merge_findings(findings: Iterable[Finding]) -> list[Finding]:
    """Merge equal diagnostic findings of several services, and sort them by area, the worst first.

    A service only knows its own settings, so its finding that they are fine is left out if another service
    found a problem. A merged finding only lists the affected processes if all its sources do, because a
    finding without that list stands for its whole service.
    """
    seen: dict[Finding, list[Finding]] = {}
    for one in findings:
        seen.setdefault(msgspec.structs.replace(one, services=(), processes=()), []).append(one)
    settings = worst(one for one in seen if one.area is Area.SETTINGS)
    each = [
        msgspec.structs.replace(
            one, services=_merge_service_names(alike), processes=_merge_process_names(alike)
        )
        for one, alike in seen.items()
        if one.area is not Area.SETTINGS or settings is Severity.OK or one.severity is not Severity.OK
    ]
    return sorted(
        each, key=lambda one: (_AREAS.index(one.area), -_SEVERITIES.index(one.severity), one.subject)
    )


def _merge_service_names(alike: Iterable[Finding]) -> list[str]:
    return sorted({name for one in alike for name in one.services})


def _merge_process_names(alike: Sequence[Finding]) -> list[str]:
    if not all(one.processes for one in alike):
        return []
    return sorted({name for one in alike for name in one.processes})
