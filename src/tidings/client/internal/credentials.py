"""Checks credentials in the same way as the gateway, so that they work at every service."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass

from cachetools import TTLCache
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from tidings.client.http import HttpClient, RemoteProblem, RemoteUnavailable, ServiceHttp, open_session
from tidings.contracts.keys import KeyCheck, KeyOwner, VerificationKeys
from tidings.kit.errors import Unavailable
from tidings.kit.security.access_tokens import AccessTokens, KeyRing, key_from_text
from tidings.kit.security.auth import KeyCheck as Check
from tidings.kit.security.auth import Principal, TokenCheck

REMEMBERED_SECONDS = 30
UNKNOWN = frozenset({"unknown_api_key", "invalid_request"})


class RemoteKeys:
    """API keys, checked by the gateway and cached for 30 s, after up to 10 s in its own cache."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http
        self._known: TTLCache[str, Principal] = TTLCache(10_000, REMEMBERED_SECONDS)

    async def check(self, key: str) -> Principal | None:
        """The owner of a key; None if the key is unknown.

        Raises:
            Unavailable: the gateway is not responding or rejects our request, and the key is not cached.
        """
        known = self._known.get(key)
        if known is not None:
            return known
        try:
            answer = await self._http.call(
                "POST", "/internal/api-keys/check", body=KeyCheck(key=key), attempts=2
            )
            owner = answer.read(KeyOwner)
        except RemoteProblem as refused:
            if refused.problem.code in UNKNOWN:
                return None
            raise Unavailable(
                f"API keys cannot be checked: the gateway refuses this service ({refused.problem.code}). "
                "Do both have the same TIDINGS_SERVICE_SECRET?",
                code="keys_unavailable",
            ) from refused
        except RemoteUnavailable as error:
            raise Unavailable(
                "API keys cannot be checked now: the gateway does not answer", code="keys_unavailable"
            ) from error
        principal = Principal(
            owner=owner.owner,
            kind="api_key",
            scopes=frozenset(owner.scopes),
            sandbox=owner.sandbox,
            senders=tuple(owner.senders),
        )
        self._known[key] = principal
        return principal


class RemoteSigningKeys(HttpClient):
    """The gateway's public keys, which verify access tokens without a request for each token."""

    async def fetch(self) -> dict[str, Ed25519PublicKey]:
        """Every key with tokens that may still be valid, by id.

        Raises:
            Unavailable: the gateway is not responding, or returned something else.
        """
        try:
            published = await self._http.read(VerificationKeys, "/.well-known/jwks.json")
            return {key.kid: key_from_text(key.x) for key in published.keys}
        except (RemoteProblem, RemoteUnavailable, ValueError) as error:
            raise Unavailable(
                "Access tokens cannot be checked now: the gateway does not give its public keys",
                code="keys_unavailable",
            ) from error


@dataclass(frozen=True, slots=True)
class CredentialChecks:
    """The checks for each kind of credential; None if the service does not accept that kind."""

    key: Check | None = None
    access_token: TokenCheck | None = None


@asynccontextmanager
async def open_credential_checks(
    gateway_url: str | None, credential: Callable[[], str]
) -> AsyncIterator[CredentialChecks]:
    """Check API keys and access tokens with the gateway. Without a `gateway_url`, there are no checks."""
    if gateway_url is None:
        yield CredentialChecks()
        return
    async with open_session() as session:
        http = ServiceHttp(session, gateway_url, credential)
        tokens = AccessTokens(KeyRing(RemoteSigningKeys(http).fetch))
        yield CredentialChecks(RemoteKeys(http).check, tokens.check)
