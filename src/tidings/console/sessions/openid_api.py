"""Signing in with the OpenID provider: the redirect there, and the return."""

from typing import Any

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.exceptions import NotFoundException
from litestar.params import FromQuery
from litestar.response import Redirect

from tidings.client.http import RemoteUnavailable
from tidings.console.layout.pages import Pages
from tidings.console.layout.request_context import (
    AnyRequest,
    begun_cookie,
    begun_in,
    is_secure,
    session_cookie,
)
from tidings.console.layout.submitting import Rejection, submit
from tidings.console.sessions.api import Console, Contexts, own_path, seconds_of
from tidings.console.sessions.provider import RETURN_PATH, PendingSignIn, SignInProvider
from tidings.console.settings import ConsoleSettings
from tidings.kit.errors import Unavailable
from tidings.kit.http.routes import Routes

Provider = NamedDependency[SignInProvider | None]

routes = Routes()


@routes.get("/sign-in/openid")
async def begin(
    request: AnyRequest,
    provider: Provider,
    pages: NamedDependency[Pages],
    console: Console,
    next: FromQuery[str] = "/",  # noqa: A002 - its name in the address
) -> Response[Any]:
    """Redirect to the provider."""
    if provider is None:
        raise NotFoundException
    begun = PendingSignIn.start(own_path(next))
    try:
        address = await provider.address(begun, _back_to(request, console))
    except Unavailable as away:
        return _render_sign_in_error(pages, begun, f"{away.detail}. Try again in a moment.", status=503)
    cookie = begun_cookie(msgspec.json.encode(begun).decode(), secure=is_secure(console))
    return Redirect(address, status_code=303, cookies=[cookie])


@routes.get(RETURN_PATH)
async def finish(
    *,
    request: AnyRequest,
    provider: Provider,
    contexts: Contexts,
    pages: NamedDependency[Pages],
    console: Console,
) -> Response[Any]:
    """Exchange the provider's code for a session."""
    if provider is None:
        raise NotFoundException
    secure = is_secure(console)
    query = request.query_params
    begun = PendingSignIn.read(begun_in(request.cookies, secure=secure) or "", state=query.get("state", ""))
    code = query.get("code")
    if not code:
        # Show the reason only if this browser started the sign-in. Otherwise a link could show any text here.
        why = query.get("error_description") or query.get("error") if begun else None
        return _render_sign_in_error(pages, begun, f"You were not signed in{f': {why}' if why else ''}.")
    # `iss` shows whether the response is from another provider (RFC 9207).
    if begun is None or query.get("iss", provider.issuer) != provider.issuer:
        return _render_sign_in_error(
            pages, begun, "This sign-in was started in another browser or too long ago. Start again."
        )
    try:
        tokens = await provider.tokens(code, begun, _back_to(request, console))
        call = contexts.api("").sessions.start_with_openid(
            tokens.id_token, nonce_secret=begun.nonce_secret, access_token=tokens.access_token
        )
        issued = await submit(call)
    except (Unavailable, RemoteUnavailable) as away:
        return _render_sign_in_error(
            pages, begun, f"{_describe_outage(away)}. Try again in a moment.", status=503
        )
    if isinstance(issued, Rejection):
        return _render_sign_in_error(pages, begun, f"{issued.detail}.")
    cookie = session_cookie(issued.token, secure=secure, seconds=seconds_of(issued))
    return Redirect(
        own_path(begun.after), status_code=303, cookies=[cookie, begun_cookie(None, secure=secure)]
    )


def _back_to(request: AnyRequest, console: ConsoleSettings) -> str:
    own = console.url or f"{request.scope['scheme']}://{request.headers.get('host', '')}"
    return own.rstrip("/") + RETURN_PATH


def _describe_outage(away: Unavailable | RemoteUnavailable) -> str:
    if isinstance(away, Unavailable):
        return away.detail
    return away.problem.detail if away.problem else "The gateway is not responding"


def _render_sign_in_error(
    pages: Pages, begun: PendingSignIn | None, fault: str, *, status: int = 422
) -> Response[str]:
    after = own_path(begun.after) if begun else "/"
    return pages.render("sessions/sign_in.html", status=status, next=after, fault=fault)
