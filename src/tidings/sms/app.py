"""Puts the SMS service together."""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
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
from tidings.delivery.receipts.worker import consuming_receipts
from tidings.delivery.worker import ChannelRuntime, Collaborators, run_channel
from tidings.kit.auth import ServiceTokens
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.http.process import Service, run_process
from tidings.kit.outbound import Outbound, open_outbound
from tidings.rendering.bounded import open_renderer
from tidings.sms.channel import SmsChannel
from tidings.sms.diagnosis import UnlistedCountries, look_at_origins, look_at_senders
from tidings.sms.limits import SmsGuard
from tidings.sms.providers.registry import make_providers, open_webhooks
from tidings.sms.providers.resources import SmsResources
from tidings.sms.providers.sandbox import SmsSandboxProvider
from tidings.sms.receipts import SMS_RECEIPTS
from tidings.sms.settings import SmsSettings


async def run(settings: SmsSettings) -> None:
    providers = settings.providers()
    countries, rejected = UnlistedCountries(), RejectedWebhooks()
    certificates = open_outbound(allow=simulated_hosts(providers.configs.values()))
    async with certificates as outbound, open_renderer() as renderer:

        def make_channel(given: Collaborators) -> SmsChannel:
            return SmsChannel(
                renderer,
                make_providers(providers, _resources(settings, given, outbound)),
                SmsSandboxProvider(receipts_publisher(given.broker, Channel.SMS)),
                given.users,
                SmsGuard(given.redis, settings.limits, countries.turned_away),
            )

        await run_channel(
            "sms",
            settings,
            providers,
            make_channel,
            routes=[_webhooks(settings, providers, outbound, rejected)],
            beside=[partial(_applying_receipts, settings)],
            looks=lambda runtime: [*_looks(settings, providers, runtime), countries.check, rejected.check],
        )


def _resources(settings: SmsSettings, given: Collaborators, outbound: Outbound) -> SmsResources:
    return SmsResources(given.session, settings.public_url, outbound, settings.countries, given.redis)


def _looks(settings: SmsSettings, providers: Providers, runtime: ChannelRuntime) -> Sequence[DiagnosticCheck]:
    tokens = ServiceTokens("sms", *settings.service_secrets)
    users = ServiceHttp(runtime.collaborators.session, settings.users_url, partial(tokens.sign, "users"))
    return [
        *look_at_origins(providers, settings.countries),
        *look_at_senders(users, settings.countries),
    ]


def _applying_receipts(settings: SmsSettings, runtime: ChannelRuntime) -> AbstractAsyncContextManager[None]:
    given = runtime.collaborators
    return consuming_receipts(
        SMS_RECEIPTS,
        given.broker,
        providers=runtime.routes.by_name,
        redis=given.redis,
        users=given.users,
        ledger=given.ledger,
        reporter=given.reporter,
        quotes=given.quotes,
        limit=settings.shutdown_seconds,
    )


def _webhooks(
    settings: SmsSettings, providers: Providers, outbound: Outbound, rejected: RejectedWebhooks
) -> Router:
    def webhooks(runtime: NamedDependency[ChannelRuntime]) -> ProviderWebhooks:
        given = runtime.collaborators
        resources = _resources(settings, given, outbound)
        by_name = open_webhooks(providers.configs, resources)
        return ProviderWebhooks(by_name, receipts_publisher(given.broker, Channel.SMS), rejected)

    provide = Provide(webhooks, sync_to_thread=False, use_cache=True)
    return Router(path="/", route_handlers=webhook_routes(), dependencies={"webhooks": provide})


SERVICE = Service("sms", SmsSettings, run)


def main() -> None:
    run_process(SERVICE)
