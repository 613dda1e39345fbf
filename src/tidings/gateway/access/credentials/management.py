"""Creates, rotates and revokes API keys, and checks the caller's permission."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from uuid import UUID

from tidings.client.internal.users import UsersClient
from tidings.contracts.keys import ApiKey, IssuedApiKey, KeyRotation, NewApiKey
from tidings.contracts.scopes import ONLY_FOR_NEW_KEYS, ROLE_SCOPES
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender
from tidings.gateway.access.credentials.secrets import PREFIX_CHARS, hash_secret, new_key
from tidings.gateway.access.credentials.store import API_KEY, KeyStore
from tidings.gateway.access.credentials.verification import ApiKeyVerifier
from tidings.gateway.access.outages import requiring_service
from tidings.kit.errors import Conflict, Forbidden, invalid_field
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import Principal


class ApiKeyManager:
    """Changes API keys. A caller cannot create a key with more scopes or a later expiry than their own."""

    def __init__(self, store: KeyStore, api_keys: ApiKeyVerifier, users: UsersClient) -> None:
        self._store = store
        self._api_keys = api_keys
        self._users = users

    async def create(self, wanted: NewApiKey, caller: Principal) -> IssuedApiKey:
        """Create a key and return it with its secret. It expires no later than the caller's credential.

        Raises:
            Unprocessable: both scopes and a role are given, or neither, or an expiry in the past, or a sender
                or category that does not exist.
            Forbidden: the key would have more permissions than the caller, or expire later. Or it could not
                use the sender of its category.
            Unavailable: the user service, which knows senders and categories, is not responding.
        """
        scopes = _resolve_scopes(wanted, caller)
        if wanted.expires_at is not None and wanted.expires_at <= now():
            raise invalid_field("$.expires_at", "This time has passed")
        ends_at = wanted.expires_at or caller.ends_at
        senders = list(dict.fromkeys(wanted.senders or caller.senders))
        _check_no_escalation(caller, scopes, ends_at, senders, test=wanted.mode == "test")
        await self._check_senders(wanted.senders or [])
        if wanted.smtp_category is not None:
            await self._check_category(wanted.smtp_category, senders)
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
            expires_at=ends_at,
            senders=senders or None,
            smtp_category=wanted.smtp_category,
            smtp_priority=wanted.smtp_priority,
            smtp_confidential=wanted.smtp_confidential,
        )
        await self._store.add(key, hash_secret(secret), actor=caller.owner)
        return with_secret(key, secret)

    async def rotate(self, key_id: UUID, rotation: KeyRotation, caller: Principal) -> IssuedApiKey:
        """Replace the secret of a key. The old secret remains valid for a while.

        Raises:
            NotFound: there is no such key.
            Forbidden: the key has more permissions than the caller, or expires later.
            Conflict: the key was revoked or has expired.
        """
        key = await self.find(key_id)
        _check_no_escalation(caller, key.scopes, key.expires_at, key.senders or [], test=key.mode == "test")
        secret = new_key(key.mode)
        until = now() + timedelta(seconds=rotation.overlap_seconds)
        rotated = await self._store.replace_secret(
            key_id, hash_secret(secret), until=until, actor=caller.owner
        )
        if rotated is None:
            raise Conflict(
                "This key was revoked or has expired. Create another one with POST /v1/api-keys",
                code="ended_api_key",
            )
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
        await self._store.revoke(key_id, actor=caller.owner, even_last=force)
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


def check_grantable_scopes(caller: Principal, scopes: Iterable[str]) -> None:
    """Check that the caller has all the scopes that they want to grant.

    Raises:
        Forbidden: the error names the missing scopes.
    """
    missing = sorted(scope for scope in scopes if not caller.may(scope))
    if missing:
        raise Forbidden(
            f"You can only grant scopes that you have yourself. You do not have {', '.join(missing)}",
            code="cannot_grant",
        )


def _check_no_escalation(
    caller: Principal, scopes: Iterable[str], ends_at: datetime | None, senders: Sequence[str], *, test: bool
) -> None:
    """Raise `Forbidden` if a key would exceed the caller's scopes, senders, lifetime or mode."""
    check_grantable_scopes(caller, scopes)
    if caller.senders and not (senders and set(senders) <= set(caller.senders)):
        raise Forbidden(
            "The key can only use senders that you can use yourself: " + ", ".join(caller.senders),
            code="cannot_grant",
        )
    if caller.ends_at is not None and (ends_at is None or ends_at > caller.ends_at):
        raise Forbidden(
            "The key cannot be valid for longer than your own credential, which ends at "
            f"{format_time(caller.ends_at)}",
            code="cannot_grant",
        )
    if caller.sandbox and not test:
        raise Forbidden("A test key can only create and rotate test keys", code="cannot_grant")


def _resolve_scopes(wanted: NewApiKey, caller: Principal) -> list[str]:
    """The scopes of a new key: those that the request lists, or those of its role."""
    if wanted.role is not None and wanted.scopes is None:
        # A caller who lacks one of these scopes can still grant the role, without that scope.
        return sorted(ROLE_SCOPES[wanted.role] - {one for one in ONLY_FOR_NEW_KEYS if not caller.may(one)})
    if wanted.scopes is not None and wanted.role is None:
        return sorted(set(wanted.scopes))
    raise invalid_field("$.scopes" if wanted.role else "$", "Give either `scopes` or a `role`")


def with_secret(key: ApiKey, secret: str) -> IssuedApiKey:
    """A key with its secret, which is only shown once."""
    return IssuedApiKey(key=secret, **{name: getattr(key, name) for name in ApiKey.__struct_fields__})
