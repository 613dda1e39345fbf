"""Browsers with a subscription: their private data, and their public endpoint."""

import secrets
from dataclasses import dataclass, field
from typing import Annotated, Any

import msgspec
from cachetools import FIFOCache
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from litestar import Request
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody
from msgspec import Meta

from tidings.kit.http.routes import Routes
from tidings.kit.security.signed_links import as_text

MAX_SUBSCRIPTIONS = 100_000
MAX_TOPICS = 4
"""Google does not say which topic it drops beyond this. Here it is the oldest.

Source: https://firebase.google.com/docs/cloud-messaging/customize-messages/collapsible-message-types
"""
SECRET_BYTES = 16


class BrowserKeys(msgspec.Struct, frozen=True):
    """A browser's public key and secret, in base64url."""

    p256dh: str
    auth: str


class PushSubscription(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The result of `PushSubscription.toJSON()` in a page.

    https://www.w3.org/TR/push-api/#pushsubscription-interface
    """

    endpoint: str
    expiration_time: float | None = None
    keys: BrowserKeys


class NewSubscription(msgspec.Struct, frozen=True, forbid_unknown_fields=True, rename="camel"):
    """With an `applicationServerKey`, only its owner can push, as in all current browsers."""

    application_server_key: Annotated[str, Meta(max_length=100)] | None = None


@dataclass(frozen=True, slots=True)
class Browser:
    """The data that stays in the browser, for decryption, and the messages that wait for it, by topic."""

    private_key: ec.EllipticCurvePrivateKey
    secret: bytes
    application_server_key: str | None
    waiting: dict[str, dict[str, Any]] = field(default_factory=dict)

    def keep_waiting(self, message: dict[str, Any]) -> None:
        """Keep a message while the browser is offline. It may replace another one."""
        topic = message["topic"]
        if topic is None:
            return
        if topic in self.waiting:
            self.waiting.pop(topic)["discarded"] = True
        elif len(self.waiting) == MAX_TOPICS:
            self.waiting.pop(next(iter(self.waiting)))["discarded"] = True
        self.waiting[topic] = message

    def public_keys(self) -> BrowserKeys:
        """The keys that the page sends to its server."""
        point = self.private_key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        return BrowserKeys(p256dh=as_text(point), auth=as_text(self.secret))


class Browsers(FIFOCache[str, Browser | None]):
    """Browsers by the secret part of their endpoints; None if the subscription has ended.

    Beyond 100,000, the oldest are deleted.
    """

    def __init__(self) -> None:
        super().__init__(MAX_SUBSCRIPTIONS)

    def add(self, application_server_key: str | None) -> tuple[str, Browser]:
        """A new browser and the secret part of its endpoint."""
        name = secrets.token_urlsafe(24)
        private_key = ec.generate_private_key(ec.SECP256R1())
        browser = Browser(private_key, secrets.token_bytes(SECRET_BYTES), application_server_key)
        self[name] = browser
        return name, browser


routes = Routes("/api/webpush/subscriptions", tags=["webpush"], security=[{}])
"""Replaces a browser, for tests and pages: subscribes and unsubscribes."""


@routes.post(summary="Subscribe, as a browser does")
async def subscribe(
    request: Request[Any, Any, Any],
    subscriptions: NamedDependency[Browsers],
    data: JSONBody[NewSubscription | None] = None,
) -> PushSubscription:
    """Create an endpoint of this simulator, and keys for encryption."""
    key = data.application_server_key if data else None
    name, browser = subscriptions.add(key.rstrip("=") if key else None)
    endpoint = f"{str(request.base_url).rstrip('/')}/webpush/{name}"
    return PushSubscription(endpoint=endpoint, keys=browser.public_keys())


@routes.delete("/{name:str}", summary="Unsubscribe")
async def unsubscribe(name: FromPath[str], subscriptions: NamedDependency[Browsers]) -> None:
    """End a subscription. Pushes to its endpoint get a 410 from now on."""
    if name in subscriptions:  # as if the user turned notifications off
        subscriptions[name] = None
