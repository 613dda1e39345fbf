"""Data that releases store since the seventh format, and how the current release must use it."""

from functools import partial

from support.connections import http_client
from support.polling import eventually
from support.servers import SERVICE_SECRET
from tidings.kit.security.auth import ServiceTokens
from upgrades.third_format import NEWS, call, has

SPACE = {"provider": "google_chat", "address": "https://chat.example.com/space"}
"""Tests store it, and send nothing there."""
COLOR = "#0a7f5a"
GREETING = {"subject": "{{ person|first_name }} in {{ sender.color }}", "markdown": "Hello"}
COMPLAINANT = "rex@example.com"


async def stock_newsletter(http):
    """Store a list that Kim has left before it got its own category. Returns the paths that show the data."""
    await call(http, "PUT", "senders/default/brand", {"color": COLOR})
    template = {"id": "club", "category": "club", "content": {"en": {"email": GREETING}}}
    await call(http, "PUT", "audiences/club", {"name": "Club", "category": "marketing"})
    for name in ("kim", "ned"):
        account = {"external_id": name, "email": f"{name}@example.com", "name": f"{name.title()} Green"}
        await call(http, "POST", "audiences/club/subscribe", {"to": account})
    await call(http, "POST", "audiences/club/unsubscribe", {"to": {"external_id": "kim"}})
    await call(http, "PUT", "audiences/club", {"name": "Club", "category": "club"})
    await call(http, "POST", "templates", template)
    await call(http, "POST", "users/ned/destinations", SPACE)
    of_users = [f"users/{name}{part}" for name in ("kim", "ned") for part in ("", "/lists", "/choices")]
    return ["senders/default/brand", "audiences/club", "categories/club", "templates/club", *of_users]


async def use_newsletter(http):
    """Send the newsletter, which only Ned gets. Returns the ids of the notifications that have arrived."""
    ids = {}
    for name, status in {"kim": "suppressed", "ned": "sent"}.items():
        request = {"request_id": f"club-{name}", "to": {"external_id": name}, "template_id": "club"}
        ids[name] = (await call(http, "POST", "notifications", request))["id"]
        await eventually(partial(has, http, f"notifications/{ids[name]}", "status", status))
    assert f"Ned in {COLOR}" in str(await call(http, "GET", f"notifications/{ids['ned']}/content"))
    return [ids["ned"]]


async def stock_complaint(http, users_url):
    """Rex reports a receipt as spam, and gets the daily security email that 1.3 allows. Returns its id."""
    report = {"entry": {"email": COMPLAINANT, "reason": "complaint"}, "cause": {"category": "transactional"}}
    token = ServiceTokens("email", SERVICE_SECRET).sign("users", ["users:write"])
    async with http_client(users_url, headers={"Authorization": f"Bearer {token}"}) as users:
        (await users.post("/suppression-causes/reports", json=report)).raise_for_status()
    return await send_security_email(http, "first")


async def use_complaint(http):
    """Rex gets another security email on the same day. Returns its id."""
    return await send_security_email(http, "second")


async def send_security_email(http, name):
    request = NEWS | {"request_id": f"security-{name}", "to": COMPLAINANT, "category": "security"}
    notification_id = (await call(http, "POST", "notifications", request))["id"]
    await eventually(partial(has, http, f"notifications/{notification_id}", "status", "sent"))
    return notification_id
