"""The preview of a replay, without the user service."""

from tidings.contracts.dead_letters import DeadLetterFilter, NewReplayJob
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore


async def preview_replay(database):
    """The plan for all dead letters, if no address is suppressed."""

    async def count_suppressed(_):
        return 0

    everything = NewReplayJob(filter=DeadLetterFilter())
    return await ReplayStore(database).plan(everything, count_suppressed, sandbox=False)
