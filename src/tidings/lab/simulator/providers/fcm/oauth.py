"""Google's token endpoint: returns an access token for a signed assertion (RFC 7523).

https://developers.google.com/identity/protocols/oauth2/service-account#httprest
"""

import secrets
from datetime import timedelta
from typing import Any

import jwt
from litestar import Request, Response
from litestar.di import NamedDependency

from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.lab.simulator.faults import ApiFault
from tidings.lab.simulator.providers.fcm.errors import unauthenticated, wrong_project
from tidings.lab.simulator.providers.fcm.service_account import OTHER_PROJECT_ID, ServiceAccount
from tidings.lab.simulator.providers.http import (
    ApiError,
    ApiResponder,
    Reply,
    json_reply,
    phrase,
    render_api_error,
    wait_header,
)

GRANT_TYPE = "urn:ietf:params:oauth:grant-type:jwt-bearer"
SCOPES = frozenset(
    {"https://www.googleapis.com/auth/firebase.messaging", "https://www.googleapis.com/auth/cloud-platform"}
)
LIFETIME = timedelta(seconds=3599)
MAX_ASSERTION_LIFETIME = timedelta(hours=1)
CLOCK_SKEW = timedelta(minutes=5)

_TIMEFRAME = (
    "Invalid JWT: Token must be a short-lived token (60 minutes) and in a reasonable timeframe. "
    "Check your iat and exp values in the JWT claim."
)


class GoogleTokenFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="google_token"):
    """A fault of Google's token endpoint. It has no use for `match`."""


class OAuthTokens:
    """Access tokens for one service account, in memory. After a restart, clients need new ones."""

    def __init__(self, account: ServiceAccount) -> None:
        self._account = account
        self._key = account.key().public_key()
        self._ends: dict[str, Any] = {}

    def grant(self, assertion: str) -> str:
        """Create an access token for an assertion that was signed with the account's key.

        Raises:
            ApiError: the assertion is invalid, with Google's text.
        """
        claims = self._verify_assertion(assertion)
        if not SCOPES.intersection(str(claims.get("scope", "")).split()):
            raise _build_error("invalid_scope", "Invalid OAuth scope or ID token audience provided.")
        moment = now()
        self._ends = {token: end for token, end in self._ends.items() if end > moment}
        token = f"ya29.c.{secrets.token_urlsafe(60)}"
        self._ends[token] = moment + LIFETIME
        return token

    def check(self, header: str | None, project: str) -> None:
        """Check that an `Authorization` header gives permission to send for `project`.

        Raises:
            ApiError: 401, or 403 for another project.
        """
        scheme, _, token = (header or "").partition(" ")
        if scheme.lower() != "bearer" or not token:
            raise unauthenticated("CREDENTIALS_MISSING")
        end = self._ends.get(token)
        if end is None:
            raise unauthenticated("ACCESS_TOKEN_TYPE_UNSUPPORTED")
        if end <= now():
            raise unauthenticated("ACCESS_TOKEN_EXPIRED")
        if project not in {self._account.project_id, OTHER_PROJECT_ID}:
            raise wrong_project(project)

    def _verify_assertion(self, assertion: str) -> dict[str, Any]:
        account = self._account
        try:
            claims: dict[str, Any] = jwt.decode(
                assertion,
                self._key,
                algorithms=["RS256"],
                audience=account.token_uri,
                issuer=account.client_email,
                options={"require": ["iss", "aud", "exp", "iat"]},
                leeway=CLOCK_SKEW,
            )
        except jwt.InvalidTokenError as error:
            raise _build_error("invalid_grant", self._describe_token_error(error)) from error
        if claims["exp"] - claims["iat"] > MAX_ASSERTION_LIFETIME.total_seconds():
            raise _build_error("invalid_grant", _TIMEFRAME)
        return claims

    def _describe_token_error(self, error: jwt.InvalidTokenError) -> str:
        match error:
            case jwt.InvalidSignatureError() | jwt.InvalidAlgorithmError():
                return "Invalid JWT Signature."
            case jwt.InvalidIssuerError():
                return "Invalid grant: account not found"
            case jwt.InvalidAudienceError():
                return f"Invalid JWT: Failed audience check. The right audience is {self._account.token_uri}"
            case jwt.ExpiredSignatureError() | jwt.ImmatureSignatureError() | jwt.MissingRequiredClaimError():
                return _TIMEFRAME
            case _:
                return f"Invalid JWT: {error}"


routes = Routes("/oauth", exception_handlers={ApiError: render_api_error}, tags=["fcm"], security=[{}])
"""The token endpoint, at the `token_uri` of the service account."""


@routes.post("/token", status_code=200, summary="Exchange a signed assertion for an access token")
async def exchange(
    request: Request[Any, Any, Any],
    access_tokens: NamedDependency[OAuthTokens],
    responder: NamedDependency[ApiResponder],
) -> Response[bytes]:
    """RFC 7523; form-encoded `grant_type` and `assertion`."""
    form = await request.form()
    grant_type = form.get("grant_type")
    assertion = form.get("assertion")
    if grant_type != GRANT_TYPE:
        raise _build_error("unsupported_grant_type", f"Invalid grant_type: {grant_type or ''}")
    if not isinstance(assertion, str) or not assertion:
        raise _build_error("invalid_request", "Missing required parameter: assertion")

    def grant() -> Reply:
        token = access_tokens.grant(assertion)
        lifetime = int(LIFETIME.total_seconds())
        return json_reply(200, {"access_token": token, "expires_in": lifetime, "token_type": "Bearer"})

    return await responder.serve(request, GoogleTokenFault, [], refuse=_fault_error, take=grant)


def _fault_error(fault: GoogleTokenFault, status: int) -> Exception:
    body = {"error": "internal_failure", "error_description": phrase(status)}
    return ApiError(json_reply(status, body, wait_header(fault.retry_after)))


def _build_error(error: str, description: str) -> ApiError:
    return ApiError(json_reply(400, {"error": error, "error_description": description}))
