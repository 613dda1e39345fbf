"""The HTTP side of the audit logs."""

import asyncio
from collections.abc import Mapping
from typing import Annotated, Literal, get_args

import msgspec
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.gateway.access.credentials.sessions.people import PeopleStore
from tidings.gateway.access.credentials.store import KeyStore
from tidings.kit.audit.entries import AuditEntries, AuditFilter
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
from tidings.kit.errors import Unavailable
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, position_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of
from tidings.kit.security.auth import requires

LoggingService = Literal["gateway", "users", "templates", "inbox"]
Log = Literal[LoggingService, "all"]


class AuditLogReader:
    """Reads audit logs: the gateway's from its database, and those of other services over HTTP.

    Ids of entries are in the order of time, whoever wrote them, so that one cursor leads through all logs.
    """

    def __init__(self, own: AuditLog, others: Mapping[str, ServiceHttp]) -> None:
        self._own = own
        self._others = others

    async def page(
        self, log: Log, wanted: AuditFilter, *, partial: bool, cursor: str | None, limit: int
    ) -> AuditEntries:
        """At most `limit` matching entries after `cursor`, newest first, of one log or of all.

        During an outage, people ask what was changed before it. So if a service is not responding, a
        `partial` page of all logs contains the entries of the others.

        Raises:
            Malformed: the cursor does not come from a page.
            Unavailable: the service whose log was requested is not responding.
        """
        if log != "all":
            return await self._read_page(log, wanted, cursor=cursor, limit=limit)
        logs = [one for one in get_args(LoggingService) if one == "gateway" or one in self._others]
        read = self._read_page_if_available if partial else self._read_page
        pages = await asyncio.gather(*(read(one, wanted, cursor=cursor, limit=limit) for one in logs))
        found = sorted((entry for page in pages for entry in page.entries), key=lambda entry: entry.id)[::-1]
        more = len(found) > limit or any(page.next_cursor for page in pages)
        return AuditEntries(
            entries=found[:limit],
            next_cursor=str(found[:limit][-1].id) if more else None,
            unavailable=[name for page in pages for name in page.unavailable],
        )

    async def _read_page_if_available(
        self, service: LoggingService, wanted: AuditFilter, *, cursor: str | None, limit: int
    ) -> AuditEntries:
        """Read a page of a service's audit log. If another service is down, an empty page names it."""
        try:
            return await self._read_page(service, wanted, cursor=cursor, limit=limit)
        except Unavailable:
            if service == "gateway":
                raise
            return AuditEntries(entries=[], unavailable=[service])

    async def _read_page(
        self, service: LoggingService, wanted: AuditFilter, *, cursor: str | None, limit: int
    ) -> AuditEntries:
        """Read a page of one service's audit log."""
        before = position_of(cursor)
        if service == "gateway":
            return await self._own.page(wanted, before=before, limit=limit)
        if service not in self._others:
            return AuditEntries(entries=[])  # an installation without an inbox
        asked = {**msgspec.to_builtins(wanted), "cursor": cursor, "limit": limit}
        params = {name: str(value) for name, value in asked.items() if value is not None}
        try:
            return await self._others[service].read(AuditEntries, "/audit-log", params=params)
        except (RemoteUnavailable, RemoteProblem) as error:
            raise Unavailable(
                f"The {service} service is not responding", code=f"{service}_unavailable"
            ) from error


Service = Annotated[Log, QueryParameter(description="Service whose log to read. `all` combines all logs")]
Partial = Annotated[
    bool,
    QueryParameter(
        description="For `all`: if a service is not responding, list the entries of the others, and name the "
        "service in `unavailable`. Otherwise the request is rejected"
    ),
]


routes = Routes("/v1/audit-log", guards=[requires("audit-log:read")], tags=["audit log"])


@routes.get(
    summary="List changes, newest first",
    operation_class=example_of(response_body=EXAMPLE),
    errors={
        **REFUSALS,
        503: "`database_unavailable`, or `users_unavailable`, `templates_unavailable` or "
        "`inbox_unavailable` for their logs, unless the list may be `partial`",
    },
)
async def list_audit_entries(
    *,
    audit_logs: NamedDependency[AuditLogReader],
    key_store: NamedDependency[KeyStore],
    people_store: NamedDependency[PeopleStore],
    service: Service = "gateway",
    partial: Partial = False,
    actor: Actor = None,
    action: Action = None,
    subject: Subject = None,
    since: Since = None,
    correlation_id: Correlation = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> AuditEntries:
    """Lists who changed what and when.

    The gateway logs changes to API keys, callbacks and dead letters. The logs `users` and `templates` contain
    changes to users and templates, and `inbox` contains withdrawn messages. An entry is written in the same
    transaction as its change, and is never altered.
    """
    wanted = build_audit_filter(
        actor=actor, action=action, subject=subject, since=since, correlation_id=correlation_id
    )
    page = await audit_logs.page(service, wanted, partial=partial, cursor=cursor, limit=limit)
    owners = {entry.detail.get("owner", "") for entry in page.entries if entry.action == "session.ended"}
    texts = {text for entry in page.entries for text in (entry.actor, entry.subject)} | owners
    keys = await key_store.names(filter(None, map(uuid_of, texts)))
    people = await people_store.read_changed_names({entry.actor for entry in page.entries} | owners)
    return msgspec.structs.replace(page, names=people | keys)
