"""The doctor's warnings and errors as a metric, so that each finding can raise an alert."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from prometheus_client import Gauge

from tidings.contracts.broadcasts import PAUSED_SUBJECT
from tidings.gateway.diagnosis.collector import Diagnoses
from tidings.kit.background import background, repeat
from tidings.kit.diagnosis.findings import Severity
from tidings.kit.gauges import GaugeReading

PAUSE_SECONDS: Final = 120.0
"""The least time between two diagnoses for scrapes."""

FINDINGS = Gauge(
    "tidings_doctor_findings",
    "Warnings and errors in the last diagnosis of `tidings doctor`",
    ["area", "subject", "level"],
)


@asynccontextmanager
async def open_findings_gauge(diagnoses: Diagnoses) -> AsyncIterator[GaugeReading]:
    """The reading of the metric. A gateway that is not scraped runs no checks.

    A diagnosis takes longer than a scrape can wait. So a scrape shows the last one, and asks for the next.
    """
    scraped = asyncio.Event()

    async def diagnose() -> None:
        await scraped.wait()
        await diagnoses.newest()
        scraped.clear()

    async def read() -> None:
        scraped.set()
        FINDINGS.clear()
        for one in diagnoses.last.findings if diagnoses.last else ():
            has_own_alert = one.subject.startswith(PAUSED_SUBJECT)
            if one.severity in {Severity.WARNING, Severity.ERROR} and not has_own_alert:
                FINDINGS.labels(one.area, one.subject, one.severity).inc()

    async with background(repeat(diagnose, seconds=PAUSE_SECONDS, failed="diagnosis_failed")):
        yield GaugeReading(read, FINDINGS.clear)
