"""Makes sure that the commits that a caller has seen survive a failover.

If a commit's wait for the synchronous standby is interrupted, its rows become visible on the primary alone.
A retry then finds its work done, writes nothing, and would wait for nothing. The barrier is an empty commit.
A standby receives commits in order, so it then has all earlier ones.

The commit locks a row. `pg_logical_emit_message` would work too, but an administrator can revoke it, and
its messages reach the consumers of logical replication.
"""

from collections.abc import Awaitable, Callable, Sequence
from time import monotonic
from typing import Final

from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.fair_queuing import URGENT, TrafficClass
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.connection import PRIMARY_ID

# PostgreSQL only waits for a transaction that has written to its log, as a row lock does. This kind of lock
# blocks no other barrier, leaves no dead row, and needs no privilege outside of the service's schema.
EMPTY_COMMIT: Final = f"""
select ({PRIMARY_ID}), (
    select number from applied_migrations where current_setting('synchronous_standby_names') <> ''
    limit 1 for key share
)
"""  # noqa: S608 - our own query
_TRAFFIC_CLASS: Final = TrafficClass(URGENT, "commit barrier")
"""All callers share the barrier, so it must not wait for a connection behind the statements of one."""


class CommitBarrier:
    """Waits until PostgreSQL's synchronous standby has all earlier commits, so that they survive a failover.

    It makes an empty commit, which the standby can only confirm after the earlier ones. The function `commit`
    does that, and returns the id of the primary server. Each connection pool has one barrier.
    """

    def __init__(self, commit: Callable[[], Awaitable[str]]) -> None:
        self._commit = commit
        self._batches: Batcher[None, str] = Batcher(self._commit_for_batch)
        self._used_at: dict[str, float] = {}
        self._interrupted_at = 0.0
        self._confirmed_until = 0.0

    @property
    def has_commits_in_doubt(self) -> bool:
        """Whether the standby may lack a commit, because a statement of this pool was interrupted.

        This holds until the standby confirms an empty commit that began after the interruption.
        """
        return self._interrupted_at > self._confirmed_until

    def note_use(self, primary_id: str) -> None:
        """Record that this primary was used now, so that a failover during a request is detected."""
        self._used_at[primary_id] = monotonic()

    def note_interruption(self) -> None:
        """Record that a statement was interrupted, so that the standby may lack its commit."""
        self._interrupted_at = monotonic()

    async def confirm_reads(self, *, since: float) -> None:
        """Wait until the data read after `since`, a `monotonic` time, would survive a failover.

        Raises:
            Unavailable: the standby does not confirm it, or it may have been read from a former primary.
        """
        primary_id = await self._batches.add(None, _TRAFFIC_CLASS)
        if any(used_at >= since for other, used_at in self._used_at.items() if other != primary_id):
            raise Unavailable(
                "PostgreSQL has restarted or failed over. Send the same request again",
                code="database_unavailable",
            )

    async def _commit_for_batch(self, callers: list[None]) -> Sequence[str]:
        """Run one empty commit for all waiting callers, and give each the id of the primary."""
        began = monotonic()
        primary_id = await self._commit()
        self._confirmed_until = began
        return [primary_id] * len(callers)
