"""Copies (cc, bcc) that a provider did not accept together with their message.

The ledger's record of the message lists them. Each is then a send with its own claim, like a device.
"""

from collections.abc import Iterator, Mapping

from tidings.contracts.codes import Reason
from tidings.delivery.channel import Content, OutboundMessage, Target
from tidings.delivery.outcome import Attempt, Expired, Failed, Outcome, Retry, Sent, Suppressed
from tidings.delivery.verdicts import combine


def open_copies(
    outbound: OutboundMessage[Content, Target], sent: Sent
) -> Iterator[tuple[str, OutboundMessage[Content, Target] | Outcome]]:
    """Each copy that was not `sent` with its message: the message to send now, otherwise its outcome."""
    taken = sent.taken
    # A record that a receipt has written lists no copies.
    for key in taken.apart if taken.attempt else outbound.apart:
        yield key, outbound.copies[key]
    for key in taken.deferred:
        wait = Retry(Reason.PROVIDER_THROTTLED, "The provider rejected this copy temporarily", taken.provider)
        yield key, outbound.copies.get(key, wait) if sent.repeated else wait
    for key in taken.rejected:
        detail = "The provider rejected this copy. The step `sent` contains its response"
        yield key, Failed(Reason.RECIPIENT_REFUSED, detail, taken.provider)


def stopped_after(sent: Mapping[str, Sent], why: Outcome) -> Attempt:
    """The result if a message was `sent` before, and is stopped now. Its open copies wait or fail."""
    keys = (key for one in sent.values() for key in (*one.taken.apart, *one.taken.deferred))
    copies = {key: as_copy(why) for key in keys if key not in sent}
    return Attempt(combine([*sent.values(), *copies.values()]), copies)


def as_copy(outcome: Outcome) -> Outcome:
    """The outcome as the steps of a copy show it: a copy that is not sent has failed."""
    if isinstance(outcome, Suppressed):
        return Failed(outcome.reason, outcome.detail)
    if isinstance(outcome, Expired):
        return Failed(Reason.EXPIRED, "The notification expired before this copy was sent")
    return outcome
