"""Runs many checks at the same time, so that none delays the others."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass

import msgspec
import structlog

from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.errors import Unavailable
from tidings.kit.installation.guard import REMEDY, current_guard
from tidings.kit.telemetry.failures import CallKind, current_failures, still_failing
from tidings.kit.telemetry.logs import mask_address

CHECK_TIMEOUT = 5.0
"""The time limit for one check."""

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class DiagnosticCheck:
    """One check of a subject. It returns every problem as a finding; only bugs raise.

    A `quick` check is cheap, so every process can repeat it regularly; less often if it `asks_server`.
    """

    subject: Subject
    examine: Callable[[], Awaitable[Iterable[Finding]]]
    quick: bool = False
    asks_server: bool = False


def known_finding(finding: Finding) -> DiagnosticCheck:
    """Wrap a finding that is known at startup in a diagnostic check that always reports it."""

    async def examine() -> Iterable[Finding]:
        return [finding]

    return DiagnosticCheck(Subject(finding.area, finding.subject), examine)


class CheckRunner:
    """Runs a service's diagnostic checks, and also reports its calls that keep failing. It caches nothing."""

    def __init__(self, service: str, checks: Sequence[DiagnosticCheck]) -> None:
        self._service = service
        self._checks = checks
        self._failures = current_failures.get()
        self._guard = current_guard.get()
        self.process: str | None = None
        """The host and pid of this process, while it leaves reports for the doctor."""

    async def findings(self) -> list[Finding]:
        """Run all checks. This takes little more than `CHECK_TIMEOUT`."""
        return [*await self._run_checks(self._checks), *self._describe_failures()]

    async def run_own_checks(self) -> list[Finding]:
        """Run only the quick checks that need no server."""
        checks = [check for check in self._checks if check.quick and not check.asks_server]
        return [*await self._run_checks(checks), *self._describe_failures()]

    async def run_server_checks(self) -> list[Finding]:
        """Run only the quick checks that ask a server."""
        return await self._run_checks([check for check in self._checks if check.quick and check.asks_server])

    async def _run_checks(self, checks: Sequence[DiagnosticCheck]) -> list[Finding]:
        found = await asyncio.gather(*map(_run_check_with_timeout, checks))
        return self._name_service(one for each in found for one in each)

    def _describe_failures(self) -> list[Finding]:
        found = [_repeated_failure_finding(*one) for one in still_failing(self._failures or {}).items()]
        if self._guard:
            subject = Subject(Area.SETTINGS, "installation")
            found += [subject.error(one, REMEDY) for one in self._guard.conflicts.values()]
        return self._name_service(found)

    def _name_service(self, findings: Iterable[Finding]) -> list[Finding]:
        return [msgspec.structs.replace(one, services=[self._service]) for one in findings]


def _repeated_failure_finding(kind: CallKind, reason: str) -> Finding:
    # It contains no numbers, so that the findings of several services are merged.
    detail = f"{kind.effect}. It keeps happening, most recently with: {mask_address(reason)}"
    return Subject(Area(kind.area), kind.subject).warning(detail, kind.remedy)


async def _run_check_with_timeout(check: DiagnosticCheck) -> Iterable[Finding]:
    current_failures.set(None)  # for this task: a check reports its own failures, and expects some
    try:
        async with asyncio.timeout(CHECK_TIMEOUT):
            return await check.examine()
    except TimeoutError:
        return [check.subject.unknown(f"The check did not finish within {CHECK_TIMEOUT:g} s")]
    except Unavailable as error:
        cause, _, _advice_for_callers = error.detail.partition(". ")
        return [check.subject.unknown(f"The check could not run: {cause}")]
    except Exception as error:
        # The error's text stays in the log, because it may contain secrets.
        log.exception("look_failed", subject=check.subject.name)
        return [check.subject.unknown(f"The check failed ({type(error).__name__})", "Read the service's log")]
