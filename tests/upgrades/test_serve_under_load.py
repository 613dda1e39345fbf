"""Deploys of `tidings serve` from the previous release and back, while callers send."""

import signal

import pytest

from journeys.callers import calling
from serve.test_small_plan_under_load import CALLERS, assert_nothing_lost, wait_for_more_requests
from support.hosted import served_stack
from upgrades.conftest import PREVIOUS, extract_release

pytestmark = pytest.mark.long

CONNECTIONS_OF_PREVIOUS = 60
REDIS_CLIENTS_OF_PREVIOUS = 80


async def test_upgrade_and_back(tmp_path_factory):
    """Both releases work side by side on one database. No request fails, and each email arrives once."""
    previous = str(extract_release(tmp_path_factory, PREVIOUS) / "src")
    variables = {"PYTHONPATH": previous, "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "0"}
    async with served_stack(CONNECTIONS_OF_PREVIOUS, REDIS_CLIENTS_OF_PREVIOUS, **variables) as stack:
        await stack.faults({"provider": "smtp", "latency_s": 0.05})
        async with calling(stack, CALLERS) as calls:
            for source in ("", previous):
                await wait_for_more_requests(calls)
                stack.variables = {**stack.variables, "PYTHONPATH": source}
                async with stack.next_copy() as earlier:
                    await wait_for_more_requests(calls)
                    assert await earlier.end(signal.SIGTERM) == 0
                assert ('"event":"migrated"' in stack.output) == (source != previous)
            await wait_for_more_requests(calls)
        assert await assert_nothing_lost(stack, calls) == []
        assert (calls.refusals, calls.unanswered) == ({}, 0)
