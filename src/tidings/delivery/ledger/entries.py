"""The entries of the delivery ledger, and their text in Redis."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason
from tidings.contracts.ledger import CANCELLED, IN_BATCH, REPLACED, ledger_key
from tidings.delivery.outcome import Cancelled, Failed, ProviderAccepted, Suppressed

COPIES_FOLLOW: Final = "to"
"""A field that stored entries of emails with copies may have. It repeats their record, and is not a send."""
REPLACED_BEFORE: Final = Suppressed(Reason.DIGESTED, "An earlier attempt found that it has to be replaced")
STOPPED_IN_DOUBT: Final = Failed(
    Reason.OUTCOME_UNKNOWN, "An earlier attempt may have arrived. It is not sent again: it was withdrawn"
)
FORGOTTEN: Final = Failed(
    Reason.OUTCOME_UNKNOWN,
    "It may have arrived: a worker had it before, and Redis has lost data. Only a replay sends it again.",
)


class Claim(Enum):
    """The ledger's simple responses to a worker that wants to send: granted, or the reason why not."""

    GRANTED = auto()
    BUSY = auto()
    """Another delivery of the same message is sending it now."""
    CANCELLED = auto()
    """The notification was cancelled before any send started."""
    REPLACED = auto()
    """Another delivery of the same digest has asked for a replacement."""
    STOPPED = auto()
    """The notification was withdrawn after a send with an unknown outcome."""
    FORGOTTEN = auto()
    """Redis has lost data, and an earlier delivery may have sent a message that must not arrive twice."""


@dataclass(frozen=True, slots=True)
class AbandonedClaim:
    """The claim is granted, but an earlier owner died while using `provider`: the body may have arrived."""

    provider: str
    in_batch: bool = False


@dataclass(frozen=True, slots=True)
class UnconfirmedSend:
    """A send that may have arrived: `provider` was given the body, but its response is unknown.

    `attempt` is 0 if the ledger does not know it. `in_batch`: this send or an earlier one may have arrived
    without the message's own idempotency key, for example because it shared a request.
    """

    provider: str
    attempt: int = 0
    in_batch: bool = False

    def had_key_at(self, provider: str) -> bool:
        """Whether this send gave `provider` the message's idempotency key, so that it detects a duplicate."""
        return provider == self.provider and not self.in_batch


ClaimResponse = Claim | AbandonedClaim | UnconfirmedSend | ProviderAccepted
"""The ledger's response to a claim.

`AbandonedClaim` and `UnconfirmedSend` grant it, and name the provider of an earlier send that may have
arrived. `ProviderAccepted` rejects it, because the message was sent before.
"""

Entry = ProviderAccepted | UnconfirmedSend | str | None
"""An entry of a worker: an outcome, the `provider_label` of a current claim, or None after a release."""


EntryKey = tuple[str, str]
"""The key of a notification's hash, and the field of an address or device."""


def entry_key_of(notification_id: UUID, target: str) -> EntryKey:
    """The Redis key and hash field under which the ledger stores a send."""
    return ledger_key(notification_id), target


class EntryChange(msgspec.Struct, frozen=True):
    """An update of a claimed send's ledger entry: its outcome, the next provider, or None to release it."""

    entry_key: EntryKey
    entry: Entry


class ClaimRequest(msgspec.Struct, frozen=True):
    """A request for a claim to send to one address or device through `provider`.

    `before` is an earlier send to that target with an unknown outcome.
    """

    entry_key: EntryKey
    provider: str
    before: UnconfirmedSend | None = None


def is_granted(response: ClaimResponse) -> bool:
    """Whether the ledger's response gives this worker the claim."""
    return response is Claim.GRANTED or isinstance(response, AbandonedClaim | UnconfirmedSend)


def unconfirmed_send_in(response: ClaimResponse) -> UnconfirmedSend | None:
    """The earlier send with an unknown outcome that the response to a claim reports, if any."""
    if isinstance(response, AbandonedClaim):
        return UnconfirmedSend(response.provider, in_batch=response.in_batch)
    return response if isinstance(response, UnconfirmedSend) else None


def provider_label(provider: str, *, in_batch: bool) -> str:
    """The provider's name as the ledger of sends stores it, with `+batch` if the message is sent in a batch.

    The suffix records that the provider may not have got the message's own idempotency key. Workers of older
    versions read the label as another provider's name, so they do not rely on that key either.
    """
    return provider + IN_BATCH if in_batch else provider


def encode_entry(entry: ProviderAccepted | UnconfirmedSend | str, owner: str) -> str:
    """Encode a ledger entry of the worker `owner` as the text that Redis stores."""
    if isinstance(entry, ProviderAccepted):
        return "sent " + msgspec.json.encode(entry).decode()
    if isinstance(entry, str):
        return f"sending {owner} {entry}"
    return f"unsure {entry.attempt} {provider_label(entry.provider, in_batch=entry.in_batch)}"


def parse_send(text: bytes) -> ProviderAccepted | UnconfirmedSend:
    """Parse the text of a ledger entry. A send that is still claimed counts as unconfirmed."""
    if text.startswith(b"sent "):
        return msgspec.json.decode(text.removeprefix(b"sent "), type=ProviderAccepted)
    verb, *attempt, name = text.decode().split(" ")
    # Entries of builds before 1.0 can lack the attempt, and a claim has its owner in that place.
    number = int(attempt[0]) if verb == "unsure" and attempt else 0
    return UnconfirmedSend(name.removesuffix(IN_BATCH), number, name.endswith(IN_BATCH))


def parse_claim_response(reply: bytes) -> ClaimResponse:
    """Parse the reply of Redis or the gateway to a claim."""
    if not reply:
        return Claim.GRANTED
    if reply.startswith((b"sent ", b"unsure ")):
        return parse_send(reply)
    if reply.startswith(b"abandoned "):
        name = reply.removeprefix(b"abandoned ").decode()
        return AbandonedClaim(name.removesuffix(IN_BATCH), name.endswith(IN_BATCH))
    return Claim.__members__.get(reply.partition(b" ")[0].decode().upper(), Claim.GRANTED)


def parse_history(
    entries: Mapping[str, bytes],
) -> dict[str, ProviderAccepted | UnconfirmedSend] | Cancelled | Suppressed:
    """Parse a notification's ledger entries into its sends, by address or device.

    If it has no sends and was cancelled or replaced, that outcome is returned instead.
    """
    marks = {COPIES_FOLLOW, CANCELLED, REPLACED}
    # A send that was not claimed in Redis can stand beside a cancel. In that case, the cancel came too late.
    sends = {target: parse_send(entry) for target, entry in entries.items() if target not in marks}
    if sends:
        return sends
    if CANCELLED in entries:
        return Cancelled()
    return REPLACED_BEFORE if REPLACED in entries else {}
