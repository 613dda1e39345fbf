"""A start leaves out what the first send does not need, and a patient client does not notice a restart."""

import asyncio
import re

import psutil
import pytest

from deploy.installation import PORTS, SMS_PROVIDERS
from serve.hosting import open_platform
from support.connections import http_client
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.cli.serve.listeners import default_listeners
from tidings.kit.security.auth import ServiceTokens
from tidings.lab.simulator.app import API as SIMULATOR
from tidings.outbox.app import API as OUTBOX
from tidings_client import AsyncTidings

pytestmark = pytest.mark.expensive


@pytest.fixture
async def platform(postgres_admin_url):
    async with open_platform(postgres_admin_url) as platform:
        yield platform


async def test_send_during_a_restart(platform):
    """A send waits for the next process, which delivers it without DNS library, tracing or subprocess."""
    first = await platform.start()
    sms = {"id": "code", "schema": {"type": "object"}, "content": {"en": {"sms": {"text": "Hello"}}}}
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


async def test_all_routes_can_be_prepared(platform):
    """A service's description prepares all of its routes, so it fails if a handler has a wrong signature."""
    assert SIMULATOR.document["paths"]
    assert OUTBOX.document["paths"]
    container = await platform.start(
        TIDINGS_OPTIONAL_SERVICES="inbox,sms,chat",
        TIDINGS_SMS_COUNTRIES="GB",
        SIMULATOR_URL=str(platform.simulator.http.base_url).rstrip("/"),
        TIDINGS_SMS_PROVIDERS_FILE=str(SMS_PROVIDERS),
    )
    listeners = default_listeners(container.variables)
    for service in PORTS:
        async with http_client(f"http://127.0.0.1:{listeners[f'TIDINGS_{service.upper()}_PORT']}") as http:
            response = await http.get("/schema/openapi.json")
        assert response.status_code == 200, (service, response.text)
