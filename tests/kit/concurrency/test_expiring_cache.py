"""A cache that keeps nothing for long."""

from support.polling import eventually
from tidings.kit.concurrency.expiring_cache import ExpiringCache


def test_brief_cache_computes_a_result_once() -> None:
    """The second look-up returns the result of the first."""
    cache = ExpiringCache(list, seconds=600)
    assert cache["ab"] == ["a", "b"]
    assert cache["ab"] is cache["ab"]


def test_brief_cache_stays_within_its_size() -> None:
    """Results are right whether their keys fit or not, and the keys never exceed the size."""
    cache = ExpiringCache(str.upper, size=10)
    for key in ("abcd", "efgh", "ijkl", "m" * 11, "abcd"):
        assert cache[key] == key.upper()
        assert sum(map(len, cache)) <= 10


async def test_brief_cache_forgets_without_being_used() -> None:
    """A secret does not stay in an idle process, not the first time and not later."""
    cache = ExpiringCache(str.upper, seconds=0.01)
    for code in ("one", "two"):
        assert cache[code] == code.upper()
        await eventually(lambda: not cache)
