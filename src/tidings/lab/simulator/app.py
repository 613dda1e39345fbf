"""The simulator's process: several servers that share one memory."""

import asyncio
from pathlib import Path

from litestar.types import ASGIApp, Receive, Scope, Send

import tidings
from tidings.kit.http.process import Service, serve
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.lab.simulator import api
from tidings.lab.simulator.bell import api as bell
from tidings.lab.simulator.chats import api as chat_list
from tidings.lab.simulator.chats.messages import ChatJournal
from tidings.lab.simulator.chats.rates import ChatRates
from tidings.lab.simulator.demo.api import PushService, demo_routes
from tidings.lab.simulator.emails import EmailJournal
from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.pages.api import page_routes
from tidings.lab.simulator.pages.render import InboxPages
from tidings.lab.simulator.phones import api as phones
from tidings.lab.simulator.phones.messages import OptOuts, ReplyJournal, SmsJournal
from tidings.lab.simulator.providers.apns.server import serve_apns
from tidings.lab.simulator.providers.aws import sns
from tidings.lab.simulator.providers.chat.responder import ChatResponder
from tidings.lab.simulator.providers.fcm.service_account import open_service_account
from tidings.lab.simulator.providers.http import ApiResponder, HttpConnection
from tidings.lab.simulator.providers.registry import provider_memories, provider_routes
from tidings.lab.simulator.providers.sendgrid.webhook import SendGridKey
from tidings.lab.simulator.providers.sms import SmsResponder
from tidings.lab.simulator.providers.smtp.server import serve_smtp
from tidings.lab.simulator.pushes import PushJournal
from tidings.lab.simulator.settings import SimulatorSettings
from tidings.lab.simulator.webhooks import api as webhooks
from tidings.lab.simulator.webhooks.sender import WebhookSender
from tidings.lab.simulator.webhooks.storms import Storms

# FCM accepts 4 KiB per message, and the API only a little more. A larger body must be a mistake.
MAX_BODY_BYTES = 1024 * 1024

API = HttpApi(
    name="simulator",
    version=tidings.__version__,
    routes=[
        page_routes(),
        *api.routes,
        *phones.routes,
        *chat_list.routes,
        *provider_routes(),
        *webhooks.routes,
        *sns.routes,
        *demo_routes(),
        *bell.routes,
    ],
    max_body_bytes=MAX_BODY_BYTES,
)


def _trust_all_callers(app: ASGIApp) -> ASGIApp:
    """Providers check their own credentials, and accept emails larger than `BodyBudget`."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        scope["user"] = "anyone"
        await app(scope, receive, send)

    return middleware


async def run(settings: SimulatorSettings) -> None:
    """Accept emails and pushes until SIGTERM or SIGINT.

    Raises:
        SettingsError: the SMTP port is in use, or the key file contains something else.
    """
    anywhere = settings.host in {"0.0.0.0", "::"}
    url = f"http://{'127.0.0.1' if anywhere else settings.host}:{settings.port}"
    most = settings.max_messages
    most_bytes = settings.max_megabytes * 1024 * 1024
    emails = EmailJournal(max_entries=most, max_bytes=most_bytes, size=lambda stored: len(stored.raw))
    # The body of a chat message is also kept decoded, and as it is shown.
    chats = ChatJournal(max_entries=most, max_bytes=most_bytes, size=lambda stored: 3 * len(stored.body))
    pushes = PushJournal(max_entries=most)
    text_messages = SmsJournal(max_entries=most)
    faults = Faults()
    rates = ChatRates()
    account = await asyncio.to_thread(
        open_service_account, Path(settings.service_account_file), token_uri=f"{url}/oauth/token"
    )
    sendgrid_key = SendGridKey(account.private_key)
    topics = sns.Sns(url, account.key())
    sender = WebhookSender(sendgrid_key, topics)
    storms = Storms(sender)
    app = build_app(
        API,
        authenticator=Authenticator(ServiceTokens("simulator", *settings.service_secrets)),
        checks={},
        provides=[
            emails,
            pushes,
            faults,
            text_messages,
            ReplyJournal(max_entries=most),
            OptOuts(),
            PushService(settings.push_url),
            settings,
            ApiResponder(emails, faults, sender.announce),
            SmsResponder(text_messages, faults, sender),
            chats,
            rates,
            ChatResponder(chats, rates, faults),
            sender,
            sendgrid_key,
            topics,
            storms,
            *provider_memories(account),
            InboxPages(f"{settings.host}:{settings.smtp_port}", url),
        ],
    )
    async with (
        serve_smtp(emails, faults, settings, sender.announce_relayed),
        serve_apns(pushes, faults, settings),
        sender.running(),
    ):
        try:
            app.asgi_handler = _trust_all_callers(app.asgi_handler)
            await serve(app, settings, protocol=HttpConnection)
        finally:
            await storms.end()


SERVICE = Service("simulator", SimulatorSettings, run)
