"""The presence keys, which tell gateways that workers keep their ledger in this Redis."""

from collections.abc import Sequence
from datetime import timedelta

from redis.asyncio import Redis

from tidings.contracts.ledger import WORKERS_HERE
from tidings.delivery.ledger.losses import LedgerLossDetector
from tidings.kit.ids import now

TIME_TO_RESTORE = timedelta(seconds=2)
"""How long cancels wait after Redis was emptied, so that the other workers can write their entries too."""


async def announce_presence(redis: Redis, losses: LedgerLossDetector, node_keys: Sequence[str]) -> bool:
    """Write marker keys that tell gateways that this Redis holds the ledger.

    Gateways can then trust it to decide whether a cancellation came before the send. `node_keys` has a marker
    for each primary of a cluster. A missing marker may mean that Redis has lost data. It is only written
    again after the loss is recorded and the workers have had time to restore their entries. Returns whether
    all markers were there already.
    """
    values = {**dict.fromkeys(node_keys, "1"), WORKERS_HERE: " ".join(node_keys) or "1"}
    missing = [key for key, value in values.items() if not await redis.set(key, value, xx=True)]
    if missing or losses.is_check_due:
        await losses.check_for_losses()
    if now() - losses.seen_empty_at > TIME_TO_RESTORE:
        for key in missing:
            await redis.set(key, values[key])
    return not missing
