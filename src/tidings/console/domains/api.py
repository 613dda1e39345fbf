"""The page about the email domain, with everything else that `tidings doctor` checks."""

from litestar import Response
from litestar.params import FromQuery

from tidings.console.domains.rules import (
    MARKS,
    PURPOSES,
    areas_of,
    mark_of,
    records_in,
    summarise_domain,
    titles_of,
)
from tidings.console.layout.request_context import SignedIn
from tidings.kit.http.routes import Routes

routes = Routes("/domains")


@routes.get()
async def domains(*, context: SignedIn, look: FromQuery[bool] = False) -> Response[str]:
    """The page without findings, which then loads them, because the checks can take seconds."""
    if not look:
        return context.render("domains/domains.html", looking=True)
    diagnosis = await context.tidings.diagnosis.read()
    findings = diagnosis.findings
    records = records_in(findings)
    return context.render(
        "domains/domains.html",
        answer=summarise_domain(findings),
        checked_at=diagnosis.checked_at,
        records=[
            {"of": one, "record": one.record, "title": title, "mark": mark_of(one)}
            for one, title in zip(records, titles_of(records), strict=True)
        ],
        purposes=PURPOSES,
        faults=areas_of(findings, faults=True),
        fine=areas_of(findings, faults=False),
        marks=MARKS,
    )
