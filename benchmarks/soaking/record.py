"""What a soak test has seen: responses, failures and the use of resources, for each quarter of its time."""

from collections import Counter, defaultdict
from statistics import mean
from time import monotonic

TOLERANCE = 0.1
SECOND_QUARTER, LAST_QUARTER = 1, 3


class Record:
    """The measurements of a run that starts now."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.responses = 0
        self.failures: Counter[str] = Counter()
        self._start = monotonic()
        self._values: defaultdict[str, defaultdict[int, list[float]]] = defaultdict(lambda: defaultdict(list))

    @property
    def elapsed(self) -> float:
        """The seconds since the start."""
        return monotonic() - self._start

    @property
    def is_over(self) -> bool:
        """Whether the time is up, so that no new work may start."""
        return self.elapsed >= self.seconds

    def add(self, name: str, value: float) -> None:
        """Add a measurement to the current quarter."""
        if not self.is_over:
            self._values[name][int(4 * self.elapsed / self.seconds)].append(value)

    def add_response(self, kind: str, size: int) -> None:
        """Count a response. `size` includes its headers."""
        self.responses += 1
        self.add(f"Bytes of a response: {kind}", size)

    def fail(self, description: str) -> None:
        """Count a failure. The first of its kind is printed immediately."""
        if description not in self.failures:
            print(f"Failed after {self.elapsed:.0f} s: {description}", flush=True)
        self.failures[description] += 1

    def table(self) -> str:
        """The mean of each quarter and the highest value, as Markdown."""
        lines = ["| Mean | First quarter | Second | Third | Last | Highest value |", "|---" * 6 + "|"]
        for name, quarters in sorted(self._values.items()):
            means = (f"{mean(quarters[one]):,.1f}" if quarters[one] else "" for one in range(4))
            highest = max(value for values in quarters.values() for value in values)
            lines.append(f"| {name} | {' | '.join(means)} | {highest:,.0f} |")
        return "\n".join(lines)

    def unsteady(self) -> list[str]:
        """The measurements whose mean in the last quarter is not within a tenth of that in the second."""
        return [
            name
            for name, quarters in sorted(self._values.items())
            if not _is_steady(quarters[SECOND_QUARTER], quarters[LAST_QUARTER])
        ]


def _is_steady(earlier: list[float], later: list[float]) -> bool:
    return bool(earlier and later) and abs(mean(later) / mean(earlier) - 1) <= TOLERANCE
