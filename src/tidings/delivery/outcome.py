"""The outcomes of an attempt. They are returned, never raised, so no recorded data is rolled back."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from enum import Enum, auto

import msgspec

from tidings.contracts.codes import ErrorOwner, Reason

DETAIL_CHARS = 1_000
MAX_WAIT_SECONDS = 24 * 3600.0
"""The longest delay that a provider can ask for."""


class ProviderAccepted(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A provider accepted the message. This is stored, so that a redelivery reports it instead of resending.

    `attempt` is the attempt's number, or 0 if unknown, as when only a delivery report proved the send. Three
    fields identify cc and bcc recipients who did not get this email: the provider has `deferred` or
    `rejected` them, or they get a separate email (`apart`).
    """

    provider: str
    provider_ref: str | None = None
    detail: str | None = None
    at: datetime
    attempt: int = 0
    deferred: tuple[str, ...] = ()
    rejected: tuple[str, ...] = ()
    apart: tuple[str, ...] = ()


class Evidence(Enum):
    """Whom an error is known to affect. Providers report it, and `routing/scope.py` decides who waits.

    Errors of the recipient or the content fail their message and pause nothing, whatever the evidence.
    """

    PROVIDER = auto()
    """The error cannot depend on the message: connection, greeting, login, or the account's rate or quota."""
    SENDER = auto()
    """The error came after MAIL FROM, or names the sender."""
    RECIPIENT = auto()
    """The error only affects this mailbox, device or destination."""
    UNCLEAR = auto()
    """The error may depend on the message. Only the responses to other messages can tell."""
    DEFERRAL = auto()
    """Like `UNCLEAR`, but a working server may give this response for any number of recipients in a row."""


@dataclass(frozen=True, slots=True)
class Refused:
    """A provider rejected the message. `owner` is the cause, such as the recipient or an outage.

    Attributes:
        retry_after: the delay that the provider asked for, in seconds.
        dead: the provider is sure that the address or device no longer exists, so it gets nothing more.
            With `elsewhere`, this only holds if all providers that can reach the device say so.
        evidence: whom the error is known to affect.
        elsewhere: another provider may accept the message unchanged, for example with a higher size limit.
        opted_out: the recipient has told the provider to send nothing more, for example with STOP.
        of_batch: the error may be about another message of the batch, so this one is sent again alone.
        is_echo: another message of the batch has already reported this failure to the circuit breaker.
        accepted_copies: identifies the cc and bcc recipients to whom the provider sends anyway.
        may_have_arrived: the provider may have accepted the message before its outage.
        spares_attempt: the retry uses up no attempt, whatever the cause, as for a locked in-app inbox.
    """

    provider: str
    owner: ErrorOwner
    detail: str
    retry_after: float | None = None
    dead: bool = False
    evidence: Evidence = Evidence.PROVIDER
    elsewhere: bool = False
    opted_out: bool = False
    of_batch: bool = False
    is_echo: bool = False
    accepted_copies: tuple[str, ...] = ()
    may_have_arrived: bool = False
    spares_attempt: bool = False

    @property
    def provider_wide(self) -> bool:
        """Whether the error is known to affect all messages of the provider."""
        return self.evidence is Evidence.PROVIDER

    @property
    def sender_only(self) -> bool:
        """Whether the provider rejects the sender's address or domain, but not other senders."""
        return self.evidence is Evidence.SENDER


ProviderResponse = ProviderAccepted | Refused


def more_certain_response(lost: Refused, second: ProviderResponse) -> ProviderResponse:
    """Decide the outcome of a request that was repeated with the same key after its response was `lost`.

    The `second` response counts if it is final. Otherwise the outcome stays unknown.
    """
    if isinstance(second, ProviderAccepted) or second.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return second
    return still_unknown(lost, second)


def still_unknown(lost: Refused, second: Refused) -> Refused:
    """Combine the errors of a request whose response was `lost` and of its failed retry (`second`).

    The result still means "outcome unknown", because the first request may have sent the message.
    """
    detail = f"{lost.detail}; asked again: {second.detail}"[:DETAIL_CHARS]
    return replace(lost, detail=detail, retry_after=second.retry_after)


@dataclass(frozen=True, slots=True)
class Held:
    """The outcome of a message that must wait before a provider may be called. This uses up no attempt.

    The cause is an open circuit breaker, a busy or unresponsive provider, a used-up rate limit or quota, or
    the pacing of messages to one destination. `after` is the minimum wait in seconds. `is_turn`: a rate
    limiter has reserved the send time after that wait, so no jitter is added.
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
    again: Retry | None = None
    """Set if other devices of the same user, or copies, still have to be tried."""


@dataclass(frozen=True, slots=True)
class Retry:
    """The message is retried later, after at least `after` seconds.

    Without `after`, the retry schedule decides. `counted=False` uses up no attempt, because no provider was
    called. `is_turn`: a rate limiter has reserved the retry's time, so no jitter is added. `attempt` is set
    if a device or destination counts its own attempts. `is_for_recipient`: the cause only affects this
    mailbox, device or destination. Do not rename fields: they are stored in Redis by name.
    """

    reason: Reason
    detail: str
    provider: str | None = None
    after: float | None = None
    counted: bool = True
    is_turn: bool = False
    attempt: int = 0
    is_for_recipient: bool = False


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
    """The result of one attempt to deliver a notification.

    If it goes to several devices or addresses, `targets` has their separate outcomes. `apart` identifies the
    cc and bcc recipients who are known to need a separate email. `in_doubt`: an earlier attempt may have sent
    the message.
    """

    outcome: Outcome
    targets: Mapping[str, Outcome] = {}
    apart: tuple[str, ...] = ()
    in_doubt: bool = False
