"""The audit log as a page, and all matching entries as a file."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from typing import Any, Final

from litestar import Response
from litestar.params import FromQuery

from tidings.client.http import RemoteUnavailable
from tidings.client.paging import Listing
from tidings.console.audit.words import ACTIONS, ACTORS, LogLine, line_of, missing_from, person_in, who
from tidings.console.layout import datetimes
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.people import names_of
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.spreadsheets import download
from tidings.console.layout.submitting import Rejection, submit
from tidings.contracts.scopes import Scope
from tidings.kit.audit.entries import AuditEntries, AuditEntry
from tidings.kit.http.routes import Routes

FILE_PAGE = 200
COLUMNS: Final[Mapping[str, Callable[[LogLine], object]]] = {
    "at": lambda line: line.at,
    "who": lambda line: line.who,
    "what": lambda line: f"{line.words} {line.thing}".strip(),
    "detail": lambda line: line.detail,
    "action": lambda line: line.entry.action,
    "actor": lambda line: line.entry.actor,
    "subject": lambda line: line.entry.subject,
    "correlation_id": lambda line: line.entry.correlation_id,
}
"""The columns of the file."""

routes = Routes("/audit-log")


@routes.get()
async def audit_log(
    *,
    context: SignedIn,
    actor: FromQuery[str] = "",
    action: FromQuery[str] = "",
    subject: FromQuery[str] = "",
    since: FromQuery[str] = "",
    cursor: FromQuery[str] = "",
) -> Response[str]:
    """All changes in all services, newest first, with the person or key that made them."""
    context.require(Scope.AUDIT_LOG_READ)
    asked = {"actor": actor, "action": action, "subject": subject.strip(), "since": since}
    page = AuditEntries(entries=[])
    fault = ""
    keys = asyncio.create_task(_fetch_key_names(context))
    try:
        found = await submit(_find_entries(context, asked, partial=True).page(cursor=cursor or None))
    except ValueError:
        fault = "Enter the day as 2026-05-03"
    else:
        page, fault = (page, found.all_errors) if isinstance(found, Rejection) else (found, "")
    names = {**page.names, **await names_of(context, _people_in(page))}
    actors = {**ACTORS, **await keys}
    if actor and actor not in actors:
        actors[actor] = who(actor, names)
    return context.render(
        "audit/log.html",
        lines=[line_of(entry, names) for entry in page.entries],
        asked=asked,
        actors=actors,
        actions={action: deed.words for action, deed in ACTIONS.items()},
        fault=fault,
        cursor=cursor,
        missing=" ".join(map(missing_from, page.unavailable)),
        older=page.next_cursor and address_of("/audit-log", **asked, cursor=page.next_cursor),
        file=address_of("/audit-log.csv", **asked),
    )


@routes.get(".csv")
async def download_audit_log(
    *,
    context: SignedIn,
    actor: FromQuery[str] = "",
    action: FromQuery[str] = "",
    subject: FromQuery[str] = "",
    since: FromQuery[str] = "",
) -> Response[Any]:
    """All matching entries as a file."""
    asked = {"actor": actor, "action": action, "subject": subject.strip(), "since": since}
    try:
        return await download("audit-log", _stream_log_lines(context, _find_entries(context, asked)), COLUMNS)
    except ValueError, RemoteUnavailable:  # the page says so, and can be read without a service
        return redirect(address_of("/audit-log", **asked))


def _find_entries(
    context: RequestContext, asked: dict[str, str], *, partial: bool = False
) -> Listing[AuditEntry, AuditEntries]:
    """Raises ValueError if `since` is not a time. Without an offset, it is in the person's time zone."""
    wanted: dict[str, Any] = {name: value or None for name, value in asked.items()}
    if asked["since"]:
        wanted["since"] = datetimes.typed(asked["since"], context.zone)
    return context.tidings.audit_log.find("all", partial=partial, **wanted)


async def _stream_log_lines(
    context: RequestContext, found: Listing[AuditEntry, AuditEntries]
) -> AsyncIterator[LogLine]:
    cursor: str | None = None
    while True:
        page = await found.page(cursor=cursor, limit=FILE_PAGE)
        names = {**page.names, **await names_of(context, _people_in(page))}
        for entry in page.entries:
            yield line_of(entry, names)
        cursor = page.next_cursor
        if cursor is None:
            return


def _people_in(page: AuditEntries) -> set[str]:
    return {person for entry in page.entries if (person := person_in(entry))}


async def _fetch_key_names(context: RequestContext) -> dict[str, str]:
    """The newest API keys, to choose from."""
    if not context.may(Scope.API_KEYS_READ):
        return {}
    page = await context.tidings.api_keys.find().page(limit=FILE_PAGE)
    return {str(key.id): key.name for key in page.api_keys}
