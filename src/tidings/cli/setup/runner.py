"""Runs a set-up job. Only the job's process imports this module, because its libraries are large."""

from tidings.cli.setup.database import prepare
from tidings.cli.setup.first_data import ensure_seeded, usable_relay_key
from tidings.cli.setup.jobs import BrokerCheck, DatabaseSetup, Job, RelayKey
lazy from tidings.cli.setup.broker import check_broker_is_free


async def run_job(job: Job) -> str | None:
    """Run the job, and return its result."""
    if isinstance(job, DatabaseSetup):
        await prepare(job)
        return None
    if isinstance(job, BrokerCheck):
        await check_broker_is_free(job)
        return None
    if isinstance(job, RelayKey):
        return await usable_relay_key(job)
    return await ensure_seeded(job)
