"""The findings of a service other than the gateway, over HTTP, for the gateway."""

from litestar import Response, get
from litestar.di import NamedDependency

from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.diagnosis.findings import Finding
from tidings.kit.security.auth import only_services, requires

PROCESS = "Tidings-Process"
"""The header with the name of the process that responds."""


@get("/diagnosis", guards=[requires("metrics:read"), only_services], include_in_schema=False)
async def diagnose(examination: NamedDependency[CheckRunner]) -> Response[list[Finding]]:
    """Run this service's diagnostic checks and return the findings, for the gateway's `GET /v1/diagnosis`."""
    process = examination.process
    return Response(await examination.findings(), headers={PROCESS: process} if process else {})
