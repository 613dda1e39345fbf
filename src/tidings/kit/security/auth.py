"""Authentication of services, by their tokens, and of callers, by an API key or an access token."""

import hmac
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal

import jwt
import msgspec
from cachetools import LRUCache
from litestar import Request
from litestar.connection import ASGIConnection
from litestar.datastructures import State
from litestar.handlers import BaseRouteHandler

from tidings.kit.concurrency.fair_queuing import TRAFFIC_CLASS_HEADER, TrafficClass, current_traffic_class
from tidings.kit.errors import Forbidden, Unauthenticated
from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.ids import now

ALGORITHM = "HS256"
LIFETIME = timedelta(minutes=5)
CACHE_LIFETIME = LIFETIME - timedelta(minutes=1)
ALL_SCOPES = "*"
LIVE_SCOPES = frozenset({"templates:write", "users:write"})
"""Scopes that a test key only has in development, because all keys share users and templates."""
BEARER = "bearer"
SESSION = "session"
SERVICE = "service"
"""Security schemes of every OpenAPI description: any credential, only a session, or only a service."""
RECIPIENT = "recipient"
"""The security scheme of the tokens that browsers get, which only the gateway checks."""
LOOPBACK = frozenset({"127.0.0.1", "::1"})
FORWARDED = ("forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip")
"""Headers that proxies add to the requests they forward."""
ACCESS_TOKEN = "at+jwt"  # noqa: S105 - the media type of access tokens, RFC 9068, section 2.1


class Principal(msgspec.Struct, frozen=True, kw_only=True):
    """A caller with a valid credential. `owner` separates idempotency keys and lists of different callers.

    `owner` is the name of a service, or the id of an API key, even if a token replaces the key or a service
    forwards its request. For people who signed in without a key, it is their name; for a `recipient`, the
    user's id. With `sandbox` (a test key), nothing reaches a real provider. `ends_at` is the time when the
    credential expires, if that is known. `senders` are the only senders of emails that the caller can use;
    none means all.
    """

    owner: str
    kind: Literal["service", "api_key", "access_token", "session", "recipient"]
    scopes: frozenset[str]
    sandbox: bool = False
    ends_at: datetime | None = None
    senders: tuple[str, ...] = ()

    def may(self, scope: str) -> bool:
        """Whether the caller has this scope."""
        return scope in self.scopes or ALL_SCOPES in self.scopes


class _TokenHeader(msgspec.Struct, frozen=True):
    typ: str | None = None


AuthenticatedRequest = Request[Principal, None, State]
"""A request behind a guard of this module. Its `user` is the caller."""
KeyCheck = Callable[[str], Awaitable[Principal | None]]
TokenCheck = Callable[[str], Awaitable[Principal]]


class ServiceTokens:
    """Signs tokens for calls to other services, and verifies theirs.

    A token names the calling service (`iss`), the caller it acts for (`sub`) and the service it calls
    (`aud`), and is valid for 5 minutes (RFC 7519). Other services reject it. Tokens that were signed with one
    of `others` are also valid: these are earlier or future secrets, for the time of a change.
    """

    def __init__(self, service: str, secret: str, *others: str) -> None:
        self._service = service
        self._secret = secret
        self._accepted = (secret, *others)
        self._cached_tokens: LRUCache[tuple[str, ...], tuple[datetime, str]] = LRUCache(1_000)
        self._checked: LRUCache[str, tuple[float, Principal]] = LRUCache(1_000)
        """The callers of valid tokens, each with the end of its token."""

    def sign(
        self,
        audience: str,
        scopes: Sequence[str] = (ALL_SCOPES,),
        *,
        on_behalf_of: str | None = None,
        sandbox: bool = False,
        senders: Sequence[str] = (),
    ) -> str:
        """A token for calls to `audience`, cached and renewed a minute before it expires.

        `on_behalf_of` is the `owner` of the caller whose request is forwarded, if the request is not our own.
        `sandbox` means that the request came with a test key, and `senders` are the only ones that it can
        use.
        """
        subject = on_behalf_of or self._service
        name = (audience, subject, str(sandbox), " ".join(senders), *scopes)
        moment = now()
        if cached := self._cached_tokens.get(name):
            signed_at, token = cached
            # Tokens are checked against the time of day, which can jump in both directions.
            if signed_at <= moment < signed_at + CACHE_LIFETIME:
                return token
        claims = {
            "iss": self._service,
            "sub": subject,
            "aud": audience,
            "iat": moment,
            "exp": moment + LIFETIME,
            "scope": " ".join(scopes),
            "sandbox": sandbox,
            "senders": list(senders),
        }
        token = jwt.encode(claims, self._secret, algorithm=ALGORITHM)
        self._cached_tokens[name] = (moment, token)
        return token

    def check(self, token: str) -> Principal:
        """The service that signed a token. Its `owner` is the caller that the service acts for.

        Raises:
            Unauthenticated: wrong signature, audience or algorithm, or expired.
        """
        if (known := self._checked.get(token)) and now().timestamp() < known[0]:
            return known[1]
        try:
            claims = self._decode_claims(token)
        except jwt.InvalidTokenError as error:
            raise Unauthenticated(f"This is neither an API key nor a valid service token: {error}") from error
        scopes = frozenset(str(claims.get("scope", "")).split())
        sandbox = claims.get("sandbox") is True
        senders = tuple(claims.get("senders", ()))
        caller = Principal(
            owner=claims["sub"], kind="service", scopes=scopes, sandbox=sandbox, senders=senders
        )
        self._checked[token] = (int(claims["exp"]), caller)
        return caller

    def _decode_claims(self, token: str) -> dict[str, Any]:
        *others, last = self._accepted
        for secret in others:
            with suppress(jwt.InvalidSignatureError):
                return self._claims_signed_with(secret, token)
        return self._claims_signed_with(last, token)

    def _claims_signed_with(self, secret: str, token: str) -> dict[str, Any]:
        return jwt.decode(
            token,
            secret,
            algorithms=[ALGORITHM],
            audience=self._service,
            options={"require": ["iss", "sub", "aud", "exp"]},
            leeway=10,
        )


@dataclass(eq=False, repr=False)
class Authenticator:
    """Verifies the `Authorization: Bearer` header of a request, for every kind of credential."""

    tokens: ServiceTokens
    check_key: KeyCheck | None = None
    check_access_token: TokenCheck | None = None

    async def authenticate(self, header: str | None) -> Principal:
        """Verify an `Authorization` header, and return the caller.

        Raises:
            Unauthenticated: no credential, or one that is not valid here.
        """
        scheme, _, credential = (header or "").partition(" ")
        if scheme.lower() != "bearer" or not credential:
            raise Unauthenticated(
                "Send a credential as `Authorization: Bearer <API key>`", code="missing_credential"
            )
        if is_api_key(credential):
            return await self._verify_api_key(credential)
        # An attacker can choose the branch, but each accepts only one algorithm and its own keys.
        if self.check_access_token is not None and is_access_token(credential):
            return await self.check_access_token(credential)
        if "." not in credential:
            raise Unauthenticated("This is not an API key. API keys begin with `tdg_live_` or `tdg_test_`")
        return self.tokens.check(credential)

    async def _verify_api_key(self, key: str) -> Principal:
        principal = await self.check_key(key) if self.check_key else None
        if principal is None:
            detail = "This API key is unknown, was revoked or has expired"
            raise Unauthenticated(detail, code="unknown_api_key")
        return principal


def credential_in(request: AuthenticatedRequest) -> str:
    """The bearer credential of a request."""
    return request.headers.get("authorization", "").partition(" ")[2]


def is_api_key(credential: str) -> bool:
    """Whether a credential has the form of an API key (`tdg_live_…`, `tdg_test_…`)."""
    return credential.startswith("tdg_")


def is_access_token(credential: str) -> bool:
    """Whether a credential looks like an access token. This does not prove that it is valid."""
    # PyJWT would also check the signature, and fail for a token that was cut off.
    header = credential.partition(".")[0]
    try:
        decoded = decode_base64url(header)
        return msgspec.json.decode(decoded, type=_TokenHeader).typ == ACCESS_TOKEN
    except ValueError, msgspec.DecodeError:
        return False


async def authenticated(connection: ASGIConnection[Any, Any, Any, Any], _handler: BaseRouteHandler) -> None:
    """A route guard: the caller must be authenticated. Afterwards, `request.user` is a `Principal`."""
    authenticator: Authenticator = connection.app.state.authenticator
    header = connection.headers.get("authorization")
    connection.scope["user"] = await authenticator.authenticate(header)
    named = connection.headers.get(TRAFFIC_CLASS_HEADER, "") if connection.user.kind == "service" else ""
    current_traffic_class.set(TrafficClass.of_caller(connection.user.owner, named))


@dataclass(frozen=True, slots=True)
class ScopeGuard:
    """A route guard: the caller must be authenticated and have `scope`, or the `other` one.

    With `allows_loopback`, requests from this machine need no credential, and others may also use the metrics
    token. The OpenAPI description of the route says the same.
    """

    scope: str
    allows_loopback: bool = False
    other: str | None = None

    async def __call__(
        self, connection: ASGIConnection[Any, Any, Any, Any], handler: BaseRouteHandler
    ) -> None:
        """Accept or reject the request."""
        if self.allows_loopback and (_is_local_request(connection) or _has_metrics_token(connection)):
            return
        await authenticated(connection, handler)
        if not any(connection.user.may(scope) for scope in self._accepted_scopes):
            message = (
                f"You need the scope {' or '.join(self._accepted_scopes)}, which your API key or token "
                "does not have"
            )
            if connection.user.sandbox and self.scope in LIVE_SCOPES:
                message += (
                    ". Outside development, a test key never has it, because all keys share users and "
                    "templates. Use a live key, and give staging its own installation"
                )
            raise Forbidden(message, code="missing_scope")

    def security(self, scheme: str = BEARER) -> list[dict[str, list[str]]]:
        """The accepted credentials, as in OpenAPI 3.1: one of these is enough. `{}` means no credential."""
        credentials: list[dict[str, list[str]]] = [{scheme: [scope]} for scope in self._accepted_scopes]
        return [{}, *credentials] if self.allows_loopback else credentials

    @property
    def _accepted_scopes(self) -> list[str]:
        return [self.scope] if self.other is None else [self.scope, self.other]


def _is_local_request(connection: ASGIConnection[Any, Any, Any, Any]) -> bool:
    """Whether a request comes from this machine, and was not forwarded by a proxy."""
    if connection.client is None or connection.client.host not in LOOPBACK:
        return False
    # A proxy may add no header, and pass on those of its clients. Then only its address shows it.
    if connection.client.host in connection.app.state.trusted_proxies:
        return False
    return not any(name in connection.headers for name in FORWARDED)


def _has_metrics_token(connection: ASGIConnection[Any, Any, Any, Any]) -> bool:
    """Whether a request contains the metrics token, which a monitoring system can use for all services."""
    token = connection.app.state.metrics_token
    given = connection.headers.get("authorization", "").removeprefix("Bearer ")
    return token is not None and hmac.compare_digest(given.encode("latin-1"), token.encode())


def requires(scope: str, other: str | None = None) -> ScopeGuard:
    """A route guard: the caller must be authenticated and have `scope`, or the `other` one."""
    return ScopeGuard(scope, other=other)


from_this_machine = ScopeGuard("metrics:read", allows_loopback=True)
"""A route guard for metrics and schemas: open on loopback, otherwise with `metrics:read` or the metrics
token."""


async def only_services(connection: ASGIConnection[Any, Any, Any, Any], _handler: BaseRouteHandler) -> None:
    """A route guard, after `requires`: rejects API keys and access tokens, whatever their scopes."""
    if connection.user.kind != "service":
        raise Forbidden("Only the services of this installation can do this", code="missing_scope")
