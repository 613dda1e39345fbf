"""What a measurement ran on, for those who compare it with others."""

import os
import platform
from pathlib import Path
from time import process_time

import msgspec
import psutil

ADDITIONS = 10_000_000


class Machine(msgspec.Struct, frozen=True):
    """The hardware, and how fast Python is on it at this moment: a virtual machine has good and bad days."""

    processor: str
    cores: int
    memory_gib: int
    system: str
    python: str
    seconds_for_ten_million_additions: float


def this_machine() -> Machine:
    """Look at it; that takes a second."""
    return Machine(
        processor=_processor(),
        cores=os.process_cpu_count() or 1,
        memory_gib=round(psutil.virtual_memory().total / 2**30),
        system=f"{platform.system()} {platform.release()}",
        python=platform.python_version(),
        seconds_for_ten_million_additions=round(_add(), 2),
    )


def _processor() -> str:
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        name, _, value = line.partition(":")
        if name.strip() == "model name":
            return value.strip()
    return platform.machine()


def _add() -> float:
    began, total = process_time(), 0
    for number in range(ADDITIONS):
        total += number
    return process_time() - began
