"""Creates, changes, rotates and revokes API keys, and checks the caller's permission.

An API key keeps its id when you edit it, because notifications, idempotency keys and callback endpoints
belong to that id.
"""

from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta
from uuid import UUID

from tidings.client.internal.users import UsersClient
from tidings.contracts.keys import ApiKey, ApiKeyPatch, IssuedApiKey, KeyRotation, NewApiKey
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender
from tidings.gateway.access.credentials.rules import (
    apply_patch,
    check_expiry,
    check_no_escalation,
    ended_key_error,
    has_ended,
    limit_to_key,
    loses_access,
    resolve_scopes,
)
from tidings.gateway.access.credentials.secrets import PREFIX_CHARS, hash_secret, new_key
from tidings.gateway.access.credentials.store import API_KEY, ApiKeyRecord, KeyStore, LockedKeys
from tidings.gateway.access.credentials.verification import ApiKeyVerifier
from tidings.gateway.access.outages import requiring_service
from tidings.kit.errors import Conflict, Forbidden, Unauthenticated, invalid_field
from tidings.kit.ids import new_id, now, uuid_of
from tidings.kit.security.auth import Principal


class ApiKeyManager:
    """Changes API keys. A caller cannot give a key more scopes, senders or time than they have."""

    def __init__(self, store: KeyStore, api_keys: ApiKeyVerifier, users: UsersClient) -> None:
        self._store = store
        self._api_keys = api_keys
        self._users = users
        self._is_development = store.is_development

    async def create(self, wanted: NewApiKey, caller: Principal) -> IssuedApiKey:
        """Create a key and return it with its secret. It expires no later than the caller's credential.

        Raises:
            Unprocessable: both scopes and a role are given, or neither, or an expiry in the past, or a sender
                or category that does not exist.
            Forbidden: the key would have more permissions than the caller, or expire later. Or it could not
                use the sender of its category.
            Unavailable: the user service, which knows senders and categories, is not responding.
        """
        caller = await _read_current_rights(caller, self._store)
        scopes = resolve_scopes(
            wanted.scopes, wanted.role, wanted.mode, caller, is_development=self._is_development
        )
        check_expiry(wanted.expires_at)
        senders = list(dict.fromkeys(wanted.senders or caller.senders))
        secret = new_key(wanted.mode)
        key = ApiKey(
            id=new_id(),
            name=wanted.name,
            prefix=secret[:PREFIX_CHARS],
            scopes=scopes,
            role=wanted.role,
            mode=wanted.mode,
            created_at=now(),
            created_by=await self._read_caller_name(caller),
            creator_active=True,
            expires_at=wanted.expires_at or caller.ends_at,
            senders=senders or None,
            smtp_category=wanted.smtp_category,
            smtp_priority=wanted.smtp_priority,
            smtp_confidential=wanted.smtp_confidential,
        )
        check_no_escalation(caller, key)
        await self._check_senders(wanted.senders or [])
        if wanted.smtp_category is not None:
            await self._check_category(wanted.smtp_category, senders)
        await self._store.add(key, hash_secret(secret), actor=caller.owner)
        return with_secret(key, secret)

    async def change(self, key_id: UUID, patch: ApiKeyPatch, caller: Principal, *, force: bool) -> ApiKey:
        """Change the fields of a key that the patch names. Its id and its secrets stay.

        Raises:
            NotFound: there is no such key.
            Unprocessable, Unavailable: as for `create`.
            Forbidden: as for `create`, for the key before and after the change.
            Conflict: the key was revoked or has expired. Or the last key that can create keys would lose
                access, and `force` is not set.
        """
        if patch.senders:
            # The user service is asked first, so that the keys are not locked while it responds.
            planned = apply_patch(await self.find(key_id), patch, caller, is_development=self._is_development)
            await self._check_senders(patch.senders)
            if planned.smtp_category is not None:
                await self._check_category(planned.smtp_category, patch.senders)
        async with self._store.locked() as keys:
            caller = await _read_current_rights(caller, keys)
            key = await keys.read(key_id)
            changed = apply_patch(key, patch, caller, is_development=self._is_development)
            if not force and loses_access(key, changed) and await keys.is_last_managing_key(key):
                message = (
                    "No other live key can create keys, so none could undo this change. Create one first, or "
                    "add ?force=true"
                )
                raise Conflict(message, code="last_api_key")
            stored = await keys.change(key, changed, actor=caller.owner)
        self._api_keys.clear_cache()
        return stored

    async def rotate(self, key_id: UUID, rotation: KeyRotation, caller: Principal) -> IssuedApiKey:
        """Replace the secret of a key. The old secret remains valid for a while.

        Raises:
            NotFound: there is no such key.
            Forbidden: the key has more permissions than the caller, or expires later.
            Conflict: the key was revoked or has expired.
        """
        key = await self.find(key_id)
        check_no_escalation(await _read_current_rights(caller, self._store), key)
        secret = new_key(key.mode)
        until = now() + timedelta(seconds=rotation.overlap_seconds)
        rotated = await self._store.replace_secret(
            key_id, hash_secret(secret), until=until, actor=caller.owner
        )
        if rotated is None:
            raise ended_key_error()
        self._api_keys.clear_cache()
        return with_secret(rotated, secret)

    async def revoke(self, key_id: UUID, caller: Principal, *, force: bool) -> None:
        """Revoke a key permanently.

        Raises:
            NotFound: there is no such key.
            Forbidden: a test key would revoke a live one.
            Conflict: it is the last key that can create keys, and `force` is not set.
        """
        if caller.sandbox and (await self.find(key_id)).mode == "live":
            raise Forbidden("A test key cannot revoke a live key", code="cannot_grant")
        async with self._store.locked() as keys:
            key = await keys.read(key_id)
            if not force and await keys.is_last_managing_key(key):
                message = "No other live key can create keys. Create one first, or add ?force=true"
                raise Conflict(message, code="last_api_key")
            await keys.revoke(key, actor=caller.owner)
        self._api_keys.clear_cache()

    async def read(self, key_id: UUID, caller: Principal) -> ApiKey:
        """Read an API key that the caller may see, even if it was revoked or has expired.

        Raises:
            NotFound: there is no such key, or the caller has a test key and this is a live one.
        """
        key = await self._store.key(key_id)
        return API_KEY.found(None if key and caller.sandbox and key.mode == "live" else key, key_id)

    async def current(self, caller: Principal) -> ApiKey:
        """The key that the caller uses, or with which the caller's token or session was created.

        Raises:
            Forbidden: the caller has signed in without an API key.
        """
        with suppress(ValueError):  # people and services have names, not ids
            return await self.find(UUID(caller.owner))
        raise Forbidden("Your credential does not belong to an API key", code="api_key_required")

    async def find(self, key_id: UUID) -> ApiKey:
        """Read an API key of any mode, even if it was revoked or has expired.

        Raises:
            NotFound: there is no such key.
        """
        return API_KEY.found(await self._store.key(key_id), key_id)

    async def _check_senders(self, senders: Sequence[str]) -> None:
        """Raise `Unprocessable` if one of the senders does not exist."""
        for number, sender in enumerate(senders):
            with requiring_service("users", to="look up the senders", retry_after=1):
                known = sender == DEFAULT_SENDER or await self._users.sender(sender) is not None
            if not known:
                message = f"There is no sender {sender}. Add it with PUT /v1/senders/{sender}"
                raise invalid_field(f"$.senders[{number}]", message, code="unknown_sender")

    async def _check_category(self, category_id: str, senders: Sequence[str]) -> None:
        """Raise unless the category exists, and a key limited to `senders` can use its sender."""
        with requiring_service("users", to="look up the category", retry_after=1):
            category = await self._users.category(category_id)
        if category is None:
            message = f"There is no category {category_id}. Add it with PUT /v1/categories/{category_id}"
            raise invalid_field("$.smtp_category", message, code="unknown_category")
        refusal = choose_sender(None, category.sender, senders).refusal
        if refusal is not None:
            message = (
                f"Emails of the category {category_id} come from the sender {category.sender}. {refusal}"
            )
            raise Forbidden(message, code="sender_not_allowed")

    async def _read_caller_name(self, caller: Principal) -> str:
        with suppress(ValueError):  # people have names, not ids
            return (await self._store.names([UUID(caller.owner)])).get(caller.owner, caller.owner)
        return caller.owner


async def _read_current_rights(caller: Principal, keys: KeyStore | LockedKeys) -> Principal:
    """The caller, without what their API key has lost since it was cached.

    A grant outlasts the cache. So a key could otherwise get a scope back through another gateway.

    Raises:
        Unauthenticated: the caller's key was revoked or has expired meanwhile.
        Forbidden: it has lost the scope for managing keys.
    """
    key_id = uuid_of(caller.owner)
    key = None if key_id is None else await keys.key(key_id)
    if key is None:  # people and services have no key
        return caller
    if has_ended(key):
        raise Unauthenticated("Your API key was revoked or has expired", code="unknown_api_key")
    senders = tuple(key.senders or ())
    record = ApiKeyRecord(key.id, frozenset(key.scopes), caller.sandbox, key.expires_at, senders)
    current = limit_to_key(caller, record)
    if not current.may(Scope.API_KEYS_WRITE):
        raise Forbidden(f"Your API key has lost the scope {Scope.API_KEYS_WRITE}", code="missing_scope")
    return current


def with_secret(key: ApiKey, secret: str) -> IssuedApiKey:
    """A key with its secret, which is only shown once."""
    return IssuedApiKey(key=secret, **{name: getattr(key, name) for name in ApiKey.__struct_fields__})
