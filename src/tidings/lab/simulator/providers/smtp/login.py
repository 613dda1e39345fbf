"""Logins at the SMTP server: one user, with a password or an access token."""

from base64 import b64decode
from hmac import compare_digest
from secrets import token_hex
from typing import Any

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session
from litestar import Request, Response

from tidings.kit.http.routes import Routes

USERNAME = "simulator"
PASSWORD = "simulator-key"  # noqa: S105 - it opens nothing but the simulator
ACCESS_TOKEN = "simulator-token"  # noqa: S105 - the same
REFRESH_TOKEN = "simulator-refresh-token"  # noqa: S105 - the same
CLIENT_ID = "simulator-client"
CLIENT_SECRET = "simulator-client-secret"  # noqa: S105 - the same
LIFETIME_SECONDS = 3599
MICROSOFT_SCOPE = "https://outlook.office365.com/.default"
UNREGISTERED_CLIENT = "simulator-client-unregistered"
"""An application that gets a token, but has no service principal in Exchange."""
NO_MAILBOX_CLIENT = "simulator-client-no-mailbox"
"""An application that can log in, but has no permission for the mailbox."""

_TOKENS = {
    CLIENT_ID: ACCESS_TOKEN,
    UNREGISTERED_CLIENT: f"{ACCESS_TOKEN}-unregistered",
    NO_MAILBOX_CLIENT: f"{ACCESS_TOKEN}-no-mailbox",
}

# Gmail's error: https://developers.google.com/workspace/gmail/imap/xoauth2-protocol
_XOAUTH2_ERROR = '{"status":"400","schemes":"Bearer","scope":"https://mail.google.com/"}'


def check_password(
    _server: SMTP, _session: Session, _envelope: Envelope, _mechanism: str, login: LoginPassword
) -> AuthResult:
    """For aiosmtpd: whether PLAIN or LOGIN succeeds. If not, it replies with 535."""
    is_known = compare_digest(login.login, USERNAME.encode())
    good = is_known and compare_digest(login.password, PASSWORD.encode())
    return AuthResult(success=good, handled=False)


async def check_xoauth2(server: SMTP, args: list[str]) -> AuthResult:
    """For aiosmtpd: an invalid token gets an error in JSON, and is rejected after an empty line."""
    try:
        given = b64decode(args[1], validate=True) if len(args) > 1 else b""
    except ValueError:
        given = b""
    for client, token in _TOKENS.items():
        if compare_digest(given, f"user={USERNAME}\1auth=Bearer {token}\1\1".encode()):
            if client == UNREGISTERED_CLIENT:
                return AuthResult(
                    success=False, handled=False, message="535 5.7.3 Authentication unsuccessful"
                )
            return AuthResult(success=True, auth_data=client)
    await server.challenge_auth(_XOAUTH2_ERROR)
    return AuthResult(success=False, handled=False)


def check_mailbox_access(session: Session) -> str | None:
    """The reply to an email whose login may not use the mailbox. Microsoft 365 checks this after the body."""
    client = str(session.auth_data)
    return "430 4.2.0 STOREDRV; mailbox logon failure" if client == NO_MAILBOX_CLIENT else None


routes = Routes("/oauth", tags=["smtp"], security=[{}])
"""The token endpoint for XOAUTH2."""


@routes.post("/smtp-token", status_code=200, summary="Get an access token for SMTP")
async def renew(request: Request[Any, Any, Any]) -> Response[dict[str, Any]]:
    """RFC 6749, sections 4.4 and 6; form-encoded. As at Microsoft, each use replaces a refresh token.

    https://learn.microsoft.com/en-us/entra/identity-platform/refresh-tokens
    """
    form = await request.form()
    token = _TOKENS.get(str(form.get("client_id")))
    if token is None or form.get("client_secret") != CLIENT_SECRET:
        return _build_error_response(401, "invalid_client", "The OAuth client was not found.")
    body = {"access_token": token, "expires_in": LIFETIME_SECONDS, "token_type": "Bearer"}
    match form.get("grant_type", ""):
        case "client_credentials":
            if form.get("scope") != MICROSOFT_SCOPE:
                return _build_error_response(400, "invalid_scope", f"The scope must be {MICROSOFT_SCOPE}")
        case "refresh_token":
            if not str(form.get("refresh_token")).startswith(REFRESH_TOKEN):
                return _build_error_response(400, "invalid_grant", "Token has been expired or revoked.")
            body["refresh_token"] = f"{REFRESH_TOKEN}-{token_hex(8)}"
        case other:
            return _build_error_response(400, "unsupported_grant_type", f"Invalid grant_type: {other}")
    return Response(body, headers={"Cache-Control": "no-store"})


def _build_error_response(status: int, error: str, description: str) -> Response[dict[str, Any]]:
    return Response({"error": error, "error_description": description}, status_code=status)
