"""The callback endpoints of a revoked API key, which outlive it unless the caller disables them."""

from uuid import UUID

from tidings.contracts.warnings import RequestWarning
from tidings.kit.audit.store import record
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection


async def disable_endpoints(connection: Connection, key_id: UUID, *, actor: str) -> None:
    """Disable the endpoints of a key, in the transaction that revokes it."""
    for row in await connection.fetch(_DISABLE, str(key_id), now()):
        await record(connection, actor, "callback_endpoint.changed", str(row["id"]), {"enabled": False})


async def list_active_endpoints(connection: Connection, key_id: UUID) -> list[UUID]:
    """The ids of a key's endpoints that get events."""
    return [row["id"] for row in await connection.fetch(_ACTIVE, str(key_id))]


def warn_of_endpoint(endpoint_id: UUID) -> RequestWarning:
    """The warning that an endpoint of a revoked key still gets events. It leaves out the URL."""
    message = (
        f"The callback endpoint {endpoint_id} still gets the events of this key's notifications. To stop "
        "that, repeat this request with ?disable_callbacks=true"
    )
    return RequestWarning(code="callbacks_continue", field="$", message=message)


_DISABLE = """
update callback_endpoints
set status = 'disabled', status_because = 'Its API key was revoked', updated_at = $2
where owner = $1 and status <> 'disabled' returning id
"""
_ACTIVE = "select id from callback_endpoints where owner = $1 and status = 'active' order by id"
