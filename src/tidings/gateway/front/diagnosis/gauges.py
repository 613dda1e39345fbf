"""The doctor's warnings and errors as a metric, so that each finding can raise an alert."""

from prometheus_client import Gauge

from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.gateway.front.diagnosis.collector import Diagnoses
from tidings.kit.diagnosis.findings import Severity
from tidings.kit.gauges import GaugeReading
from tidings.kit.jobs import Wakeup

FINDINGS = Gauge(
    "tidings_doctor_findings",
    "Warnings and errors in the last diagnosis of `tidings doctor`",
    ["area", "subject", "level"],
)


class FindingsGauge:
    """Shows the last diagnosis. A gateway that is not scraped runs no checks.

    A diagnosis takes longer than a scrape can wait. So a scrape shows the last one, and asks for the next.
    """

    def __init__(self, diagnoses: Diagnoses) -> None:
        self._diagnoses = diagnoses
        self.scraped = Wakeup()
        self.reading = GaugeReading(self._read, FINDINGS.clear)

    async def diagnose(self) -> None:
        await self._diagnoses.newest()

    async def _read(self) -> None:
        self.scraped.wake()
        FINDINGS.clear()
        for one in self._diagnoses.last.findings if self._diagnoses.last else ():
            has_own_alert = one.subject.startswith(PAUSED_SUBJECT)
            if one.severity in {Severity.WARNING, Severity.ERROR} and not has_own_alert:
                FINDINGS.labels(one.area, one.subject, one.severity).inc()
