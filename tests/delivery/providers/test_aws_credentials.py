"""SES and text messages with the keys of a role. Each source of keys is a server on this machine."""

import asyncio
import json
import logging
import os
import re
import sys
from dataclasses import dataclass, field
from datetime import timedelta

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer as Server

from support import email_providers, sms_providers
from support.polling import eventually
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.providers_file import read_providers
from tidings.email.providers.ses.provider import SesConfig
from tidings.kit.ids import now
from tidings.kit.settings import SettingsError
from tidings.sms.providers.aws.provider import AwsSmsConfig

RENEWED = ("web_identity", "container", "instance_profile")

# A thread that outlives its test sees the environment without the fixture, and must not ask a real instance.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@dataclass
class Aws:
    """Issues numbered keys, and records the key and the token of each signed request."""

    url: str = ""
    lifetime: timedelta = timedelta(hours=6)
    has_role: bool = True
    quotes_token: bool = False
    expired_token: str = ""
    issued: list[str] = field(default_factory=list)
    signed: list[tuple[str, str | None]] = field(default_factory=list)
    responds: asyncio.Event = field(default_factory=asyncio.Event)

    async def handle(self, request):
        if request.path.startswith("/send"):
            token = request.headers.get("X-Amz-Security-Token")
            self.signed.append((re.search(r"Credential=(\w+)", request.headers["Authorization"])[1], token))
            if token == self.expired_token:
                return web.json_response({"__type": "ExpiredTokenException"}, status=403)
            if self.quotes_token:
                return web.Response(status=403, text=f"Wrong signature for {token}")
            return web.json_response({"MessageId": "1"})
        return await self._source(request)

    async def _source(self, request):
        await self.responds.wait()
        if not self.has_role:
            return web.Response(status=404)
        match request.path.split("/")[1:]:
            case ["latest", "api", "token"]:
                return web.Response(text="metadata-token")
            case ["latest", *_, ""]:
                return web.Response(text="role")
            case ["latest", *_]:
                return web.json_response(self._issue("instance_profile", "Token"))
            case ["container"]:
                assert request.headers["Authorization"] == "secret-of-the-pod"
                return web.json_response(self._issue("container", "Token"))
        assert (await request.post())["WebIdentityToken"] == "secret-of-the-pod"
        key = "".join(f"<{k}>{v}</{k}>" for k, v in self._issue("web_identity", "SessionToken").items())
        result = "AssumeRoleWithWebIdentityResult"
        return web.Response(
            text=f"<Response><{result}><Credentials>{key}</Credentials></{result}></Response>"
        )

    def _issue(self, source, token_field):
        self.issued.append(source)
        return {
            "AccessKeyId": f"ASIA{len(self.issued)}",
            "SecretAccessKey": "secret-key",
            token_field: f"secret-token-{len(self.issued)}",
            "Expiration": f"{now() + self.lifetime:%Y-%m-%dT%H:%M:%SZ}",
        }


@pytest.fixture(autouse=True)
async def aws(monkeypatch, tmp_path):
    """All sources are set up, and point at this server. The machine's own settings for AWS do not apply."""
    aws, app = Aws(), web.Application()
    aws.responds.set()
    app.router.add_route("*", "/{path:.*}", aws.handle)
    async with Server(app, host="127.0.0.1") as server:
        aws.url = f"http://127.0.0.1:{server.port}"
        for name in list(os.environ):
            if name.startswith("AWS_") or name.lower().endswith("_proxy"):
                monkeypatch.delenv(name)
        (tmp_path / "token").write_text("secret-of-the-pod")
        for name, value in {
            "AWS_ENDPOINT_URL": aws.url,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": aws.url,
            "AWS_METADATA_SERVICE_TIMEOUT": 60,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{aws.url}/container",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": tmp_path / "token",
            "AWS_WEB_IDENTITY_TOKEN_FILE": tmp_path / "token",
            "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/tidings",
            "AWS_ACCESS_KEY_ID": "AKIAENVIRONMENT",
            "AWS_SECRET_ACCESS_KEY": "secret-key",
            "AWS_CONFIG_FILE": tmp_path / "none",
            "AWS_SHARED_CREDENTIALS_FILE": tmp_path / "none",
            "BOTO_CONFIG": tmp_path / "none",
        }.items():
            monkeypatch.setenv(name, str(value))
        yield aws
        aws.responds.set()


def sending(aws, source, kind="aws", **changed):
    support = sms_providers if kind == "aws" else email_providers
    keys = {"credentials": source, "access_key_id": None, "secret_access_key": None}
    url = aws.url if kind == "aws" else f"{aws.url}/send"
    return support.sending(support.config_of(kind, url=url, **keys, **changed))


@pytest.mark.parametrize("kind", ["ses", "aws"])
@pytest.mark.parametrize("source", RENEWED)
async def test_expiring_key_is_renewed(aws, source, kind, caplog):
    """Only the named source is asked, once for all messages. No secret is logged, even for debugging."""
    caplog.set_level(logging.DEBUG)
    aws.lifetime = timedelta(seconds=59)
    async with sending(aws, source, kind) as client:
        assert isinstance(await client.provider.probe(), ProbeResult)
        aws.lifetime = timedelta(hours=6)
        answers = [*await asyncio.gather(*(client.send() for _ in range(3))), await client.send()]
    assert all(isinstance(answer, ProviderAccepted) for answer in answers)
    first, *later = aws.signed
    assert later == [(f"ASIA{len(aws.issued)}", f"secret-token-{len(aws.issued)}")] * 4
    assert first not in later
    assert set(aws.issued) == {source}
    assert len(aws.issued) <= 3  # botocore asks twice if the very first key is about to expire
    assert "secret-" not in caplog.text


@pytest.mark.parametrize("kind", ["ses", "aws"])
async def test_key_that_expires_early_is_replaced(aws, kind):
    """If AWS calls a key expired before its time, the next message gets a new one from the source."""
    aws.expired_token = "secret-token-1"
    async with sending(aws, "container", kind) as client:
        assert (await client.refused()).owner is ErrorOwner.CREDENTIAL
        for _ in range(2):
            assert isinstance(await client.send(), ProviderAccepted)
    assert [key for key, _ in aws.signed] == ["ASIA1", "ASIA2", "ASIA2"]


async def test_auto_uses_the_first_source(aws, monkeypatch):
    """The order is that of AWS's SDKs."""
    for name in ("ACCESS_KEY_ID", "WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_FULL_URI", "ROLE_ARN"):
        async with sending(aws, "auto") as client:
            await client.send()
        monkeypatch.delenv(f"AWS_{name}")
    assert aws.signed[0] == ("AKIAENVIRONMENT", None)
    assert tuple(aws.issued) == RENEWED


async def test_slow_renewal_delays_no_message(aws):
    """While the source does not respond, messages use the key that is still valid."""
    aws.lifetime = timedelta(minutes=4)
    async with sending(aws, "instance_profile") as client:
        await client.send()
        aws.responds.clear()
        aws.lifetime = timedelta(hours=6)
        await client.send()
        assert aws.signed[0] == aws.signed[1]
        aws.responds.set()

        async def uses_new_key():
            await client.send()
            return aws.signed[-1] != aws.signed[0]

        await eventually(uses_new_key)


async def test_source_without_a_key(aws):
    """Nothing is claimed or sent, and the error says what to do. A role that is added later is used."""
    aws.has_role = False
    async with sending(aws, "instance_profile") as client:
        refused = await client.refused()
        assert (refused.owner, client.claims, aws.signed) == (ErrorOwner.CREDENTIAL, 0, [])
        with pytest.raises(ConnectionError, match="Give the instance a role"):
            await client.provider.ping()
        aws.has_role = True
        assert isinstance(await client.send(), ProviderAccepted)


async def test_missing_token_file(aws, tmp_path):
    """The error names the cause, and no other source is tried."""
    (tmp_path / "token").unlink()
    async with sending(aws, "web_identity", "ses") as client:
        refused = await client.provider.probe()
    assert (refused.owner, aws.issued) == (ErrorOwner.CREDENTIAL, [])
    assert "FileNotFoundError" in refused.detail


async def test_errors_hide_the_token(aws):
    """AWS quotes the session token if a signature is wrong."""
    aws.quotes_token = True
    async with sending(aws, "container") as client:
        assert (await client.refused()).detail.endswith("Wrong signature for ***")


async def test_missing_extra(aws, monkeypatch):
    """Without botocore, the service does not start, and says what to install."""
    monkeypatch.setitem(sys.modules, "botocore", None)
    with pytest.raises(SettingsError, match=r"\.whl\[aws\]"):
        async with sending(aws, "auto"):
            pass


@pytest.mark.parametrize(("kind", "config"), [("ses", SesConfig), ("aws", AwsSmsConfig)])
@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({}, "`access_key_id` is missing.*name its source.*web_identity"),
        ({"access_key_id": "a"}, "`secret_access_key` is missing"),
        ({"credentials": "auto", "session_token": "a"}, "not both"),
        ({"credentials": "role"}, "credentials.*instance_profile"),
    ],
)
def test_invalid_credentials_in_the_file(tmp_path, kind, config, fields, error):
    """A missing key is an error, although the environment has one."""
    lines = [f"{k} = {json.dumps(v)}" for k, v in {"kind": kind, "region": "eu-west-1", **fields}.items()]
    (tmp_path / "providers.toml").write_text("\n".join(["[providers.main]", *lines]))
    with pytest.raises(SettingsError, match=error):
        read_providers(tmp_path / "providers.toml", config)
