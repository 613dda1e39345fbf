"""Works on replay jobs. Every gateway takes some dead letters of a job when the job's rate allows it."""

from tidings.gateway.sending.dead_letters.replays.replayer import Replayer
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore
from tidings.kit.jobs import Wakeup


class ReplayWorker:
    """Works on all running jobs. If it is killed, its dead letters are released when their lease expires."""

    def __init__(self, store: ReplayStore, replayer: Replayer) -> None:
        self._store = store
        self._replayer = replayer
        self.wakeup = Wakeup()

    def wake(self) -> None:
        """Look for new work immediately."""
        self.wakeup.wake()

    async def replay_some(self) -> bool:
        """Replay the next dead letters of a job that is due; returns whether there were any."""
        claimed = await self._store.claim()
        if claimed is not None:
            await self._replayer.replay_slice(claimed)
        return claimed is not None
