"""All SMS providers against the simulator, which was written from their documentation independently."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

import msgspec
import pytest
from aiohttp import web

from docs.markdown import ROOT
from simulator.running import Simulator
from support.polling import eventually
from support.sms_providers import config_of, outbound, resources, sending
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.delivery.channel import ProbeResult
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.providers_file import ProviderConfig, read_providers
from tidings.delivery.receipts.webhook import Webhook, WebhookRequest
from tidings.kit.security.outbound import open_outbound
from tidings.lab.simulator.providers.twilio.messages import ACCOUNT_SID
from tidings.sms.providers.registry import SMS_KINDS

KEY = "simulator-key"
NAMES = {"gateway": "sms-gateway", "twilio": "twilio", "aws": "aws-sms"}
"""The names of the providers in the simulator."""
FINAL = {
    "+447900900123": ReceiptKind.DELIVERED,
    "+15005553003": ReceiptKind.SOFT_BOUNCE,
    "+15005553036": ReceiptKind.SOFT_BOUNCE,
}
"""The simulator's numbers: a phone, one that is switched off, and one whose text messages expire."""


@dataclass
class Webhooks:
    """Our public address, where a provider's webhook reads the reports."""

    url: str = ""
    webhook: Webhook | None = None
    events: list[Receipt] = field(default_factory=list)

    async def take(self, request: web.Request) -> web.Response:
        posted = WebhookRequest(request.headers, await request.read(), request.query_string)
        self.events += [event for event in await self.webhook.read(posted) if event is not None]
        return web.Response()


def config(simulator: Simulator, kind: str, **changed: object) -> ProviderConfig:
    """The provider in the simulator. The gateway has the settings of `tidings up`."""
    url = str(simulator.http.base_url).rstrip("/")
    if kind == "gateway":
        file = Path(ROOT, "src/tidings/cli/up/sms-providers.toml")
        [found] = read_providers(file, SMS_KINDS.config_type, {"SIMULATOR_URL": url}).configs.values()
        return msgspec.structs.replace(found, **changed)
    own = {
        "twilio": {
            "account_sid": ACCOUNT_SID,
            "auth_token": KEY,
        },
        "aws": {
            "secret_access_key": "simulator-secret",
            "topic_arn": "arn:aws:sns:us-east-1:000000000000:tidings-simulator",
            "certificate_url_prefix": url,
            "configuration_set": "tidings",
            "from_": "+15005550006",
        },
    }
    return msgspec.structs.replace(config_of(kind), url=f"{url}/{NAMES[kind]}", **{**own[kind], **changed})


async def misbehave(simulator: Simulator, kind: str, **fault: object) -> None:
    """Activate a fault for the next text message."""
    answer = await simulator.http.put("/api/faults", json=[{"provider": NAMES[kind], **fault}])
    assert answer.status_code == 200, answer.text


async def phones(simulator: Simulator) -> list[dict[str, object]]:
    """The text messages that arrived."""
    found: list[dict[str, object]] = (await simulator.http.get("/api/sms")).json()["messages"]
    return found


@pytest.mark.parametrize("kind", NAMES)
async def test_text_arrives_complete(simulator, kind):
    """The phone gets the text, and the timeline shows the provider's id and the number of parts."""
    text = "Ваш код: 417 302 😀 " * 5
    async with sending(config(simulator, kind)) as client:
        taken = await client.send(outbound(text))
    assert isinstance(taken, ProviderAccepted), taken
    [sms] = await phones(simulator)
    assert (sms["text"], sms["to"], sms["reference"]) == (text, "+447900900123", taken.provider_ref)
    assert "Sent in 2 parts, because of `Вашкод😀`" in taken.detail


@pytest.mark.parametrize("kind", NAMES)
async def test_lost_response_is_ambiguous(simulator, kind):
    """If the response is lost, the phone may have the text message. It is not sent again here."""
    await misbehave(simulator, kind, drop_response=True)
    async with sending(config(simulator, kind)) as client:
        refused = await client.refused()
    assert (refused.owner, client.claims, len(await phones(simulator))) == (ErrorOwner.AMBIGUOUS, 1, 1)


@pytest.mark.parametrize("kind", ["twilio", "aws"])
async def test_wrong_credentials(simulator, kind):
    """A wrong secret is found without a text message, and never sends one."""
    secret = {"twilio": "auth_token", "aws": "secret_access_key"}[kind]
    async with sending(config(simulator, kind)) as good:
        assert isinstance(await good.provider.probe(), ProbeResult)
    async with sending(config(simulator, kind, **{secret: "wrong-key-0123456789"})) as bad:
        assert (await bad.provider.probe()).owner is ErrorOwner.CREDENTIAL
        assert (await bad.refused()).owner is ErrorOwner.CREDENTIAL
    assert await phones(simulator) == []


async def test_gateway_that_sends_nothing(simulator):
    """A response with status 200 and an error is not a success."""
    await misbehave(simulator, "gateway", error="The modem is not responding")
    async with sending(config(simulator, "gateway")) as client:
        refused = await client.refused()
    assert (refused.owner, await phones(simulator)) == (ErrorOwner.AMBIGUOUS, [])
    assert "The modem is not responding" in refused.detail


@asynccontextmanager
async def public_address(simulator: Simulator, kind: str) -> AsyncIterator[Webhooks]:
    """The address for this provider's reports. AWS has confirmed its subscription."""
    found, host = Webhooks(), str(simulator.http.base_url).removeprefix("http://").rstrip("/")
    app = web.Application()
    app.router.add_post("/webhooks/sms/main", found.take)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    found.url = "http://{}:{}".format(*runner.addresses[0][:2])
    async with open_outbound(allow=frozenset({host})) as client:
        given = resources(outbound=client, public_url=found.url)
        [found.webhook] = SMS_KINDS.webhooks({"main": config(simulator, kind)}, given).values()
        if kind == "aws":
            target = {"provider": NAMES[kind], "url": f"{found.url}/webhooks/sms/main"}
            (await simulator.http.put("/api/webhooks", json=[target])).raise_for_status()
        yield found
    await runner.cleanup()


@pytest.mark.parametrize("kind", NAMES)
@pytest.mark.parametrize("reports", ["usual", "early", "twice"])
async def test_reports_reach_their_notification(simulator, kind, reports):
    """Reports have our signature or the provider's, even if they arrive before the response or twice."""
    if reports != "usual":
        await misbehave(simulator, kind, reports=reports)
    async with public_address(simulator, kind) as public:
        sent = {}
        async with sending(config(simulator, kind), public_url=public.url) as client:
            for phone, expected in FINAL.items():
                one = outbound(to=phone)
                assert isinstance(await client.send(one), ProviderAccepted)
                sent[one.message.notification_id] = expected

        def final() -> dict[str, Receipt]:
            """The last states, by the id of each report. Only states before them say that it was accepted."""
            return {one.event_id: one for one in public.events if one.kind is not ReceiptKind.ACCEPTED}

        await eventually(lambda: {one.notification_id: one.kind for one in final().values()} == sent)
        assert len(final()) == len(sent)
