"""Logs in to an SMTP server (RFC 4954): PLAIN, LOGIN, or XOAUTH2 with a token that is renewed."""

import asyncio
from base64 import b64encode
from collections.abc import Collection
from dataclasses import dataclass
from time import monotonic
from typing import Final, Literal

import aiohttp
import msgspec

from tidings.email.providers.refresh_tokens import RefreshToken, TokenStore
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.errors import ConversationLost, OperatorNeeded
from tidings.email.providers.smtp.presets import find_preset
from tidings.email.providers.smtp.replies import Stage
from tidings.kit.settings import SettingsError

RENEW_AHEAD_SECONDS: Final = 300.0
_SHORTEST_LIFE_SECONDS: Final = 60.0
_REFUSED: Final = 400
_TRY_LATER: Final = frozenset({408, 425, 429})
_OUTAGE: Final = 500

Mechanism = Literal["plain", "login", "xoauth2"]


class _Grant(msgspec.Struct, frozen=True):
    access_token: str
    expires_in: float = 3600.0
    refresh_token: str | None = None


@dataclass(eq=False, repr=False)
class FreshToken:
    """An access token that is renewed before it expires.

    It is granted for a refresh token (RFC 6749, section 6), or otherwise for the client alone (section 4.4).
    `form` contains the other fields for the endpoint. The response may replace the refresh token.
    """

    url: str
    form: dict[str, str]
    refresh_token: RefreshToken | None
    session: aiohttp.ClientSession
    seconds: float

    def __post_init__(self) -> None:
        self._timeout = aiohttp.ClientTimeout(total=self.seconds)
        self._lock = asyncio.Lock()
        self._token = ""
        self._renew_at = 0.0

    async def get(self) -> str:
        """A token that is valid for some more minutes.

        Raises:
            OperatorNeeded: the refresh token or the client is rejected.
            ConversationLost: the endpoint is not responding.
        """
        async with self._lock:  # connections that open at the same time share one request
            if not self._token or monotonic() >= self._renew_at:
                grant = await self._obtain_grant()
                kept = max(
                    grant.expires_in - RENEW_AHEAD_SECONDS, min(grant.expires_in, _SHORTEST_LIFE_SECONDS)
                )
                self._token = grant.access_token
                self._renew_at = monotonic() + kept
            return self._token

    def forget(self) -> None:
        """Request a new token next time."""
        self._token = ""

    async def _obtain_grant(self) -> _Grant:
        if self.refresh_token is None:
            return await self._request_token(self.form)
        refused: dict[str, OperatorNeeded] = {}
        while (refresh_token := await self.refresh_token.next(refused)) is not None:
            try:
                grant = await self._request_token({**self.form, "refresh_token": refresh_token})
            except OperatorNeeded as error:
                refused[refresh_token] = error
                continue
            if grant.refresh_token and grant.refresh_token != refresh_token:
                await self.refresh_token.replace(grant.refresh_token)
            return grant
        raise next(iter(refused.values()))

    async def _request_token(self, form: dict[str, str]) -> _Grant:
        try:
            async with self.session.post(self.url, data=form, timeout=self._timeout) as answer:
                body = await answer.read()
                status = answer.status
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            detail = f"{self.url} gives no access token: {type(error).__name__}: {error}"
            raise ConversationLost(Stage.LOGIN, detail) from error
        detail = f"{self.url} gives no access token: {status} {body[:300].decode(errors='replace')}"
        if status >= _OUTAGE or status in _TRY_LATER:
            raise ConversationLost(Stage.LOGIN, detail)
        try:
            if status < _REFUSED:
                return msgspec.json.decode(body, type=_Grant)
        except msgspec.DecodeError as error:
            raise OperatorNeeded(f"{detail} ({error})") from error
        raise OperatorNeeded(detail)


@dataclass(frozen=True, slots=True)
class Login:
    """Our login at a server. Without a `mechanism`, the server's offer decides."""

    username: str
    password: str
    mechanism: Mechanism | None
    token: FreshToken | None = None

    def choose(self, offered: Collection[str]) -> Mechanism:
        """The mechanism to use.

        Raises:
            OperatorNeeded: the server does not support it.
        """
        wanted: tuple[Mechanism, ...] = (self.mechanism,) if self.mechanism else ("plain", "login")
        for mechanism in wanted:
            if mechanism in offered:
                return mechanism
        names = " ".join(sorted(offered)).upper() or "no login at all"
        needed = " or ".join(mechanism.upper() for mechanism in wanted)
        hint = "" if offered else ". Many servers only offer one if `tls` is `starttls`"
        raise OperatorNeeded(f"The server offers {names}, and {needed} is needed to log in{hint}")

    async def secrets(self, mechanism: Mechanism) -> tuple[str, tuple[str, ...]]:
        """The arguments of AUTH, and the responses to the server's challenges, all in base64.

        Raises:
            OperatorNeeded, ConversationLost: there is no access token.
        """
        if mechanism == "plain":
            return "PLAIN " + _encode_base64(f"\0{self.username}\0{self.password}"), ()
        if mechanism == "login":
            return "LOGIN", (_encode_base64(self.username), _encode_base64(self.password))
        token = await self.token.get() if self.token else ""
        # If the server rejects the token, it first sends a challenge with the error as JSON. The response
        # must be empty. https://developers.google.com/workspace/gmail/imap/xoauth2-protocol
        return "XOAUTH2 " + _encode_base64(f"user={self.username}\1auth=Bearer {token}\1\1"), ("",)

    def refused(self) -> None:
        """Handle a rejected login: the access token may have been revoked early."""
        if self.token is not None:
            self.token.forget()


def login_of(
    name: str, config: SmtpConfig, session: aiohttp.ClientSession, tokens: TokenStore | None
) -> Login | None:
    """The login of the provider `name`; None if it has none. New refresh tokens are stored in `tokens`.

    Raises:
        SettingsError: a part of the login is missing.
    """
    if not _uses_oauth(config):
        if (config.username is None) != (config.password is None):
            raise SettingsError(f"The provider `{name}` needs both `username` and `password`, or neither")
        if config.username is None or config.password is None:
            return None
        return Login(config.username, config.password, config.auth)
    missing = _missing_oauth_fields(config)
    if missing or config.password is not None:
        wrong = f"and has no {', '.join(missing)}" if missing else "and needs no `password`"
        raise SettingsError(f"The provider `{name}` logs in with XOAUTH2 {wrong}")
    form = {"client_id": config.oauth_client_id or ""}
    if config.oauth_client_secret is not None:
        form["client_secret"] = config.oauth_client_secret
    refresh_token = None
    if config.oauth_refresh_token is None:
        form["grant_type"] = "client_credentials"
        form["scope"] = config.oauth_scope or ""
    else:
        form["grant_type"] = "refresh_token"
        refresh_token = RefreshToken(config.oauth_refresh_token, tokens)
    preset_url = find_preset(config.preset).oauth_url or ""
    token_url = config.oauth_token_url or preset_url.format(tenant=config.oauth_tenant)
    token = FreshToken(token_url, form, refresh_token, session, config.seconds)
    return Login(config.username or "", "", "xoauth2", token)


def _uses_oauth(config: SmtpConfig) -> bool:
    if config.auth is not None:
        return config.auth == "xoauth2"
    if config.oauth_refresh_token or config.oauth_tenant:
        return True
    has_client = config.oauth_client_id or config.oauth_client_secret
    return bool(has_client and config.username and config.password is None)


def _missing_oauth_fields(config: SmtpConfig) -> list[str]:
    preset_url = find_preset(config.preset).oauth_url or ""
    needed = {
        "username": config.username,
        "oauth_token_url": config.oauth_token_url or preset_url,
        "oauth_client_id": config.oauth_client_id,
    }
    if config.oauth_token_url is None and "{tenant}" in preset_url:
        needed["oauth_tenant"] = config.oauth_tenant
    if config.oauth_scope and config.oauth_refresh_token is None:
        needed["oauth_client_secret"] = config.oauth_client_secret
    else:
        needed["oauth_refresh_token (or oauth_scope, for client credentials)"] = config.oauth_refresh_token
    return [name for name, value in needed.items() if not value]


def _encode_base64(text: str) -> str:
    return b64encode(text.encode()).decode("ascii")
