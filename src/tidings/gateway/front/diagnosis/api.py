"""The HTTP side of the diagnosis."""

from datetime import UTC, datetime

from litestar.di import NamedDependency

from tidings.gateway.front.diagnosis.collector import DiagnosisCollector
from tidings.kit.diagnosis.findings import Area, Diagnosis, Severity, Subject
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import requires

_EXAMPLE = Diagnosis(
    severity=Severity.ERROR,
    checked_at=datetime(2026, 1, 31, 12, tzinfo=UTC),
    findings=[
        Subject(Area.SERVICES, "push").error(
            "It is not responding",
            "Check that it is running, and that TIDINGS_PUSH_URL is its address as seen from the gateway",
        ),
        Subject(Area.DATABASE, "schema gateway").ok("The schema is up to date"),
    ],
)


routes = Routes("/v1/diagnosis", guards=[requires("metrics:read")], tags=["diagnosis"])


@routes.get(summary="Find problems in this installation", operation_class=example_of(response_body=_EXAMPLE))
async def read_diagnosis(diagnoses: NamedDependency[DiagnosisCollector]) -> Diagnosis:
    """Each service checks its settings, backing services and providers, which takes up to seven seconds.

    The result is kept for ten seconds, so a page can ask as often as it likes.
    """
    return await diagnoses.newest()
