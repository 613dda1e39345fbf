"""Measures how fast the workers take the notifications of a broadcast."""

from collections import deque
from typing import Final

LATELY_SECONDS: Final = 4.0
SHORTEST_WAIT: Final = 0.2
LONGEST_WAIT: Final = 1.0


class WorkerSpeed:
    """The recent speed, from the counts that the steps of this gateway have read."""

    def __init__(self) -> None:
        self._seen: deque[tuple[float, int]] = deque()
        self._seconds = 0.0
        self.per_second = 0.0

    def note(self, tried: int, *, at: float) -> None:
        """Note how many notifications the workers had tried `at` this second."""
        self._seen.append((at, tried))
        while len(self._seen) > 1 and self._seen[1][0] < at - LATELY_SECONDS:
            self._seen.popleft()
        since, before = self._seen[0]
        self._seconds = at - since
        self.per_second = max(0, tried - before) / self._seconds if self._seconds else 0.0

    def wait_for(self, count: int) -> float:
        """Seconds until it is worth asking whether the workers have taken so many more."""
        needed = count / self.per_second if self.per_second else LONGEST_WAIT
        # The first reports come late, so a short measurement makes the workers look slow.
        return max(SHORTEST_WAIT, min(needed, self._seconds / 4, LONGEST_WAIT))
