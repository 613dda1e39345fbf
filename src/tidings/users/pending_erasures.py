"""Finds out whether a user's erasure waits for a last notification."""

from collections.abc import Sequence
from uuid import UUID

from tidings.kit.errors import Conflict
from tidings.kit.postgres.database import Connection


def last_notifications(row: str = "users") -> str:
    """SQL for the only notifications that the user in a row can still get; null if no erasure waits."""
    return f"""coalesce(
        (select notification_ids from pending_erasures pending where pending.user_id = {row}.id),
        (
            select notification_ids from pending_erasures pending
            where {row}.external_id is null and pending.address = any(array[lower({row}.email), {row}.phone])
            limit 1
        )
    )"""  # noqa: S608 - callers pass constants


def is_being_erased(row: str = "users") -> str:
    """The SQL condition that the erasure of the user in a row waits."""
    return f"({last_notifications(row)} is not null)"


_BEING_ERASED = f"select id from users where id = any($1) and {is_being_erased()}"  # noqa: S608 - constants of ours


async def refuse_pending_erasures(connection: Connection, user_ids: Sequence[UUID]) -> None:
    """Reject a merge of these locked users if one is being erased, because it would erase the other too."""
    if user_id := await connection.fetchval(_BEING_ERASED, user_ids):
        raise Conflict(f"The user {user_id} is being erased, so nothing was merged", code="erasure_pending")
