"""The keys of the delivery ledger in Redis, where workers claim sends and the gateway decides cancels.

The ledger stores no addresses, because an erasure would have to find them there.
"""

from typing import Final
from uuid import UUID

from tidings.kit.ids import id_text

CANCELLED: Final = "cancelled"
"""The field that bars every send of a notification. All others are named for what is sent to."""
STOPPED: Final = "stopped"
"""The field that bars further attempts after an unknown outcome. Its entry is an unconfirmed send.

`cancelled` would mean that the notification was never sent.
"""
REPLACED: Final = "replaced"
"""The field that bars every send of a digest, because a gateway builds other notifications from its events.

Its entry is an unconfirmed send.
"""
IN_BATCH: Final = "+batch"
"""Follows the provider in an entry if the message's own idempotency key may not cover that send."""
LEASES: Final = "delivery-owner:"
"""The prefix of a key that exists as long as its worker lives. It counts that worker's calls."""
KEPT_SECONDS: Final = 24 * 3600
"""How long a send is remembered."""
CANCELLED_SECONDS: Final = 30 * 86_400
"""How long a cancel is kept: longer than any message waits in the broker."""
WORKERS_HERE: Final = "delivery-ledger"
"""The key that workers which honour cancels keep in their Redis, so that a cancel is decided in no other.

In a cluster, it lists a further key on each primary, because one node can lose its data alone.
"""
LEDGER_TAG: Final = slice(len("delivery:"), len("delivery:01234567-89a"))
"""The part of a key that chooses its slot in a cluster: the time in the id, in steps of 16 ms.

Notifications that are sent together were mostly created together, so a list has few slots. A day fills all
slots evenly, so each is small and moves quickly.
"""


def ledger_key(notification_id: UUID) -> str:
    """The hash of one notification, with a field for each address or device."""
    return f"delivery:{id_text(notification_id)}"


def losses_key(mark: str) -> str:
    """The hash beside a key of `WORKERS_HERE`. Its field `began_at` says when that server's data began."""
    return f"{mark}:losses"
