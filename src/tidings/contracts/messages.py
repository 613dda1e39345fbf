"""The messages on the broker: JSON with a `schema` version, since old and new processes run side by side."""

from datetime import datetime
from enum import StrEnum
from typing import Any, Literal, Self
from uuid import UUID

import msgspec
from msgspec.structs import force_setattr

from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.contents import MessageContent
from tidings.contracts.email import EmailParts
from tidings.contracts.key_order import in_order
from tidings.contracts.replies import NewReply

QUEUED_AT = "x-queued-at"
"""The header with the time at which a delivery message was published."""
SOURCE = "x-source"
"""The header that delivery messages of one API key, template and sender share. Sources take turns."""
REPUBLISHED = "x-republished"
"""The header of a delivery message that a gateway may have published before."""
REQUEUED = "requeued"
"""The value of that header if the broker had confirmed the earlier message, so a worker may have sent it."""


class EventFacts(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Facts about all events of a digest, including those that it does not list."""

    some_have_fallbacks: bool = False
    some_name_no_address: bool = False


class DeliveryMessage(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=False):
    """One notification on its way to a channel worker. The broker's message id is `notification_id`."""

    schema: Literal[1] = 1
    notification_id: UUID
    request_id: str
    channel: Channel
    user_id: str
    template_id: str
    template_version: int | None = None
    variables: dict[str, Any] = {}
    locale: str | None = None
    priority: Priority = Priority.NORMAL
    metadata: dict[str, str] = {}
    accepted_at: datetime
    due_at: datetime | None = None
    """The time at which it is to be sent, if that is later."""
    expires_at: datetime | None = None
    expires_from: datetime | msgspec.UnsetType = msgspec.UNSET
    """Set if the gateway did not read the template: the worker counts its `expires_after` from this time."""
    lifetime: float | msgspec.UnsetType = msgspec.UNSET
    """The template's `expires_after` in seconds, until their start is known (contracts/expiry.py)."""
    email: EmailParts | None = None
    sandbox: bool = False
    """Sent with a test key: it never reaches a real provider."""
    note: str | None = None
    """The reason why an operator sent it again."""
    content: MessageContent | None = None
    """The content, if there is no template (contracts/contents.py)."""
    secrets: list[list[str]] = []
    """Paths of secret values in the message, such as `["variables", "code"]` (contracts/secrets.py)."""
    address: str | None = None
    """The email address or phone number that the request named, which replaces the user's own."""
    follows_account: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the account's present address replaces `address`, once the notification has had to wait."""
    guest_name: str | msgspec.UnsetType = msgspec.UNSET
    """The name that the request gave a guest. It replaces the stored one, which other requests may change."""
    renders_strictly: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if it fails instead of printing an object, or a path as a link. Older messages go out anyway."""
    topic: str | None = None
    actor_id: str | None = None
    """The user who caused it."""
    template_channels: list[Channel] = []
    """All channels of the request in order, if its template chose them. The user may lack their addresses."""
    is_digest: bool = False
    """Its `variables` are `DigestVariables`."""
    of_events: EventFacts | msgspec.UnsetType = msgspec.UNSET
    """Set by gateways that can replace a digest: in digests, and in single events that left a closed one."""
    provider_under_test: str | msgspec.UnsetType = msgspec.UNSET
    """Set by `tidings providers verify`: the only provider that gets the message, even if it is paused."""
    is_fallback: bool | msgspec.UnsetType = msgspec.UNSET
    """Set when a fallback is published. After quiet hours, it lets the first notification go ahead."""
    owner: str | msgspec.UnsetType = msgspec.UNSET
    """Set for the inbox: the API key that sent it, which can withdraw the message by its `request_id`."""
    key_order: str | msgspec.UnsetType = msgspec.UNSET
    """Only in the JSON of a stored message: the order of the keys in `variables` (contracts/key_order.py)."""

    def __post_init__(self) -> None:
        # The record is used up, so that it cannot outlive a change of the variables.
        if self.key_order and isinstance(self.variables, dict):
            force_setattr(self, "variables", in_order(self.variables, self.key_order))
            force_setattr(self, "key_order", msgspec.UNSET)

    @property
    def skips_routing(self) -> bool:
        """Whether its provider is fixed, so that lanes, pauses and budgets do not apply to it."""
        return self.sandbox or bool(self.provider_under_test)

    @property
    def has_events(self) -> bool:
        """Whether other notifications may have it as their `digest_id`."""
        return self.is_digest or bool(self.of_events)

    @property
    def listed_events(self) -> list[dict[str, Any]]:
        """The events in a digest. The variables of a dead letter can be edited, so they may have any form."""
        events = self.variables.get("events") if self.is_digest else None
        return [one for one in events if isinstance(one, dict)] if isinstance(events, list) else []

    @property
    def begins_at(self) -> datetime:
        """The time from which delivery is measured. It is the same on every attempt."""
        return max(self.accepted_at, self.due_at) if self.due_at else self.accepted_at

    def of_broadcast(self, broadcast_id: UUID) -> Self:
        """The message with the id of its broadcast, if its channel uses that."""
        if self.channel is not Channel.EMAIL:
            return self
        parts = msgspec.structs.replace(self.email or EmailParts(), broadcast_id=broadcast_id)
        return msgspec.structs.replace(self, email=parts)


class Decision(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """One decision of a worker about a notification. Decisions are listed in order."""

    step: str
    verdict: str
    detail: str | None = None


class RecordedRecipient(msgspec.Struct, frozen=True, kw_only=True):
    """The email address or phone number of a notification, and your own id of the user at that time.

    `address` is null on channels without one, if the user had none, or if it is not known.
    """

    address: str | None = None
    external_id: str | None = None


class ResultLabels(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The facts by which results count a notification. They contain no personal data and no spaces."""

    parts: int
    category: str
    sender: str
    mailbox_provider: str
    country: str


class StatusEvent(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A change in the state of a notification, reported by the process that made it.

    `(notification_id, attempt, status, reason, target)` identifies an event, so reporting it twice changes
    nothing. `target` names one of several devices. `detail` contains the provider's own message, up to 1,000
    characters. `trace` lists the worker's decisions.
    """

    notification_id: UUID
    status: Status
    at: datetime
    attempt: int = 0
    reason: Reason | None = None
    detail: str | None = None
    provider: str | None = None
    provider_ref: str | None = None
    next_attempt_at: datetime | None = None
    target: str | None = None
    trace: list[Decision] = []
    queued_at: datetime | None = None
    """The time at which the message was published, in the event of its first delivery."""
    recipient: RecordedRecipient | None = None
    labels: ResultLabels | None = None
    expects_no_receipt: bool = False
    """In the event of a send: neither the provider nor the device will report its arrival."""
    quiet_channels: list[Channel] = []
    """In the event of a wait for quiet hours: all channels that the user's quiet hours cover then."""


class StatusReport(msgspec.Struct, frozen=True, kw_only=True):
    """Several status events in one broker message."""

    schema: Literal[1] = 1
    events: list[StatusEvent]


class ReceiptKind(StrEnum):
    """The report of a provider or a mail server about a message that it had accepted."""

    ACCEPTED = "accepted"
    """The provider has the message. This is only news if its response to our request was lost."""
    DELIVERED = "delivered"
    DEFERRED = "deferred"
    SOFT_BOUNCE = "soft_bounce"
    HARD_BOUNCE = "hard_bounce"
    COMPLAINT = "complaint"


class Receipt(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A verified report about one email. `event_id` is unique at its provider, so a repetition is dropped.

    `address` is the recipient, if the provider names one. `copy`: the report is about the recipient of a copy
    (cc or bcc), so it does not change the notification. `target` is the copy's key, if it was sent alone.
    `complainant` is the recipient, if the provider dropped the email because of an earlier complaint.
    `is_drop`: the provider did not send the email, because the address is on its own suppression list.
    """

    event_id: str
    kind: ReceiptKind
    notification_id: UUID
    at: datetime
    provider: str
    provider_ref: str | None = None
    address: str | None = None
    copy: bool = False
    target: str | None = None
    detail: str | None = None
    complainant: str | None = None
    is_drop: bool = False


class AddressReceipt(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A verified report without our reference, such as a late bounce. It counts if `recipient` is known.

    `notification_id` comes from the Message-ID, which the copies of an email share. The other fields are
    those of a `Receipt`.
    """

    event_id: str
    kind: ReceiptKind
    at: datetime
    provider: str
    recipient: str
    notification_id: UUID | None = None
    provider_ref: str | None = None
    address: str | None = None
    detail: str | None = None
    complainant: str | None = None
    is_drop: bool = False

    def for_notification(self, notification_id: UUID, *, copy: bool, target: str | None = None) -> Receipt:
        """The same report, once its notification is known."""
        return Receipt(
            event_id=self.event_id,
            kind=self.kind,
            notification_id=notification_id,
            at=self.at,
            provider=self.provider,
            provider_ref=self.provider_ref,
            address=self.address,
            copy=copy,
            target=target,
            detail=self.detail,
            complainant=self.complainant,
            is_drop=self.is_drop,
        )


AnyReceipt = Receipt | AddressReceipt


class SubscriptionChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An address unsubscribed at a provider, or subscribed again (`wanted`).

    `scope` is the provider's name for the subscription, such as a message stream. It is empty if the
    subscription has no name. An opt-out is `unknown_to_provider` if only Tidings has recognised it. An opt-in
    `only_unblocks` if it ends the provider's own block, and no other opt-out.
    """

    event_id: str
    at: datetime
    provider: str
    address: str
    scope: str
    wanted: bool
    notification_id: UUID | None = None
    unknown_to_provider: bool = False
    only_unblocks: bool = False


class AddressOptOut(SubscriptionChange, frozen=True, kw_only=True):
    """An opt-out without our reference. It counts if a user has the address."""


class ReceiptReport(msgspec.Struct, frozen=True, kw_only=True):
    """Several receipts in one broker message.

    Queued messages of earlier releases can have the `schema` 2 or 3, and receipts in `accepted`.
    """

    schema: Literal[1, 2, 3] = 1
    receipts: list[Receipt]
    accepted: list[Receipt] = []
    subscriptions: list[SubscriptionChange] = []
    replies: list[NewReply] = []
    by_address: list[AddressReceipt] = []
    opt_outs: list[AddressOptOut] = []


decode_message = msgspec.json.Decoder(DeliveryMessage).decode
