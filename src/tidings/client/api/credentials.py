"""API keys, access tokens and sessions, through the public API."""

from uuid import UUID

from tidings.client.http import REPEATS, HttpClient
from tidings.client.paging import Listing, each, query
from tidings.contracts.inboxes import NewInboxToken
from tidings.contracts.keys import (
    AccessToken,
    ApiKey,
    ApiKeyPatch,
    ApiKeys,
    IssuedApiKey,
    KeyRotation,
    KeyWork,
    NewAccessToken,
    NewApiKey,
    VerificationKey,
    VerificationKeys,
)
from tidings.contracts.sessions import CurrentSession, IssuedSession, NewOpenIdSession, Session, Sessions

TOKENS = "/v1/tokens"

SESSIONS = "/v1/sessions"

API_KEYS = "/v1/api-keys"


class ApiKeysClient(HttpClient):
    """API keys. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def create(self, key: NewApiKey) -> IssuedApiKey:
        """Create an API key. Only this response contains its secret."""
        return (await self._http.once("POST", API_KEYS, body=key)).read(IssuedApiKey)

    async def read(self, key_id: UUID) -> ApiKey:
        """A key without its secret."""
        return await self._http.read(ApiKey, f"{API_KEYS}/{key_id}")

    async def current(self) -> ApiKey:
        """The key of this client, without its secret."""
        return await self._http.read(ApiKey, f"{API_KEYS}/current")

    def find(self) -> Listing[ApiKey, ApiKeys]:
        """All keys, newest first, including revoked and expired ones."""
        return each(self._http, ApiKeys, API_KEYS, lambda page: page.api_keys)

    async def change(self, key_id: UUID, patch: ApiKeyPatch, *, force: bool = False) -> ApiKey:
        """Change a key, for example its permissions or expiry. Fields that you leave out do not change.

        To take anything from the last key that can create keys, you need `force`.
        """
        path = f"{API_KEYS}/{key_id}"
        return await self._http.repeatable(ApiKey, "PATCH", path, body=patch, params=query(force=force))

    async def rotate(self, key_id: UUID, rotation: KeyRotation | None = None) -> IssuedApiKey:
        """Replace a key's secret. The old one works for another day, or as long as `rotation` says."""
        answer = await self._http.once("POST", f"{API_KEYS}/{key_id}/rotate", body=rotation or KeyRotation())
        return answer.read(IssuedApiKey)

    async def work(self, key_id: UUID) -> KeyWork:
        """Count the broadcasts, schedules and other work that would continue without a key."""
        return await self._http.read(KeyWork, f"{API_KEYS}/{key_id}/work")

    async def revoke(self, key_id: UUID, *, force: bool = False, stop_work: bool = False) -> None:
        """Revoke a key; revoking it twice is not an error.

        The last key that can create keys needs `force`. After a leak, set `stop_work` to also stop the key's
        broadcasts, schedules, waiting notifications, replay jobs and callbacks. `work` shows what is left.
        """
        params = query(force=force, stop_work=stop_work or None)
        await self._http.call("DELETE", f"{API_KEYS}/{key_id}", params=params, attempts=REPEATS)


class SessionsClient(HttpClient):
    """People's sessions. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def start(self) -> IssuedSession:
        """Exchange the API key for a session. Only this response contains its token."""
        return (await self._http.call("POST", SESSIONS)).read(IssuedSession)

    async def start_with_openid(
        self, id_token: str, *, nonce_secret: str, access_token: str | None = None
    ) -> IssuedSession:
        """Exchange an ID token for a session. This needs no API key.

        The provider's `access_token` is needed if its ID tokens do not contain the claim with the roles.
        """
        new = NewOpenIdSession(id_token=id_token, nonce_secret=nonce_secret, access_token=access_token)
        return (await self._http.call("POST", f"{SESSIONS}/openid", body=new)).read(IssuedSession)

    def find(self) -> Listing[Session, Sessions]:
        """All active sessions, newest first."""
        return each(self._http, Sessions, SESSIONS, lambda page: page.sessions)

    async def current(self) -> CurrentSession:
        """The session that this client is signed in with."""
        return await self._http.read(CurrentSession, f"{SESSIONS}/current")

    async def end(self, session_id: UUID | None = None) -> None:
        """End the current session, or the session with this id."""
        await self._http.call("DELETE", f"{SESSIONS}/{session_id or 'current'}", attempts=REPEATS)


class TokensClient(HttpClient):
    """Access tokens. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def exchange(self, token: NewAccessToken) -> AccessToken:
        """Create an access token, by default for 15 minutes.

        Use it in places where the API key should not be. For the inbox of a user, use `for_inbox`.
        """
        return await self._http.repeatable(AccessToken, "POST", TOKENS, body=token)

    async def for_inbox(self, token: NewInboxToken) -> AccessToken:
        """Create a token that opens the inbox of one user and nothing else."""
        return await self._http.repeatable(AccessToken, "POST", f"{TOKENS}/inbox", body=token)

    async def rotate_keys(self) -> VerificationKey:
        """Sign new tokens with a new key. Existing tokens stay valid."""
        return (await self._http.once("POST", f"{TOKENS}/rotate-keys")).read(VerificationKey)

    async def public_keys(self) -> VerificationKeys:
        """The public keys that verify tokens. Read them again if a token names an unknown key."""
        return await self._http.read(VerificationKeys, "/.well-known/jwks.json")
