"""Generates docs/reference/audit-actions.md from the sentences with which the console shows the audit log."""

from docs.markdown import ROOT, table
from tidings.console.audit.words import ACTIONS

PAGE = ROOT / "docs" / "reference" / "audit-actions.md"

NOTES = {
    "api_key.changed": "`before` and `after` contain the fields that changed.",
    "session.ended": "`owner` is the session's API key or colleague.",
    "notifications.cancelled": "The subject is the group, schedule or revoked key, or `request_ids`, "
    "`filter`, `digests` or `followers`. `detail` has the first 20 request ids, or the filter.",
    "notification.repeated": "`detail` names the new notification.",
    "inbox_messages.withdrawn": "One request can add several entries.",
    "inbox_messages.marked": "An API key marked a topic. The subject is the user.",
    "partition.dropped": "`detail` estimates the week's `notifications`, and counts those that were `kept`.",
    "suppression.extended": "The address was named again.",
    "template.deleted": "Tidings also deletes the hidden templates of broadcasts.",
    "broadcast.paused": "`because` says why.",
    "broadcast_draft.edited": "Only recorded if another API key or colleague saved the draft last.",
    "user.replaced": "Only in entries of earlier releases.",
    "user.merged": "The subject is the remaining user, and `merged_id` names the other.",
    "users.imported": "Each part of an import has an entry. The subject is the import.",
    "device.registered": "Also recorded when a device moves to another user.",
    "device.removed": "`why` is `device_limit` if another device replaced it.",
    "address.unsubscribed": "The subject is the list. The address is not recorded.",
    "suppressions.imported": "Each part of an import has an entry. The subject is the import.",
    "backup.restored": "`backup_time` is the time of the backup, unless it was a snapshot.",
    "old_database.copied": "`copied` counts the changes by kind. `unreadable` names the missing kinds.",
}
"""What a reader of an entry needs beyond its sentence."""

_OPENING = """\
# Audit actions

Each entry of the [audit log](../access.md#audit-log) has an `actor`, an `action` and a `subject`, which is
usually the id of the changed object. Requests that change nothing create no entry. Entries
contain no secrets or personal data.

| `actor` | Stands for |
|---|---|
| the id of an API key | that key, or one of its access tokens |
| an address or a name | a colleague, as at their first sign-in with OpenID |
| `recipient` | the pages behind links in notifications |
| the name of a service | that service, such as `email` when it suppresses a bounced address |
| `tidings` | the first API key, retention, erasures, and changes after a restore |

<!-- `make reference` generates this page. -->

## Actions
"""


def audit_actions_page() -> str:
    """The content of the page."""
    rows = [
        (f"`{action}`", f"{phrase.words} …" if phrase.kind else phrase.words, NOTES.get(action, ""))
        for action, phrase in sorted(ACTIONS.items())
    ]
    return "\n".join([_OPENING, table(("Action", "The actor", "Notes"), rows)])
