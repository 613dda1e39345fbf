"""The back end of an application that uses every channel, digests, schedules and broadcasts."""

import json
import secrets
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from itertools import cycle
from typing import Any

import httpx

from soaking.ledger import Ledger
from soaking.record import Record

USERS = 5_000
"""All have an email address, and get the broadcasts."""
CUSTOMERS = [f"user-{number:04}" for number in range(400)]
"""These also have a phone, a device and a chat destination."""
READERS = CUSTOMERS[:6]
"""These also use the bell."""
DELAY = timedelta(seconds=30)
_EACH_MINUTE = f"FREQ=HOURLY;BYMINUTE={','.join(map(str, range(60)))}"
_LINK = "\n\nUnsubscribe: {{ unsubscribe_url }}"
_TEMPLATES = {
    "receipt": ("transactional", {"subject": "Your receipt", "markdown": "# Thank you\n\nOrder {{ mark }}"}),
    "news": ("marketing", {"subject": "News", "text": "{{ mark }}-{{ person.number }}" + _LINK}),
    "comment": ("comments", {"subject": "A comment", "text": "{{ mark }}" + _LINK}),
    "comments": (
        "comments",
        {
            "subject": "{{ count }} comments",
            "text": "{% for event in events %}{{ event.variables.mark }} {% endfor %}" + _LINK,
        },
    ),
}

Job = Callable[[], Awaitable[None]]


class Application:
    """Sends requests without repeating any, and enters each message in the ledger."""

    def __init__(self, http: httpx.AsyncClient, ledger: Ledger, record: Record) -> None:
        self._http = http
        self._ledger = ledger
        self._record = record
        self._customers = cycle(CUSTOMERS)
        self._phone_owners = cycle(CUSTOMERS)  # a number gets only five text messages an hour
        self._readers = cycle(READERS)  # each visit waits for a new message
        self._followers = cycle(READERS)

    def jobs(self) -> dict[Job, float]:
        """What the application does, and the seconds from one time to the next."""
        return {
            self._send_receipt: 0.25,
            self._send_push: 1,
            self._send_to_inbox: 1,
            self._send_chat_message: 2,
            self._send_comment: 2,
            self._send_text_message: 5,
            self._send_later: 5,
            self._send_and_withdraw: 20,
            self._create_schedule: 30,
            self._send_broadcast: self._record.seconds / 4,
        }

    async def inbox_token(self, reader: str) -> dict[str, Any]:
        """A token for a user's bell."""
        return await self._post("token", "/v1/tokens/inbox", {"recipient": reader})

    async def _send_receipt(self) -> None:
        variables = {"mark": self._ledger.new_mark("email")}
        sent = await self._send(next(self._customers), "email", template_id="receipt", variables=variables)
        await self._request("status", "GET", f"/v1/notifications/{sent['id']}")

    async def _send_push(self) -> None:
        content = {"title": "Your order has left", "body": self._ledger.new_mark("push")}
        await self._send(next(self._customers), "push", category="general", content={"push": content})

    async def _send_to_inbox(self) -> None:
        content = {"title": self._ledger.new_mark("inbox")}
        await self._send(next(self._readers), "inbox", category="general", content={"inbox": content})

    async def _send_chat_message(self) -> None:
        content = {"title": self._ledger.new_mark("chat")}
        await self._send(next(self._customers), "chat", category="general", content={"chat": content})

    async def _send_comment(self) -> None:
        variables = {"mark": self._ledger.new_mark("digest")}
        await self._send(next(self._followers), "email", template_id="comment", variables=variables)

    async def _send_text_message(self) -> None:
        content = {"text": self._ledger.new_mark("sms")}
        await self._send(
            next(self._phone_owners), "sms", category="general", content={"sms": content}, priority="critical"
        )

    async def _send_later(self) -> None:
        content = {"email": {"subject": "Reminder", "text": self._ledger.new_mark("later")}}
        send_at = (datetime.now(UTC) + DELAY).isoformat()
        await self._send(next(self._customers), "email", category="general", content=content, send_at=send_at)

    async def _send_and_withdraw(self) -> None:
        mark = self._ledger.new_mark("withdrawn", arrivals=0)
        await self._send(
            READERS[0], "inbox", category="general", content={"inbox": {"title": mark}}, topic=mark
        )
        body = {"withdraw": True, "filter": {"topic": mark}}
        await self._post("withdrawal", "/v1/notifications/cancel", body)

    async def _create_schedule(self) -> None:
        content = {"email": {"subject": "Timesheet", "text": self._ledger.new_mark("schedule", arrivals=2)}}
        schedule = {
            "rrule": f"{_EACH_MINUTE};COUNT=2",
            "time_zone": "UTC",
            "start_at_local": f"{datetime.now(UTC) + timedelta(minutes=1) + DELAY:%Y-%m-%dT%H:%M}:00",
            "notification": {
                "channel": "email",
                "user_id": next(self._customers),
                "category": "general",
                "content": content,
            },
        }
        await self._post("schedule", "/v1/schedules", schedule)

    async def _send_broadcast(self) -> None:
        mark = self._ledger.new_mark("broadcast", arrivals=0)
        self._ledger.expected.update(f"{mark}-{number}" for number in range(USERS))
        notification = {"channel": "email", "template_id": "news", "variables": {"mark": mark}}
        await self._post("broadcast", "/v1/broadcasts", {"audience": "readers", "notification": notification})

    async def _send(self, user_id: str, channel: str, **fields: object) -> dict[str, Any]:
        return await self._post(
            "send", "/v1/notifications", {"user_id": user_id, "channel": channel, **fields}
        )

    async def _post(self, kind: str, path: str, body: object) -> dict[str, Any]:
        return await self._request(kind, "POST", path, body)

    async def _request(self, kind: str, method: str, path: str, body: object = None) -> dict[str, Any]:
        headers = {"Idempotency-Key": secrets.token_hex(8)}
        response = _checked(await self._http.request(method, path, json=body, headers=headers))
        size = len(response.content) + sum(len(name) + len(value) for name, value in response.headers.raw)
        self._record.add_response(kind, size)
        return response.json()


async def prepare(http: httpx.AsyncClient, simulator: str) -> None:
    """Create the application's users and templates."""
    users = "\n".join(json.dumps(_describe_user(number)) for number in range(USERS))
    headers = {"Content-Type": "application/x-ndjson"}
    _checked(await http.post("/v1/users/import", content=users, headers=headers))
    for user_id in CUSTOMERS:
        device = {"provider": "fcm", "token": f"{user_id}:APA91b{secrets.token_urlsafe(100)}"}
        _checked(await http.post(f"/v1/users/{user_id}/tokens", json=device))
        destination = {"provider": "webhook", "address": f"{simulator}/chat/webhook/{user_id}"}
        _checked(await http.post(f"/v1/users/{user_id}/destinations", json=destination))
    audience = {"name": "Readers", "filter": {"field": "attributes.plan", "is": "news"}}
    _checked(await http.put("/v1/audiences/readers", json=audience))
    category = {"name": "Comments", "digest": {"template_id": "comments", "every": "1m"}}
    _checked(await http.put("/v1/categories/comments", json=category))
    for template_id, (category_id, email) in _TEMPLATES.items():
        template = {"id": template_id, "category": category_id, "content": {"en": {"email": email}}}
        _checked(await http.post("/v1/templates", json=template, headers={"Idempotency-Key": template_id}))


def _describe_user(number: int) -> dict[str, object]:
    return {
        "external_id": f"user-{number:04}",
        "email": f"user-{number:04}@example.com",
        "attributes": {"plan": "news", "number": number},
        **({"phone": f"+447400123{number:03}"} if number < len(CUSTOMERS) else {}),
    }


def _checked(response: httpx.Response) -> httpx.Response:
    """Like `raise_for_status`, but the error contains the body."""
    if not response.is_success:
        message = f"{response.status_code} {response.text[:300]}"
        raise httpx.HTTPStatusError(message, request=response.request, response=response)
    return response
