"""The log of `tidings-client` and its safe forms, with the real gateway and services."""

from collections.abc import AsyncIterator
from uuid import uuid4

import pytest

from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from support.world import fresh_address
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings_client import AsyncTidings

HELLO = {"subject": "Hello", "text": "Hello"}


@pytest.fixture(scope="module")
async def client(settings: GatewaySettings) -> AsyncIterator[AsyncTidings]:
    async with (
        open_app(settings, background=False) as app,
        serving(app, free_port()) as url,
        AsyncTidings(url, API_KEY) as client,
    ):
        yield client


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [one.getMessage() for one in caplog.records if one.name == "tidings_client"]


def too_long_with_link(parts: int) -> dict[str, object]:
    sms = {"text": "x" * (153 * parts - 50) + "{{ unsubscribe_url }}", "manner": {"max_parts": parts}}
    return {"channel": "email", "content": {"sms": sms, "fill_unsubscribe_url": True}}


async def test_warnings_are_logged(client: AsyncTidings, caplog) -> None:
    """A correct request logs nothing. A warning is logged once, for a send and for a batch."""
    await client.send(fresh_address(), **HELLO, category="transactional")
    assert not logged(caplog)
    # A process logs each message once an hour, so these have limits of their own.
    single, in_batch = (too_long_with_link(parts) for parts in (1, 2))
    for _ in range(2):
        await client.send(fresh_address(), **HELLO, **single, category="general")
        await client.send_many([{"to": fresh_address()}], **HELLO, **in_batch, category="general")
    for line, parts in zip(logged(caplog), (1, 2), strict=True):
        assert "unsubscribe_url_may_not_fit at $.content.sms.text" in line
        assert f"The limit is {parts}" in line


async def test_rejected_notifications_are_logged(client: AsyncTidings, caplog) -> None:
    """A batch gets one line, without addresses."""
    items = [{"to": fresh_address()}, {"to": "two words@example.com"}, {"to": {"external_id": uuid4()}}]
    await client.send_many(items, **HELLO, category="transactional")
    (line,) = logged(caplog)
    assert "2 of a batch's 3 notifications, first at index 1 (invalid_request at $.to" in line
    assert "example.com" not in line


async def test_unknown_users_are_logged(client: AsyncTidings, caplog) -> None:
    """Adding an unknown user is logged without the id. Removing one is not."""
    known, unknown, name = uuid4().hex, fresh_address(), f"list-{uuid4().hex[:8]}"
    await client.identify(known, email=fresh_address())
    await client.put_audience(name, "Testers")
    for change in (client.change_followers, client.change_members):
        caplog.clear()
        await change(name, add=[known], remove=[unknown])
        await change(name, add=[known, unknown])
        (line,) = logged(caplog)
        assert "has not added 1 of 2 users" in line
        assert unknown not in line


async def test_choice_is_an_opt_out(client: AsyncTidings) -> None:
    """`choose` stores an opt-out, and ends it."""
    user = await client.identify(uuid4().hex, email=fresh_address(), confirmed=True)
    for wanted in (False, True):
        await client.choose(user.external_id, categories={"marketing": {"email": wanted}})
        stored = await client.call("GET /v1/users/{user_id}", path={"user_id": user.id})
        assert bool(stored.get("opt_outs")) is not wanted


async def test_destination_is_replaced(client: AsyncTidings) -> None:
    """A destination is added to the others, unless it should `replace` them."""
    user = await client.identify(uuid4().hex, name="Sales")
    for number, replace, count in ((1, False, 1), (2, False, 2), (3, True, 1)):
        address = f"https://example.com/{user.id}/{number}"
        added = await client.add_destination(user.external_id, "webhook", address, replace=replace)
        stored = [one.id for one in await client.destinations(user.external_id)]
        assert (len(stored), added.id in stored) == (count, True)
