"""Starts sessions, and checks their tokens."""

import secrets
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from uuid import UUID

import structlog
from cachetools import TTLCache
from msgspec.structs import asdict

from tidings.contracts.scopes import ROLE_SCOPES
from tidings.contracts.sessions import IssuedSession, Session
from tidings.gateway.access.credentials.secrets import SESSION_PREFIX, digest_of
from tidings.gateway.access.credentials.sessions.openid import Identity
from tidings.gateway.access.credentials.sessions.people import PeopleStore
from tidings.gateway.access.credentials.sessions.store import SessionRecord, SessionStore
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.access.credentials.verification import CACHE_SECONDS, ApiKeyVerifier
from tidings.kit.errors import Forbidden
from tidings.kit.http.resources import Resource
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import Principal

SESSION = Resource("session", code="unknown_session")

log = structlog.get_logger(__name__)


@dataclass(eq=False, repr=False)
class SessionManager:
    """Starts, verifies and ends console sessions.

    A session is cached for 10 s, so another gateway may accept it that long after its end.
    """

    store: SessionStore
    people: PeopleStore
    keys: KeyStore
    api_keys: ApiKeyVerifier
    lifetime: timedelta

    def __post_init__(self) -> None:
        self.check = partial(self.api_keys.check, check_session=self._check_session)
        """Checks a session or an API key."""
        self._cache: TTLCache[bytes, SessionRecord] = TTLCache(10_000, CACHE_SECONDS)

    async def start(self, caller: Principal, api_key: str) -> IssuedSession:
        """Exchange the caller's API key for a session. It ends no later than the key's secret.

        Raises:
            Forbidden: the caller's credential is not an API key.
        """
        key = await self.keys.key(UUID(caller.owner)) if caller.kind == "api_key" else None
        if key is None:
            raise Forbidden("Only an API key can be exchanged for a session", code="api_key_required")
        ends_at = now() + self.lifetime
        if caller.ends_at is not None:
            ends_at = min(ends_at, caller.ends_at)
        secret = digest_of(api_key)
        return await self._issue_session(
            SessionRecord(new_id(), key.name, caller.owner, key.id, secret, role=None, ends_at=ends_at)
        )

    async def start_for_identity(self, identity: Identity) -> IssuedSession:
        """Start a session for a person who signed in with the OpenID provider.

        Raises:
            Forbidden: the person has no role here.
        """
        if identity.role is None:
            log.warning("sign_in_without_role", subject=identity.subject, why=identity.claimed)
            await self.people.clear_role(identity)
            raise Forbidden(
                f"{identity.name} has no role in this installation: {identity.claimed}", code="no_role"
            )
        person = await self.people.record_sign_in(identity)
        ends_at = now() + self.lifetime
        return await self._issue_session(
            SessionRecord(
                new_id(), person.name, person.owner, None, None, identity.role, ends_at, identity.scopes
            )
        )

    async def _check_session(self, token: str) -> Principal | None:
        """Authenticate a console session token, and return its caller.

        None if the session has ended, or the API key secret that was used to sign in is no longer valid.
        """
        signed_in = await self._find_session(token)
        if signed_in is None:
            return None
        if signed_in.secret is None:
            of_role = ROLE_SCOPES[signed_in.role] if signed_in.role else ()
            scopes = frozenset({*of_role, *signed_in.scopes})
            return Principal(owner=signed_in.owner, kind="session", scopes=scopes)
        return await self.api_keys.find_caller(signed_in.secret, "session")

    async def current(self, token: str) -> Session:
        """The session of a token.

        Raises:
            Forbidden: the token does not belong to a session.
        """
        signed_in = await self._find_session(token)
        found = await self.store.session(signed_in.id) if signed_in else None
        if found is None:
            raise Forbidden(
                "This credential is not a session. Sign in with POST /v1/sessions", code="session_required"
            )
        return found

    async def end(self, session_id: UUID, caller: Principal) -> None:
        """End a session: here immediately, in other gateways within 10 s. Repeating it is harmless.

        Raises:
            Forbidden: a test key would end the session of a live one.
        """
        session = await self.store.session(session_id) if caller.sandbox else None
        if session is not None and not session.sandbox:
            raise Forbidden("A test key cannot end the session of a live key", code="cannot_grant")
        await self.store.end(session_id, actor=caller.owner)
        self._cache.clear()

    async def _issue_session(self, signed_in: SessionRecord) -> IssuedSession:
        token = f"{SESSION_PREFIX}{secrets.token_urlsafe(32)}"
        await self.store.add(signed_in, digest_of(token))
        session = SESSION.found(await self.store.session(signed_in.id), signed_in.id)
        return IssuedSession(token=token, **asdict(session))

    async def _find_session(self, token: str) -> SessionRecord | None:
        if not token.startswith(SESSION_PREFIX):
            return None
        digest = digest_of(token)
        signed_in = self._cache.get(digest)
        # Storing a cached session again would renew its entry, and so hide its end for as long as it is used.
        if signed_in is None:
            signed_in = await self.store.find_by_digest(digest)
            if signed_in:
                self._cache[digest] = signed_in
        return signed_in if signed_in and signed_in.ends_at > now() else None
