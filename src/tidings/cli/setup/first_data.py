"""Data for a newcomer's first request: a user with an address, templates, and the outbox relay's key."""

import asyncio
import secrets
from http import HTTPStatus
from uuid import UUID

import aiohttp

from tidings.cli.errors import CannotContinue
from tidings.cli.repeating import CALL_SECONDS, open_repeating_session
from tidings.cli.setup.jobs import RelayKey, Seeding
from tidings.cli.setup.templates import store_ready_made
from tidings.client.api.authoring import AuthoringClient
from tidings.client.api.credentials import ApiKeysClient
from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.scopes import Scope
from tidings.contracts.users import NewPushToken, NewUser, User, Users
from tidings.kit.security.auth import ServiceTokens

GONE = frozenset({HTTPStatus.NOT_FOUND, HTTPStatus.GONE})

_RELAY_SCOPES = [Scope.NOTIFICATIONS_WRITE, Scope.NOTIFICATIONS_READ, Scope.USERS_WRITE]


async def ensure_seeded(seeding: Seeding) -> str:
    """Create the demonstration user and the ready-made templates if missing; returns the user's id."""
    tokens = ServiceTokens("cli", seeding.service_secret)

    def service(session: aiohttp.ClientSession, name: str, url: str) -> ServiceHttp:
        return ServiceHttp(session, url, lambda: tokens.sign(name), seconds=CALL_SECONDS)

    try:
        async with open_repeating_session() as session:
            users = service(session, "users", seeding.users_url)
            authoring = AuthoringClient(service(session, "templates", seeding.templates_url), prefix="")
            user_id, _ = await asyncio.gather(
                _ensure_user(users, seeding.user_id), store_ready_made(authoring)
            )
    except (RemoteProblem, RemoteUnavailable) as error:
        raise CannotContinue(f"Cannot store the first data: {error}") from error
    return str(user_id)


async def _ensure_user(users: ServiceHttp, user_id: str | None) -> UUID:
    found = await _find_user(users, user_id) if user_id else None
    user = found or await _create_user(users)
    if not user.tokens:
        token = NewPushToken(provider="fcm", token=f"demo-device:APA91b{secrets.token_urlsafe(100)}")
        await users.call("POST", f"/users/{user.id}/tokens", body=token)
    return user.id


async def _find_user(users: ServiceHttp, user_id: str) -> User | None:
    try:
        return await users.read(User, f"/users/{user_id}")
    except RemoteProblem as refused:
        if refused.problem.status in GONE:
            return None
        raise


async def _create_user(users: ServiceHttp) -> User:
    # Another home folder may have used the same database before.
    taken = (await users.read(Users, "/users", params={"external_id": "demo"})).users
    external_id = f"demo-{secrets.token_hex(4)}" if taken else "demo"
    # The address alone has to name one account, or a push notification to it is refused.
    user = NewUser(name="Ada Lovelace", email="ada@example.com", phone="+447900900123", confirmed=not taken)
    return (await users.call("PUT", f"/users/external/{external_id}", body=user)).read(User)


async def usable_relay_key(job: RelayKey) -> str | None:
    """The outbox relay's own API key, if it still works and has the scopes."""
    async with open_repeating_session() as session:
        keys = ApiKeysClient(ServiceHttp(session, job.gateway_url, lambda: job.key, seconds=CALL_SECONDS))
        try:
            return job.key if set(_RELAY_SCOPES) <= set((await keys.current()).scopes) else None
        except RemoteProblem:
            return None
        except RemoteUnavailable as error:
            message = f"Cannot check the API key of the outbox: {error}. Set TIDINGS_OUTBOX_API_KEY instead."
            raise CannotContinue(message) from error
