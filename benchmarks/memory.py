"""The memory of processes, as their proportional set size (PSS)."""

from collections.abc import Iterable
from contextlib import suppress

import psutil


def mib_of_families(pids: Iterable[int]) -> float:
    """MiB of the processes and their children. Memory that several share is divided among them."""
    roots = [psutil.Process(pid) for pid in pids]
    family = [one for root in roots for one in (root, *root.children(recursive=True))]
    return sum(map(_bytes_of, family)) / 2**20


def _bytes_of(process: psutil.Process) -> int:
    with suppress(psutil.NoSuchProcess):
        return int(process.memory_full_info().pss)
    return 0
