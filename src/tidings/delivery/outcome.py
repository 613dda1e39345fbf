"""The outcomes of an attempt. They are returned, never raised, so no recorded data is rolled back."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime

import msgspec

from tidings.contracts.codes import ErrorOwner, Reason

DETAIL_CHARS = 1_000


class ProviderAccepted(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A provider accepted the message. The ledger keeps this, so a repeated message can report it again.

    `attempt` is 0 if it is unknown, for example if a receipt proved the send. The last three fields are
    the keys of copies (copies.py): the provider has `deferred` or `rejected` them, or they are sent `apart`.
    """

    provider: str
    provider_ref: str | None = None
    detail: str | None = None
    at: datetime
    attempt: int = 0
    deferred: tuple[str, ...] = ()
    rejected: tuple[str, ...] = ()
    apart: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Refused:
    """A provider rejected the message. `owner` is the cause, such as the recipient or an outage.

    `retry_after` is in seconds, if the provider asked for a delay. `dead`: the provider is sure that the
    address or device no longer exists, so nothing is sent to it again. Without `provider_wide`, a throttle
    only applies to this mailbox or device, and other providers would not help. `sender_only`: the provider
    rejects the sender's address or domain, but not other senders. `elsewhere`: only this provider cannot send
    the message, for example because of its size. Another one may accept it unchanged. `opted_out`: the
    recipient has told the provider to send nothing more, for example with STOP. `of_batch`: the error may be
    about another message of the same batch, so this one is sent again alone. `is_echo`: another message of
    the batch has reported the same failed request to the circuit breaker. `accepted_copies` are the keys of
    copies that the provider sends anyway. `may_have_arrived`: the provider may have accepted the message
    before its outage. `may_be_wide`: the throttle only counts for this recipient, but the provider may defer
    all of them, so the next one is tried. `is_locked`: the throttle is a lock, and uses up no attempt.
    """

    provider: str
    owner: ErrorOwner
    detail: str
    retry_after: float | None = None
    dead: bool = False
    provider_wide: bool = True
    sender_only: bool = False
    elsewhere: bool = False
    opted_out: bool = False
    of_batch: bool = False
    is_echo: bool = False
    accepted_copies: tuple[str, ...] = ()
    may_have_arrived: bool = False
    may_be_wide: bool = False
    is_locked: bool = False


ProviderResponse = ProviderAccepted | Refused


def more_certain_response(lost: Refused, second: ProviderResponse) -> ProviderResponse:
    """Decide the outcome of a request that was repeated with the same key after its response was `lost`.

    The `second` response counts if it is final. Otherwise the outcome stays unknown.
    """
    if isinstance(second, ProviderAccepted) or second.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return second
    return still_unknown(lost, second)


def still_unknown(lost: Refused, second: Refused) -> Refused:
    """Keep the outcome of a `lost` response unknown, and add the error of the repeated request to it."""
    detail = f"{lost.detail}; asked again: {second.detail}"[:DETAIL_CHARS]
    return replace(lost, detail=detail, retry_after=second.retry_after)


@dataclass(frozen=True, slots=True)
class Held:
    """No provider can be tried now, because of open breakers or used-up budgets. This uses up no attempt.

    `after` is the minimum wait in seconds. `is_turn`: that time is reserved for the message, so no jitter is
    added.
    """

    reason: Reason
    detail: str
    after: float
    provider: str | None = None
    is_turn: bool = False


class Sent(msgspec.Struct, frozen=True):
    """A provider has accepted the message."""

    taken: ProviderAccepted
    repeated: bool = False
    """The send was found in the ledger: an earlier delivery of the same message made it."""
    again: "Retry | None" = None
    """Set if other devices of the same user, or copies, still have to be tried."""


@dataclass(frozen=True, slots=True)
class Retry:
    """The message is retried later, after at least `after` seconds.

    Without `after`, the retry schedule decides. `counted=False` uses up no attempt, because no provider was
    called. `is_turn`: that time is reserved for the message, so no jitter is added. `attempt` is set if a
    device or destination counts its own attempts. `TargetWaits` stores these fields in Redis by their names.
    """

    reason: Reason
    detail: str
    provider: str | None = None
    after: float | None = None
    counted: bool = True
    is_turn: bool = False
    attempt: int = 0


@dataclass(frozen=True, slots=True)
class Failed:
    """The message cannot be sent: a retry would fail in the same way."""

    reason: Reason
    detail: str
    provider: str | None = None
    accepted_copies: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Suppressed:
    """The recipient does not want the message, or must not get it."""

    reason: Reason
    detail: str


@dataclass(frozen=True, slots=True)
class Expired:
    """The message expired before it could be sent."""


@dataclass(frozen=True, slots=True)
class Cancelled:
    """The notification was cancelled before any send started."""


Outcome = Sent | Retry | Failed | Suppressed | Expired | Cancelled


def is_unsent(outcome: Outcome) -> bool:
    """Whether the message has certainly not been sent in this attempt."""
    return not isinstance(outcome, Sent) and getattr(outcome, "reason", None) is not Reason.OUTCOME_UNKNOWN


class Attempt(msgspec.Struct, frozen=True):
    """The outcome of one attempt.

    If there are several devices, `targets` contains one for each, by its key. `apart` are the keys of copies
    that are known not to go with the message. `in_doubt`: an earlier attempt may have sent the message.
    """

    outcome: Outcome
    targets: Mapping[str, Outcome] = {}
    apart: tuple[str, ...] = ()
    in_doubt: bool = False
