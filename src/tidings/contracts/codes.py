"""The enums of the domain: channels, priorities, states, owners of errors, reasons."""

from enum import StrEnum


class Channel(StrEnum):
    """The way in which a notification is sent."""

    EMAIL = "email"
    PUSH = "push"
    INBOX = "inbox"
    SMS = "sms"
    CHAT = "chat"

    @property
    def is_optional(self) -> bool:
        """Whether an installation can lack this channel, because it was added after the first release."""
        return self not in {Channel.EMAIL, Channel.PUSH}


class Priority(StrEnum):
    """How urgent a notification is: higher priorities do not queue behind lower ones."""

    CRITICAL = "critical"
    NORMAL = "normal"
    BULK = "bulk"


class Status(StrEnum):
    """The state of a notification. In the states after `parked`, it is finished."""

    ACCEPTED = "accepted"
    SCHEDULED = "scheduled"
    QUEUED = "queued"
    RETRYING = "retrying"
    PARKED = "parked"
    SENT = "sent"
    DELIVERED = "delivered"
    FAILED = "failed"
    BOUNCED = "bounced"
    SUPPRESSED = "suppressed"
    EXPIRED = "expired"
    CANCELLED = "cancelled"
    DEAD_LETTERED = "dead_lettered"

    @property
    def settled(self) -> bool:
        """Whether the outcome is known and recorded."""
        return self not in _WAITING_RANK

    def can_become(self, later: Status, reason: Reason | None = None) -> bool:
        """Whether `later` can follow. States only move forward, in whatever order reports arrive.

        `reason` belongs to the current state. If the outcome was unknown, a later receipt can still change
        the state.
        """
        if self.settled:
            return later in (_PROOFS if (self, reason) in _UNSURE else _RECEIPTS.get(self, ()))
        if later.settled:
            return True
        return _WAITING_RANK[later] >= _WAITING_RANK[self] and later is not self


_WAITING_RANK = {
    Status.ACCEPTED: 0,
    Status.SCHEDULED: 1,
    Status.QUEUED: 2,
    Status.RETRYING: 3,
    Status.PARKED: 3,
}
_ARRIVALS = (Status.DELIVERED, Status.BOUNCED)
_PROOFS = (Status.SENT, *_ARRIVALS)
_RECEIPTS = {
    Status.SENT: _ARRIVALS,
    Status.DELIVERED: (Status.BOUNCED,),
    # A worker without Redis does not see a cancel, and cannot report its send. An arrival always counts.
    Status.CANCELLED: _PROOFS,
}


class ErrorOwner(StrEnum):
    """The side that has to act before a send can succeed. Retries, failover and suppression depend on it."""

    RECIPIENT = "recipient"
    """The address is rejected, so the notification fails. An address that does not exist is suppressed."""
    CONTENT = "content"
    """The message is rejected. It fails, unless the error says that another provider may accept it."""
    CREDENTIAL = "credential"
    """Our key, account or sender is rejected. The next provider is tried, or the message waits."""
    THROTTLE = "throttle"
    """A rate, a quota or a mailbox is at its limit. The message is sent later, or by the next provider."""
    OUTAGE = "outage"
    """The provider is down. The next one is tried, and repeated outages open the circuit breaker."""
    AMBIGUOUS = "ambiguous"
    """The message may have been sent, so `WhenAmbiguous` decides."""


class WhenAmbiguous(StrEnum):
    """What to do if a message may have arrived: its body was sent, but no response came."""

    RETRY = "retry"
    """Send again later, with the same ids. The message may arrive twice."""
    FAIL_OVER = "fail_over"
    """Try the next provider immediately. The message may arrive twice, but with the least delay."""
    WAIT = "wait"
    """Wait some minutes for the provider's receipt. Without a receipt, send again."""
    GIVE_UP = "give_up"
    """Never send the message twice. It fails with `outcome_unknown`."""


class Reached(StrEnum):
    """How far a notification got. Each step is a surer sign that the recipient has seen it.

    `reached` is `delivered`, or `sent` if the provider reports nothing further.
    """

    SENT = "sent"
    REACHED = "reached"
    DELIVERED = "delivered"
    DISPLAYED = "displayed"
    CLICKED = "clicked"


class Step(StrEnum):
    """A decision about a notification, in `explain` and in dry runs. The names are stable."""

    IDEMPOTENCY = "idempotency"
    LIMITS = "limits"
    REQUEST = "request"
    DEDUPE = "dedupe"
    ACCEPTED = "accepted"
    RECIPIENTS = "recipients"
    SCHEDULE = "schedule"
    DIGEST = "digest"
    DISPATCH = "dispatch"
    LEDGER = "ledger"
    EXPIRY = "expiry"
    CONTACT = "contact"
    TEMPLATE = "template"
    SUPPRESSION = "suppression"
    CHANNEL_PREFERENCE = "channel_preference"
    CATEGORY_PREFERENCE = "category_preference"
    MUTING = "muting"
    QUIET_HOURS = "quiet_hours"
    RENDER = "render"
    SUBJECT = "subject"
    ATTACHMENTS = "attachments"
    ADDRESS = "address"
    FREQUENCY_CAP = "frequency_cap"
    PROVIDER = "provider"
    CLAIM = "claim"
    STATUS = "status"
    CHANNEL_SERVICE = "channel_service"
    REPLAY = "replay"
    FALLBACK = "fallback"
    DEAD_LETTER = "dead_letter"


class Verdict(StrEnum):
    """The outcome of one step."""

    PASSED = "passed"
    STOPPED = "stopped"
    WAITS = "waits"
    SKIPPED = "skipped"
    """The step did not apply, or was not used."""
    TRIED = "tried"
    UNKNOWN = "unknown"
    """The service that decides did not respond."""


class Reason(StrEnum):
    """The reason for a notification's state, as a stable code. `detail` explains it in words."""

    UNKNOWN_USER = "unknown_user"
    NO_EMAIL_ADDRESS = "no_email_address"
    NO_PUSH_TOKEN = "no_push_token"  # noqa: S105 - a reason, not a secret
    NO_PUSH_PROVIDER = "no_push_provider"
    NO_PHONE_NUMBER = "no_phone_number"
    NO_DESTINATION = "no_destination"
    CHANNEL_SWITCHED_OFF = "channel_switched_off"
    CATEGORY_SWITCHED_OFF = "category_switched_off"
    ADDRESS_SUPPRESSED = "address_suppressed"
    FREQUENCY_CAPPED = "frequency_capped"
    COUNTRY_NOT_ALLOWED = "country_not_allowed"
    COUNTRY_LIMIT = "country_limit"
    NUMBER_LIMIT = "number_limit"
    QUIET_HOURS = "quiet_hours"
    UNKNOWN_SENDER = "unknown_sender"
    SENDER_NOT_ALLOWED = "sender_not_allowed"
    UNKNOWN_TEMPLATE = "unknown_template"
    TEMPLATE_LACKS_CHANNEL = "template_lacks_channel"
    RENDER_FAILED = "render_failed"
    RECIPIENT_REFUSED = "recipient_refused"
    CONTENT_REFUSED = "content_refused"
    CREDENTIAL_REFUSED = "credential_refused"
    PROVIDER_THROTTLED = "provider_throttled"
    PROVIDER_UNAVAILABLE = "provider_unavailable"
    SERVICE_UNAVAILABLE = "service_unavailable"
    OUTCOME_UNKNOWN = "outcome_unknown"
    ATTEMPTS_EXHAUSTED = "attempts_exhausted"
    DELIVERY_LIMIT = "delivery_limit"
    HANDLER_FAILED = "handler_failed"
    MALFORMED_MESSAGE = "malformed_message"
    EXPIRED = "expired"
    BUDGET_SPENT = "budget_spent"
    PACED = "paced"
    ATTACHMENT_REFUSED = "attachment_refused"
    DEFERRED = "deferred"
    SOFT_BOUNCE = "soft_bounce"
    HARD_BOUNCE = "hard_bounce"
    COMPLAINED = "complained"
    DISPLAYED = "displayed"
    CLICKED = "clicked"
    NOT_NEEDED = "not_needed"
    USER_ERASED = "user_erased"
    USER_TAKEN_OVER = "user_taken_over"
    UNCONFIRMED_ADDRESS = "unconfirmed_address"
    TOPIC_MUTED = "topic_muted"
    NO_RECIPIENTS = "no_recipients"
    DIGESTED = "digested"


_UNSURE = {(Status.FAILED, Reason.OUTCOME_UNKNOWN), (Status.DEAD_LETTERED, Reason.ATTEMPTS_EXHAUSTED)}
