"""During a failure, all pages and the doctor name the same cause and start, and they recover afterwards."""

import asyncio
import html
import re
from dataclasses import dataclass
from datetime import datetime

import httpx
import pytest

from console.callback_receiver import callback_receiver
from support.hosted import served_stack
from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.client.sdk import Tidings
from tidings.contracts.callbacks import NewCallbackEndpoint
from tidings.contracts.providers import ProviderHealth
from tidings.kit.diagnosis.findings import Area
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

USERS = 6
"""A sender is paused after five different users."""
AREAS = {Area.PROVIDERS, Area.SERVICES}
CONTENTS = {
    "email": {"subject": "Hello", "text": "Hello"},
    "push": {"title": "Hello"},
    "sms": {"text": "Hello"},
    "inbox": {"title": "Hello"},
}


@dataclass(frozen=True)
class ProviderFailure:
    """A fault of the simulator, the `cause` that all pages name, and a part of the provider's `response`."""

    fault: dict[str, object]
    cause: str
    response: str
    waits: bool = True
    is_paged: bool = False


AFTER_BODY = {"provider": "smtp", "stage": "data", "smtp_code": 554}
PROVIDER_FAILURES = {
    ("email", "smtp"): [
        ProviderFailure(
            AFTER_BODY | {"text": "5.6.0 Message refused"},
            "has rejected every message",
            "554 5.6.0",
            waits=False,
        ),
        ProviderFailure(
            AFTER_BODY | {"text": "5.7.1 sending domain not verified"},
            "has rejected a sender",
            "554 5.7.1 sending domain not verified",
            is_paged=True,
        ),
    ],
    ("push", "fcm"): [
        ProviderFailure(
            {"provider": "fcm", "status": 401},
            "has rejected your account or credentials",
            "UNAUTHENTICATED",
            is_paged=True,
        )
    ],
    ("sms", "simulator"): [
        ProviderFailure({"provider": "sms-gateway", "status": 503}, "has been down", "503"),
        ProviderFailure({"provider": "sms-gateway", "latency_s": 600}, "has been down", "respon"),
    ],
}
ENDPOINT_FAILURES = {500: "500", 410: "410", None: "within"}
"""The status of the receiver, or None if it hangs, and a part of the cause."""


def text_of(markup):
    """The words of a page, with each time as the API writes it."""
    times = r'<time datetime="([^"]+)".*?</time>'
    markup = re.sub(times, lambda found: format_time(datetime.fromisoformat(found[1])), markup)
    return " ".join(html.unescape(re.sub(r"<[^>]+>", "", markup)).split())


class Observer:
    """Sends notifications, and reads the pages as a person on call."""

    def __init__(self, stack, tidings, console):
        self.stack = stack
        self.tidings = tidings
        self._console = console
        self._sent = 0

    async def send(self, channel):
        """Send a notification, to a new user if the channel has addresses."""
        self._sent += 1
        to = {"email": f"user{self._sent}@example.com", "sms": f"+447900900{200 + self._sent}"}.get(channel)
        fields = {"to": to, "user_id": None} if to else {}
        content = {channel: CONTENTS[channel]}
        return await self.stack.accept(
            channel, template_id=None, variables={}, content=content, category="transactional", **fields
        )

    async def page(self, path, tag="main", about=""):
        """The text of a page's elements with this tag that mention something."""
        markup = (await self._console.get(path)).raise_for_status().text
        parts = map(text_of, re.findall(rf"<{tag}\b.*?</{tag}>", markup, re.DOTALL))
        return " ".join(part for part in parts if about in part)

    async def doctor(self, about):
        """The findings about the provider or endpoint whose name ends like this."""
        findings = (await self.tidings.diagnosis.read()).findings
        return [one for one in findings if one.subject.endswith(about) and one.area in AREAS]

    async def provider(self, name):
        """The state of a provider in the API."""
        channels = (await self.tidings.providers.read()).channels
        return next(one for channel in channels for one in channel.providers if one.name == name)

    async def is_paged(self, name):
        """Whether the metric of `TidingsCredentialRefused` is set for a provider."""
        metrics = (await self.stack.http.get(f"{self.stack.gateway}/metrics")).raise_for_status().text
        return bool(re.search(rf'provider_credential_refused{{.*provider="{name}"}} 1', metrics))


async def check_provider_failure(observer, channel, name, failure):
    """Break a provider, compare all pages, and repair it."""
    stack = observer.stack
    fault = f"{stack.simulator}/api/faults/{channel}"
    person = f"/people/{stack.ready['user_id']}"
    begun = now()
    (await stack.http.put(fault, json=failure.fault)).raise_for_status()
    sent = [await observer.send(channel) for _ in range(USERS)]

    async def all_agree():
        state = await observer.provider(name)
        problem = f"{failure.cause} since {format_time(state.since)}"
        findings = await observer.doctor(name)
        if not any(problem in one.detail and failure.response in one.detail for one in findings):
            return False
        assert begun <= state.since
        assert "ok" not in {one.severity for one in findings}
        row = await observer.page("/providers", "tr", name)
        assert "Healthy" not in row
        texts = [row, await observer.page("/", "li", name), await observer.page(person)]
        if failure.waits:
            texts.append(await observer.page(f"/notifications/{sent[-1]}"))
            texts.append((await observer.tidings.notifications.explain(sent[-1])).summary)
        return all(problem in text for text in texts) and failure.response in row

    await eventually(all_agree)
    assert await observer.is_paged(name) == failure.is_paged

    (await stack.http.delete(fault)).raise_for_status()
    for one in sent:
        await stack.wait_settled(one)
    assert (await stack.wait_settled(await observer.send(channel)))["status"] in {"sent", "delivered"}

    async def all_recover():
        return (
            (await observer.provider(name)).health is ProviderHealth.HEALTHY
            and {one.severity for one in await observer.doctor(name)} == {"ok"}
            and "Healthy" in await observer.page("/providers", "tr", name)
            and not await observer.page("/", "li", f"provider {name}")
            and f"provider {name}" not in await observer.page(person)
        )

    await eventually(all_recover)
    assert not await observer.is_paged(name)


async def check_endpoint_failure(observer, receiver, endpoint, status, cause):
    """Break an endpoint's receiver, compare all pages, and repair it."""
    callbacks = observer.tidings.callbacks
    host = endpoint.host
    begun = now()
    if status is None:
        receiver.responds.clear()
    else:
        receiver.answers = status
    await observer.send("inbox")

    async def read_pages():
        return [
            await observer.page("/callbacks", "tr", host),
            await observer.page(f"/callbacks/{endpoint.id}"),
            await observer.page("/", "li", host),
        ]

    async def all_agree():
        health = (await callbacks.read(endpoint.id)).health
        details = [one.detail for one in await observer.doctor(host)]
        if health.since is None or not any(cause in one for one in details):
            return False
        assert begun <= health.since
        texts = [*details, *await read_pages()]
        assert not any("healthy" in text.lower() for text in texts)
        return all(cause in text and format_time(health.since) in text for text in texts)

    await eventually(all_agree)

    receiver.answers = 200
    receiver.responds.set()
    await callbacks.resume(endpoint.id)
    await observer.send("inbox")

    async def all_recover():
        if await observer.doctor(host):
            return False
        row, page, attention = await read_pages()
        return "Healthy" in row and "Healthy" in page and not attention

    await eventually(all_recover)


@pytest.mark.long
async def test_pages_and_doctor_agree_on_each_failure():
    """Each channel and the endpoint have their failures at the same time, because pauses take a minute."""
    port = free_port()
    variables = {
        "TIDINGS_CALLBACK_HOSTS": f"127.0.0.1:{port}",
        "TIDINGS_GATEWAY_CALLBACK_RETRY_DELAYS": ",".join(["2"] * 50),
        "TIDINGS_GATEWAY_CALLBACK_REST_SECONDS": "2",
        "TIDINGS_GATEWAY_CALLBACK_SECONDS": "5",
    }
    async with (
        callback_receiver(port) as receiver,
        served_stack(**variables) as stack,
        Tidings(stack.gateway, stack.ready["api_key"]) as tidings,
        httpx.AsyncClient(base_url=stack.gateway, timeout=TIMEOUT) as console,
    ):
        await console.post("/sign-in", data={"key": stack.ready["api_key"]})
        observer = Observer(stack, tidings, console)
        unused = await observer.page("/providers")
        assert "No provider has accepted a message" in unused
        assert "healthy" not in unused.lower()
        endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url, channels=["inbox"]))

        async def break_provider(channel, name, failures):
            for failure in failures:
                await check_provider_failure(observer, channel, name, failure)

        async with asyncio.TaskGroup() as group:
            for (channel, name), failures in PROVIDER_FAILURES.items():
                group.create_task(break_provider(channel, name, failures))
            for status, cause in ENDPOINT_FAILURES.items():
                await check_endpoint_failure(observer, receiver, endpoint, status, cause)
