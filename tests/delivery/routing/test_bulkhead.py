"""The places of a worker that one provider may use."""

from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.routing.bulkhead import LONGEST_TURN, SLOW_SECONDS, ProviderShare
from tidings.kit.ids import now


async def test_slow_provider_keeps_no_further_message_in_the_worker():
    """If it responds, but slowly, further messages are turned away, and their turns follow at its pace."""
    clock = [100.0]
    share = ProviderShare(2, lambda: clock[0])
    assert [await share.enter(gives_way=True) for _ in range(2)] == [True, True]
    clock[0] += 2 * SLOW_SECONDS
    share.note_answer(ProviderAccepted(provider="slow", at=now()), 2 * SLOW_SECONDS)

    assert not await share.enter(gives_way=True)
    assert not share.is_silent
    turns = [share.book_turn(0) for _ in range(1_000)]
    assert turns[:3] == [SLOW_SECONDS, 2 * SLOW_SECONDS, 3 * SLOW_SECONDS]
    assert max(turns) <= LONGEST_TURN + SLOW_SECONDS
