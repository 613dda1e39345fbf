"""Push notifications with an email as fallback, from the request to the device or the inbox."""

from datetime import datetime, timedelta
from typing import Any
from uuid import uuid4

import httpx
import pytest

from journeys.devices import devices_of, person_with, phone
from journeys.test_text_messages import british
from journeys.test_web_push import subscribed
from support.polling import eventually
from support.stack import Stack
from support.timeouts import TIMEOUT
from tidings.kit.ids import now

pytestmark = pytest.mark.journey

EMAIL_BEHIND = {"channel": "email", "after_seconds": 86_400, "unless": "displayed"}


async def person_with_both(stack: Stack, name: str, browser: dict[str, Any]) -> tuple[str, str]:
    """Create a user with an email address and a browser for push; returns the id and the address."""
    address = f"{name}@example.com"
    made = await stack.http.post(f"{stack.gateway}/v1/users", json={"name": name, "email": address})
    assert made.is_success, made.text
    user_id = str(made.json()["id"])
    added = await stack.http.post(f"{stack.gateway}/v1/users/{user_id}/tokens", json=browser)
    assert added.is_success, added.text
    return user_id, address


async def send(stack: Stack, user_id: str) -> tuple[str, str]:
    """Send a push notification with an email as fallback; returns both ids."""
    answer = await stack.post_notification("push", user_id=user_id, fallback=EMAIL_BEHIND)
    assert answer.status_code == httpx.codes.ACCEPTED, answer.text
    return str(answer.json()["id"]), str(answer.json()["others"][0]["id"])


async def test_displayed_push_needs_no_fallback(stack: Stack) -> None:
    """Once the browser reports that it displayed the push, the email is cancelled."""
    user_id, address = await person_with_both(stack, "zoe", await subscribed(stack))
    push_id, email_id = await send(stack, user_id)
    assert (await stack.wait_settled(push_id))["status"] == "sent"
    assert (await stack.notification(email_id))["status"] == "scheduled"
    (push,) = await stack.pushes()
    async with httpx.AsyncClient(timeout=TIMEOUT) as worker:
        url = push["message"]["notification"]["engagement_url"]
        assert (await worker.post(url, json={"event": "displayed"})).is_success
    email = await stack.wait_settled(email_id)
    assert (email["status"], email["reason"]) == ("cancelled", "not_needed")
    assert (await stack.notification(push_id))["status"] == "delivered"
    assert await stack.inbox(to=address) == []


async def test_push_to_unsubscribed_browser(stack: Stack) -> None:
    """If the only browser has unsubscribed, the email is sent immediately, not after a day."""
    browser = await subscribed(stack)
    user_id, address = await person_with_both(stack, "yuri", browser)
    name = browser["subscription"]["endpoint"].rpartition("/")[2]
    await stack.http.delete(f"{stack.simulator}/api/webpush/subscriptions/{name}")
    push_id, email_id = await send(stack, user_id)
    email = await stack.wait_settled(email_id)
    push = await stack.notification(push_id)
    assert (push["status"], push["reason"]) == ("failed", "recipient_refused")
    assert email["status"] == "sent"
    assert email["fallback_of"] == push_id
    (arrived,) = await stack.inbox(to=address)
    assert arrived["subject"]

    async def forgotten() -> bool:
        return not await devices_of(stack, user_id)

    await eventually(forgotten)


async def test_push_to_user_without_device(stack: Stack) -> None:
    """A user without a device gets the email instead, immediately."""
    made = await stack.http.post(
        f"{stack.gateway}/v1/users", json={"name": "Xan", "email": "xan@example.com"}
    )
    push_id, email_id = await send(stack, str(made.json()["id"]))
    assert (await stack.wait_settled(email_id))["status"] == "sent"
    assert (await stack.notification(push_id))["reason"] == "no_push_token"
    assert len(await stack.inbox(to="xan@example.com")) == 1


async def send_unless_reached(stack: Stack, user_id: str, first: str, second: str = "email") -> list[str]:
    """Send with a fallback that is only due after a day; returns both ids."""
    parts = {
        "email": {"subject": "Hello", "text": "Hello"},
        "sms": {"text": "Hello"},
        "push": {"title": "Hello"},
        "inbox": {"title": "Hello"},
    }
    request = {
        "request_id": str(uuid4()),
        "user_id": user_id,
        "channel": first,
        "fallback": {"channel": second, "after_seconds": 86_400, "unless": "reached"},
        "category": "general",
        "content": {one: parts[one] for one in (first, second)},
    }
    answer = (await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)).raise_for_status()
    assert not answer.json().get("warnings")
    return [answer.json()["id"], answer.json()["others"][0]["id"]]


@pytest.mark.parametrize(
    ("first", "devices", "expected"),
    [
        ("push", ["app"], "cancelled"),
        ("push", ["browser"], "scheduled"),
        ("push", ["browser", "app"], "cancelled"),
        ("inbox", [], "scheduled"),
        ("email", [], "cancelled"),
    ],
)
async def test_reached_depends_on_what_can_be_reported(stack, first, devices, expected):
    """A send is enough for apps and a mail server without reports. Browsers and the inbox must display."""
    found = [phone() if one == "app" else await subscribed(stack) for one in devices]
    user_id = await person_with(stack, *found, email=f"{uuid4()}@example.com")
    second = "inbox" if first == "email" else "email"
    first_id, fallback_id = await send_unless_reached(stack, user_id, first, second)
    assert (await stack.wait_settled(first_id))["status"] == "sent"
    assert (await stack.notification(fallback_id))["status"] == expected


async def test_reached_waits_for_a_delivery_report(stack):
    """With a webhook, only the provider's report cancels the fallback."""
    user_id = await person_with(stack, phone=british(), email=f"{uuid4()}@example.com")
    _, email_id = await send_unless_reached(stack, user_id, "sms")
    email = await stack.wait_settled(email_id)
    assert email["timeline"][-1]["detail"] == "The first notification was delivered"


async def user_in_quiet_hours(stack, **fields):
    """A user with an app and an address, whose quiet hours end in about two hours."""
    user_id = await person_with(stack, phone(), email=f"{uuid4()}@example.com")
    start, end = (f"{now() + timedelta(hours=hours):%H:%M}" for hours in (-2, 2))
    url = f"{stack.gateway}/v1/users/{user_id}/preferences"
    (await stack.http.patch(url.removesuffix("/preferences"), json={"time_zone": "UTC"})).raise_for_status()
    (
        await stack.http.put(url, json={"quiet_hours": [{"start": start, "end": end, **fields}]})
    ).raise_for_status()
    return user_id


async def next_attempt_of(stack, notification_id):
    """Wait until a notification is parked; returns the time of its next attempt."""

    async def is_parked():
        return (await stack.notification(notification_id))["status"] == "parked"

    await eventually(is_parked)
    step = (await stack.notification(notification_id))["timeline"][-1]
    return datetime.fromisoformat(step["next_attempt_at"])


async def test_quiet_hours_move_the_fallback(stack):
    """Its time counts from their end, as the dry run has said."""
    user_id = await user_in_quiet_hours(stack)
    request = stack.request("push", user_id=user_id, fallback=EMAIL_BEHIND)
    dry_run = await stack.http.post(f"{stack.gateway}/v1/notifications/dry-run", json=request)
    first, second = (datetime.fromisoformat(one["until"]) for one in dry_run.json()["channels"])
    assert second - first == timedelta(days=1)
    push_id, email_id = await send(stack, user_id)
    morning = await next_attempt_of(stack, push_id)
    email = await stack.notification(email_id)
    assert email["status"] == "scheduled"
    assert datetime.fromisoformat(email["send_at"]) == morning + timedelta(days=1)


async def test_due_fallback_leaves_quiet_hours_last(stack):
    """It waits longer than any other notification, because one of them may be its first."""
    user_id = await user_in_quiet_hours(stack, channels=["email"])
    other_id = await stack.accept("email", user_id=user_id)
    _, email_id = await send_unless_reached(stack, user_id, "sms")  # the user has no phone number
    lag = await next_attempt_of(stack, email_id) - await next_attempt_of(stack, other_id)
    assert timedelta(seconds=30) < lag < timedelta(minutes=4)
