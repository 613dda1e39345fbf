"""Secrets that a provider quotes in a delivery report, after their values were deleted."""

import pytest

from support.outbound_messages import new_message
from tidings.contracts.codes import Channel
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.secrets import HIDDEN
from tidings.delivery.reporting.quoted_secrets import SecretRedactor
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

LINK = "https://shop.example/reset?token=Zk3vQp9xTb2"


@pytest.fixture
async def redis(any_valkey_url):
    """A client of the shared Valkey server."""
    async with open_redis(any_valkey_url) as redis:
        yield redis


def with_secret(value):
    return new_message(Channel.EMAIL, variables={"secret": value}, secrets=[["variables", "secret"]])


async def shown(quotes, message, detail):
    """The text of a report about the message, as timelines get it."""
    report = Receipt(
        event_id="1",
        kind=ReceiptKind.SOFT_BOUNCE,
        notification_id=message.notification_id,
        at=now(),
        provider="relay",
        detail=detail,
    )
    (hidden,) = await quotes.redact([report])
    return hidden.detail.replace(HIDDEN, "*")


@pytest.mark.parametrize(
    ("secret", "detail", "expected"),
    [
        (
            "835112",
            "550 5.7.1 Subject '835112 is your code' (30007)",
            "550 5.7.1 Subject '* is your code' (30007)",
        ),
        (835112, "filtered: 835 112, 835-112", "filtered: *, *"),
        ("Sesame", "blocked word SESAME in text", "blocked word * in text"),
        (LINK, f"554 URL {LINK[:-4]}... is listed", "554 URL *... is listed"),
        ("Your code is 4173, thanks", "rejected 4173", "rejected *"),
        (f"<p>{'Dear customer. ' * 40}Use 835112</p>", "Dear customer: 835112", "Dear customer: *"),
        (" ".join(map(str, range(10_000, 13_000))), "550 5.1.1 id 77777 unknown", "550 5.1.1 id * unknown"),
        ("835112", "550 5.1.1 no such user", "550 5.1.1 no such user"),
    ],
    ids=["code", "groups", "word", "cut", "sentence", "email", "huge", "none"],
)
async def test_quoted_secrets_are_hidden(redis, secret, detail, expected):
    """Only the secret is hidden, in reports about its own notification, also after a change of the key."""
    message, later = with_secret(secret), SecretRedactor(redis, ["new key", "old key"])
    await SecretRedactor(redis, ["old key"]).remember(message)
    assert await shown(later, message, detail) == expected
    assert await shown(later, with_secret(secret), detail) == detail


async def test_codes_and_links_are_hidden_without_redis(own_valkey):
    """While Redis is down, sending continues, and reports lose the words that could be secrets."""
    async with open_redis(own_valkey.url) as redis:
        own_valkey.stop()
        quotes, message = SecretRedactor(redis, ["key"]), with_secret("835112")
        await quotes.remember(message)
        assert await shown(quotes, message, f"550-5.7.1 835112 and {LINK} fail") == "550-5.7.1 * and * fail"


async def test_pipeline_remembers_secrets(handler, new_message):
    """After a send, the secrets of the message are recognised."""
    message = new_message(variables={"name": "Ada", "code": "835112"}, secrets=[["variables", "code"]])
    await handler.deliver(message)
    assert await shown(handler.runtime.collaborators.quotes, message, "835112 is spam") == "* is spam"
