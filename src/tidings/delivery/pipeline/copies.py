"""Copies (cc, bcc) that a provider did not accept together with their message.

The ledger's record of the message lists them. Each is then a send with its own claim, like a device.

Copies are also sent in this way if the email has links that act for its user. Otherwise the reader of a
copy could unsubscribe the main recipient.

A copy is not a notification of its own, because that would store its reader as a user, and change the
response, the limits and the statistics of its request.
"""

from collections.abc import Container, Iterator, Mapping

from tidings.contracts.codes import Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.channel import OutboundMessage
from tidings.delivery.outcome import Attempt, Expired, Failed, Outcome, Retry, Sent, Suppressed
from tidings.delivery.pipeline.provider_outcomes import combine_outcomes


def remaining_copies[Content, Target](
    outbound: OutboundMessage[Content, Target], sent: Sent
) -> Iterator[tuple[str, OutboundMessage[Content, Target] | Outcome]]:
    """Each copy (cc, bcc) that was not `sent` with its email: the message to send now, or its outcome."""
    accepted = sent.taken
    # A record that a receipt has written lists no copies.
    for key in accepted.apart if accepted.attempt else outbound.apart:
        yield key, outbound.copies[key]
    for key in (one for one in accepted.deferred if one not in accepted.apart):
        wait = Retry(
            Reason.PROVIDER_THROTTLED, "The provider rejected this copy temporarily", accepted.provider
        )
        yield key, outbound.copies.get(key, wait) if sent.repeated else wait
    for key in accepted.rejected:
        detail = "The provider rejected this copy. The step `sent` contains the provider's response"
        yield key, Failed(Reason.RECIPIENT_REFUSED, detail, accepted.provider)


def stop_remaining_sends(
    message: DeliveryMessage, sent: Mapping[str, Sent], tried: Container[str], why: Outcome
) -> Attempt:
    """Build the result of an attempt that ended with `why`, when earlier ones sent part of the message.

    The message still counts as sent. Depending on `why`, its unsent cc and bcc copies are retried or fail.
    `sent` has the confirmed sends by key, and `tried` also has the keys of those that may have arrived.
    """
    why = as_copy_outcome(why)
    original = sent.get(message.channel)
    keys = (key for one in sent.values() for key in (*one.taken.apart, *one.taken.deferred))
    copies = {key: why for key in keys if key not in sent}
    # A record that a receipt has written does not say which copies went with the message.
    is_unlisted = original is not None and not original.taken.attempt
    requested = message.email.copies if message.email else {}
    unknown = [key for key in requested if key not in sent and (is_unlisted or key in tried)]
    if isinstance(why, Failed):
        detail = (
            f"Nothing proves that it was sent, but it may have arrived. It is not tried again ({why.reason})"
        )
        copies |= dict.fromkeys(unknown, Failed(Reason.OUTCOME_UNKNOWN, detail))
    # Without a record of its own, it has devices or destinations, and the ledger lists none that still wait.
    is_open = copies or unknown or original is None
    return Attempt(combine_outcomes([*sent.values(), why] if is_open else [*sent.values()]), copies)


def as_copy_outcome(outcome: Outcome) -> Outcome:
    """Convert an outcome to one for an email's cc or bcc copy: `Suppressed` and `Expired` become `Failed`."""
    if isinstance(outcome, Suppressed):
        return Failed(outcome.reason, outcome.detail)
    if isinstance(outcome, Expired):
        return Failed(Reason.EXPIRED, "The notification expired before this copy was sent")
    return outcome
