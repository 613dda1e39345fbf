"""Free ports of the loopback address for the servers of tests.

Each worker of a run has its own ports, because a server binds seconds after its port was chosen. They are
below the ports of outgoing connections (from 32,768 on, `ip_local_port_range`). So no connection takes a port
before its server starts, or while a test has stopped it.
"""

import os
import random
import socket
from collections.abc import Iterator, Sequence
from itertools import cycle, islice

from tidings.lab.prove.valkeys import BUS_OFFSET

FIRST, LAST = 13_100, 32_767
OFFSETS = (*range(12), 25, 26, 27)
"""The ports of `tidings up` and `tidings serve`, relative to the first one."""

_FIRST_BUS = 11_100
"""The ports from here to `FIRST` are for the buses of Valkey clusters."""
_STACK = 30
"""The distance between the first ports of two stacks."""


def free_port() -> int:
    """A port that is free now, and will not be returned again soon."""
    return next(port for port in _singles if _is_free(port))


def free_port_base() -> int:
    """A value for `--port-base` whose ports are all free now, and will not be returned again soon."""
    return next(base for base in _bases if all(_is_free(base + offset) for offset in OFFSETS))


def free_port_block(size: int) -> int:
    """The first of `size` ports in a row that are free now."""
    # The bases repeat endlessly, so this tries each one a limited number of times.
    bases = (base for base in islice(_bases, len(_own())) if base + size <= _own().stop)
    return next(base for base in bases if all(map(_is_free, range(base, base + size))))


def free_cluster_ports() -> Iterator[int]:
    """For each node of a Valkey cluster, its port and then the default port of its bus."""
    for bus in _buses:
        pair = (bus - BUS_OFFSET, bus)
        if all(map(_is_free, pair)):
            yield from pair


def _is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def _own(first: int = FIRST, last: int = LAST) -> range:
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    size = (last - first) // int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    return range(first + worker * size, first + (worker + 1) * size)


def _shuffled(ports: Sequence[int]) -> Iterator[int]:
    # The order is random, because another run may choose among the same ports at the same time.
    return cycle(random.SystemRandom().sample(ports, k=len(ports)))


_middle = len(_own()) // 2
_singles = _shuffled(_own()[:_middle])
_bases = _shuffled(_own()[_middle:-_STACK:_STACK])
_buses = _shuffled(_own(_FIRST_BUS, FIRST))
