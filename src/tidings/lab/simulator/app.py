"""The simulator's process: several servers that share one memory."""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from litestar import Litestar

import tidings
from tidings.kit.auth import Authenticator, ServiceTokens
from tidings.kit.http.process import Service, run_process, serve
from tidings.kit.http.service import HttpApi, build_app
from tidings.lab.simulator.api import api_routes
from tidings.lab.simulator.bell import api as bell
from tidings.lab.simulator.chats.api import chat_list_routes
from tidings.lab.simulator.chats.messages import ChatJournal
from tidings.lab.simulator.chats.rates import ChatRates
from tidings.lab.simulator.demo.api import PushService, demo_routes
from tidings.lab.simulator.emails import EmailJournal
from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.pages.api import page_routes
from tidings.lab.simulator.pages.render import InboxPages
from tidings.lab.simulator.phones.api import phone_routes
from tidings.lab.simulator.phones.messages import SmsJournal
from tidings.lab.simulator.phones.opt_outs import OptOuts
from tidings.lab.simulator.phones.replies import ReplyJournal
from tidings.lab.simulator.providers.apns.server import serve_apns
from tidings.lab.simulator.providers.aws.sns import Sns, SnsKey, sns_routes
from tidings.lab.simulator.providers.chat.responder import ChatResponder
from tidings.lab.simulator.providers.fcm.service_account import ServiceAccount, open_service_account
from tidings.lab.simulator.providers.http import ApiResponder
from tidings.lab.simulator.providers.registry import provider_memories, provider_routes
from tidings.lab.simulator.providers.sendgrid.webhook import SendGridKey
from tidings.lab.simulator.providers.sms import SmsResponder
from tidings.lab.simulator.providers.smtp.server import serve_smtp
from tidings.lab.simulator.pushes import PushJournal
from tidings.lab.simulator.settings import SimulatorSettings
from tidings.lab.simulator.transport import HttpConnection
from tidings.lab.simulator.webhooks.api import webhook_routes
from tidings.lab.simulator.webhooks.sender import WebhookSender
from tidings.lab.simulator.webhooks.sms import SmsReports
from tidings.lab.simulator.webhooks.storms import Storms

# FCM accepts 4 KiB per message, and the API only a little more. A larger body must be a mistake.
MAX_BODY_BYTES = 1024 * 1024

API = HttpApi(
    name="simulator",
    version=tidings.__version__,
    routes=[
        page_routes(),
        api_routes(),
        phone_routes(),
        chat_list_routes(),
        *provider_routes(),
        webhook_routes(),
        sns_routes(),
        *demo_routes(),
        *bell.routes,
    ],
    max_body_bytes=MAX_BODY_BYTES,
)


class EventReporting:
    """The parts that report events. `own_url` is the simulator's address, `rsa_pem` its private key."""

    def __init__(self, own_url: str, rsa_pem: str) -> None:
        sendgrid_key = SendGridKey(rsa_pem)
        sns = Sns(own_url, SnsKey(rsa_pem))
        self.sender = WebhookSender(sendgrid_key, sns)
        self._storms = Storms(self.sender)
        self.provides = [self.sender, sendgrid_key, sns, self._storms]

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Report events while the context is open."""
        async with self.sender.running():
            try:
                yield
            finally:
                await self._storms.end()


async def run(settings: SimulatorSettings) -> None:
    """Accept emails and pushes until SIGTERM or SIGINT.

    Raises:
        SettingsError: the SMTP port is in use, or the key file contains something else.
    """
    emails = EmailJournal(
        max_entries=settings.max_messages,
        max_bytes=settings.max_megabytes * 1024 * 1024,
        size=lambda stored: len(stored.raw),
    )
    pushes = PushJournal(max_entries=settings.max_messages, max_bytes=sys.maxsize, size=lambda _: 0)
    faults = Faults()
    account = await asyncio.to_thread(
        open_service_account,
        Path(settings.service_account_file),
        token_uri=f"{_own_url(settings)}/oauth/token",
    )
    webhooks = EventReporting(_own_url(settings), account.private_key)
    app = _build(settings, emails=emails, pushes=pushes, faults=faults, account=account, webhooks=webhooks)
    async with serve_smtp(emails, faults, settings), serve_apns(pushes, faults, settings), webhooks.running():
        await serve(app, settings, protocol=HttpConnection)


SERVICE = Service("simulator", SimulatorSettings, run)


def main() -> None:
    run_process(SERVICE)


def _build(
    settings: SimulatorSettings,
    *,
    emails: EmailJournal,
    pushes: PushJournal,
    faults: Faults,
    account: ServiceAccount,
    webhooks: EventReporting,
) -> Litestar:
    limits = {"max_entries": settings.max_messages, "max_bytes": sys.maxsize}
    text_messages = SmsJournal(**limits, size=lambda _: 0)
    chats = ChatJournal(
        max_entries=settings.max_messages,
        max_bytes=settings.max_megabytes * 1024 * 1024,
        # The body is also kept decoded, and as it is shown.
        size=lambda stored: 3 * len(stored.body),
    )
    rates = ChatRates()
    return build_app(
        API,
        authenticator=Authenticator(ServiceTokens("simulator", *settings.service_secrets)),
        checks={},
        provides=[
            emails,
            pushes,
            faults,
            text_messages,
            ReplyJournal(**limits, size=lambda _: 0),
            OptOuts(),
            PushService(settings.push_url),
            settings,
            ApiResponder(emails, faults, webhooks.sender.announce),
            SmsResponder(text_messages, faults, SmsReports(webhooks.sender)),
            chats,
            rates,
            ChatResponder(chats, rates, faults),
            *webhooks.provides,
            *provider_memories(account),
            InboxPages(f"{settings.host}:{settings.smtp_port}", _own_url(settings)),
        ],
    )


def _own_url(settings: SimulatorSettings) -> str:
    anywhere = settings.host in {"0.0.0.0", "::"}
    return f"http://{'127.0.0.1' if anywhere else settings.host}:{settings.port}"
