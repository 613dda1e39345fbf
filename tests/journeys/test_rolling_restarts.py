"""All services are restarted one after the other, under load."""

import signal

import pytest

from journeys.callers import calling
from journeys.ledger_of_all import counted
from journeys.service_secrets import SERVICES, ServiceSecrets
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey


@pytest.mark.parametrize(
    ("rounds", "callers", "more"),
    [pytest.param(1, 2, 5, id="small"), pytest.param(2, 10, 20, id="full", marks=pytest.mark.long)],
)
async def test_secret_replaced_under_load(
    real_world: Stack, service_secrets: ServiceSecrets, rounds: int, callers: int, more: int
) -> None:
    """A rolling restart with the next service secret causes no errors, and everything arrives once."""
    async with calling(real_world, callers) as calls:
        for _ in range(rounds):
            service_secrets.replace()
            for service in SERVICES:
                enough = len(calls.taken) + more
                await eventually(lambda enough=enough: len(calls.taken) >= enough)
                service_secrets.give_to(service)
                await real_world.restart(service, signal.SIGTERM)
    assert not calls.refusals
    counts = await counted(real_world, calls.taken)
    assert counts.settled == {"sent": len(calls.taken)}
    assert (counts.settled_twice, counts.missing, counts.duplicates) == (0, 0, 0)
