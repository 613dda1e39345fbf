"""Puts the push service together."""

from contextlib import AbstractAsyncContextManager
from functools import partial
from uuid import UUID

from tidings.client.internal.links import engagement_path
from tidings.delivery.providers_file import Providers
from tidings.delivery.worker import ChannelRuntime, Collaborators, run_channel
from tidings.kit.broker.port import Broker
from tidings.kit.http.process import Service, run_process
from tidings.kit.ids import now
from tidings.kit.outbound import open_outbound
from tidings.push.browser.api import routes
from tidings.push.channel import PushChannel
from tidings.push.providers.fcm.provider import FcmProvider
from tidings.push.providers.registry import make_providers, make_receipts, receipt_givers
from tidings.push.providers.resources import PushResources, ReportUrl
from tidings.push.providers.webpush.keys import base64url, public_point
from tidings.push.providers.webpush.provider import WebPushConfig, private_key
from tidings.push.receipts.tickets import Tickets
from tidings.push.receipts.worker import consuming_tickets
from tidings.push.settings import PushSettings
from tidings.rendering.bounded import open_renderer


async def run(settings: PushSettings) -> None:
    providers = settings.providers()
    hosts, connections = frozenset(settings.webpush_hosts), settings.all_places
    async with (
        open_outbound(allow=hosts, connections=connections) as outbound,
        open_renderer() as renderer,
    ):

        def make_channel(collaborators: Collaborators) -> PushChannel:
            resources = PushResources(collaborators.session, outbound, _report_url(settings))
            made = make_providers(providers, resources)
            for provider in made:
                if isinstance(provider, FcmProvider):
                    provider.look_for_key()
            tickets = _tickets(settings, providers, collaborators.broker)
            return PushChannel(renderer, made, collaborators.users, tickets, settings.remedy)

        await run_channel(
            "push",
            settings,
            providers,
            make_channel,
            routes=routes(public_key(providers)),
            beside=[partial(_asking_for_receipts, settings, providers)],
        )


def public_key(providers: Providers) -> str | None:
    """The VAPID key with which browsers subscribe: that of the first Web Push provider, if there is one."""
    for name, config in providers.configs.items():
        if isinstance(config, WebPushConfig):
            return base64url(public_point(private_key(name, config).public_key()))
    return None


def _tickets(settings: PushSettings, providers: Providers, broker: Broker) -> Tickets:
    return Tickets(broker, receipt_givers(providers), settings.receipt_seconds)


def _asking_for_receipts(
    settings: PushSettings, providers: Providers, runtime: ChannelRuntime
) -> AbstractAsyncContextManager[None]:
    given = runtime.collaborators
    return consuming_tickets(
        given.broker,
        make_receipts(providers, given.session),
        tickets=_tickets(settings, providers, given.broker),
        pipeline=runtime.pipeline,
        users=given.users,
        reporter=given.reporter,
        quotes=given.quotes,
        limit=settings.shutdown_seconds,
    )


def _report_url(settings: PushSettings) -> ReportUrl:
    base = settings.public_url.rstrip("/")

    def url(notification_id: UUID, device_id: UUID) -> str:
        return base + engagement_path(settings.service_secret, notification_id, device_id, at=now())

    return url


SERVICE = Service("push", PushSettings, run)


def main() -> None:
    run_process(SERVICE)
