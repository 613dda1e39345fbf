"""How states, channels, roles, scopes and addresses are shown on pages. Colour never says it alone."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from tidings.contracts.broadcast_drafts import HIDDEN_TEMPLATE, draft_id_of
from tidings.contracts.broadcasts import Broadcast
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason, Status
from tidings.contracts.contents import INLINE_ID, SHORT
from tidings.contracts.notifications import Notification
from tidings.contracts.scopes import ROLE_SCOPES, Role, Scope
from tidings.contracts.users import SuppressionReason, User
from tidings.contracts.users.destinations import BUILT_IN_PROVIDERS

ROLES: Final[Mapping[Role, str]] = {
    Role.VIEWER: "Sees notifications, users, templates, dead letters and callbacks. Changes nothing.",
    Role.DEVELOPER: "Writes and publishes templates, sends notifications, changes users and callbacks. "
    "Cannot see the audit log.",
    Role.OPERATOR: "Sends, cancels and replays notifications, changes users and callbacks, sees keys and "
    "the audit log. Cannot write templates or create keys.",
    Role.ADMIN: "Can do everything, including what later releases add, and creates keys for others.",
}
SCOPES: Final[Mapping[Scope, str]] = {
    Scope.NOTIFICATIONS_WRITE: "send notifications and test emails, and cancel notifications",
    Scope.NOTIFICATIONS_READ: "read the recipients, subjects and timelines of notifications",
    Scope.CONTENT_READ: "read the texts and variables that others have sent, such as password reset links",
    Scope.BROADCASTS_READ: "read the broadcasts of colleagues, if it can read notifications",
    Scope.USERS_WRITE: "change users, their devices, preferences, categories and suppressions",
    Scope.USERS_READ: "read users, their devices, preferences, categories and suppressions",
    Scope.TEMPLATES_WRITE: "write and publish templates",
    Scope.TEMPLATES_READ: "read and render templates",
    Scope.DEAD_LETTERS_WRITE: "edit, replay and discard dead letters",
    Scope.DEAD_LETTERS_READ: "read dead letters",
    Scope.CALLBACKS_WRITE: "change callback endpoints, and send callbacks again",
    Scope.CALLBACKS_READ: "read callback endpoints",
    Scope.AUDIT_LOG_READ: "read the audit log",
    Scope.API_KEYS_WRITE: "create, change, rotate and revoke API keys",
    Scope.API_KEYS_READ: "read API keys and see who is signed in",
    Scope.METRICS_READ: "read metrics and the diagnosis",
    Scope.EVERYTHING: "everything, including what later releases add",
}

_HIDDEN: Final = re.compile(
    r"(?:[Vv]ersion \d{1,9} of )?(?:[Tt]he template )?`?"
    + HIDDEN_TEMPLATE.strip("^$")
    + r"`?(?: \([\w-]{2,9}\))?"
)
_UNSENT: Final = (Status.FAILED, Status.SUPPRESSED)


@dataclass(frozen=True, slots=True)
class StateLabel:
    """A word, a sign beside it, and its tone: `good`, `late`, `bad`, `off` or `open`."""

    word: str
    sign: str
    tone: str


DIGESTED: Final = Reason.DIGESTED.value
"""Pages show it as a state, as statistics do. For the API, such a notification is `suppressed`."""
MARKS: Final[Mapping[str, StateLabel]] = {
    Status.ACCEPTED: StateLabel("Accepted", "○", "open"),
    Status.SCHEDULED: StateLabel("Scheduled", "◷", "open"),
    Status.QUEUED: StateLabel("Queued", "○", "open"),
    Status.RETRYING: StateLabel("Retrying", "↻", "late"),
    Status.PARKED: StateLabel("On hold", "‖", "late"),
    Status.SENT: StateLabel("Sent", "✓", "good"),
    Status.DELIVERED: StateLabel("Delivered", "✓✓", "good"),
    DIGESTED: StateLabel("Digested", "≡", "open"),
    Status.FAILED: StateLabel("Failed", "✕", "bad"),
    Status.BOUNCED: StateLabel("Bounced", "↩", "late"),
    Status.SUPPRESSED: StateLabel("Skipped", "⊘", "off"),
    Status.EXPIRED: StateLabel("Expired", "⌛︎", "off"),
    Status.CANCELLED: StateLabel("Cancelled", "■", "off"),
    Status.DEAD_LETTERED: StateLabel("Dead-lettered", "✕", "bad"),
}
WAITING: Final = StateLabel("Waiting", "○", "open")
"""For any unfinished state, where a page does not tell them apart."""


def label_of(status: str, reason: str | None = None) -> StateLabel:
    """The state on pages. Recipients that the provider rejects immediately count as bounced, too."""
    if reason == DIGESTED:
        return MARKS[DIGESTED]
    if status == "waiting":
        return WAITING
    return MARKS[Status.BOUNCED if reason == Reason.RECIPIENT_REFUSED else status]


def state_words(states: str) -> str:
    """The states of a filter, which are separated by commas, as pages call them."""
    return ", ".join(MARKS[one].word if one in MARKS else one for one in states.split(","))


def asked_for(*states: str) -> dict[str, Any]:
    """The API's filter for notifications that pages show in these states.

    Raises:
        ValueError: a state is unknown.
    """
    if states == (Status.BOUNCED,):
        return {"bounced": True}
    statuses = [Status.SUPPRESSED if state == DIGESTED else Status(state) for state in states]
    asked: dict[str, Any] = {"status": statuses}
    if states == (Status.FAILED,):
        asked["bounced"] = False
    elif states == (DIGESTED,):
        asked["digested"] = True
    elif Status.SUPPRESSED in states and DIGESTED not in states:
        asked["digested"] = False
    return asked


SUPPRESSED: Final = {
    SuppressionReason.HARD_BOUNCE: "it bounced",
    SuppressionReason.COMPLAINT: "the recipient reported an email as spam",
    SuppressionReason.UNSUBSCRIBE: "the recipient unsubscribed",
    SuppressionReason.MANUAL: "it was added manually",
    SuppressionReason.INVALID: "it is invalid",
    SuppressionReason.STOPPED: "the recipient asked for no more text messages",
}
"""Why an address is on the suppression list, after "because"."""


OTHERS: Final = {channel: CHANNELS[channel] for channel in SHORT}
"""The channels whose notifications are written in a few short fields."""

WITH_DESTINATIONS: Final = frozenset(
    channel for channel, one in CHANNELS.items() if one.address and one.address.list_field == "destinations"
)
DESTINATION_PROVIDERS: Final = {name: name.replace("_", " ").title() for name in BUILT_IN_PROVIDERS}
"""Plug-ins, and the providers of later releases, are shown by their ids."""

_REASONS: Final[Mapping[str, str]] = {
    Reason.ADDRESS_SUPPRESSED: "on the suppression list",
    Reason.ATTACHMENT_REFUSED: "attachment could not be fetched",
    Reason.ATTEMPTS_EXHAUSTED: "all attempts failed",
    Reason.BUDGET_SPENT: "provider's budget used up",
    Reason.CATEGORY_SWITCHED_OFF: "category turned off",
    Reason.CHANNEL_SWITCHED_OFF: "channel turned off",
    Reason.CONTENT_REFUSED: "content rejected by the provider",
    Reason.COUNTRY_LIMIT: "daily limit for other countries reached",
    Reason.COUNTRY_NOT_ALLOWED: "no text messages to this country",
    Reason.CREDENTIAL_REFUSED: "account, credentials or sender rejected",
    Reason.DELIVERY_LIMIT: "workers crashed while sending it",
    Reason.HANDLER_FAILED: "internal error",
    Reason.NO_PUSH_PROVIDER: "no provider for this device",
    Reason.NO_PUSH_TOKEN: "no device for push notifications",
    Reason.NO_RECIPIENTS: "no one was left to get it",
    Reason.USER_TAKEN_OVER: "sent before an account took over the address",
    Reason.UNCONFIRMED_ADDRESS: "the account has not confirmed the address",
    Reason.NUMBER_LIMIT: "hourly limit for this number reached",
    Reason.OUTCOME_UNKNOWN: "delivery not confirmed",
    Reason.PACED: "waiting for its turn at the destination or provider",
    Reason.PROVIDER_THROTTLED: "rate limited by the provider",
    Reason.RECIPIENT_REFUSED: "recipient rejected by the provider",
    Reason.RENDER_FAILED: "template could not be filled in",
    Reason.SENDER_NOT_ALLOWED: "API key cannot use the sender",
    Reason.TEMPLATE_LACKS_CHANNEL: "no content for this channel",
    Reason.UNKNOWN_USER: "user not found",
}
"""Reasons whose codes do not explain themselves."""


def listed(names: Iterable[str], last_after: str = "and") -> str:
    """Names in a sentence: "email, push and inbox"."""
    *others, last = [*names] or [""]
    return f"{', '.join(others)} {last_after} {last}" if others else last


def plural(count: int, one: str, many: str = "") -> str:
    """A number with its noun: "1 user", "1,200 users". `many` is `one` with an s, unless it is given."""
    return f"{count:,} {one if count == 1 else many or f'{one}s'}"


def in_words(code: object) -> str:
    """A code as people read it: `hard_bounce` is "hard bounce"."""
    text = str(code or "")
    return _REASONS.get(text) or text.replace("_", " ")


def indented(value: object) -> str:
    """A value as JSON for people."""
    return msgspec.json.format(msgspec.json.encode(value)).decode()


def percent(share: float, decimals: int = 1) -> str:
    """A share in percent. It is only 0.0% if it is zero, and only 100.0% if it is complete."""
    least = 0.01 / 10**decimals
    shown = min(max(share, least), 1 - least) if 0 < share < 1 else share
    return f"{'<' if share < shown else '>' if share > shown else ''}{shown:.{decimals}%}"


def template_words(template_id: str | None) -> str:
    """The template of notifications, also of those with their own content or a broadcast's written text."""
    if is_written(template_id):
        return "Written for a broadcast"
    return "Without a template" if template_id == INLINE_ID else template_id or ""


def is_written(template_id: str | None) -> bool:
    """Whether a template is the hidden one that holds the text of a broadcast. Pages never show its id."""
    return draft_id_of(template_id) is not None


def without_hidden_ids(text: str) -> str:
    """A message of the API with words in place of each hidden template."""
    return _HIDDEN.sub(lambda found: f"{'the' if found.start() else 'The'} text of the broadcast", text)


def roles_with(scope: Scope) -> str:
    """The roles that have a permission: "operator or admin"."""
    roles = [role for role in reversed(Role) if {scope, Scope.EVERYTHING} & ROLE_SCOPES[role]]
    return listed(roles, "or")


def refusal(scope: Scope) -> str:
    """Why a person cannot do something, and which colleagues can."""
    return (
        f"Your role does not allow you to {SCOPES[scope]}. Ask a colleague with the role {roles_with(scope)}."
    )


def address_or_note(one: Notification) -> str | None:
    """The address of record, or why there is none.

    None on channels without a single address, and for an event that was digested or had no recipients.
    """
    if CHANNELS[one.channel].single_kind is None or one.digest_id or not one.user_id:
        return None
    if one.recipient and one.recipient.address:
        return one.recipient.address
    if one.redacted_at:
        return "deleted"
    if not one.settled:
        return "chosen when it is sent"
    return "none" if one.recipient and one.status in _UNSENT else "not recorded"


def changed_address(one: Notification, person: User | None) -> str | None:
    """The person's current address, if the notification has another one."""
    current = CHANNELS[one.channel].address_of(person) if person else None
    recorded = one.recipient.address if one.recipient else None
    return current if current and recorded and current.lower() != recorded.lower() else None


def title_of(broadcast: Broadcast) -> str:
    """The name of a broadcast. Without one, its template, subject or request id."""
    content = broadcast.notification.content
    subject = content.email.subject if content and content.email else None
    return (
        broadcast.name
        or template_words(broadcast.notification.template_id)
        or subject
        or broadcast.request_id
    )
