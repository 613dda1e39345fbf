"""Where the manual allows several outcomes, the model tries each of them."""

import pickle
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field


@dataclass
class Doubts:
    """The choices of one run of the model. It follows `script`, and then takes each first option."""

    script: tuple[int, ...] = ()
    taken: tuple[int, ...] = ()
    untried: list[tuple[int, ...]] = field(default_factory=list)

    def choose(self, options: Sequence):
        if len(self.taken) < len(self.script):
            index = self.script[len(self.taken)]
        else:
            index = 0
            self.untried += [(*self.taken, other) for other in range(1, len(options))]
        self.taken += (index,)
        return options[index]

    def maybe(self) -> bool:
        return self.choose([False, True])


def outcomes(world, change: Callable) -> Iterator:
    """A changed copy of the world for each way to settle the doubts that the change meets."""
    original, scripts = pickle.dumps(world), [()]
    while scripts:
        copy = pickle.loads(original)  # noqa: S301 - our own bytes, and ten times as fast as `deepcopy`
        copy.doubts = Doubts(scripts.pop())
        change(copy)
        scripts += copy.doubts.untried
        yield copy
