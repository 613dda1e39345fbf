"""An email with a secret asks its provider not to rewrite or record its links."""

import json
from dataclasses import replace
from email import message_from_bytes

import msgspec
import pytest

from support.answering import answering, http
from support.email_providers import config_of, outbound, sending
from tidings.delivery.outcome import ProviderAccepted
from tidings.email.providers.smtp.relay_options import keep_links

OPTIONS = {
    "sendgrid": b'"tracking_settings":{"click_tracking":{"enable":false,"enable_text":false}}',
    "postmark": b'"TrackLinks":"None"',
    "mailgun": b'name="o:tracking-clicks"\r\n\r\nno\r\n',
}


def with_secret():
    email = outbound()
    return replace(email, message=msgspec.structs.replace(email.message, secrets=[["variables", "link"]]))


@pytest.mark.parametrize("kind", OPTIONS)
async def test_option_of_an_api(kind, simulator):
    """Other emails leave tracking to the account's setting."""
    async with answering(http(500)) as server, sending(config_of(kind, url=server.url)) as client:
        await client.send(with_secret())
        await client.send(outbound())
    assert [OPTIONS[kind] in request for request in server.requests] == [True, False]
    async with sending(config_of(kind, url=f"{simulator.http.base_url}/{kind}")) as client:
        assert isinstance(await client.send(with_secret()), ProviderAccepted)


@pytest.mark.parametrize(
    ("preset", "header", "value"),
    [
        ("postmark", "X-PM-TrackLinks", "None"),
        ("mailgun", "X-Mailgun-Track-Clicks", "no"),
        ("mailjet", "X-Mailjet-TrackClick", "0"),
        ("sparkpost", "X-MSYS-API", '{"options": {"click_tracking": false}}'),
        (None, "X-SMTPAPI", None),
    ],
)
async def test_header_of_a_relay(preset, header, value, simulator):
    """Other emails, and other servers, get no such header."""
    async with sending(config_of("smtp", smtp_port=simulator.smtp_port, preset=preset)) as client:
        await client.send(with_secret())
        await client.send(outbound())
    listed = (await simulator.http.get("/api/inbox")).json()["messages"]
    raws = [(await simulator.http.get(f"/api/inbox/{one['id']}/raw")).content for one in listed]
    assert [message_from_bytes(raw)[header] for raw in raws] == [None, value]


def test_relay_without_a_preset():
    """Its host is enough. The header keeps the fields from the providers file."""
    [(name, value)] = keep_links([("X-Smtpapi", '{"category": "a"}')], "SMTP.SendGrid.net")
    settings = {"enable": 0, "enable_text": False}
    assert name == "X-SMTPAPI"
    assert json.loads(value) == {"category": "a", "filters": {"clicktrack": {"settings": settings}}}
