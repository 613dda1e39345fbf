"""Firefox and WebKit on the bell, the recipients' pages and the console. Other tests use Chromium."""

import re
from typing import Any
from uuid import uuid4

import pytest

from browsers.conftest import Shop
from browsers.drivers import open_firefox, open_webkit
from browsers.visitor import Visitor
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.long

NEWS = {
    "subject": "News",
    "html": '<p>News</p><a href="{{ unsubscribe_url }}">Unsubscribe</a>',
    "text": "Unsubscribe: {{ unsubscribe_url }}",
}
NOTE_HIDDEN_MESSAGES = """() => {
  const { inbox } = document.querySelector("tidings-inbox");
  inbox.subscribe(({ items }) => document.hidden && localStorage.setItem("newest", items?.[0]?.title));
}"""
END_STREAM_ONCE_SEEN = """() => {
  const { counts } = document.querySelector("tidings-inbox").inbox.getState();
  return counts.unread === 1 && counts.unseen === 0 && dispatchEvent(new Event("pagehide"));
}"""


async def test_firefox(stack: Stack, shop: Shop) -> None:
    """In Firefox, a user reads messages in two tabs and unsubscribes, and support looks at the result."""
    async with open_firefox() as firefox:
        visitor = Visitor(firefox)
        await use_bell(visitor, stack, shop)
        await mark_withdrawn_message(visitor, stack, shop)
        await miss_message_in_hidden_tab(visitor, stack, shop)
        await unsubscribe_and_return(visitor, stack, shop)
        await use_console(visitor, stack, shop)


async def test_webkit(stack: Stack, shop: Shop) -> None:
    """In Safari's engine, a user reads messages and unsubscribes, and support looks at the result."""
    async with open_webkit() as webkit:
        visitor = Visitor(webkit)
        await use_bell(visitor, stack, shop)
        await mark_withdrawn_message(visitor, stack, shop)
        await unsubscribe_and_return(visitor, stack, shop)
        await use_console(visitor, stack, shop)


async def use_bell(visitor: Visitor, stack: Stack, shop: Shop) -> None:
    """Two messages arrive. The user archives one, turns a switch off, and opens the other."""
    await visitor.driver.visit(shop.url)
    await visitor.click("[part~=bell]")
    await visitor.sees("[part~=notice]", "No notifications yet")
    for number in (1, 2):
        content = {"inbox": {"title": f"Order {number}", "link": f"/orders/{number}"}}
        await send(stack, shop, channel="inbox", content=content)
        await visitor.sees("[part~=badge]", str(number))
    await expect_counts(stack, shop, unread=2, unseen=0)

    await visitor.click("[part~=item]:first-child [name=archive]", times=2)  # a double click archives one
    await expect_counts(stack, shop, unread=1, unseen=0)
    assert await visitor.texts("[part~=title] bdi") == ["Order 1"]

    await visitor.click("[part~=settings]")
    await visitor.click("[part~=section][aria-label=General] [part~=switch]", "Email")

    async def is_saved() -> bool:
        preferences = await read(stack, f"/v1/users/{shop.user_id}/preferences")
        return preferences["categories"].get("general", {}).get("email") is False

    await eventually(is_saved)
    await visitor.click("[part~=back]")

    assert await visitor.follow("[part~=link]", "Order 1") == "/orders/1"
    await expect_counts(stack, shop, unread=0, unseen=0)


async def mark_withdrawn_message(visitor: Visitor, stack: Stack, shop: Shop) -> None:
    """A message is withdrawn while the bell has no stream. It leaves when the user marks all as read."""
    request_id = uuid4().hex
    await send(stack, shop, request_id=request_id, channel="inbox", content={"inbox": {"title": "Mistake"}})
    await visitor.click("[part~=bell]")
    await eventually(lambda: visitor.run(END_STREAM_ONCE_SEEN))
    withdrawal = {"request_ids": [request_id], "withdraw": True}
    (await stack.http.post(f"{stack.gateway}/v1/notifications/cancel", json=withdrawal)).raise_for_status()
    await visitor.run("() => document.querySelector('tidings-inbox').inbox.markAllRead()")

    async def has_left() -> bool:
        return await visitor.texts("[part~=title] bdi") == ["Order 1"]

    await eventually(has_left)
    await visitor.driver.visit(shop.url)


async def miss_message_in_hidden_tab(visitor: Visitor, stack: Stack, shop: Shop) -> None:
    """A message in the open list of a hidden tab is not seen, so its email is sent."""
    await visitor.click("[part~=bell]")
    await visitor.sees("[part~=title]", "Order 1")
    await visitor.run(NOTE_HIDDEN_MESSAGES)
    await visitor.driver.open_tab()
    await visitor.driver.visit(shop.url)

    content = {"inbox": {"title": "Order 3"}, "email": {"subject": "Order 3", "text": "It is on its way."}}
    fallback = {"channel": "email", "after_seconds": 10, "unless": "reached"}
    accepted = await send(stack, shop, channel="inbox", content=content, fallback=fallback)
    await eventually(lambda: visitor.run("() => localStorage.getItem('newest') === 'Order 3'"))
    email = await stack.wait_settled(accepted["others"][0]["id"])
    assert email["status"] == "sent"
    await expect_counts(stack, shop, unread=1, unseen=1)

    await visitor.driver.close_tab()
    await expect_counts(stack, shop, unread=1, unseen=0)


async def unsubscribe_and_return(visitor: Visitor, stack: Stack, shop: Shop) -> None:
    """The link of a newsletter stops it, and the preference centre turns it on again."""
    template = {"id": f"news-{uuid4().hex[:8]}", "category": "marketing", "content": {"en": {"email": NEWS}}}
    (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()

    async def send_news() -> str:
        sent = await stack.accept(user_id=shop.user_id, template_id=template["id"], variables={})
        return (await stack.wait_settled(sent))["status"]

    assert await send_news() == "sent"
    newest, *_ = await stack.inbox(to=shop.address)
    await visitor.driver.visit(re.search(r"https://\S+", newest["text"])[0])
    await visitor.follow("button", "Unsubscribe")
    assert await send_news() == "suppressed"

    # Back does not ask to send the form again.
    await visitor.click("summary", "Change your choice")
    await visitor.follow("a", "notification settings")
    await visitor.go_back()
    await visitor.sees("h1", "You have unsubscribed")
    if not await visitor.texts("a"):  # some browsers keep the fold open
        await visitor.click("summary", "Change your choice")
    await visitor.follow("a", "notification settings")
    await visitor.click("[role=group][aria-label='News and offers'] input")
    await visitor.follow("button", "Save")
    await visitor.sees("[role=status]", "saved")
    assert await send_news() == "sent"


async def use_console(visitor: Visitor, stack: Stack, shop: Shop) -> None:
    """Support signs in, uses a form and the rows of lists, sends a notification again, and signs out."""
    await visitor.driver.visit(stack.ready["console"]["url"])
    await visitor.type("[name=key]", stack.ready["api_key"])
    await visitor.follow("button", "Sign in")

    # The link of a list's last row must not cover the form below it.
    assert await visitor.follow("nav a", "Templates") == "/templates"
    assert await visitor.follow("main a", "Partials") == "/partials"
    await visitor.type("#name", "greeting")
    assert await visitor.follow("button", "Create partial") == "/partials/greeting"

    for page in ("Templates", "Categories", "Users", "Notifications"):
        path = await visitor.follow("nav a", page)
        first = await visitor.run("() => document.querySelector('tbody a.whole').pathname")
        assert first.startswith(f"{path}/")
        assert await visitor.follow("tbody tr:first-child td:last-child") == first

    emails = len(await stack.inbox(to=shop.address))
    await visitor.click("summary", "Send again")
    repeated = await visitor.follow("button", "Send this notification again")
    await stack.wait_settled(repeated.rpartition("/")[2])
    assert len(await stack.inbox(to=shop.address)) == emails + 1

    await visitor.follow("nav a", "Notifications")
    await visitor.click(".who summary")
    assert (await visitor.follow("button", "Sign out")).endswith("/sign-in")


async def send(stack: Stack, shop: Shop, **fields: object) -> dict[str, Any]:
    request = {"request_id": uuid4().hex, "user_id": shop.user_id, "category": "transactional", **fields}
    response = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)
    assert response.is_success, response.text
    return response.json()


async def read(stack: Stack, path: str) -> dict[str, Any]:
    return (await stack.http.get(f"{stack.gateway}{path}")).raise_for_status().json()


async def expect_counts(stack: Stack, shop: Shop, *, unread: int, unseen: int) -> None:
    """Wait until the server has these counts."""

    async def has_counts() -> bool:
        counts = await read(stack, f"/v1/users/{shop.user_id}/inbox/counts")
        return (counts["unread"], counts["unseen"]) == (unread, unseen)

    await eventually(has_counts)
