"""Plans the network faults of a run. Every seed has the same faults, and chooses their order and times."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, Flag, auto

SILENCE_SECONDS = (4.0, 12.0)
CUT_OFF_SECONDS = (12.0, 15.0)
"""Callers retry several times meanwhile, and the sweeper finds the rows that the standby lacks."""
CANCEL_PROBES = 3
FAILOVER_PROBES = 5


class Link(Flag):
    """A group of connections that fail together. Workers are the services of the channels."""

    DATABASE = auto()
    WORKERS_CACHE = auto()
    OTHERS_CACHE = auto()
    WORKERS_BROKER = auto()
    OTHERS_BROKER = auto()
    CACHE = WORKERS_CACHE | OTHERS_CACHE
    BROKER = WORKERS_BROKER | OTHERS_BROKER
    WORKERS = WORKERS_CACHE | WORKERS_BROKER
    ALL = DATABASE | CACHE | BROKER


class FaultKind(Enum):
    """A kind of fault, with its description in the report."""

    RESET = "reset of {}"
    SILENCE = "silence of {}"
    SILENCE_AND_RESET = "silence, then reset of {}"
    FLUSH = "{} emptied"
    FAILOVER = "standby cut off, then failover of {}"
    CANCEL_AND_SILENCE = "cancels, then silence of {}"
    CANCEL_AND_FLUSH = "cancels, then {} emptied"
    KILL_IN_SILENCE = "workers killed during a silence of {}"
    KILL_AND_FLUSH = "workers killed, and {} emptied"


_LINK_NAMES = {
    Link.DATABASE: "PostgreSQL",
    Link.CACHE: "Valkey",
    Link.BROKER: "the broker",
    Link.WORKERS_CACHE: "Valkey (workers only)",
    Link.WORKERS: "Valkey and the broker (workers only)",
    Link.DATABASE | Link.CACHE: "PostgreSQL and Valkey",
    Link.ALL: "all connections",
}
_PROBES = {
    FaultKind.FAILOVER: FAILOVER_PROBES,
    FaultKind.CANCEL_AND_SILENCE: CANCEL_PROBES + 1,  # the last one is not cancelled
    FaultKind.CANCEL_AND_FLUSH: CANCEL_PROBES,
    FaultKind.KILL_IN_SILENCE: 1,
    FaultKind.KILL_AND_FLUSH: 1,
}
"""The notifications that a fault sends on each channel, at the moments that it depends on."""
_WITH_SILENCE = {
    FaultKind.SILENCE,
    FaultKind.SILENCE_AND_RESET,
    FaultKind.CANCEL_AND_SILENCE,
    FaultKind.KILL_IN_SILENCE,
}
_WITH_IDLE_START = {FaultKind.CANCEL_AND_SILENCE, FaultKind.CANCEL_AND_FLUSH}
"""These hold messages in the broker. A busy worker might reconnect meanwhile, and get them as repeats."""


@dataclass(frozen=True, slots=True)
class PlannedFault:
    """A fault, and the `load`: the number of notifications that callers send around it.

    It begins after `load_before` of them. `seconds` is the length of its silence, if it has one.
    """

    kind: FaultKind
    links: Link
    seconds: float
    load: int
    load_before: int

    @property
    def description(self) -> str:
        return self.kind.value.format(_LINK_NAMES[self.links])

    @property
    def probes(self) -> int:
        """The number of its own notifications on each channel."""
        return _count_probes(self.kind)

    def silences(self, link: Link) -> bool:
        return self.kind in _WITH_SILENCE and link in self.links


def plan_faults(seed: int, *, notifications: int, channels: int) -> list[PlannedFault]:
    """Plan the faults in their order. They share the `notifications` that their probes leave."""
    draw = random.Random(f"{seed} network")  # noqa: S311 - the seed repeats it
    faults = _order_faults(draw)
    probes = channels * sum(_count_probes(kind) for kind, _ in faults)
    share, remainder = divmod(max(0, notifications - probes), len(faults))
    plan = []
    for number, (kind, links) in enumerate(faults):
        load = share + (number < remainder)
        seconds = draw.uniform(*(CUT_OFF_SECONDS if kind is FaultKind.FAILOVER else SILENCE_SECONDS))
        load_before = 0 if kind in _WITH_IDLE_START else round(load * draw.uniform(0.2, 0.5))
        plan.append(PlannedFault(kind, links, seconds, load, load_before))
    return plan


def count_notifications(plan: Sequence[PlannedFault], *, channels: int) -> int:
    return sum(fault.load + channels * fault.probes for fault in plan)


def _count_probes(kind: FaultKind) -> int:
    """The probes of a fault, and one more that shows when delivery has resumed."""
    return _PROBES.get(kind, 0) + 1


def _order_faults(draw: random.Random) -> list[tuple[FaultKind, Link]]:
    """A reset comes first, because it may do its harm later. Kills come last, because restarts hide that."""
    targets = [Link.DATABASE, Link.CACHE, Link.BROKER, Link.WORKERS]
    silences = [FaultKind.SILENCE, FaultKind.SILENCE_AND_RESET]
    middle = [
        *((FaultKind.RESET, links) for links in targets),
        *((draw.choice(silences), links) for links in [*targets, Link.DATABASE | Link.CACHE]),
        (FaultKind.FLUSH, Link.CACHE),
        (FaultKind.FAILOVER, Link.DATABASE),
        (FaultKind.CANCEL_AND_SILENCE, Link.WORKERS_CACHE),
        (FaultKind.CANCEL_AND_FLUSH, Link.CACHE),
    ]
    kills = [(FaultKind.KILL_IN_SILENCE, Link.WORKERS_CACHE), (FaultKind.KILL_AND_FLUSH, Link.CACHE)]
    draw.shuffle(middle)
    draw.shuffle(kills)
    return [(FaultKind.RESET, Link.ALL), *middle, *kills]
