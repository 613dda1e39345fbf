"""Notifications in the OpenAPI description: one email that was delivered."""

import msgspec
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example

from tidings.contracts.lookups import Lookup, NewLookup
from tidings.contracts.notifications import Notification, Notifications
from tidings.contracts.subjects import SubjectMatches, SubjectSearch

ID = "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"
USER_ID = "01990c3e-2b1f-7c41-9a55-6f0d3c8e7b21"
AT = "2026-01-31T12:00:00Z"

SUMMARY = {
    "id": ID,
    "request_id": "order-17",
    "channel": "email",
    "user_id": USER_ID,
    "template_id": "welcome",
    "template_version": 3,
    "priority": "normal",
    "status": "delivered",
    "settled": True,
    "accepted_at": AT,
    "updated_at": "2026-01-31T12:00:03Z",
}
NOTIFICATION = SUMMARY | {
    "timeline": [
        {"status": "accepted", "at": AT},
        {"status": "queued", "at": "2026-01-31T12:00:00.010Z"},
        {"status": "sent", "at": "2026-01-31T12:00:00.240Z", "attempt": 1, "provider": "smtp"},
        {"status": "delivered", "at": "2026-01-31T12:00:03Z", "provider": "smtp"},
    ]
}
PAGE = {"notifications": [SUMMARY], "next_cursor": None}

SUBJECT_SEARCH = SubjectSearch(text="welcome ada")
SUBJECT_MATCHES = msgspec.convert({"notifications": [SUMMARY | {"subject": "Welcome, Ada"}]}, SubjectMatches)

NEW_LOOKUP = NewLookup(request_ids=["order-17", "order-18"])
LOOKUP = msgspec.convert(
    {"notifications": [SUMMARY | {"counts": [{"status": "delivered", "count": 1}]}]}, Lookup
)

FOUND_ANSWER = ResponseSpec(
    Notification,
    description="The notification and its timeline",
    examples=[Example(value=msgspec.convert(NOTIFICATION, Notification))],
)
PAGE_ANSWER = ResponseSpec(
    Notifications,
    description="A page of notifications",
    examples=[Example(value=msgspec.convert(PAGE, Notifications))],
)
