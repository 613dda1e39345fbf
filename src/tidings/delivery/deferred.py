"""Copies that a provider deferred while it accepted their message, such as a cc after a 451.

The ledger's record of the message lists them. Each is then a send with its own claim, like a device.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from tidings.contracts.codes import Reason
from tidings.delivery.channel import Content, OutboundMessage, Target
from tidings.delivery.outcome import Attempt, Expired, Failed, Outcome, Retry, Sent, Suppressed
from tidings.delivery.verdicts import combine


def copies_to_send(
    outbound_messages: Mapping[str, OutboundMessage[Content, Target]], sent: Mapping[str, Sent]
) -> dict[str, OutboundMessage[Content, Target]]:
    """A message for each deferred copy that has not been `sent`, by its key."""
    return {
        copy: replace(outbound_messages[key], only_copy=copy, only_provider=provider)
        for key, copy, provider in _unsent(sent)
        if key in outbound_messages
    }


def newly_deferred(outcomes: Mapping[str, Outcome]) -> dict[str, Outcome]:
    """The first wait of each deferred copy that has no outcome yet."""
    detail = "The provider rejected this copy temporarily"
    return {
        copy: Retry(Reason.PROVIDER_THROTTLED, detail, provider) for _, copy, provider in _unsent(outcomes)
    }


def stopped_after(sent: Mapping[str, Sent], why: Outcome) -> Attempt:
    """The result if a message was `sent` before, and is stopped now. Its deferred copies wait or fail."""
    if isinstance(why, Suppressed):
        why = Failed(why.reason, why.detail)
    elif isinstance(why, Expired):
        why = Failed(Reason.EXPIRED, "The notification expired before this copy was sent")
    copies = {copy: why for _, copy, _ in _unsent(sent)}
    return Attempt(combine([*sent.values(), *copies.values()]), copies)


def _unsent(outcomes: Mapping[str, Outcome]) -> Iterator[tuple[str, str, str]]:
    """The deferred copies without an outcome: the key of their message, their own key, and the provider."""
    for key, outcome in outcomes.items():
        if isinstance(outcome, Sent) and outcome.taken.deferred:
            taken = outcome.taken
            yield from ((key, copy, taken.provider) for copy in taken.deferred if copy not in outcomes)
