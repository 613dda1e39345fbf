"""A cache for results that may contain personal data or secrets, so it keeps nothing for long."""

from collections.abc import Callable
from threading import Timer


class ExpiringCache[Key: (str, bytes), Value](dict[Key, Value]):
    """The results of `compute`: `cache[key]` calls it if the key is missing. Any thread may use the cache.

    It forgets everything after at most `seconds`, even if it is not used again, and whenever its keys would
    be longer than `size` together. This is cheaper than keeping an order, and common keys soon come back.
    """

    def __init__(self, compute: Callable[[Key], Value], *, seconds: float = 10, size: int = 1 << 20) -> None:
        super().__init__()
        self._compute: Callable[[Key], Value] = compute
        self._seconds = seconds
        self._size = size
        self._used = 0
        self._has_timer = False

    def __missing__(self, key: Key) -> Value:
        """Compute, cache and return the value for a missing key.

        If the cache is full, the value is only returned, and the cache is emptied to make room for later
        ones.
        """
        value = self._compute(key)
        self._used += len(key)
        if self._used > self._size:
            self._clear_entries()
            return value
        # In this order, and the opposite one in `_expire_entries`, no result is left without a timer.
        self[key] = value
        if not self._has_timer:
            timer = Timer(self._seconds, self._expire_entries)
            timer.daemon = True
            self._has_timer = True
            timer.start()
        return value

    def _expire_entries(self) -> None:
        self._has_timer = False
        self._clear_entries()

    def _clear_entries(self) -> None:
        self._used = 0
        self.clear()
