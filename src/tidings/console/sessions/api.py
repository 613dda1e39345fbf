"""Signing in and out.

The cookie is `SameSite=Lax`, so that a link in a ticket opens its page. Any site can therefore make a
browser open a page of the console, so no GET may change stored data.

Sign-ins are not limited: a random key cannot be guessed, and a limit would let a stranger lock colleagues
out.
"""

from typing import Any, Final
from urllib.parse import unquote, urlsplit

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromQuery
from litestar.response import Redirect

from tidings.console.layout.forms import Form, form_of, kept_fields
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import (
    AnyRequest,
    RequestContexts,
    is_secure,
    session_cookie,
    session_in,
)
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.settings import ConsoleSettings
from tidings.contracts.sessions import IssuedSession
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now

MAX_DECODINGS: Final = 5
LOOPBACK: Final = frozenset({"localhost", "127.0.0.1", "::1"})

Contexts = NamedDependency[RequestContexts]
Console = NamedDependency[ConsoleSettings]

routes = Routes()


@routes.get("/sign-in")
async def ask(pages: NamedDependency[Pages], next: FromQuery[str] = "/") -> Response[str]:  # noqa: A002 - its name in the address
    """The sign-in page."""
    return pages.render("sessions/sign_in.html", next=own_path(next))


@routes.post("/sign-in")
async def sign_in(
    request: AnyRequest, pages: NamedDependency[Pages], contexts: Contexts, console: Console
) -> Response[Any]:
    """Exchange an API key for a session. After an expired session, offer the form that was lost again."""
    form = form_of(request)
    after = own_path(form.text("next") or "/")
    origin = urlsplit(request.headers.get("origin", ""))
    if is_secure(console) and origin.scheme == "http" and origin.hostname not in LOOPBACK:
        # The browser would drop the session's cookie, which is only for TLS.
        fault = f"You cannot sign in at an address without https. Open {console.url} instead."
        return pages.render("sessions/sign_in.html", status=422, next=after, fault=fault)
    issued = await submit(contexts.api(form.text("key").strip()).sessions.start())
    if isinstance(issued, Rejection):
        fault = "This key is unknown, was revoked, or has expired."
        if issued.code not in {"unknown_api_key", "invalid_token", "missing_credential"}:
            fault = issued.detail
        return pages.render(
            "sessions/sign_in.html",
            status=422,
            next=after,
            fault=fault,
            kept=_list_kept_fields(form),
            again=form.text("again"),
        )
    cookie = session_cookie(issued.token, secure=is_secure(console), seconds=seconds_of(issued))
    if form.text("again"):
        answer = pages.render(
            "sessions/send_again.html", again=own_path(form.text("again")), kept=_list_kept_fields(form)
        )
        answer.set_cookie(cookie)
        return answer
    return Redirect(after, status_code=303, cookies=[cookie])


@routes.post("/sign-out")
async def sign_out(request: AnyRequest, contexts: Contexts, console: Console) -> Redirect:
    """End the session, here and in the gateway."""
    secure = is_secure(console)
    if token := session_in(request.cookies, secure=secure):
        contexts.forget(token)
        await submit(contexts.api(token).sessions.end())  # the session may have ended already
    return Redirect("/sign-in", status_code=303, cookies=[session_cookie(None, secure=secure)])


def seconds_of(issued: IssuedSession) -> int:
    """How long the browser keeps the session cookie."""
    return max(1, int((issued.ends_at - now()).total_seconds()))


def own_path(path: str) -> str:
    """A path in the console, even if another address was requested: links must not lead to other sites.

    This also holds after the path was decoded, however often.
    """
    decoded = path.partition("?")[0]
    for _ in range(MAX_DECODINGS):
        if not decoded.startswith("/") or decoded.startswith(("//", "/\\")) or not decoded.isprintable():
            return "/"
        encoded = decoded
        decoded = unquote(decoded)
        if decoded == encoded:
            return path if path.isprintable() else "/"
    return "/"


def _list_kept_fields(form: Form) -> list[tuple[str, str]]:
    return kept_fields(form, without={"key", "next", "again"})
