"""Django and the SMTP intake pass on the real gateway's `unmarked_secret`, until the program has chosen."""

import asyncio
import smtplib

import pytest
from django.core.mail import EmailMessage

from clients.django_site import in_django, set_up_site
from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.intake.app import open_app
from tidings.intake.settings import IntakeSettings
from tidings_client.django import EmailBackend
from tidings_client.testing import fake_tidings

SUBJECT, TEXT = "Reset your password", "https://shop.example.com/reset?token=b7c1f0"
HEADER = "X-Tidings-Confidential"


@pytest.fixture(scope="module")
async def url(gateway_app):
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.mark.parametrize("recipients", [1, 2])
@pytest.mark.parametrize(
    ("options", "headers", "warns"),
    [
        ({}, {}, True),
        ({"confidential": True}, {}, False),
        ({"confidential": False}, {}, False),
        ({}, {HEADER: "false"}, False),
    ],
)
async def test_reset_from_django(gateway, recipients, options, headers, warns):
    """The option and the header silence the warning, for a single request and for a batch."""
    await in_django(set_up_site)
    message = EmailMessage(SUBJECT, TEXT, bcc=[fresh_address() for _ in range(recipients)], headers=headers)
    # The client logs a warning only once an hour, so the test reads the response to the same request.
    with fake_tidings() as fake:
        EmailBackend(**options).send_messages([message])
    call = fake.calls[-1]
    response = (await gateway.post(call.path, json=call.body)).raise_for_status().json()
    codes = [one["code"] for item in response.get("items", [response]) for one in item.get("warnings", ())]
    assert codes == ["unmarked_secret"] * recipients * warns


@pytest.mark.parametrize(("value", "warns"), [(None, True), ("true", False), ("false", False)])
async def test_reset_over_smtp(url, value, warns):
    """The reply has the remedy for SMTP, unless the email has the header."""
    settings = IntakeSettings(port=0, gateway_url=url, smtp_port=free_port(), smtp_tls_port=free_port())
    header = f"{HEADER}: {value}\r\n" if value else ""

    def submit():
        with smtplib.SMTP("127.0.0.1", settings.smtp_port, timeout=TIMEOUT) as smtp:
            smtp.login("any", API_KEY)
            smtp.mail("shop@example.com")
            smtp.rcpt(fresh_address())
            return smtp.data(f"{header}Subject: {SUBJECT}\r\n\r\n{TEXT}")

    async with open_app(settings):
        status, text = await asyncio.to_thread(submit)
    assert (status, b"Warning" in text, b"smtp_confidential" in text) == (250, warns, warns), text
