"""The logins of the SMTP provider."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest
from litestar import Litestar, Request, Response, post

from simulator.running import Simulator
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET
from support.serving import serving
from support.smtp_provider import (
    PASSWORD,
    USERNAME,
    config_at,
    config_for,
    inbox,
    misbehave,
    provider_of,
    rude_server,
    smtp_sending,
)
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.routing.pings import CachedPing
from tidings.email.providers.refresh_tokens import TokenStore
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.errors import SmtpError
from tidings.kit.redis.cache import open_redis

REFRESH = {
    "grant_type": "refresh_token",
    "refresh_token": "simulator-refresh-token",
    "client_id": "simulator-client",
    "client_secret": "simulator-client-secret",
}


def with_oauth(simulator: Simulator, **changed: Any) -> SmtpConfig:
    """Settings for XOAUTH2 at the simulator."""
    oauth = {
        "username": USERNAME,
        "auth": "xoauth2",
        "oauth_token_url": f"{simulator.http.base_url}/oauth/smtp-token",
        "oauth_client_id": REFRESH["client_id"],
        "oauth_client_secret": REFRESH["client_secret"],
        "oauth_refresh_token": REFRESH["refresh_token"],
    }
    return config_for(simulator, **{**oauth, **changed})


class TokenEndpoint:
    """A token endpoint whose requests are stored, and whose responses the test chooses."""

    def __init__(self) -> None:
        self.url = ""
        self.forms: list[dict[str, Any]] = []
        self.status = 200
        self.body: dict[str, Any] = {"access_token": "simulator-token", "expires_in": 3600}


@pytest.fixture
async def endpoint() -> AsyncIterator[TokenEndpoint]:
    endpoint = TokenEndpoint()

    @post("/token", status_code=200)
    async def exchange(request: Request[Any, Any, Any]) -> Response[dict[str, Any]]:
        endpoint.forms.append(dict(await request.form()))
        return Response(endpoint.body, status_code=endpoint.status)

    async with serving(Litestar([exchange], openapi_config=None, logging_config=None), free_port()) as url:
        endpoint.url = f"{url}/token"
        yield endpoint


@pytest.mark.parametrize("auth", [None, "plain", "login"])
async def test_login_with_password(simulator: Simulator, auth: str | None) -> None:
    """PLAIN and LOGIN work. If neither is configured, the server's offer decides."""
    async with smtp_sending(
        config_for(simulator, username=USERNAME, password=PASSWORD, auth=auth)
    ) as sending:
        assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == 1


@pytest.mark.parametrize("auth", ["plain", "login"])
async def test_wrong_password_is_a_credential_error(simulator: Simulator, auth: str) -> None:
    """Nothing is claimed, and the password is not in the error."""
    config = config_for(simulator, username=USERNAME, password="wrong-secret", auth=auth)
    async with smtp_sending(config) as sending:
        refused = await sending.refused()
    assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
    assert refused.detail.startswith("535 5.7.8")
    assert "wrong-secret" not in refused.detail


async def test_temporary_login_failure_is_an_outage(simulator: Simulator) -> None:
    """If the server cannot check logins at the moment, that is an outage."""
    await misbehave(simulator, {"stage": "auth", "smtp_code": 454, "text": "4.7.0 Try later"})
    async with smtp_sending(config_for(simulator, username=USERNAME, password=PASSWORD)) as sending:
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE


@pytest.mark.parametrize("offer", [b"250 AUTH CRAM-MD5", b"250 SIZE 1000000"], ids=["another", "none"])
async def test_unsupported_login_names_alternatives(offer: bytes) -> None:
    """If the server does not support our login, the error lists those that it supports."""
    config: dict[str, Any] = {"username": USERNAME, "password": PASSWORD}
    async with (
        rude_server(b"220 hi", b"250-hi\r\n" + offer) as port,
        smtp_sending(config_at(port, **config)) as sending,
    ):
        refused = await sending.refused()
    assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
    assert "PLAIN or LOGIN is needed" in refused.detail


async def test_login_with_access_token(simulator: Simulator) -> None:
    """XOAUTH2 exchanges the refresh token for an access token, and logs in with it."""
    async with smtp_sending(with_oauth(simulator)) as sending:
        assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == 1


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ({"oauth_refresh_token": "revoked"}, "invalid_grant"),
        ({"oauth_client_secret": "wrong"}, "invalid_client"),
        ({"oauth_client_secret": None}, "invalid_client"),
        ({"username": "somebody-else"}, "535 5.7.8"),
    ],
)
async def test_rejected_access_token_reports_reason(
    simulator: Simulator, changed: dict[str, Any], words: str
) -> None:
    """The operator sees the error, from the token endpoint or the mail server."""
    async with smtp_sending(with_oauth(simulator, **changed)) as sending:
        refused = await sending.refused()
    assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
    assert words in refused.detail


async def test_access_token_is_shared_by_connections(simulator: Simulator, endpoint: TokenEndpoint) -> None:
    """Simultaneous and later connections use the same access token."""
    async with provider_of(with_oauth(simulator, oauth_token_url=endpoint.url)) as provider:
        await asyncio.gather(*(provider.ping() for _ in range(3)))
        await provider.close()
        await provider.ping()
    assert endpoint.forms == [REFRESH]


async def test_rejected_access_token_is_replaced(simulator: Simulator, endpoint: TokenEndpoint) -> None:
    """If the server rejects a token early, the next attempt requests a new one."""
    async with smtp_sending(with_oauth(simulator, oauth_token_url=endpoint.url)) as sending:
        endpoint.body = {"access_token": "revoked", "expires_in": 3600}
        assert (await sending.refused()).owner is ErrorOwner.CREDENTIAL
        endpoint.body = {"access_token": "simulator-token", "expires_in": 3600}
        assert isinstance(await sending.send(), ProviderAccepted)
    assert len(endpoint.forms) == 2


async def test_expired_access_token_is_renewed(simulator: Simulator, endpoint: TokenEndpoint) -> None:
    """After a token has expired, the next connection requests a new one."""
    endpoint.body = {"access_token": "simulator-token", "expires_in": 0}
    config = with_oauth(simulator, oauth_token_url=endpoint.url, connections=1)
    async with smtp_sending(config) as sending:
        assert isinstance(await sending.send(), ProviderAccepted)
        await misbehave(simulator, {"stage": "mail", "smtp_code": 421, "times": 1})
        assert isinstance(await sending.send(), ProviderAccepted)
    assert len(endpoint.forms) == 2


async def test_new_refresh_token_is_stored_encrypted(
    simulator: Simulator, endpoint: TokenEndpoint, valkey_url: str
) -> None:
    """All workers use the newest one, also after a restart. Redis only has it encrypted."""
    config = with_oauth(simulator, oauth_token_url=endpoint.url, oauth_refresh_token="first")
    async with open_redis(valkey_url, seconds=PATIENCE) as redis:
        for issued in ("second", "third"):
            endpoint.body = {"access_token": "simulator-token", "refresh_token": issued}
            async with provider_of(config, tokens=TokenStore(redis, [SERVICE_SECRET])) as provider:
                await provider.ping()
        kept = [await redis.get(key) for key in await redis.keys("email:refresh-tokens:*")]
    assert [form["refresh_token"] for form in endpoint.forms] == ["first", "second"]
    assert len(kept) == 1
    assert b"third" not in kept[0]


async def test_ping_does_not_repeat_rejected_login(simulator: Simulator) -> None:
    """Frequent health checks do not lock the account. `probe` always logs in."""
    async with provider_of(config_for(simulator, username=USERNAME, password=PASSWORD)) as provider:
        await misbehave(simulator, {"stage": "auth", "smtp_code": 535, "times": 1})
        ping = CachedPing(provider.ping)
        for _ in range(2):
            with pytest.raises(SmtpError, match="535"):
                await ping.check()
        assert isinstance(await provider.probe(), ProbeResult)


async def test_rejected_new_refresh_token(
    simulator: Simulator, endpoint: TokenEndpoint, valkey_url: str
) -> None:
    """The token in the providers file is also tried before an operator has to act."""
    config = with_oauth(simulator, oauth_token_url=endpoint.url, oauth_refresh_token="given")
    async with open_redis(valkey_url, seconds=PATIENCE) as redis:
        tokens = TokenStore(redis, [SERVICE_SECRET])
        await tokens.write("given", "newer")
        endpoint.status, endpoint.body = 400, {"error": "invalid_grant"}
        async with provider_of(config, tokens=tokens) as provider:
            with pytest.raises(SmtpError, match="invalid_grant"):
                await provider.ping()
    assert [form["refresh_token"] for form in endpoint.forms] == ["newer", "given"]


async def test_new_refresh_token_without_redis(simulator: Simulator, endpoint: TokenEndpoint) -> None:
    """A worker continues with the newest token that it knows."""
    config = with_oauth(simulator, oauth_token_url=endpoint.url, oauth_refresh_token="first")
    endpoint.body = {"access_token": "simulator-token", "refresh_token": "second", "expires_in": 0}
    async with (
        open_redis(f"redis://127.0.0.1:{free_port()}") as redis,
        provider_of(config, tokens=TokenStore(redis, [SERVICE_SECRET])) as provider,
    ):
        for _ in range(2):
            assert isinstance(await provider.probe(), ProbeResult)
    assert [form["refresh_token"] for form in endpoint.forms] == ["first", "second"]


@pytest.mark.parametrize(
    ("status", "body", "owner"),
    [
        (503, {"error": "backend_error"}, ErrorOwner.OUTAGE),
        (429, {"error": "rate_limited"}, ErrorOwner.OUTAGE),
        (400, {"error": "invalid_grant"}, ErrorOwner.CREDENTIAL),
        (200, {"no": "token"}, ErrorOwner.CREDENTIAL),
    ],
)
async def test_token_endpoint_errors(
    simulator: Simulator, endpoint: TokenEndpoint, status: int, body: dict[str, Any], owner: ErrorOwner
) -> None:
    """If the endpoint is down, that is an outage. If it rejects the request, an operator has to act."""
    endpoint.status, endpoint.body = status, body
    async with smtp_sending(with_oauth(simulator, oauth_token_url=endpoint.url)) as sending:
        refused = await sending.refused()
    assert refused.owner is owner
    assert endpoint.url in refused.detail


async def test_missing_token_endpoint_is_an_outage(simulator: Simulator) -> None:
    """If no server is listening at the endpoint, that is an outage."""
    url = f"http://127.0.0.1:{free_port()}/token"
    async with smtp_sending(with_oauth(simulator, oauth_token_url=url)) as sending:
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE
