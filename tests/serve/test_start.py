"""A start leaves out what the first send does not need, and a patient client does not notice a restart."""

import asyncio
import re

import psutil
import pytest

from deploy.installation import PORTS
from serve.hosting import open_platform
from support.connections import http_client
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.cli.serve.listeners import default_listeners
from tidings_client import AsyncTidings

pytestmark = pytest.mark.expensive


@pytest.fixture
async def platform(postgres_admin_url):
    async with open_platform(postgres_admin_url) as platform:
        yield platform


async def test_send_during_a_restart(platform):
    """A send waits for the next process, which delivers it without DNS library, tracing or subprocess."""
    first = await platform.start()
    await platform.deliver_welcome(first)
    assert await first.process.end() == 0

    async with AsyncTidings(f"http://127.0.0.1:{first.port}", platform.key, patience=TIMEOUT) as tidings:
        variables = {"name": "Ada", "link": "https://shop.example"}
        _, second = await asyncio.gather(
            tidings.send("waiting@example.com", "welcome", variables),
            platform.start(PORT=str(first.port), PYTHONPROFILEIMPORTTIME="1"),
        )
    await eventually(lambda: platform.emails_to("waiting@example.com"))

    imported = set(re.findall(r"^import time:.*\| +(\S+)$", second.log, re.MULTILINE))
    assert "tidings.email.app" in imported
    assert not imported & {"dns", "opentelemetry.trace", "aio_pika"}
    assert psutil.Process(second.process.pid).children() == []


async def test_all_routes_can_be_prepared(platform):
    """A service's description prepares all of its routes, so it fails if a handler has a wrong signature."""
    container = await platform.start()
    listeners = default_listeners(container.variables)
    for service in PORTS:
        async with http_client(f"http://127.0.0.1:{listeners[f'TIDINGS_{service.upper()}_PORT']}") as http:
            response = await http.get("/schema/openapi.json")
        assert response.status_code == 200, (service, response.text)
