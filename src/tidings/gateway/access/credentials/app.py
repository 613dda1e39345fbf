"""Puts the checks and the management of credentials together."""

from dataclasses import dataclass
from datetime import timedelta
from functools import partial

import aiohttp
import structlog

from tidings.client.http import ServiceHttp
from tidings.client.internal.users import UsersClient
from tidings.gateway.access.credentials.management import ApiKeyManager
from tidings.gateway.access.credentials.recipient_tokens import (
    RECIPIENT_AUDIENCE,
    RecipientClaimsBuilder,
    RecipientTokenVerifier,
)
from tidings.gateway.access.credentials.secrets import DigestSealer, hash_secret
from tidings.gateway.access.credentials.sessions.checks import SessionManager
from tidings.gateway.access.credentials.sessions.openid import IdTokenVerifier
from tidings.gateway.access.credentials.sessions.people import PeopleStore
from tidings.gateway.access.credentials.sessions.store import SessionStore
from tidings.gateway.access.credentials.signing_keys import SigningKeys, SigningStore
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.access.credentials.token_api import TokenExchange
from tidings.gateway.access.credentials.verification import ApiKeyVerifier, TokenVerifier
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.parts import Connections, Parts
from tidings.gateway.settings import GatewaySettings
from tidings.kit.http.service import Check
from tidings.kit.ids import new_id
from tidings.kit.jobs import Job
from tidings.kit.security.access_tokens import AccessTokens, KeyRing
from tidings.kit.security.auth import Authenticator
from tidings.kit.security.openid import OpenIdProvider

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class CredentialParts(Parts):
    """The authenticator, and the health check that warns about bootstrap API keys in use."""

    authenticator: Authenticator
    check_bootstrap_keys: Check


async def build_credentials(connections: Connections, merged_users: MergedUsers) -> CredentialParts:
    """Register the bootstrap API keys from the environment, and build the verifiers of all credentials."""
    settings = connections.settings
    database = connections.database
    tokens = connections.tokens
    is_development = settings.environment == "development"
    store = KeyStore(database, is_development=is_development)
    api_keys = ApiKeyVerifier(store)
    for key in (settings.bootstrap_api_key, settings.bootstrap_test_api_key):
        if key is not None:
            await store.add_bootstrap_key(new_id(), hash_secret(key))
    if await store.count_bootstrap_keys() > 1:
        log.warning("earlier_first_key_is_valid", remedy="Revoke the older key `bootstrap` under Access")
    secrets = DigestSealer(settings.service_secrets)
    signing_keys = SigningKeys(SigningStore(database), settings.service_secrets)
    session_store = SessionStore(database, is_development=is_development)
    lifetime = timedelta(hours=settings.session_hours)
    people = PeopleStore(database)
    sessions = SessionManager(session_store, people, store, api_keys, lifetime=lifetime)
    trusted = KeyRing(signing_keys.trusted)
    access_tokens = TokenVerifier(AccessTokens(trusted), api_keys, secrets)
    users = UsersClient(ServiceHttp(connections.session, settings.users_url, partial(tokens.sign, "users")))
    store_uses = api_keys.store_uses
    return CredentialParts(
        authenticator=Authenticator(tokens, sessions.check, access_tokens.check),
        check_bootstrap_keys=api_keys.check_bootstrap_keys,
        jobs=[Job("key_uses", store_uses, every=60, flush=store_uses, waits="key_uses_not_stored")],
        provides=[
            RecipientTokenVerifier(
                AccessTokens(trusted, RECIPIENT_AUDIENCE), api_keys, secrets, merged_users
            ),
            sessions,
            _build_id_token_verifier(settings, connections.session),
            session_store,
            people,
            store,
            ApiKeyManager(store, api_keys, users),
            TokenExchange(signing_keys, secrets, RecipientClaimsBuilder(users)),
            signing_keys,
            settings,
        ],
    )


def _build_id_token_verifier(
    settings: GatewaySettings, session: aiohttp.ClientSession
) -> IdTokenVerifier | None:
    if settings.openid_issuer is None or settings.openid_client_id is None:
        return None
    return IdTokenVerifier(
        OpenIdProvider(session, settings.openid_issuer),
        settings.openid_client_id,
        roles_claim=settings.openid_roles_claim,
        roles=settings.openid_roles,
    )
