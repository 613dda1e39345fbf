"""Every SMS provider with a server, ready for a test."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import aiohttp
import msgspec

from docs.markdown import ROOT
from support.outbound_messages import new_message, parcel_of
from tidings.contracts.codes import Channel
from tidings.contracts.sms import InlineSms
from tidings.delivery.channel import Provider
from tidings.delivery.outcome import ProviderResponse, Refused
from tidings.delivery.providers_file import ProviderConfig, read_providers
from tidings.kit.security.outbound import Outbound
from tidings.sms.composed_sms import ComposedSms, OutboundSms
from tidings.sms.providers.aws.provider import AwsSmsConfig
from tidings.sms.providers.registry import SMS_KINDS
from tidings.sms.providers.resources import SmsResources
from tidings.sms.providers.twilio.provider import TwilioConfig

PUBLIC_URL = "https://tidings.example.com"
SECRET = "secret-of-the-tests-0123"
PHONE = "+447900900123"
GATEWAY_FILES = ROOT / "deploy/sms-gateways"


def documented_gateways() -> dict[str, ProviderConfig]:
    """The gateways in deploy/sms-gateways, as users copy them into their providers file."""
    written = "\n".join(file.read_text("utf-8") for file in sorted(GATEWAY_FILES.glob("*.toml")))
    variables = dict.fromkeys(re.findall(r"\$\{(\w+)\}", written), SECRET)
    with TemporaryDirectory() as folder:
        file = Path(folder, "sms-providers.toml")
        file.write_text(written, encoding="utf-8")
        return dict(read_providers(file, SMS_KINDS.config_type, variables).configs)


GATEWAYS = documented_gateways()
TWILIO = TwilioConfig(account_sid=f"AC{'0' * 32}", auth_token=SECRET, from_="+15005550006")
AWS = AwsSmsConfig(region="eu-west-1", access_key_id="AKIASIMULATOR0000000", secret_access_key=SECRET)
CONFIGS = {**GATEWAYS, "twilio": TWILIO, "aws": AWS}


def config_of(kind: str, *, url: str = "http://127.0.0.1", **changed: object) -> ProviderConfig:
    """The config of a provider at `url`."""
    return msgspec.structs.replace(CONFIGS[kind], url=f"{url}/send", **changed)


def outbound(
    text: str = "Your code is 417 302",
    to: str = PHONE,
    sender: dict[str, str] | None = None,
    **fields: object,
) -> OutboundSms:
    """A text message to Ada, whose notification has the given `fields`."""
    content = ComposedSms(InlineSms(text=text).rendered(), origins=sender or {})
    return parcel_of(new_message(Channel.SMS, **fields), content, to)


def resources(
    session: aiohttp.ClientSession | None = None,
    outbound: Outbound | None = None,
    public_url: str = PUBLIC_URL,
) -> SmsResources:
    """The resources of providers and webhooks. Only AWS fetches certificates with `outbound`."""
    return SmsResources(session, public_url, outbound)


@dataclass
class SmsSending:
    """One provider, and the number of its claims."""

    provider: Provider[ComposedSms, str]
    claims: int = 0

    async def send(self, one: OutboundSms | None = None) -> ProviderResponse:
        return await self.provider.send(one or outbound(), self._claim)

    async def refused(self, one: OutboundSms | None = None) -> Refused:
        """The error of a send that must fail. Its text can be reported and contains no secret."""
        answer = await self.send(one)
        assert isinstance(answer, Refused), answer
        assert msgspec.json.encode(answer.detail)
        assert SECRET not in answer.detail
        assert len(answer.detail) <= 500
        return answer

    async def _claim(self) -> None:
        self.claims += 1


@asynccontextmanager
async def sending(config: ProviderConfig, public_url: str = PUBLIC_URL) -> AsyncIterator[SmsSending]:
    """A provider with this config and its own session. Its reports go to `public_url`."""
    async with aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar()) as session:
        [provider] = SMS_KINDS.providers({"main": config}, resources(session, public_url=public_url))
        yield SmsSending(provider)
        await provider.close()
