"""The query parameters of an audit log."""

from datetime import UTC, datetime
from typing import Annotated
from uuid import UUID

from litestar.params import QueryParameter

from tidings.kit.audit.entries import AuditEntries, AuditEntry, AuditFilter
from tidings.kit.formats.datetimes import storable_time

# PostgreSQL cannot store U+0000, so no entry contains it, and it cannot even be compared.
_NAME = r"^[^\x00]*$"

Actor = Annotated[
    str | None,
    QueryParameter(
        pattern=_NAME,
        max_length=100,
        description="Only changes by this API key (its id), by this service, or by `recipient`",
    ),
]
Action = Annotated[
    str | None,
    QueryParameter(pattern=_NAME, description="Only changes of this kind, such as `api_key.revoked`"),
]
Subject = Annotated[
    str | None,
    QueryParameter(
        pattern=_NAME, description="Only changes to the API key, user, template or other object with this id"
    ),
]
Correlation = Annotated[
    str | None,
    QueryParameter(
        pattern=_NAME, max_length=128, description="Only changes by the request with this correlation id"
    ),
]
Since = Annotated[
    datetime | None,
    QueryParameter(description="Only changes at or after this time. The time needs a UTC offset"),
]

REFUSALS = {
    400: "`malformed_request` or `bad_cursor`",
    422: "`invalid_request` or `naive_time`: `errors` lists each invalid field",
    503: "`database_unavailable`",
}

EXAMPLE = AuditEntries(
    entries=[
        AuditEntry(
            id=UUID("01990c3e-ac32-7d4f-9e86-4f3a2b5c6d7e"),
            at=datetime(2026, 11, 20, 9, 31, tzinfo=UTC),
            actor="01990c3e-1b00-7a11-8c22-5d6e7f8a9b0c",
            action="api_key.revoked",
            subject="01990c3e-8a10-7b2f-9c64-2d1e0f3a4b5c",
            detail={"name": "billing"},
            correlation_id="88993409737560190fdf6253468d2195",
        )
    ]
)


def build_audit_filter(
    *,
    actor: str | None,
    action: str | None,
    subject: str | None,
    since: datetime | None,
    correlation_id: str | None,
) -> AuditFilter:
    """The filter for the parameters of a request.

    Raises:
        Unprocessable: `since` has no UTC offset, or PostgreSQL has no such time.
    """
    since = storable_time("since", since) if since else None
    return AuditFilter(
        actor=actor, action=action, subject=subject, since=since, correlation_id=correlation_id
    )
