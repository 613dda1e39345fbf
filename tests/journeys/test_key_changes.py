"""A scope that an API key loses stops working at the services that ask the gateway about keys."""

import asyncio
import smtplib
from uuid import uuid4

import pytest

from journeys.test_smtp_programs import port_of
from support.polling import eventually
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.journey

OTHER_SCOPES = {"scopes": ["metrics:read"]}


async def new_key(stack, *scopes):
    """A new API key; returns its URL and its secret."""
    url = f"{stack.gateway}/v1/api-keys"
    key = (await stack.http.post(url, json={"name": "shop", "scopes": scopes})).raise_for_status().json()
    return f"{url}/{key['id']}", key["key"]


async def test_removed_scope_stops_an_open_smtp_connection(stack):
    """A program that has logged in and sent an email cannot send the next one."""
    url, secret = await new_key(stack, "notifications:write")
    smtp = await asyncio.to_thread(smtplib.SMTP, "127.0.0.1", port_of(stack), timeout=TIMEOUT)

    def send():
        smtp.sendmail("shop@example.com", ["ada@example.com"], f"Subject: {uuid4()}\r\n\r\nHello\r\n")

    with smtp:
        await asyncio.to_thread(smtp.login, "shop", secret)
        await asyncio.to_thread(send)
        (await stack.http.patch(url, json=OTHER_SCOPES)).raise_for_status()
        with pytest.raises(smtplib.SMTPDataError, match=r"550.*5\.7\.1.*notifications:write"):
            await asyncio.to_thread(send)
    await eventually(lambda: has_one_email(stack))


async def has_one_email(stack):
    return len(await stack.inbox(to="ada@example.com")) == 1


@pytest.mark.up
async def test_removed_scope_stops_as_soon_as_a_revoked_key(stack):
    """The user and template services remember both keys, and keep the scope no longer than the other key."""
    services = stack.ready["services"]
    lists = [f"{services[name]['url']}/{name}" for name in ("users", "templates")]

    async def statuses(secret):
        headers = {"Authorization": f"Bearer {secret}"}
        return [(await stack.http.get(url, headers=headers)).status_code for url in lists]

    changed_url, changed = await new_key(stack, "users:read", "templates:read")
    revoked_url, revoked = await new_key(stack, "users:read", "templates:read")
    assert await statuses(changed) == await statuses(revoked) == [200, 200]
    (await stack.http.patch(changed_url, json=OTHER_SCOPES)).raise_for_status()
    (await stack.http.delete(revoked_url)).raise_for_status()

    async def is_revoked_everywhere():
        return await statuses(revoked) == [401, 401]

    await eventually(is_revoked_everywhere)
    assert await statuses(changed) == [403, 403]
