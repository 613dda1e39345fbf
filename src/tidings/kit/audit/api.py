"""The audit log of a service other than the gateway, over HTTP, for the gateway."""

from litestar.di import NamedDependency

from tidings.kit.audit.entries import AuditEntries
from tidings.kit.audit.parameters import (
    EXAMPLE,
    REFUSALS,
    Action,
    Actor,
    Correlation,
    Since,
    Subject,
    build_audit_filter,
)
from tidings.kit.audit.store import AuditLog
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, position_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import only_services, requires

routes = Routes("/audit-log", guards=[requires("audit-log:read"), only_services], tags=["audit log"])


@routes.get(
    summary="List changes, newest first", operation_class=example_of(response_body=EXAMPLE), errors=REFUSALS
)
async def list_entries(
    *,
    audit_log: NamedDependency[AuditLog],
    actor: Actor = None,
    action: Action = None,
    subject: Subject = None,
    since: Since = None,
    correlation_id: Correlation = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> AuditEntries:
    """Lists this service's audit log entries. The gateway includes them in `GET /v1/audit-log`."""
    wanted = build_audit_filter(
        actor=actor, action=action, subject=subject, since=since, correlation_id=correlation_id
    )
    return await audit_log.page(wanted, before=position_of(cursor), limit=limit)
