"""The simulator's own API, for tests and people: received messages, and active faults."""

import asyncio
from functools import partial
from typing import Annotated, Any

import msgspec
from litestar import MediaType, Request, Response
from litestar.di import NamedDependency
from litestar.exceptions import ValidationException
from litestar.params import FromPath, JSONBody, QueryParameter

from tidings.kit.errors import FieldFault, NotFound, Problem, Unprocessable
from tidings.kit.http.problems import render_problem
from tidings.kit.http.routes import Routes
from tidings.lab.simulator.emails import ArrivedEmail, Emails, MailProvider, ReceivedEmail, read, summarise
from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.journal import Cursor, Journal, Limit
from tidings.lab.simulator.providers.registry import Fault
from tidings.lab.simulator.pushes import Pushes, ReceivedPush


class InboxPage(msgspec.Struct, frozen=True, kw_only=True):
    """Emails, newest first.

    `dropped` counts old emails that were deleted to make room since the last clear.
    """

    messages: list[ReceivedEmail]
    total: int
    dropped: int
    next_cursor: int | None


class PushPage(msgspec.Struct, frozen=True, kw_only=True):
    """Push messages, newest first. `dropped` has the same meaning as for emails."""

    pushes: list[ReceivedPush]
    total: int
    dropped: int
    next_cursor: int | None


class FaultReport(msgspec.Struct, frozen=True):
    """A fault, and how often it has occurred."""

    fault: Fault
    fired: int


class FaultList(msgspec.Struct, frozen=True):
    """The active faults, in the order in which they are tried."""

    faults: list[FaultReport]


routes = Routes("/api", security=[{}])
"""The simulator's own API. It needs no credential, because it is only for one machine."""


@routes.get("/inbox", tags=["inbox"], summary="Emails, newest first")
async def list_emails(
    *,
    emails: Emails,
    limit: Limit = 100,
    cursor: Cursor = None,
    to: Annotated[str | None, QueryParameter(description="Only emails to this envelope recipient")] = None,
    provider: Annotated[
        MailProvider | None, QueryParameter(description="Only emails sent through this API or SMTP")
    ] = None,
    bodies: Annotated[bool, QueryParameter(description="false leaves out the bodies, and is quick")] = True,
) -> InboxPage:
    """One page of emails."""

    def fits(stored: ArrivedEmail) -> bool:
        return (to is None or stored.went_to(to)) and provider in {None, stored.provider}

    page = emails.page(limit=limit, before=cursor, only=fits if to or provider else None)
    reader = read if bodies else summarise
    # Reading a thousand emails takes about a second. SMTP continues in the meantime.
    messages = await asyncio.to_thread(lambda: [reader(key, stored) for key, stored in page.entries])
    return InboxPage(messages=messages, **page.counts)


@routes.get("/inbox/{email_id:int}", tags=["inbox"], summary="One email with its headers")
async def show_email(emails: Emails, email_id: FromPath[int]) -> ReceivedEmail:
    """One email."""
    return await asyncio.to_thread(
        partial(read, email_id, _require_email(emails, email_id), with_headers=True)
    )


@routes.get("/inbox/{email_id:int}/raw", tags=["inbox"], summary="One email in its original format")
async def raw_email(emails: Emails, email_id: FromPath[int]) -> Response[bytes]:
    """The raw email. It is sent as text, so that browsers show it and run no scripts."""
    headers = {"Content-Security-Policy": "sandbox; default-src 'none'", "X-Content-Type-Options": "nosniff"}
    return Response(
        _require_email(emails, email_id).raw, media_type="text/plain; charset=utf-8", headers=headers
    )


@routes.get("/inbox/{email_id:int}/html", tags=["inbox"], summary="The HTML of one email, in a sandbox")
async def html_email(emails: Emails, email_id: FromPath[int]) -> Response[str]:
    """The HTML body. A policy prevents scripts and forms, and links open a new window."""
    html = read(email_id, _require_email(emails, email_id)).html
    if not isinstance(html, str):
        raise NotFound(f"Email {email_id} has no HTML part", code="no_html_part")
    policy = (
        "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; img-src * data:; "
        "style-src * 'unsafe-inline'; font-src * data:; frame-ancestors 'self'"
    )
    headers = {"Content-Security-Policy": policy, "Referrer-Policy": "no-referrer"}
    return Response(html, media_type=MediaType.HTML, headers=headers)


@routes.delete("/inbox", tags=["inbox"], summary="Delete all emails")
async def clear_emails(emails: Emails) -> None:
    """Delete all emails."""
    emails.clear()


@routes.get("/push", tags=["push"], summary="Push messages, newest first")
async def list_pushes(
    pushes: Pushes,
    limit: Limit = 100,
    cursor: Cursor = None,
    token: Annotated[
        str | None, QueryParameter(description="Only messages to this registration token")
    ] = None,
) -> PushPage:
    """One page of the received push messages."""
    only = (lambda stored: stored.token == token) if token else None
    page = pushes.page(limit=limit, before=cursor, only=only)
    received = [ReceivedPush(id=key, **msgspec.structs.asdict(stored)) for key, stored in page.entries]
    return PushPage(pushes=received, **page.counts)


@routes.delete("/push", tags=["push"], summary="Delete all push messages")
async def clear_pushes(pushes: Pushes) -> None:
    """Empty the list of push messages."""
    pushes.clear()


@routes.get("/faults", tags=["faults"], summary="Active faults, and how often each has occurred")
async def show_faults(faults: NamedDependency[Faults]) -> FaultList:
    """The active faults."""
    return _build_fault_list(faults)


def _name_the_field(request: Request[Any, Any, Any], error: ValidationException) -> Response[Problem]:
    # The framework's own list of errors leaves out positions inside a list. Its cause contains them.
    message, _, place = str(error.__cause__ or error.detail).partition(" - at ")
    field = place.strip("`").replace("$.data", "$") or "$"
    fault = FieldFault(field=field, message=message)
    return render_problem(request, Unprocessable(f"{field}: {message}", code="invalid_fault", errors=[fault]))


@routes.put(
    "/faults",
    tags=["faults"],
    summary="Replace the active faults",
    exception_handlers={ValidationException: _name_the_field},
)
async def replace_faults(data: JSONBody[list[Fault]], faults: NamedDependency[Faults]) -> FaultList:
    """Replace all faults with these."""
    faults.replace(data)
    return _build_fault_list(faults)


@routes.delete("/faults", tags=["faults"], summary="Remove all faults")
async def clear_faults(faults: NamedDependency[Faults]) -> None:
    """Remove every fault."""
    faults.replace([])


@routes.put(
    "/faults/{name:str}",
    status_code=204,
    tags=["faults"],
    summary="Add or replace one fault",
    exception_handlers={ValidationException: _name_the_field},
)
async def put_fault(name: FromPath[str], data: JSONBody[Fault], faults: NamedDependency[Faults]) -> None:
    """Store a fault under a name that you choose. The other faults keep their counts."""
    faults.put(name, data)


@routes.delete("/faults/{name:str}", tags=["faults"], summary="Remove one fault")
async def remove_fault(name: FromPath[str], faults: NamedDependency[Faults]) -> None:
    """Remove the fault of this name, if there is one. The other faults keep their counts."""
    faults.remove(name)


def _build_fault_list(faults: Faults) -> FaultList:
    return FaultList([FaultReport(fault, fired) for fault, fired in faults.report()])


def _require_email(emails: Journal[ArrivedEmail], email_id: int) -> ArrivedEmail:
    stored = emails.get(email_id)
    if stored is None:
        raise NotFound(f"There is no email {email_id} in the simulator", code="unknown_email")
    return stored
