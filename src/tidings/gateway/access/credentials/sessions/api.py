"""The HTTP side of sessions."""

from datetime import UTC, datetime
from uuid import UUID

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody
from msgspec.structs import asdict

from tidings.contracts.codes import Channel
from tidings.contracts.scopes import ROLE_SCOPES, Role
from tidings.contracts.sessions import CurrentSession, IssuedSession, NewOpenIdSession, Session, Sessions
from tidings.gateway.access.credentials.sessions.checks import SessionManager
from tidings.gateway.access.credentials.sessions.openid import IdTokenVerifier
from tidings.gateway.access.credentials.sessions.store import SessionStore
from tidings.gateway.settings import GatewaySettings
from tidings.kit.errors import NotFound
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import SESSION, AuthenticatedRequest, authenticated, credential_in, requires

NO_SESSION = "`session_required`: The credential is not a session"
INVALID = "`invalid_request`: `errors` lists each invalid field"
UNAVAILABLE = "`database_unavailable`"

EXAMPLE = Session(
    id=UUID("01990c3e-9d21-7f4e-8a97-5a4b3c6d7e8f"),
    person="Ada",
    scopes=sorted(ROLE_SCOPES[Role.VIEWER]),
    role=Role.VIEWER,
    api_key_id=UUID("01990c3e-8a10-7b2f-9c64-2d1e0f3a4b5c"),
    started_at=datetime(2026, 11, 20, 9, 30, tzinfo=UTC),
    ends_at=datetime(2026, 11, 20, 21, 30, tzinfo=UTC),
)
ISSUED = IssuedSession(
    token="tdg_session_Jx3k and 39 characters more",  # noqa: S106 - an example
    **asdict(EXAMPLE),
)

NEW = NewOpenIdSession(
    id_token="eyJhbGciOiJSUzI1NiIs...",  # noqa: S106 - the beginning of any token
    nonce_secret="mL9pXq0Zf3vK7tR2nB8wYcJ5sD1hG6aE",  # noqa: S106 - an example
)

Checks = NamedDependency[SessionManager]


routes = Routes("/v1/sessions", guards=[authenticated], tags=["sessions"], errors={503: UNAVAILABLE})


@routes.post(
    summary="Sign in with an API key",
    operation_class=example_of(response_body=ISSUED),
    errors={403: "`api_key_required`: Only an API key can be exchanged for a session"},
)
async def sign_in(request: AuthenticatedRequest, session_checks: Checks) -> Response[IssuedSession]:
    """Exchanges an API key for a session with the same permissions, for pages such as the console.

    The session expires automatically.
    """
    issued = await session_checks.start(request.user, credential_in(request))
    return Response(issued, status_code=201, headers={"Cache-Control": "no-store"})


@routes.post(
    "/openid",
    summary="Sign in with an OpenID provider",
    operation_class=example_of(request=NEW, response_body=ISSUED),
    security=[{}],
    guards=[],
    errors={
        401: "`invalid_id_token`",
        403: "`no_role`: The colleague has no role in this installation",
        404: "`no_openid_provider`: No OpenID provider is set up",
        422: "`invalid_request`: `errors` lists each invalid field",
        503: f"`openid_unavailable` or {UNAVAILABLE}",
    },
)
async def sign_in_with_openid(
    data: JSONBody[NewOpenIdSession],
    session_checks: Checks,
    id_tokens: NamedDependency[IdTokenVerifier | None],
) -> Response[IssuedSession]:
    """Exchanges an ID token that was issued for this sign-in for a session.

    A claim of the token decides the role of the session. If the token lacks that claim, Tidings reads it from
    the provider's userinfo endpoint with the `access_token`.
    """
    if id_tokens is None:
        raise NotFound("No OpenID provider is set up. Set TIDINGS_OPENID_ISSUER", code="no_openid_provider")
    person = await id_tokens.check(data.id_token, data.nonce_secret, data.access_token)
    issued = await session_checks.start_for_identity(person)
    return Response(issued, status_code=201, headers={"Cache-Control": "no-store"})


@routes.get(
    guards=[requires("api-keys:read")],
    summary="List sessions, newest first",
    operation_class=example_of(response_body=Sessions(sessions=[EXAMPLE])),
    errors={400: "`malformed_request` or `bad_cursor`", 422: INVALID},
)
async def list_sessions(
    request: AuthenticatedRequest,
    session_store: NamedDependency[SessionStore],
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Sessions:
    """Lists all active sessions without their tokens. A test key only sees the sessions of test keys."""
    found = await session_store.page(
        before=position_of(cursor), limit=limit + 1, only_tests=request.user.sandbox
    )
    page, next_cursor = page_of(found, limit)
    return Sessions(sessions=page, next_cursor=next_cursor)


@routes.get(
    "/current",
    summary="Read your session",
    operation_class=example_of(response_body=CurrentSession(**asdict(EXAMPLE), channels=[*Channel])),
    security=[{SESSION: []}],
    errors={403: NO_SESSION},
)
async def read_current_session(
    request: AuthenticatedRequest, session_checks: Checks, settings: NamedDependency[GatewaySettings]
) -> CurrentSession:
    """Returns who is signed in, their permissions, and the channels that pages can offer."""
    session = await session_checks.current(credential_in(request))
    return CurrentSession(**asdict(session), channels=[*settings.channels])


@routes.delete("/current", summary="Sign out", security=[{SESSION: []}], errors={403: NO_SESSION})
async def sign_out(request: AuthenticatedRequest, session_checks: Checks) -> None:
    """The session ends at gateways within 10 s, and at other services within 40 s."""
    current = await session_checks.current(credential_in(request))
    await session_checks.end(current.id, request.user)


@routes.delete(
    "/{session_id:uuid}",
    guards=[requires("api-keys:write")],
    summary="End a session",
    errors={
        403: "`missing_scope` or `cannot_grant`: A test key cannot end the session of a live key",
        404: "`unknown_session`: This is not a valid id",
    },
)
async def end_session(
    session_id: FromPath[UUID], request: AuthenticatedRequest, session_checks: Checks
) -> None:
    """Signs a colleague out. Ending a session twice is not an error."""
    await session_checks.end(session_id, request.user)
