"""Django repeats an email that a client of 1.4 has sent without its headers, with the real gateway."""

from contextlib import suppress
from uuid import uuid4

import pytest
from django.core.mail import EmailMessage

from clients.django_site import in_django, set_up_site
from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings_client import Refused
from tidings_client.django import EmailBackend
from tidings_client.testing import fake_tidings


@pytest.fixture(scope="module")
async def url(gateway_app):
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.mark.parametrize("field", ["to", "bcc"])
@pytest.mark.parametrize("recipients", [1, 2])
@pytest.mark.parametrize("in_header", [False, True])
async def test_retry_across_the_upgrade_sends_nothing(gateway, url, field, recipients, in_header):
    """The repeat is recognised or refused, and no recipient gets a second notification."""
    await in_django(set_up_site)
    key, topic = uuid4().hex, f"order:{uuid4().hex}"
    headers = {"List-Unsubscribe": "<https://shop.example/u>"} | (
        {"Idempotency-Key": key} if in_header else {}
    )
    to = {field: [fresh_address() for _ in range(recipients)]}
    message = EmailMessage("Hi", "Hi", "Shop <shop@example.com>", headers=headers, **to)
    message.tidings = {"topic": topic} | ({} if in_header else {"request_id": key})
    with fake_tidings() as fake:
        EmailBackend().send_messages([message])
    earlier = fake.calls[-1]
    options = earlier.body.get("defaults", earlier.body)["email"]
    del options["from_name"], options["from_name_for"], options["headers"]["List-Unsubscribe"]
    (await gateway.post(earlier.path, json=earlier.body)).raise_for_status()

    with suppress(Refused):
        backend = EmailBackend(url=url, api_key=API_KEY, patience=TIMEOUT)
        await in_django(lambda: backend.send_messages([message]))
    found = (await gateway.get("/v1/notifications", params={"topic": topic})).json()
    assert len(found["notifications"]) == recipients
