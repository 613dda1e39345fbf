"""SQL for named callback endpoints. Putting the same endpoint again changes nothing."""

from datetime import datetime
from uuid import UUID

import msgspec

from tidings.contracts.callbacks import (
    CallbackEndpointPatch,
    EndpointStatus,
    NamedCallbackEndpoint,
    PutCallbackEndpoint,
)
from tidings.gateway.notifications.callbacks.rules import ENDPOINT
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.kit.audit.store import record as record_audit
from tidings.kit.database import Database
from tidings.kit.ids import now
from tidings.kit.standard_webhooks import new_secret


class NamedEndpoints:
    """Endpoints by the names that their owners give them."""

    def __init__(self, database: Database, endpoints: EndpointStore) -> None:
        self._database = database
        self._endpoints = endpoints

    async def put(
        self, owner: str, name: str, wanted: NamedCallbackEndpoint, *, old_until: datetime
    ) -> tuple[PutCallbackEndpoint, bool] | None:
        """Create or update an endpoint; returns whether it is new. None if the owner has reached the limit.

        If nothing differs, nothing is written. A replaced secret continues to sign until `old_until`.
        """
        secret = wanted.secret or new_secret()
        if added := await self._endpoints.add(owner, wanted, secret, actor=owner, name=name):
            return await self._shown(owner, added.id, None if wanted.secret else secret), True
        known = await self._database.fetchval(_KNOWN, owner, name)
        if known is None:
            return None
        present = await self._shown(owner, known)
        if patch := _difference(present, wanted):
            await self._endpoints.change(known, owner, patch, actor=owner)
        if wanted.secret:
            await self._replace_secret(owner, known, wanted.secret, old_until)
        return await self._shown(owner, known), False

    async def _replace_secret(self, owner: str, endpoint_id: UUID, secret: str, old_until: datetime) -> None:
        async with self._database.transaction() as connection:
            if await connection.fetchval(_SIGN_ANEW, endpoint_id, secret, old_until, now()):
                await record_audit(connection, owner, "callback_endpoint.secret_rotated", str(endpoint_id))

    async def _shown(self, owner: str, endpoint_id: UUID, secret: str | None = None) -> PutCallbackEndpoint:
        found = ENDPOINT.found(await self._endpoints.find(endpoint_id, owner), endpoint_id)
        return PutCallbackEndpoint(**msgspec.structs.asdict(found), secret=secret)


def _difference(present: PutCallbackEndpoint, wanted: NamedCallbackEndpoint) -> CallbackEndpointPatch | None:
    """The fields to change, if any. `enabled` is only compared if the request sets it."""
    given: dict[str, object] = {
        name: getattr(wanted, name)
        for name in ("url", "events", "channels", "description")
        if getattr(wanted, name) != getattr(present, name)
    }
    if isinstance(wanted.enabled, bool) and wanted.enabled != (present.status is EndpointStatus.ACTIVE):
        given["enabled"] = wanted.enabled
    return msgspec.structs.replace(CallbackEndpointPatch(), **given) if given else None


_KNOWN = "select id from callback_endpoints where owner = $1 and name = $2"
_SIGN_ANEW = """
update callback_endpoints set old_secret = secret, secret = $2, old_secret_until = $3, updated_at = $4
where id = $1 and secret <> $2 returning true
"""
