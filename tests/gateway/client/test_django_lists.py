"""Django sends a list of messages in few requests, with the same results as one by one."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from uuid import uuid4

import msgspec
import pytest
from django.core.mail import EmailMessage

from clients.django_site import in_django, set_up_site
from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.gateway.app import open_app
from tidings_client import Refused
from tidings_client.django import EmailBackend

SINGLE = "/v1/notifications"
BATCH = "/v1/notifications/batch"


@dataclass
class Site:
    """A Django site, and a proxy before the gateway that notes its sends and can lose responses."""

    gateway: object
    app: object
    url: str = ""
    topic: str = field(default_factory=lambda: f"order:{uuid4().hex}")
    paths: list[str] = field(default_factory=list)
    loses_batches: bool = False

    async def __call__(self, scope, receive, send) -> None:
        if scope["path"] in {SINGLE, BATCH}:
            self.paths.append(scope["path"])
        if not (self.loses_batches and scope["path"] == BATCH):
            await self.app(scope, receive, send)
            return

        async def drop(_message) -> None:
            pass

        await self.app(scope, receive, drop)
        await send({"type": "http.response.start", "status": 503, "headers": [(b"retry-after", b"3600")]})
        await send({"type": "http.response.body", "body": b""})

    async def send(self, messages: Iterable[EmailMessage], **options: object):
        backend = EmailBackend(url=self.url, api_key=API_KEY, patience=TIMEOUT, topic=self.topic, **options)
        return await in_django(lambda: backend.send_messages(messages))

    async def accepted(self) -> list[dict]:
        """The notifications, oldest first."""
        page = await self.gateway.get(SINGLE, params={"topic": self.topic, "limit": 100})
        return page.json()["notifications"][::-1]

    async def numbers(self) -> list[int]:
        return [int(one["metadata"]["number"]) for one in await self.accepted()]


@pytest.fixture
async def site(gateway, gateway_app):
    await in_django(set_up_site)
    site = Site(gateway, gateway_app)
    async with serving(site, free_port()) as site.url:
        yield site


def numbered(count: int, text: str = "Shipped") -> list[EmailMessage]:
    messages = [EmailMessage(f"Order {number}", text, to=[fresh_address()]) for number in range(count)]
    for number, message in enumerate(messages):
        message.tidings = {"metadata": {"number": str(number)}}
    return messages


async def test_messages_share_a_request(site):
    """Each message is a notification in the list's order, also if two go to the same address."""
    messages = numbered(4)
    messages[2].to = messages[0].to
    sent = await site.send(messages)
    assert (sent, site.paths) == (4, [BATCH])
    assert await site.numbers() == [0, 1, 2, 3]
    assert str(sent.id) == (await site.accepted())[0]["id"]


@pytest.mark.parametrize(("count", "chars"), [(101, 10), (4, 400_000)])
async def test_requests_have_a_limited_size(site, count, chars):
    """A request ends after 100 messages, or after a million characters."""
    assert await site.send(numbered(count, "x" * chars)) == count
    assert site.paths == [BATCH, SINGLE]


@pytest.mark.parametrize("own", ["request_id", "dedupe_key", "replace_key", "file"])
async def test_message_with_a_key_or_a_file_goes_alone(site, own):
    """It keeps its place between the messages that share requests."""
    messages = numbered(5)
    if own == "file":
        messages[2].attach("receipt.txt", "Paid", "text/plain")
    else:
        messages[2].tidings[own] = uuid4().hex
    assert await site.send(messages) == 5
    assert (site.paths, await site.numbers()) == ([BATCH, SINGLE, BATCH], [0, 1, 2, 3, 4])


async def test_lost_response_sends_nothing_twice(site):
    """The messages of a batch that was accepted unnoticed are recognised when they come again."""
    site.loses_batches = True
    sent = await site.send(numbered(3))
    assert (sent, site.paths) == (3, [BATCH, SINGLE, SINGLE, SINGLE])
    assert await site.numbers() == [0, 1, 2]
    assert str(sent.id) == (await site.accepted())[0]["id"]


def spoil(message: EmailMessage, fault: str) -> None:
    match fault:
        case "address":
            message.to = ["ada@"]
        case "category":
            message.tidings["category"] = "no-such-category"
        case "header":
            message.extra_headers["X-Tidings-Confidential"] = "perhaps"


@pytest.mark.parametrize("fault", ["address", "category", "header"])
async def test_error_is_that_of_the_message_alone(site, fault):
    """Earlier messages are sent, and later ones are not."""
    messages = numbered(4)
    spoil(messages[2], fault)
    with pytest.raises(Refused) as alone:
        await site.send([messages[2]])
    with pytest.raises(Refused) as in_list:
        await site.send(messages)
    assert (str(in_list.value), in_list.value.errors) == (str(alone.value), alone.value.errors)
    assert await site.numbers() == [0, 1]


@pytest.mark.parametrize("fault", ["address", "category", "header"])
async def test_silent_failure_loses_only_its_message(site, fault, caplog):
    """The others are sent and counted, and the failure is logged once."""
    messages = numbered(4)
    spoil(messages[2], fault)
    assert await site.send(messages, fail_silently=True) == 3
    assert await site.numbers() == [0, 1, 3]
    assert caplog.text.count("Tidings has not accepted an email") == 1


async def test_rejected_address_leaves_the_others_in_batches(site):
    """A list with a wrong address needs few requests more."""
    messages = numbered(32)
    spoil(messages[5], "address")
    assert await site.send(messages, fail_silently=True) == 31
    assert site.paths.count(SINGLE) == 2


async def test_messages_before_an_exception_are_sent(site):
    """If the application fails to produce a message, the earlier ones have been sent."""

    def produce():
        yield from numbered(2)
        raise LookupError

    with pytest.raises(LookupError):
        await site.send(produce(), fail_silently=True)
    assert await site.numbers() == [0, 1]


async def test_rejected_batch_uses_up_no_limit(site, settings, valkey_url):
    """A recipient gets as many messages of a list as the limit allows."""
    messages = numbered(4)
    messages[1].to = messages[2].to = messages[0].to
    limited = msgspec.structs.replace(settings, cache_url=valkey_url, limit_recipient_per_hour=2)
    async with open_app(limited, background=False) as site.app:
        assert await site.send(messages, fail_silently=True) == 3
    assert await site.numbers() == [0, 1, 3]
