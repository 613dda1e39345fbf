"""Decides whether a worker may send, from the stored claims and the state of the notification.

PostgreSQL does not learn whether an unconfirmed send has moved to another provider. So its entry always has
`IN_BATCH`, and no worker relies on an idempotency key for it.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

import msgspec

from tidings.contracts.claims import ClaimsRequest, EndedClaim, NewClaim
from tidings.contracts.codes import Reason, Status
from tidings.contracts.ledger import CANCELLED, IN_BATCH, REPLACED, STOPPED
from tidings.gateway.notifications.progress import LockedNotification

GRANTED: Final = ""
BUSY: Final = "busy"


@dataclass(slots=True)
class StoredClaim:
    """A worker's claim of a send, as a row of `send_claims`. If it `is_stale`, the worker may have died."""

    owner: str
    call: int
    provider: str | None = None
    entry: str | None = None
    is_stale: bool = False

    @property
    def is_sent(self) -> bool:
        return (self.entry or "").startswith("sent ")

    @property
    def known_entry(self) -> str | None:
        """The state of this send as other workers see it, in the text format of the ledger in Redis.

        A send that is still in progress is shown as one that may have arrived.
        """
        return f"unsure 0 {self.provider}{IN_BATCH}" if self.provider and not self.is_sent else self.entry

    def is_newer_than(self, request: ClaimsRequest) -> bool:
        return self.owner == request.owner and self.call > request.call


@dataclass(frozen=True, slots=True)
class ReportedStep:
    """A status that a worker has reported, as stored in a notification's timeline.

    Without a `target`, such as a device, it is about the notification as a whole.
    """

    target: str | None
    status: str
    reason: str | None
    attempt: int
    at: datetime
    provider: str | None
    provider_ref: str | None


@dataclass(slots=True)
class NotificationSends:
    """Everything that PostgreSQL knows about the sends of one notification, which may have been deleted."""

    notification: LockedNotification | None
    is_being_cancelled: bool = False
    """Its broadcast is paused or stopped, or it is a fallback that is not needed."""
    steps: list[ReportedStep] = field(default_factory=list)
    claims: dict[str, StoredClaim] = field(default_factory=dict)
    changed: set[str] = field(default_factory=set)
    """The targets whose claims have to be stored."""

    def end_claim(self, ended: EndedClaim, request: ClaimsRequest) -> None:
        """Store the outcome of a send, and release the worker's claim.

        If another worker has taken it over, the outcome is ignored unless a provider accepted the message.
        """
        stored = self.claims.get(ended.target) or StoredClaim(request.owner, request.call)
        new = StoredClaim(request.owner, request.call, entry=ended.entry or stored.entry)
        is_own = stored.owner == request.owner and not stored.is_newer_than(request)
        if not stored.is_sent and (is_own or new.is_sent):
            self._set_claim(ended.target, new)

    def claim(self, wanted: NewClaim, request: ClaimsRequest) -> str:
        """Grant a claim, unless the send is done, forbidden or claimed by another worker.

        Returns the grant or the refusal as a text, in the format of claims that Redis decides.
        """
        stored = self.claims.get(wanted.target) or StoredClaim(request.owner, request.call)
        steps = self._steps_of(wanted.target)
        sent = stored.entry if stored.is_sent else self._sent_entry(steps)
        if refusal := sent or self._reason_to_refuse(wanted):
            return refusal
        is_held = stored.provider is not None and stored.owner != request.owner
        if (is_held and not stored.is_stale) or stored.is_newer_than(request):
            return BUSY
        doubt = stored.known_entry if is_held else stored.entry or _unconfirmed_entry(steps)
        provider = wanted.provider.removesuffix(IN_BATCH)
        self._set_claim(wanted.target, StoredClaim(request.owner, request.call, provider, doubt))
        return f"abandoned {stored.provider}{IN_BATCH}" if is_held else doubt or GRANTED

    def history(self) -> dict[str, str]:
        """The ledger entry of each send that has arrived or may have, by target, such as a device."""
        return {target: entry for target, claim in self.claims.items() if (entry := claim.known_entry)}

    def _set_claim(self, target: str, claim: StoredClaim) -> None:
        self.claims[target] = claim
        self.changed.add(target)

    def _reason_to_refuse(self, wanted: NewClaim) -> str | None:
        """The reason why no further send of the notification may begin."""
        if self.notification is None:
            return None
        status = self.notification.status
        reason = self.notification.reason
        if status is Status.CANCELLED:
            return CANCELLED
        if reason is Reason.DIGESTED:
            return REPLACED
        if STOPPED in self.claims or (status is Status.FAILED and reason is Reason.OUTCOME_UNKNOWN):
            return STOPPED
        # Without Redis, the gateway cannot cancel such a notification itself.
        if self.is_being_cancelled and not wanted.in_doubt and not self._has_begun_sending():
            return CANCELLED
        return None

    def _has_begun_sending(self) -> bool:
        return bool(self.history() or self._sent_entry(self.steps) or _unconfirmed_entry(self.steps))

    def _steps_of(self, target: str) -> list[ReportedStep]:
        """The timeline steps about the send to `target`, such as one device.

        Steps about a user's address or only device are stored without a target.
        """
        is_address = self.notification is not None and target == self.notification.channel
        named = None if is_address or not any(step.target for step in self.steps) else target
        return [step for step in self.steps if step.target == named]

    def _sent_entry(self, steps: Sequence[ReportedStep]) -> str | None:
        """Rebuild the ledger's `sent` record from a notification's timeline; None if it shows no send.

        The record also lists the Cc and Bcc recipients of an email whose copies are not finished yet.
        """
        sent = next((step for step in steps if step.status == Status.SENT and step.provider), None)
        if sent is None:
            return None
        latest = {step.target: step.status for step in self.steps if step.target and not sent.target}
        record = {
            "provider": sent.provider,
            "provider_ref": sent.provider_ref,
            "at": sent.at,
            "attempt": sent.attempt,
            "deferred": [copy for copy, status in latest.items() if not Status(status).settled],
        }
        return f"sent {msgspec.json.encode(record).decode()}"


def _unconfirmed_entry(steps: Sequence[ReportedStep]) -> str | None:
    """The ledger entry of the last send in a timeline that a provider has not confirmed."""
    for step in reversed(steps):
        if step.reason == Reason.OUTCOME_UNKNOWN and step.provider:
            return f"unsure {step.attempt} {step.provider}{IN_BATCH}"
    return None
