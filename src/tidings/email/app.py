"""Puts the email service together."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial

from litestar import Router
from litestar.di import NamedDependency, Provide

from tidings.client.http import ServiceHttp
from tidings.contracts.codes import Channel
from tidings.delivery.providers_file import Providers
from tidings.delivery.receipts.api import ProviderWebhooks, webhook_routes
from tidings.delivery.receipts.publisher import receipts_publisher
from tidings.delivery.receipts.rejections import RejectedWebhooks
from tidings.delivery.receipts.sns import simulated_hosts
from tidings.delivery.receipts.webhook import Webhook
from tidings.delivery.receipts.worker import consuming_receipts
from tidings.delivery.worker import Beside, ChannelRuntime, Collaborators, MakeChannel, run_channel
from tidings.email.api import send_test_email
from tidings.email.attachments import Attachments, AttachmentsClient
from tidings.email.channel import EmailChannel
from tidings.email.diagnosis.domains import look_at_domains
from tidings.email.providers.registry import make_providers, open_webhooks
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.sandbox import EmailSandboxProvider
from tidings.email.providers.smtp.refresh_tokens import TokenStore
from tidings.email.receipts.bounce_mailbox import bounce_mailbox
from tidings.email.receipts.rules import EMAIL_RECEIPTS
from tidings.email.return_path import ReturnPath
from tidings.email.senders.sender import EmailSenders
from tidings.email.sending_domains import sending_domains_route
from tidings.email.settings import EmailSettings
from tidings.kit.auth import ServiceTokens
from tidings.kit.http.process import Service, run_process
from tidings.kit.outbound import Outbound, open_outbound
from tidings.rendering.bounded import BoundedRenderer, open_renderer

ATTACHMENT_SECONDS = 10.0


async def run(settings: EmailSettings) -> None:
    providers, senders = settings.providers(), settings.senders()
    async with open_files(settings, providers) as outbound, open_renderer() as renderer:
        webhooks = open_webhooks(providers.configs, outbound, _return_path(settings))
        rejected = RejectedWebhooks()
        await run_channel(
            "email",
            settings,
            providers,
            channel_maker(settings, providers, outbound, renderer),
            routes=[
                _test_emails(senders),
                sending_domains_route(senders.domains),
                _webhooks(webhooks, rejected),
            ],
            beside=companions(settings),
            looks=lambda _: [*look_at_domains(settings), rejected.check],
        )


def open_files(settings: EmailSettings, providers: Providers) -> AbstractAsyncContextManager[Outbound]:
    """The client for attachments and Amazon's certificates.

    It reaches the public Internet and permitted hosts.
    """
    stand_ins = simulated_hosts(providers.configs.values())
    return open_outbound(allow=frozenset(settings.attachment_hosts) | stand_ins)


def channel_maker(
    settings: EmailSettings, providers: Providers, outbound: Outbound, renderer: BoundedRenderer
) -> MakeChannel:
    senders = settings.senders()
    tokens = ServiceTokens("email", *settings.service_secrets)

    def make(given: Collaborators) -> EmailChannel:
        gateway = ServiceHttp(
            given.session, settings.gateway_url, partial(tokens.sign, "gateway"), seconds=ATTACHMENT_SECONDS
        )
        resources = EmailResources(
            _return_path(settings),
            given.session,
            settings.ehlo_name,
            TokenStore(given.redis, settings.service_secrets),
        )
        return EmailChannel(
            renderer,
            make_providers(providers, resources),
            EmailSandboxProvider(receipts_publisher(given.broker, Channel.EMAIL)),
            Attachments(outbound, AttachmentsClient(gateway).fetch),
            given.users,
            senders=senders,
        )

    return make


def companions(settings: EmailSettings) -> Sequence[Beside]:
    """Background work beside the consumers: apply receipts, and accept bounces if there is a mailbox."""
    applying = partial(_applying_receipts, settings)
    domains = [one.bounce_domain for one in settings.senders().domains.values() if one.bounce_domain]
    if settings.bounce_port is None or not domains:
        return [applying]
    return [applying, partial(_taking_bounces, settings, settings.bounce_port, domains[0])]


def _applying_receipts(settings: EmailSettings, runtime: ChannelRuntime) -> AbstractAsyncContextManager[None]:
    given = runtime.collaborators
    return consuming_receipts(
        EMAIL_RECEIPTS,
        given.broker,
        providers=runtime.routes.by_name,
        redis=given.redis,
        users=given.users,
        ledger=given.ledger,
        reporter=given.reporter,
        quotes=given.quotes,
        limit=settings.shutdown_seconds,
    )


@asynccontextmanager
async def _taking_bounces(
    settings: EmailSettings, port: int, hostname: str, runtime: ChannelRuntime
) -> AsyncIterator[None]:
    publish = receipts_publisher(runtime.collaborators.broker, Channel.EMAIL)
    paths = _return_path(settings)
    async with bounce_mailbox(paths, publish, host=settings.host, port=port, hostname=hostname):
        yield


def _return_path(settings: EmailSettings) -> ReturnPath:
    return ReturnPath(settings.service_secret, old_secrets=settings.old_service_secrets)


def _test_emails(senders: EmailSenders) -> Router:
    provide = Provide(lambda: senders, sync_to_thread=False, use_cache=True)
    return Router(path="/", route_handlers=[send_test_email], dependencies={"own_senders": provide})


def _webhooks(by_name: dict[str, Webhook], rejected: RejectedWebhooks) -> Router:
    def webhooks(runtime: NamedDependency[ChannelRuntime]) -> ProviderWebhooks:
        return ProviderWebhooks(
            by_name, receipts_publisher(runtime.collaborators.broker, Channel.EMAIL), rejected
        )

    provide = Provide(webhooks, sync_to_thread=False, use_cache=True)
    return Router(path="/", route_handlers=webhook_routes(), dependencies={"webhooks": provide})


SERVICE = Service("email", EmailSettings, run)


def main() -> None:
    run_process(SERVICE)
