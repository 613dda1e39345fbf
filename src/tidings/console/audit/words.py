"""Entries of the audit log as sentences: who did what to what."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from tidings.console.layout.words import in_words
from tidings.contracts.codes import Channel
from tidings.kit.audit.entries import AuditEntry

DETAIL_CHARS: Final = 300


class Phrase(NamedTuple):
    """The words for an action, and the kind of record that it changes, unless the words already say it."""

    words: str
    kind: str = ""


ACTIONS: Final[Mapping[str, Phrase]] = {
    "api_key.created": Phrase("created the API key", "key"),
    "api_key.changed": Phrase("changed the API key", "key"),
    "api_key.rotated": Phrase("created a new secret for the API key", "key"),
    "api_key.revoked": Phrase("revoked the API key", "key"),
    "session.started": Phrase("signed in"),
    "session.ended": Phrase("ended the session of", "thing"),
    "signing_key.created": Phrase("created a signing key for access tokens"),
    "notification.cancelled": Phrase("cancelled the notification", "notification"),
    "notifications.cancelled": Phrase("cancelled notifications of", "thing"),
    "notification.repeated": Phrase("resent the notification", "notification"),
    "provider.tested": Phrase("sent a test message through the provider", "thing"),
    "inbox_message.withdrawn": Phrase("withdrew the inbox message", "notification"),
    "inbox_messages.marked": Phrase("marked inbox messages of", "person"),
    "inbox_messages.withdrawn": Phrase("withdrew inbox messages"),
    "callback_endpoint.created": Phrase("added the callback endpoint", "callback"),
    "callback_endpoint.changed": Phrase("changed the callback endpoint", "callback"),
    "callback_endpoint.resumed": Phrase("resumed the callback endpoint", "callback"),
    "callback_endpoint.secret_rotated": Phrase("created a new secret for the callback endpoint", "callback"),
    "callback_endpoint.recovered": Phrase("resent callbacks to the endpoint", "callback"),
    "callback_delivery.repeated": Phrase("resent the callback", "thing"),
    "callback_endpoint.deleted": Phrase("deleted the callback endpoint", "thing"),
    "dead_letter.edited": Phrase("edited the dead letter", "dead letter"),
    "dead_letter.replayed": Phrase("replayed the dead letter", "dead letter"),
    "dead_letters.discarded": Phrase("discarded dead letters"),
    "replay_job.started": Phrase("started the replay", "replay"),
    "replay_job.cancelled": Phrase("stopped the replay", "replay"),
    "schedule.created": Phrase("created the schedule", "schedule"),
    "schedule.paused": Phrase("paused the schedule", "schedule"),
    "schedule.resumed": Phrase("resumed the schedule", "schedule"),
    "schedule.ended": Phrase("ended the schedule", "schedule"),
    "broadcast.created": Phrase("created the broadcast", "broadcast"),
    "broadcast.paused": Phrase("paused the broadcast", "broadcast"),
    "broadcast.resumed": Phrase("resumed the broadcast", "broadcast"),
    "broadcast.edited": Phrase("changed the broadcast", "broadcast"),
    "broadcast.retried": Phrase("retried the failures of the broadcast", "broadcast"),
    "broadcast.stopped": Phrase("stopped the broadcast", "broadcast"),
    "broadcast_draft.created": Phrase("began the draft of a broadcast"),
    "broadcast_draft.edited": Phrase("continued the draft of a broadcast"),
    "broadcast_draft.deleted": Phrase("deleted the draft of a broadcast"),
    "user.created": Phrase("added", "person"),
    "user.replaced": Phrase("replaced the details of", "person"),  # only in entries before 2.0
    "user.changed": Phrase("changed the details of", "person"),
    "user.merged": Phrase("merged another user into", "person"),
    "user.erasure_requested": Phrase("requested the erasure of", "person"),
    "user.erased": Phrase("erased", "person"),
    "user_history.erased": Phrase("deleted personal data from the notifications of", "person"),
    "users.imported": Phrase("imported users"),
    "preferences.changed": Phrase("changed the preferences of", "person"),
    "device.registered": Phrase("registered a device of", "person"),
    "device.removed": Phrase("removed a device of", "person"),
    "destination.added": Phrase("added a destination of", "person"),
    "destination.changed": Phrase("changed a destination of", "person"),
    "destination.moved": Phrase("stored the new address of a destination of", "person"),
    "destination.removed": Phrase("removed a destination of", "person"),
    "category.created": Phrase("added the category", "category"),
    "category.replaced": Phrase("changed the category", "category"),
    "category.deleted": Phrase("deleted the category", "thing"),
    "sender.created": Phrase("added the sender", "sender"),
    "sender.replaced": Phrase("changed the sender", "sender"),
    "sender.deleted": Phrase("deleted the sender", "thing"),
    "audience.created": Phrase("added the audience", "audience"),
    "audience.replaced": Phrase("changed the audience", "audience"),
    "audience.deleted": Phrase("deleted the audience", "thing"),
    "audience_members.changed": Phrase("added users to or removed users from", "audience"),
    "address.unsubscribed": Phrase("unsubscribed an unknown address from", "audience"),
    "followers.changed": Phrase("changed the followers of the topic", "thing"),
    "mutes.changed": Phrase("changed the muted topics of", "person"),
    "suppression.added": Phrase("suppressed an address or device"),
    "suppressions.imported": Phrase("imported addresses to the suppression list"),
    "suppression.extended": Phrase("extended the suppression of an address or device"),
    "suppression.removed": Phrase("removed an address or device from the suppression list"),
    "reply.deleted": Phrase("deleted a reply to a text message"),
    "template.created": Phrase("created the template", "template"),
    "template.draft_saved": Phrase("saved a draft of", "template"),
    "template.draft_discarded": Phrase("discarded the draft of", "template"),
    "template.published": Phrase("published", "template"),
    "template.archived": Phrase("archived", "template"),
    "template.restored": Phrase("restored from the archive", "template"),
    "template.deleted": Phrase("deleted the template", "thing"),
    "partial.created": Phrase("created the partial", "thing"),
    "partial.replaced": Phrase("changed the partial", "thing"),
    "partial.deleted": Phrase("deleted the partial", "thing"),
    "template_hashes.saved": Phrase("pushed template files"),
    "backup.restored": Phrase("restored a backup"),
    "old_database.copied": Phrase("copied changes from the database that a restore replaced"),
    "partition.dropped": Phrase("deleted a week of notifications after their retention period"),
    "audit_entries.dropped": Phrase("deleted entries of this log after their retention period"),
}
PAGES: Final = {
    "key": "/access/",
    "person": "/people/",
    "template": "/templates/",
    "notification": "/notifications/",
    "dead letter": "/dead-letters/",
    "replay": "/dead-letters/replays/",
    "callback": "/callbacks/",
    "sender": "/senders/",
    "audience": "/audiences/",
    "broadcast": "/broadcasts/",
    "schedule": "/schedules/",
    "category": "/categories/",
}
ACTORS: Final = {"recipient": "A recipient", "tidings": "Tidings", "cli": "The tidings command"}
LOGS: Final = {"users": "users, audiences, categories and senders", "templates": "templates and partials"}
"""The changes that these services record. The service of a channel records changes to its messages."""
_SELECTIONS: Final = {"filter": "a filter", "request_ids": "requests", "followers": "removed followers"}
"""The subjects of `notifications.cancelled` that are not ids."""
SERVICES: Final = frozenset({"gateway", "users", "templates", *Channel})
_KEY_FIELDS: Final = {
    "name": ("name", ""),
    "role": ("role", "none"),
    "senders": ("senders", "all"),
    "expires_at": ("expiry", "never"),
    "smtp_confidential": ("confidential over SMTP", ""),
}
"""The label of each field of an API key, and the word for its null."""


@dataclass(frozen=True, slots=True)
class LogLine:
    """An entry as people read it. `thing` is what was changed, `href` its page where it has one."""

    entry: AuditEntry
    who: str
    words: str
    thing: str
    href: str | None
    detail: str

    @property
    def at(self) -> datetime:
        return self.entry.at


def missing_from(service: str) -> str:
    """A sentence about the entries that are missing while a service is not responding."""
    changes = LOGS.get(service, f"{service} messages")
    name = service.removesuffix("s")
    return f"Changes to {changes} are missing, because the {name} service is not responding."


def person_in(entry: AuditEntry) -> str:
    """The id of the person whom an entry is about, if there is one."""
    is_subject = ACTIONS.get(entry.action, Phrase("")).kind == "person"
    return str(entry.detail.get("user_id") or (entry.subject if is_subject else ""))


def line_of(entry: AuditEntry, names: Mapping[str, str]) -> LogLine:
    """An entry as a sentence. `names` maps ids to the names of keys and people."""
    deed = ACTIONS.get(entry.action, Phrase(in_words(entry.action.replace(".", " ")), "thing"))
    subject = person_in(entry) if deed.kind == "person" else entry.subject
    if entry.action == "session.ended":
        subject = entry.detail.get("owner", subject)
    elif entry.action == "notifications.cancelled":
        subject = _SELECTIONS.get(subject, subject)
    thing = names.get(subject) or str(entry.detail.get("name") or subject) if deed.kind else ""
    page = PAGES.get(deed.kind)
    return LogLine(
        entry=entry,
        who=who(entry.actor, names),
        words=deed.words,
        thing=thing,
        href=page and page + quote(subject, safe=""),
        detail=(
            _key_change_in_words(entry.detail["before"], entry.detail["after"])
            if entry.action == "api_key.changed"
            else _in_words(entry.detail, names, shown={thing, subject})
        ),
    )


def who(actor: str, names: Mapping[str, str]) -> str:
    if actor in SERVICES:
        return f"The {actor} service"
    return ACTORS.get(actor) or names.get(actor, actor)


def _in_words(detail: Mapping[str, Any], names: Mapping[str, str], *, shown: set[str]) -> str:
    details = [
        _describe_detail(name, value, names)
        for name, value in detail.items()
        if value not in (None, "", [], {}) and str(value) not in shown and not _is_plain(name, detail)
    ]
    text = "; ".join(details)
    return text if len(text) <= DETAIL_CHARS else f"{text[:DETAIL_CHARS]}…"


def _describe_detail(name: str, value: Any, names: Mapping[str, str]) -> str:  # noqa: ANN401 - JSON
    """One detail. Only the names of fields are written as words: all other values stay as they are."""
    if name == "user_id" and value in names:
        return f"user: {names[value]}"
    if name in {"fields", "edited_fields"}:
        value = [in_words(one) for one in value]
    return f"{in_words(name)}: {_format_value(value)}"


def _key_change_in_words(before: Mapping[str, Any], after: Mapping[str, Any]) -> str:
    """The change of an API key. It is never shortened, because each permission matters."""
    changes = [
        f"{label}: from {_key_value(name, before[name]) or unset} to {_key_value(name, after[name]) or unset}"
        for name, (label, unset) in _KEY_FIELDS.items()
        if name in after
    ]
    had = set(before.get("scopes", ()))
    has = set(after.get("scopes", ()))
    for label, scopes in (("added scopes", has - had), ("removed scopes", had - has)):
        if scopes:
            changes.append(f"{label}: {', '.join(sorted(scopes))}")
    return "; ".join(changes)


def _key_value(name: str, value: object) -> str | None:
    if isinstance(value, bool):
        return _format_value(value)
    if isinstance(value, list):
        return ", ".join(value)
    if not isinstance(value, str):
        return None
    if name == "expires_at":
        return f"{datetime.fromisoformat(value):%Y-%m-%d %H:%M %Z}"
    return value


def _format_value(value: object) -> str:
    match value:
        case bool():
            return "yes" if value else "no"
        case list():
            return ", ".join(map(_format_value, value))
        case dict():
            return ", ".join(f"{name} {_format_value(one)}" for name, one in value.items())
        case _:
            return str(value)


def _is_plain(name: str, detail: Mapping[str, Any]) -> bool:
    """Whether a field is redundant or unimportant."""
    if name == "scopes":
        return bool(detail.get("role"))
    return name == "ends_at" or (name, detail[name]) == ("mode", "live")
