"""Receipts with real services: webhooks over HTTP, the consumer of the queue, and the user service."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import cast

import httpx
import pytest
from litestar import Litestar, Response, get
from litestar.params import FromPath
from redis.asyncio import Redis

from support.polling import eventually
from support.ports import free_port
from support.reports import Reports, collecting
from support.servers import PATIENCE, SERVICE_SECRET, client_of
from support.serving import serving
from support.signed_webhooks import (
    TOPIC,
    CertificateHost,
    MailgunSender,
    PostmarkSender,
    ResendSender,
    Sender,
    SendGridSender,
    SesSender,
)
from support.world import World, fresh_address, open_world
from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel
from tidings.contracts.messages import Receipt
from tidings.contracts.queues import topology
from tidings.delivery.ledger.store import Ledger, open_ledger
from tidings.delivery.providers.console import ConsoleConfig
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.receipts.activity import WebhookActivity
from tidings.delivery.receipts.api import ProviderWebhooks, take_webhook
from tidings.delivery.receipts.memory import ReceiptMemory
from tidings.delivery.receipts.publisher import PublishReceipts, receipts_publisher
from tidings.delivery.receipts.webhook import Webhook
from tidings.delivery.receipts.worker import ReceiptsConsumer
from tidings.delivery.reporting.quoted_secrets import SecretRedactor
from tidings.delivery.reporting.reporter import Reporter
from tidings.email.app import EMAIL_RECEIPTS
from tidings.email.providers.mailgun.provider import MailgunConfig
from tidings.email.providers.postmark.provider import PostmarkConfig
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.resend.provider import ResendConfig
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.sendgrid.provider import SendGridConfig
from tidings.email.providers.ses.provider import SesConfig
from tidings.email.return_path import ReturnPath
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.redis.cache import open_redis
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.kit.security.outbound import Outbound, open_outbound

RETRY_DELAYS = (0.2, 0.4)
MAILGUN_KEY = "the key of the account"
POSTMARK_PASSWORD = "the password in the URL"

Remembered = Callable[[Sequence[Receipt | None]], Awaitable[None]]


@pytest.fixture(scope="session")
async def certificate_host() -> AsyncIterator[CertificateHost]:
    """The host that serves certificates."""
    certificates: dict[str, bytes] = {}
    confirmed: list[str] = []

    @get("/{name:str}")
    async def certificate(name: FromPath[str]) -> Response[bytes]:
        found = certificates.get(name)
        return Response(found or b"", status_code=200 if found else 503)

    @get("/confirm/{token:str}")
    async def confirm(token: FromPath[str]) -> None:
        confirmed.append(token)

    async with serving(
        Litestar([certificate, confirm], openapi_config=None, logging_config=None), free_port()
    ) as url:
        yield CertificateHost(url, certificates, confirmed)


@pytest.fixture(scope="session")
async def outbound(certificate_host: CertificateHost) -> AsyncIterator[Outbound]:
    """A client for requests to the outside. It may call the certificates' host."""
    async with open_outbound(allow=frozenset({certificate_host.url.removeprefix("http://")})) as outbound:
        yield outbound


@pytest.fixture(scope="session")
def senders(certificate_host: CertificateHost) -> Mapping[str, Sender]:
    """The providers, by their names in the providers file."""
    ses = SesSender(f"{certificate_host.url}/ours.pem")
    certificate_host.certificates["ours.pem"] = ses.certificate
    return {
        "sendgrid": SendGridSender(),
        "ses": ses,
        "postmark": PostmarkSender(POSTMARK_PASSWORD),
        "mailgun": MailgunSender(MAILGUN_KEY),
        "resend": ResendSender(b"the secret of the endpoint"),
    }


@pytest.fixture(scope="session")
def sendgrid(senders: Mapping[str, Sender]) -> SendGridSender:
    """SendGrid, with events from the test."""
    return cast("SendGridSender", senders["sendgrid"])


@pytest.fixture(scope="session")
def ses(senders: Mapping[str, Sender]) -> SesSender:
    """Amazon, with events from the test."""
    return cast("SesSender", senders["ses"])


@pytest.fixture(scope="session")
def postmark(senders: Mapping[str, Sender]) -> PostmarkSender:
    """Postmark, with events from the test."""
    return cast("PostmarkSender", senders["postmark"])


@pytest.fixture(scope="session")
def mailgun(senders: Mapping[str, Sender]) -> MailgunSender:
    """Mailgun, with events from the test."""
    return cast("MailgunSender", senders["mailgun"])


@pytest.fixture(scope="session")
def resend(senders: Mapping[str, Sender]) -> ResendSender:
    """Resend, with events from the test."""
    return cast("ResendSender", senders["resend"])


@pytest.fixture(scope="session")
def strangers(certificate_host: CertificateHost) -> Mapping[str, Sender]:
    """Attackers who imitate the providers with their own keys."""
    return {
        "sendgrid": SendGridSender(),
        "ses": SesSender(f"{certificate_host.url}/ours.pem"),
        "postmark": PostmarkSender("a guess"),
        "mailgun": MailgunSender("a guess"),
        "resend": ResendSender(b"a guess"),
    }


@pytest.fixture(scope="session")
def paths() -> ReturnPath:
    """Return paths, which distinguish the user's address from copies."""
    return ReturnPath(SERVICE_SECRET)


@pytest.fixture(scope="session")
async def resources(paths: ReturnPath, outbound: Outbound) -> AsyncIterator[EmailResources]:
    """The resources of providers and webhooks."""
    async with open_session() as session:
        yield EmailResources(paths, session, outbound=outbound)


@pytest.fixture(scope="session")
def webhooks(
    sendgrid: SendGridSender,
    resend: ResendSender,
    certificate_host: CertificateHost,
    resources: EmailResources,
) -> Mapping[str, Webhook]:
    """The webhooks for a providers file with the keys of these senders."""
    providers: dict[str, ProviderConfig] = {
        "sendgrid": SendGridConfig(api_key="key", webhook_public_key=sendgrid.public_key),
        "ses": SesConfig(
            region="eu-west-1",
            access_key_id="id",
            secret_access_key="key",
            topic_arn=TOPIC,
            certificate_url_prefix=certificate_host.url,
        ),
        "postmark": PostmarkConfig(
            server_token="key", webhook_username="tidings", webhook_password=POSTMARK_PASSWORD
        ),
        "mailgun": MailgunConfig(domain="mail.example.com", api_key="key", webhook_signing_key=MAILGUN_KEY),
        "resend": ResendConfig(api_key="key", webhook_secret=resend.secret),
        "unsigned": MailgunConfig(domain="mail.example.com", api_key="key"),
        "console": ConsoleConfig(),
    }
    return EMAIL_KINDS.webhooks(providers, resources)


@pytest.fixture(scope="session")
async def world(postgres_admin_url: str, service_token: Callable[..., str]) -> AsyncIterator[World]:
    """Broker, cache and users, shared by the suite."""
    async with open_world(postgres_admin_url, service_token) as world:
        yield world


@pytest.fixture(scope="session")
async def broker(world: World) -> AsyncIterator[Broker]:
    """The broker that the services share."""
    async with open_broker(world.broker_url, topology(RETRY_DELAYS), publish_timeout=PATIENCE) as broker:
        yield broker


@pytest.fixture(scope="session")
async def reports(broker: Broker) -> AsyncIterator[Reports]:
    """The reports for the gateway."""
    async with collecting(broker) as reports:
        yield reports


@pytest.fixture(scope="session")
async def redis(world: World) -> AsyncIterator[Redis]:
    """The Redis cache."""
    async with open_redis(world.cache_url) as redis:
        yield redis


@pytest.fixture(scope="session")
async def ledger(redis: Redis) -> AsyncIterator[Ledger]:
    """The delivery ledger."""
    async with open_ledger(redis) as ledger:
        yield ledger


@pytest.fixture(scope="session")
async def users(world: World) -> AsyncIterator[UsersClient]:
    """The user service's client, with the settings of the email service."""
    sign = partial(ServiceTokens("email", SERVICE_SECRET).sign, "users")
    async with open_session() as session:
        yield UsersClient(ServiceHttp(session, world.users.url, sign, seconds=PATIENCE))


@pytest.fixture(scope="session")
def publish(broker: Broker) -> PublishReceipts:
    """A function that publishes receipts to the queue."""
    return receipts_publisher(broker, Channel.EMAIL)


@pytest.fixture(scope="session")
def receiver(webhooks: Mapping[str, Webhook], publish: PublishReceipts, redis: Redis) -> ProviderWebhooks:
    """Verifies webhooks, and publishes their receipts."""
    return ProviderWebhooks(webhooks, publish, WebhookActivity(redis, Channel.EMAIL))


@pytest.fixture(scope="session")
async def http(receiver: ProviderWebhooks) -> AsyncIterator[httpx.AsyncClient]:
    """The email service, as the Internet can reach it without a credential."""
    app = build_app(
        HttpApi(name="email", version="1", routes=[take_webhook]),
        authenticator=Authenticator(ServiceTokens("email", SERVICE_SECRET)),
        checks={},
        provides=[receiver],
    )
    async with client_of(app) as http:
        yield http


@pytest.fixture(scope="session")
async def consumer(
    *,
    broker: Broker,
    redis: Redis,
    users: UsersClient,
    ledger: Ledger,
    reports: Reports,
    receiver: ProviderWebhooks,
) -> AsyncIterator[Reports]:
    """Applies receipts while the suite runs. Returns the reports about them."""
    quotes = SecretRedactor(redis, [SERVICE_SECRET])
    handler = ReceiptsConsumer(
        EMAIL_RECEIPTS, ReceiptMemory(redis), users, ledger, Reporter(broker), quotes, receiver.rejected
    )
    async with handler.running(broker, ["smtp"], timeout=5):
        yield reports


@pytest.fixture(scope="session")
def remembered(redis: Redis) -> Remembered:
    """Waits until receipts are remembered, which is the last step after all their effects and reports."""
    memory = ReceiptMemory(redis)

    async def wait(receipts: Sequence[Receipt | None]) -> None:
        expected = [receipt for receipt in receipts if receipt]

        async def known() -> bool:
            return not await memory.unseen(expected)

        await eventually(known)

    return wait


@pytest.fixture
def address() -> str:
    """An address that no other test uses."""
    return fresh_address()
