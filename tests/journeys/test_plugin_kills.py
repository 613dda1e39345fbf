"""The email service is killed while it sends through the example plug-in, and nothing is lost."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Iterator

import pytest
from aiohttp import web

from journeys.ledger_of_all import Arrivals, accept_many, counted
from support.commands import folder_for_homes
from support.example_provider import installed_example
from support.polling import eventually
from support.ports import free_port
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode
from support.stack import Stack

pytestmark = [pytest.mark.journey, pytest.mark.rabbitmq, pytest.mark.long]

MANY = 1_000
KILL_AT = (100, 300, 500, 700, 900)
"""The numbers of the requests during which the email service is killed."""
RESPONSE_SECONDS = 0.1
MAY_HAVE_ARRIVED = "so it may have arrived before"
"""The reason before these words is a dead worker or a missing response, depending on who takes over."""
PROVIDERS = """
[providers.acme]
kind = "acme.mail"
api_key = "test-key"
webhook_token = "test-token"
url = "http://127.0.0.1:{port}"
"""


class KillingAcme:
    """Acme's API. It kills the email service after it has read a request, and before it responds."""

    def __init__(self) -> None:
        self.port = free_port()
        self.stack: Stack
        self.arrived: list[str] = []
        self.cut_off: dict[int, set[str]] = {}
        """For each killed process, the notifications whose requests had no response yet."""
        self._under_way: set[str] = set()

    async def send(self, request: web.Request) -> web.Response:
        reference = (await request.json())["reference"]
        self.arrived.append(reference)
        self._under_way.add(reference)
        if len(self.arrived) in KILL_AT:
            await eventually(lambda: self.stack.service_pid("email") not in self.cut_off)
            self.cut_off[self.stack.kill("email")] = set(self._under_way)
        await asyncio.sleep(RESPONSE_SECONDS)  # the provider's latency
        self._under_way.discard(reference)
        return web.json_response({"id": f"acme-{reference}"})

    async def show_account(self, _request: web.Request) -> web.Response:
        return web.json_response({})

    async def count_arrivals(self, _stack: Stack) -> Arrivals:
        return Counter((reference, "person") for reference in self.arrived)


@pytest.fixture
async def acme() -> AsyncIterator[KillingAcme]:
    mock = KillingAcme()
    app = web.Application()
    app.add_routes([web.post("/emails", mock.send), web.get("/account", mock.show_account)])
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", mock.port).start()
    yield mock
    await runner.cleanup()


@pytest.fixture
def servers() -> Iterator[dict[str, str]]:
    """A RabbitMQ node and a Valkey server that no other installation uses, as options of `tidings up`."""
    rabbit = RabbitNode()
    valkey = ValkeyNode(hz="1")
    try:
        rabbit.start()
        yield {"broker": rabbit.url, "cache": valkey.url}
    finally:
        valkey.stop()
        rabbit.remove()


@pytest.fixture
async def acme_stack(acme: KillingAcme, servers: dict[str, str]) -> AsyncIterator[Stack]:
    """`tidings up` with Acme as its only email provider."""
    with installed_example(), folder_for_homes() as folder:
        file = folder / "providers.toml"
        file.write_text(PROVIDERS.format(port=acme.port))
        env = {"TIDINGS_EMAIL_PROVIDERS_FILE": str(file), "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "0"}
        acme.stack = await Stack.start(folder / "home", env=env, options=servers)
        yield acme.stack
        assert await acme.stack.stop() == 0, acme.stack.output


async def test_plugin_loses_nothing_when_workers_are_killed(acme_stack: Stack, acme: KillingAcme) -> None:
    """All emails arrive, and the timeline of each duplicate says that an earlier outcome is unknown."""
    ids = await accept_many(acme_stack, MANY)
    await eventually(lambda: len(acme.cut_off) == len(KILL_AT))
    counts = await counted(acme_stack, ids, arrivals=acme.count_arrivals)
    assert counts.settled == {"sent": MANY}
    assert (counts.missing, counts.settled_twice) == (0, 0)

    under_way = [len(references) for references in acme.cut_off.values()]
    duplicates = {reference for reference, count in Counter(acme.arrived).items() if count > 1}
    figures = f"Requests under way at each kill: {under_way}; {len(duplicates)} arrived more than once"
    print(figures)  # noqa: T201 - shown with `pytest -s` and beside a failure
    assert all(under_way)
    # An email is only sent again if the kill really came before its response.
    assert set().union(*acme.cut_off.values()) <= duplicates
    for notification_id in duplicates:
        timeline = (await acme_stack.notification(notification_id))["timeline"]
        assert any(MAY_HAVE_ARRIVED in (step["detail"] or "") for step in timeline), timeline
