"""The slots of a worker that one provider may use."""

from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.routing.bulkhead import MAX_PARK_SECONDS, SLOW_SECONDS, ProviderBulkhead
from tidings.kit.ids import now


async def test_slow_provider_keeps_no_further_message_in_the_worker():
    """If it responds, but slowly, further messages are turned away, and their turns follow at its pace."""
    clock = [100.0]
    bulkhead = ProviderBulkhead(2, lambda: clock[0])
    assert [await bulkhead.enter(can_park=True) for _ in range(2)] == [True, True]
    clock[0] += 2 * SLOW_SECONDS
    bulkhead.record_response(ProviderAccepted(provider="slow", at=now()), 2 * SLOW_SECONDS)

    assert not await bulkhead.enter(can_park=True)
    assert not bulkhead.is_unresponsive
    delays = [bulkhead.reserve_return_time(0) for _ in range(1_000)]
    assert delays[:3] == [SLOW_SECONDS, 2 * SLOW_SECONDS, 3 * SLOW_SECONDS]
    assert max(delays) <= MAX_PARK_SECONDS + SLOW_SECONDS
