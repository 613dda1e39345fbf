"""The number of notifications that a broadcast creates ahead of the workers."""

import pytest

from tidings.gateway.sending.broadcasts.rules import free_capacity
from tidings.gateway.sending.broadcasts.running.sender import WorkerSpeed

ASLEEP, DOWN = ("parked", "quiet_hours"), ("retrying", "provider_unavailable")


@pytest.mark.parametrize(
    ("counts", "in_quiet_hours", "capacity"),
    [
        pytest.param({}, 0, 5_000, id="start"),
        pytest.param({("created", ""): 9_000, ("sent", ""): 5_000}, 0, 1_000, id="workers are behind"),
        pytest.param({("created", ""): 15_000, DOWN: 10_000}, 0, 0, id="provider is down"),
        pytest.param({("created", ""): 10_001, DOWN: 10_001}, 0, 0, id="all are on hold"),
        pytest.param(
            {("created", ""): 900_000, ("sent", ""): 860_000, DOWN: 40_000},
            0,
            5_000,
            id="few of many are on hold",
        ),
        pytest.param({("created", ""): 90_000, ASLEEP: 90_000}, 90_000, 5_000, id="quiet hours of many"),
        pytest.param({("created", ""): 100_001, ASLEEP: 100_001}, 100_001, 0, id="quiet hours of too many"),
        pytest.param({("created", ""): 6_000, ASLEEP: 6_000}, 106_000, 0, id="of two broadcasts"),
        pytest.param({("created", ""): 100, ASLEEP: 100}, 100_100, 5_000, id="few of another broadcast"),
    ],
)
def test_capacity(counts: dict[tuple[str, str], int], in_quiet_hours: int, capacity: int):
    """A broadcast waits for its workers, for providers that are down, and for full waiting queues."""
    assert free_capacity(counts, in_quiet_hours=in_quiet_hours, per_second=9_000) == capacity


@pytest.mark.parametrize(("per_second", "capacity"), [(0, 1_000), (1_000, 2_000), (4_000, 4_500)])
def test_capacity_follows_the_speed_of_workers(per_second: int, capacity: int):
    """The more notifications the workers have just sent, the more may wait for them."""
    counts = {("created", ""): 9_000, ("sent", ""): 8_500}
    assert free_capacity(counts, in_quiet_hours=0, per_second=per_second) == capacity


@pytest.mark.parametrize(
    ("seen", "per_second", "wait"),
    [
        pytest.param({0: 0}, 0, 0.2, id="first step"),
        pytest.param({0: 0, 0.5: 50}, 100, 0.2, id="first report"),
        pytest.param({0: 0, 4: 4_000}, 1_000, 0.5, id="steady"),
        pytest.param({0: 0, 4: 40_000}, 10_000, 0.2, id="fast"),
        pytest.param({0: 0, 10: 9_000, 15: 9_000}, 0, 1, id="workers have stopped"),
        pytest.param({0: 0, 60: 0, 65: 5_000}, 1_000, 0.5, id="workers are back"),
    ],
)
def test_wait_for_capacity_follows_the_speed_of_workers(seen: dict[float, int], per_second: int, wait: float):
    """A broadcast without capacity checks again when the workers should have freed some, within a second."""
    speed = WorkerSpeed()
    for at, tried in seen.items():
        speed.add_sample(tried, at=at)
    assert (speed.per_second, speed.wait_for(500)) == (per_second, wait)
