"""The figures of comparison.py, as `--json` writes them."""

import msgspec
from end_to_end import Run
from machine import Machine
from steady_cost import SteadyCost

NAMES = {
    "serve": "Tidings, `serve`, PostgreSQL as the broker",
    "tidings": "Tidings, a process for each service, RabbitMQ",
    "celery": "Django and Celery",
    "asyncio": "FastAPI and aio-pika",
}
BASELINE = "celery"


class Memory(msgspec.Struct, frozen=True):
    """PSS in MiB: of the system's own processes together, and of each server that it uses."""

    own_mib: float
    servers_mib: dict[str, float]


class Footprint(msgspec.Struct, frozen=True):
    """The needs of one system in one round: idle cores by process, costs by rate, and memory."""

    idle_cores: dict[str, float]
    by_rate: dict[int, SteadyCost]
    idle_memory: Memory
    busy_memory: Memory


class Comparison(msgspec.Struct):
    """The whole result. `runs` (full load) and `footprints` list the rounds, with the systems by key."""

    machine: Machine
    notifications: int
    runs: list[dict[str, Run]]
    seconds: int
    footprints: list[dict[str, Footprint]]
