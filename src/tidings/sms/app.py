"""Puts the SMS service together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from litestar import Litestar

from tidings.client.http import ServiceHttp
from tidings.contracts.codes import Channel
from tidings.contracts.users import SuppressionReason
from tidings.delivery.receipts.api import take_webhook
from tidings.delivery.receipts.publisher import receipts_publisher
from tidings.delivery.receipts.sns import simulated_hosts
from tidings.delivery.receipts.suppressions import SuppressionRules
from tidings.delivery.receipts.worker import ReceiptRules
from tidings.delivery.worker import channel_api, open_channel_app, open_collaborators, open_runtime
from tidings.kit.http.process import Service, serving
from tidings.kit.security.auth import ServiceTokens
from tidings.kit.security.outbound import open_outbound
from tidings.sms.channel import SmsChannel
from tidings.sms.diagnosis import UnlistedCountries, origin_checks, sender_checks
from tidings.sms.limits import SmsGuard
from tidings.sms.providers.registry import SMS_KINDS
from tidings.sms.providers.resources import SmsResources
from tidings.sms.providers.sandbox import SmsSandboxProvider
from tidings.sms.settings import SmsSettings

API = channel_api("sms", [take_webhook])
SMS_RECEIPTS: Final = ReceiptRules(
    channel=Channel.SMS,
    # Soft bounces do not count: a phone that was switched off for a week still needs one-time passwords.
    suppressions=SuppressionRules(
        "phone", opt_out=SuppressionReason.STOPPED, has_subscriptions=False, soft_bounces_count=False
    ),
)


@asynccontextmanager
async def open_app(settings: SmsSettings) -> AsyncIterator[Litestar]:
    """The application, which sends text messages and accepts their receipts for as long as the block runs."""
    providers = settings.providers()
    limits = settings.limits()
    countries = UnlistedCountries(limits.listed_in)
    tokens = ServiceTokens("sms", *settings.service_secrets)
    async with (
        open_outbound(allow=simulated_hosts(providers.configs.values())) as outbound,
        open_collaborators(Channel.SMS, settings) as given,
    ):
        resources = SmsResources(given.session, settings.public_url, outbound, limits.countries, given.redis)
        channel = SmsChannel(
            SMS_KINDS.providers(providers.configs, resources),
            SmsSandboxProvider(receipts_publisher(given.broker, Channel.SMS)),
            given.renderer,
            given.users,
            SmsGuard(given.redis, limits, countries.turned_away),
            providers.configs,
        )
        users = ServiceHttp(given.session, settings.users_url, partial(tokens.sign, "users"))
        checks = [
            *origin_checks(providers, limits.countries),
            *sender_checks(users, limits.countries),
            countries.check,
        ]
        webhooks = SMS_KINDS.webhooks(providers.configs, resources)
        async with (
            open_runtime(channel, providers, given) as runtime,
            open_channel_app(runtime, API, checks, receipts=SMS_RECEIPTS, webhooks=webhooks) as app,
        ):
            yield app


SERVICE = Service("sms", SmsSettings, serving(open_app, id_from="users"))
