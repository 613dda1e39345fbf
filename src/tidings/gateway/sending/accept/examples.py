"""Examples in the API description: requests to notify, and their responses."""

from typing import Any

from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example

from tidings.contracts.notifications import Accepted
from tidings.gateway.history.search.examples import AT, ID

REQUEST: dict[str, Any] = {
    "to": "ada@example.com",
    "channel": "email",
    "template_id": "welcome",
    "variables": {"name": "Ada", "link": "https://example.com/start"},
    "request_id": "order-17",
}
WITH_CONTENT: dict[str, Any] = {
    "to": "ada@example.com",
    "channel": "email",
    "content": {"email": {"subject": "Your order is on its way", "text": "It arrives on Friday."}},
    "category": "transactional",
    "request_id": "order-17",
}
TO_CUSTOMER = REQUEST | {
    "to": {
        "external_id": "customer-17",
        "email": "ada@example.com",
        "name": "Ada",
        "locale": "en",
        "time_zone": "Europe/London",
    }
}
PUSH: dict[str, Any] = {
    "to": "ada@example.com",
    "channel": "push",
    "content": {"push": {"title": "Your order is on its way", "body": "It arrives on Friday."}},
    "category": "transactional",
    "request_id": "order-17",
}
LATER = TO_CUSTOMER | {"send_at_local": "2027-01-31T09:00:00"}
WITH_FILES = REQUEST | {
    "email": {
        "reply_to": "support@example.com",
        "cc": ["accounts@example.com"],
        "headers": {"X-Order": "17"},
        "attachments": [
            {"filename": "note.txt", "content": "VGhhbmsgeW91IQo="},
            {
                "filename": "logo.png",
                "content_id": "logo",
                "content": "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAA"
                "CklEQVR4nGNgAAAAAgABSK+kcQAAAABJRU5ErkJggg==",
            },
        ],
    }
}
ACCEPTED = {"id": ID, "request_id": "order-17", "status": "accepted", "accepted_at": AT}
WITH_FALLBACK = REQUEST | {
    "channel": "push",
    "fallback": {"channel": "email", "after_seconds": 600},
    "dedupe_key": "order-17-shipped",
    "dedupe_seconds": 86_400,
}
ACCEPTED_WITH_FALLBACK = ACCEPTED | {
    "others": [{"id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5b", "channel": "email", "status": "scheduled"}]
}

REQUESTS = {
    title: one | {"request_id": f"order-{number}"}
    for number, (title, one) in enumerate(
        {
            "Email from a template": REQUEST,
            "Email with your own text": WITH_CONTENT,
            "Push notification": PUSH,
            "To a customer of your own system": TO_CUSTOMER,
            "Later, in the recipient's time zone": LATER,
            "With attachments and a copy": WITH_FILES,
            "Push notification, with an email as fallback": WITH_FALLBACK,
        }.items(),
        start=17,
    )
}
"""An example for each way to send. Each has its own key, so that all can be tried."""
ACCEPTED_RESPONSE = ResponseSpec(
    Accepted,
    description="The notification is committed",
    examples=[Example(value=ACCEPTED), Example(value=ACCEPTED_WITH_FALLBACK)],
)
