"""Puts the push service together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import cache, partial
from uuid import UUID

from litestar import Litestar

from tidings.client.internal.links import engagement_path
from tidings.contracts.codes import Channel
from tidings.delivery.providers_file import Providers
from tidings.delivery.worker import channel_api, open_channel_app, open_collaborators, open_runtime
from tidings.kit.http.process import Service, serving
from tidings.kit.http.service import HttpApi
from tidings.kit.ids import now
from tidings.kit.security.outbound import open_outbound
from tidings.kit.security.signed_links import as_text
from tidings.push.browser.api import routes
from tidings.push.channel import PushChannel
from tidings.push.providers.expo.provider import ExpoProvider
from tidings.push.providers.fcm.provider import FcmProvider
from tidings.push.providers.registry import PUSH_KINDS
from tidings.push.providers.resources import PushResources
from tidings.push.providers.sandbox import PushSandboxProvider
from tidings.push.providers.webpush.keys import public_point
from tidings.push.providers.webpush.provider import WebPushConfig, private_key
from tidings.push.receipts.tickets import Tickets
from tidings.push.receipts.worker import consuming_tickets
from tidings.push.settings import PushSettings


@asynccontextmanager
async def open_app(settings: PushSettings) -> AsyncIterator[Litestar]:
    """The application, which sends pushes and requests their receipts for as long as the block runs."""
    providers = settings.providers()
    async with (
        open_outbound(allow=frozenset(settings.webpush_hosts), connections=settings.total_slots) as outbound,
        open_collaborators(Channel.PUSH, settings) as given,
    ):
        resources = PushResources(given.session, outbound, partial(_report_url, settings))
        made = PUSH_KINDS.providers(providers.configs, resources)
        for provider in made:
            if isinstance(provider, FcmProvider):
                provider.check_key()
        with_receipts = [provider for provider in made if isinstance(provider, ExpoProvider)]
        tickets = Tickets(given.broker, {one.name for one in with_receipts}, settings.receipt_seconds)
        channel = PushChannel(
            made, PushSandboxProvider(), given.renderer, given.users, tickets, settings.remedy
        )
        async with (
            open_runtime(channel, providers, given) as runtime,
            consuming_tickets(with_receipts, tickets, runtime),
            open_channel_app(runtime, _build_api(public_key(providers))) as app,
        ):
            yield app


def public_key(providers: Providers) -> str | None:
    """The VAPID key with which browsers subscribe: that of the first Web Push provider, if there is one."""
    for name, config in providers.configs.items():
        if isinstance(config, WebPushConfig):
            return as_text(public_point(private_key(name, config).public_key()))
    return None


@cache
def _build_api(key: str | None) -> HttpApi:
    return channel_api("push", routes(key))


def _report_url(settings: PushSettings, notification_id: UUID, device_id: UUID) -> str:
    path = engagement_path(settings.service_secret, notification_id, device_id, at=now())
    return settings.public_url.rstrip("/") + path


SERVICE = Service("push", PushSettings, serving(open_app, id_from="users"))
