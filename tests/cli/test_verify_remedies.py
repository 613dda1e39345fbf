"""The remedies of `tidings providers verify` fit the channel and the provider."""

from types import SimpleNamespace

import pytest

from tidings.cli.errors import CannotContinue
from tidings.cli.verify.plan import find_channel
from tidings.cli.verify.send_rules import explain_rejection
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import TimelineEvent
from tidings.contracts.provider_tests import ProviderSetup
from tidings.contracts.providers import ProviderHealth
from tidings.delivery.health.provider_states.rules import remedy_for
from tidings.kit.diagnosis.findings import Area, Subject
from tidings.kit.ids import now


def create_setup(channel, kind):
    return ProviderSetup(
        channel=Channel(channel),
        name="main",
        kind=kind,
        preset=None,
        checked_at=now(),
        login=Subject(Area.PROVIDERS, "main").ok("It accepts the key"),
        webhook_url="http://127.0.0.1:8000/webhooks/main",
        has_webhook=True,
        can_reach_webhook=True,
        has_bounce_mailbox=False,
    )


@pytest.mark.parametrize(
    ("channel", "kind", "reason", "response", "advice"),
    [
        ("push", "apns", "recipient_refused", "BadDeviceToken", "`environment`"),
        ("push", "fcm", "credential_refused", "SENDER_ID_MISMATCH", "Firebase project"),
        ("push", "expo", "credential_refused", "HTTP 403", "Expo project"),
        ("sms", "twilio", "credential_refused", "21608", "recipient's number"),
        ("sms", "twilio", "credential_refused", "21408", "country"),
        ("email", "smtp", "credential_refused", "554 5.2.2 mailbox full; STOREDRV.Submission", "is full"),
        ("email", "smtp", "credential_refused", "550 5.1.8 Access denied, bad outbound sender", "unblock"),
    ],
)
def test_remedy_fits_the_provider(channel, kind, reason, response, advice):
    """A rejection gets the advice for its channel and provider."""
    event = TimelineEvent(status=Status.FAILED, at=now(), attempt=1, reason=Reason(reason), detail=response)
    assert advice in explain_rejection(event, create_setup(channel, kind), "ada").remedy


@pytest.mark.parametrize("channel", [Channel.EMAIL, Channel.PUSH, Channel.SMS])
def test_only_email_has_a_domain_to_verify(channel):
    """The advice for a wrong key names the sender's domain only for email."""
    assert ("domain" in remedy_for(ProviderHealth.CREDENTIALS_REJECTED, "401", channel)) == (
        channel is Channel.EMAIL
    )


def test_remedy_for_a_return_path_that_the_login_does_not_own():
    """A server that ties senders to logins rejects the bounce domain, although the From address is right."""
    response = "553 5.7.1 <b-17@bounces.example.com>: Sender address rejected: not owned by user shop"
    assert "bounce domain" in remedy_for(ProviderHealth.CREDENTIALS_REJECTED, response, Channel.EMAIL)


def test_chat_provider_is_tested_in_another_way():
    """The name of a chat provider, also of a plug-in, is not called unknown."""
    chat = SimpleNamespace(channel=Channel.CHAT, providers=[SimpleNamespace(name="acme.chat")])
    with pytest.raises(CannotContinue, match=r"acme\.chat is a provider for chat, .* `tidings doctor`"):
        find_channel(SimpleNamespace(channels=[chat]), "acme.chat", None)
