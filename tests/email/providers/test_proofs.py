"""The test of each provider's credentials, without sending an email."""

import pytest

from support.email_providers import HTTP_KINDS, config_of, sending, with_wrong_credentials
from support.ports import free_port
from support.smtp_provider import PASSWORD, USERNAME, config_for, inbox, smtp_sending
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted


def config(simulator, kind):
    """The config of a provider with an HTTP API."""
    return config_of(kind, url=f"{str(simulator.http.base_url).rstrip('/')}/{kind}")


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_api_key_is_verified(simulator, kind):
    """A valid key returns the provider's clock. An invalid one is a credential error."""
    right = config(simulator, kind)
    async with sending(right) as good, sending(with_wrong_credentials(kind, right)) as bad:
        proof, refused = await good.provider.probe(), await bad.provider.probe()
    assert isinstance(proof, ProbeResult), proof
    assert proof.clock is not None
    assert refused.owner is ErrorOwner.CREDENTIAL, refused
    assert "wrong-key" not in refused.detail
    assert await inbox(simulator) == []


async def test_smtp_password_is_verified(simulator):
    """This opens a new login. A wrong password is a credential error, and no email is sent."""
    async with smtp_sending(config_for(simulator, username=USERNAME, password=PASSWORD)) as good:
        assert isinstance(await good.provider.probe(), ProbeResult)
        assert isinstance(await good.send(), ProviderAccepted)
    async with smtp_sending(config_for(simulator, username=USERNAME, password="wrong-secret")) as bad:
        refused = await bad.provider.probe()
    assert (refused.owner, "wrong-secret" in refused.detail) == (ErrorOwner.CREDENTIAL, False)
    assert len(await inbox(simulator)) == 1


@pytest.mark.parametrize("kind", ["smtp", "sendgrid"])
async def test_unreachable_provider_is_an_outage(kind):
    """A provider that cannot be reached is different from one that rejects our credentials."""
    port = free_port()
    async with sending(config_of(kind, url=f"http://127.0.0.1:{port}", smtp_port=port)) as away:
        refused = await away.provider.probe()
    assert refused.owner is ErrorOwner.OUTAGE
