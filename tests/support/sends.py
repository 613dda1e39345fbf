"""The pipeline's side of `Provider.send_all`, without a ledger."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any

from tidings.delivery.channel import OutboundMessage, Provider, Send
from tidings.delivery.outcome import ProviderResponse


async def allow() -> bool:
    """A claim that is granted."""
    return True


async def forbid() -> bool:
    """A claim that is not granted."""
    return False


@dataclass(slots=True, eq=False)
class WatchedSend(Send[Any, Any]):
    """A send that keeps its response. `claim` decides whether it may be sent."""

    claim: Callable[[], Awaitable[bool]] = allow
    stopped: bool = False
    claims: int = 0
    answer: ProviderResponse | None = None
    error: Exception | None = None
    has_ended: bool = False
    on_begin: Callable[[], object] | None = None

    def begin(self) -> None:
        if self.on_begin is not None:
            self.on_begin()

    def fail(self, error: Exception) -> None:
        self.error, self.has_ended = error, True

    @property
    def is_stopped(self) -> bool:
        return self.stopped

    async def is_cancelled(self) -> bool:
        return self.claim is forbid


async def record_and_claim(
    answers: Sequence[tuple[WatchedSend, ProviderResponse]], following: Sequence[WatchedSend]
) -> list[bool]:
    """Keep the responses, and ask each following send's `claim`. A send must not come again after its end."""
    for send, answer in answers:
        assert not send.has_ended
        send.answer, send.has_ended = answer, True
    for send in following:
        assert not send.has_ended
        send.claims += 1
        send.has_ended = send.stopped or not await send.claim()
    return [not send.has_ended for send in following]


async def send_list(
    provider: Provider[Any, Any], sends: Sequence[WatchedSend]
) -> list[ProviderResponse | None]:
    """The response to each send; None if it was not allowed."""
    await provider.send_all(sends, record_and_claim)
    assert all(send.has_ended for send in sends)
    return [send.answer for send in sends]


async def send_one(
    provider: Provider[Any, Any],
    outbound: OutboundMessage[Any, Any],
    claim: Callable[[], Awaitable[bool]] = allow,
) -> ProviderResponse | None:
    """The response to a list of one message. A bug is raised."""
    send = WatchedSend(outbound, claim=claim)
    await send_list(provider, [send])
    if send.error is not None:
        raise send.error
    return send.answer
