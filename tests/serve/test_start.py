"""A start leaves out what the first send does not need, and a patient client does not notice a restart."""

import asyncio
import re

import psutil
import pytest

from serve.hosting import open_platform
from support.connections import http_client
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.cli.installation.serve_listeners import default_listeners
from tidings.kit.security.auth import ServiceTokens
from tidings_client import AsyncTidings

pytestmark = pytest.mark.expensive


@pytest.fixture
async def platform(postgres_admin_url):
    async with open_platform(postgres_admin_url) as platform:
        yield platform


async def test_send_during_a_restart(platform):
    """A send waits for the next process, which delivers it without DNS library, tracing or subprocess."""
    first = await platform.start()
    sms = {
        "id": "code",
        "category": "security",
        "schema": {"type": "object"},
        "content": {"en": {"sms": {"text": "Hello"}}},
    }
    (await first.http.post("/v1/templates", json=sms, headers=platform.authorization)).raise_for_status()
    assert await first.process.end() == 0

    async with AsyncTidings(f"http://127.0.0.1:{first.port}", platform.key, patience=TIMEOUT) as tidings:
        variables = {"name": "Ada", "link": "https://shop.example"}
        _, second = await asyncio.gather(
            tidings.send("waiting@example.com", "welcome", variables),
            platform.start(PORT=str(first.port), PYTHONPROFILEIMPORTTIME="1"),
        )
    await eventually(lambda: platform.emails_to("waiting@example.com"))

    templates_port = default_listeners(second.variables)["TIDINGS_TEMPLATES_PORT"]
    token = ServiceTokens("gateway", platform.variables["TIDINGS_SERVICE_SECRET"]).sign("templates")
    async with http_client(f"http://127.0.0.1:{templates_port}") as http:
        for template_id in ("code", "invoice"):  # Redis has not cached these, and they have schemas
            path = f"/templates/{template_id}/compiled"
            response = await http.get(path, headers={"Authorization": f"Bearer {token}"})
            assert response.raise_for_status().json()["schema"]

    imported = set(re.findall(r"^import time:.*\| +(\S+)$", second.log, re.MULTILINE))
    assert "tidings.email.diagnosis.resolver" in imported
    assert not imported & {"dns", "opentelemetry.trace", "aio_pika"}
    assert psutil.Process(second.process.pid).children() == []
