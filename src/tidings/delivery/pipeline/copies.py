"""Copies (cc, bcc) that a provider did not accept together with their message.

The ledger's record of the message lists them. Each is then a send with its own claim, like a device.
"""

from collections.abc import Container, Iterator, Mapping

from tidings.contracts.codes import Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.channel import Content, OutboundMessage, Target
from tidings.delivery.outcome import Attempt, Expired, Failed, Outcome, Retry, Sent, Suppressed
from tidings.delivery.pipeline.provider_outcomes import combine_outcomes


def remaining_copies(
    outbound: OutboundMessage[Content, Target], sent: Sent
) -> Iterator[tuple[str, OutboundMessage[Content, Target] | Outcome]]:
    """Each copy that was not `sent` with its message: the message to send now, otherwise its outcome."""
    taken = sent.taken
    # A record that a receipt has written lists no copies.
    for key in taken.apart if taken.attempt else outbound.apart:
        yield key, outbound.copies[key]
    for key in (one for one in taken.deferred if one not in taken.apart):
        wait = Retry(Reason.PROVIDER_THROTTLED, "The provider rejected this copy temporarily", taken.provider)
        yield key, outbound.copies.get(key, wait) if sent.repeated else wait
    for key in taken.rejected:
        detail = "The provider rejected this copy. The step `sent` contains the provider's response"
        yield key, Failed(Reason.RECIPIENT_REFUSED, detail, taken.provider)


def stop_remaining_sends(
    message: DeliveryMessage, sent: Mapping[str, Sent], tried: Container[str], why: Outcome
) -> Attempt:
    """The result if a message was `sent` before, and is stopped now. Its open copies wait or fail.

    `tried` contains the keys of all sends in the ledger, also those with an unknown outcome.
    """
    why, own = as_copy_outcome(why), sent.get(message.channel)
    keys = (key for one in sent.values() for key in (*one.taken.apart, *one.taken.deferred))
    copies = {key: why for key in keys if key not in sent}
    # A record that a receipt has written does not say which copies went with the message.
    is_unlisted = own is not None and not own.taken.attempt
    asked = message.email.copies if message.email else {}
    unknown = [key for key in asked if key not in sent and (is_unlisted or key in tried)]
    if isinstance(why, Failed):
        detail = (
            f"Nothing proves that it was sent, but it may have arrived. It is not tried again ({why.reason})"
        )
        copies |= dict.fromkeys(unknown, Failed(Reason.OUTCOME_UNKNOWN, detail))
    # Without a record of its own, it has devices or destinations, and the ledger lists none that still wait.
    is_open = copies or unknown or own is None
    return Attempt(combine_outcomes([*sent.values(), why] if is_open else [*sent.values()]), copies)


def as_copy_outcome(outcome: Outcome) -> Outcome:
    """The outcome as the steps of a copy show it: a copy that is not sent has failed."""
    if isinstance(outcome, Suppressed):
        return Failed(outcome.reason, outcome.detail)
    if isinstance(outcome, Expired):
        return Failed(Reason.EXPIRED, "The notification expired before this copy was sent")
    return outcome
