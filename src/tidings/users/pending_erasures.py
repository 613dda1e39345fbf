"""Parts of SQL statements that find out whether a user's erasure waits for a last notification."""

from typing import Final

from tidings.contracts.channels import SINGLE_KINDS
from tidings.users.addresses import compared

_ADDRESSES = ", ".join(compared(kind, f"users.{kind.name}") for kind in SINGLE_KINDS)

LAST_NOTIFICATIONS: Final = f"""coalesce(
    (select notification_ids from pending_erasures pending where pending.user_id = users.id),
    (
        select notification_ids from pending_erasures pending
        where users.external_id is null and pending.address = any(array[{_ADDRESSES}]) limit 1
    )
)"""  # noqa: S608 - constants of ours
"""The only notifications that the user in a row of `users` can still get; null if no erasure waits."""
