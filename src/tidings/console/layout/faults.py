"""Error pages. They keep what was typed into a form, so that the person can send it again."""

from contextlib import suppress
from http import HTTPStatus
from typing import Any
from urllib.parse import quote

from litestar import Request, Response
from litestar.exceptions import HTTPException, NotFoundException
from litestar.response import Redirect
from litestar.types import Scope as RequestScope

from tidings.client.http import RemoteProblem, RemoteUnavailable, Unsendable
from tidings.console.layout.forms import form_of, kept_fields
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import (
    AnyRequest,
    NotPermitted,
    NotSignedIn,
    RequestContext,
    context_of,
)
from tidings.console.layout.words import refusal
from tidings.contracts.scopes import Scope
from tidings.kit.errors import ContentTooLarge, Forbidden, Malformed, NotFound
from tidings.kit.http.problems import render_problem

AWAY = {
    "users_unavailable": "The user service is not responding.",
    "templates_unavailable": "The template service is not responding.",
    "inbox_unavailable": "The inbox service is not responding.",
    "database_unavailable": "The database is not responding.",
}
AGAIN_SECONDS = "5"
NO_PERMISSION = "You do not have permission for this"
RETAINED = "Notifications are deleted after 90 days, unless your administrator has changed that."
OWNED = {"unknown_broadcast", "unknown_callback_endpoint"}
OWNED_BY_OTHERS = "If a colleague has created it, only they and colleagues with the role admin can see it."
DAMAGED = "The address is incomplete, or contains a mistake. You can search for the page at the top."


async def find_person(error: Exception, scope: RequestScope) -> None:
    """Look up the signed-in person for the error page of an unknown address, so that it shows the navigation.

    The handler of an error cannot wait for the gateway, and unknown addresses have no dependencies.
    """
    request: AnyRequest = Request(scope)
    if isinstance(error, NotFoundException) and "context" not in request.state:
        with suppress(NotSignedIn, RemoteUnavailable):
            await context_of(request, request.app.state.contexts)


def show_fault(request: AnyRequest, error: Exception) -> Response[Any]:
    pages: Pages = request.app.state.pages
    match error:
        case NotSignedIn():
            return _sign_in(request, pages)
        case RemoteUnavailable(cause=cause):
            heading = AWAY.get(cause.code if cause else "", "The gateway is not responding.")
            return _render_error_page(
                request, pages, 503, heading, "This page tries again automatically every few seconds."
            )
        case NotPermitted() | RemoteProblem():
            return _render_rejection(request, pages, error)
        case Forbidden() | ContentTooLarge():
            # Another site's form would then be sent from our own page, together with the session's cookie.
            return _render_error_page(request, pages, error.status, error.detail, offers_again=False)
        case Unsendable():
            error = Malformed(f"This form contains an invalid value. {error}", code="malformed_request")
        case UnicodeEncodeError():  # JSON can contain half of a character
            error = Malformed("This form contains an invalid character", code="malformed_request")
        case HTTPException(status_code=HTTPStatus.NOT_FOUND | HTTPStatus.METHOD_NOT_ALLOWED):
            return _render_error_page(
                request, pages, error.status_code, "Page not found", *_why_missing(request)
            )
    answer = render_problem(request, error)
    ours = (answer.status_code or 500) >= HTTPStatus.INTERNAL_SERVER_ERROR
    heading = "The console has an internal error." if ours else answer.content.detail
    return _render_error_page(request, pages, answer.status_code or 500, heading)


def name_the_gateway(request: AnyRequest, error: Exception) -> Response[Any]:
    """The response to a method that no page has. A call to the API has the wrong address."""
    if request.scope["path"].startswith("/v1/"):
        message = (
            "This is the console, which has no API. Use the gateway's address, by default with port 8000"
        )
        error = NotFound(message, code="no_such_path")
    return render_problem(request, error)


def _render_rejection(
    request: AnyRequest, pages: Pages, error: NotPermitted | RemoteProblem
) -> Response[Any]:
    if isinstance(error, NotPermitted):
        return _render_error_page(request, pages, 403, NO_PERMISSION, refusal(error.scope))
    problem = error.problem
    if problem.status == HTTPStatus.UNAUTHORIZED:
        return _sign_in(request, pages)
    if problem.code == "missing_scope":
        return _render_error_page(
            request, pages, 403, NO_PERMISSION, _describe_missing_scopes(problem.detail)
        )
    if problem.code == "unknown_notification":
        return _render_error_page(request, pages, problem.status, "Notification not found", RETAINED)
    context = request.state.get("context")
    if problem.code in OWNED and context and not context.may(Scope.EVERYTHING):
        return _render_error_page(request, pages, problem.status, problem.detail, OWNED_BY_OTHERS)
    faults = [f"{fault.field}: {fault.message}" for fault in problem.errors]
    return _render_error_page(request, pages, problem.status, problem.detail, *faults)


def _why_missing(request: AnyRequest) -> list[str]:
    """Reasons for people who are signed in: only their page has a search box."""
    if "context" not in request.state:
        return []
    return [DAMAGED, RETAINED] if request.scope["path"].startswith("/notifications/") else [DAMAGED]


def _describe_missing_scopes(detail: str) -> str:
    """The permission that the API's message names, in words."""
    missing = [scope for scope in Scope if scope is not Scope.EVERYTHING and scope in detail]
    return " ".join(map(refusal, missing)) or detail


def _sign_in(request: AnyRequest, pages: Pages) -> Response[Any]:
    if request.method in {"GET", "HEAD"}:
        query = request.scope["query_string"].decode("latin-1")
        after = quote(request.scope["path"]) + (f"?{query}" if query else "")
        return Redirect("/sign-in", query_params={"next": after}, status_code=303)
    return pages.render(
        "sessions/sign_in.html",
        status=401,
        next="/",
        again=request.scope["path"],
        kept=kept_fields(form_of(request)),
        fault="Your session has ended. Sign in again: what you typed is still here.",
    )


def _render_error_page(
    request: AnyRequest, pages: Pages, status: int, heading: str, *texts: str, offers_again: bool = True
) -> Response[Any]:
    away = status == HTTPStatus.SERVICE_UNAVAILABLE
    changes = request.method not in {"GET", "HEAD"}
    context: RequestContext | None = None if away else request.state.get("context")
    return (context or pages).render(
        "layout/fault.html",
        status=status,
        headers={"Retry-After": AGAIN_SECONDS} if away else None,
        heading=heading,
        words=[text for text in texts if text],
        away=away and not changes,
        again=request.scope["path"] if changes and offers_again else None,
        kept=kept_fields(form_of(request)),
    )
