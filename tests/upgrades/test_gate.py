"""The gate that holds new features back while a process with an older data format runs."""

from functools import partial

import pytest

from support.polling import eventually
from support.servers import PATIENCE
from tidings.kit.diagnosis.releases import UpgradeGate, open_upgrade_gate
from tidings.kit.diagnosis.reports import DATA_FORMAT, ProcessReport, process_reports
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis


@pytest.fixture
async def earlier(valkey):
    """The report in Redis of a process whose data format is the one before ours."""
    report = ProcessReport(service="users", process="host:1", at=now(), data_format=DATA_FORMAT - 1)
    async with open_redis(valkey.url, seconds=PATIENCE) as redis:
        await process_reports(redis).put(report.name, report, seconds=3_600)
    return report


def is_open(gate):
    return not gate.is_closed_for(DATA_FORMAT)


async def test_new_features_wait_for_the_last_old_process(valkey, earlier):
    """Features of its own format work all the time. Newer ones work once the process has ended."""
    async with open_upgrade_gate("gateway", valkey.url) as gate:
        await eventually(lambda: not is_open(gate))
        gate.require("`colour`", since=earlier.data_format)
        with pytest.raises(Unavailable, match="`shade`") as refused:
            gate.require("`shade`", since=DATA_FORMAT)
        assert refused.value.code == "upgrade_in_progress"

        async with open_redis(valkey.url, seconds=PATIENCE) as redis:
            await process_reports(redis).withdraw(earlier.name)
        await eventually(partial(is_open, gate))
        gate.require("`shade`", since=DATA_FORMAT)


@pytest.mark.usefixtures("earlier")
async def test_gate_opens_without_redis(valkey):
    """An outage of Redis refuses nothing, even during an upgrade."""
    async with open_upgrade_gate("gateway", valkey.url) as gate:
        await eventually(lambda: not is_open(gate))
        valkey.stop()
        await eventually(partial(is_open, gate))


@pytest.mark.usefixtures("earlier")
async def test_gate_stays_closed_while_redis_hangs_once(valkey):
    """A single read without a response is not an outage."""
    async with open_redis(valkey.url) as redis:
        gate = UpgradeGate(redis)

        async def is_closed():
            await gate.refresh()
            return not is_open(gate)

        await eventually(is_closed)
        with valkey.hanging():
            assert await is_closed()
