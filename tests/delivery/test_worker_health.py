"""The health checks of the email service."""

import asyncio
from time import monotonic
from typing import Any

import httpx
import msgspec
import pytest

from delivery.conftest import NewMessage
from delivery.outside import misbehave, publish
from simulator.running import Simulator
from support.answering import answering
from support.answering import http as http_response
from support.polling import eventually
from support.ports import free_port
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.email.app import open_email
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Broker

EVERYTHING = {"broker": "pass", "redis": "pass", "smtp": "pass"}


async def test_health_warns_of_paused_provider(
    settings: EmailSettings, broker: Broker, simulator: Simulator, new_message: NewMessage
) -> None:
    """A provider that rejects our credentials causes a warning with the reason, and sets a gauge."""
    alone = msgspec.structs.replace(settings, port=free_port())
    async with (
        service_process("email", alone),
        httpx.AsyncClient(base_url=f"http://127.0.0.1:{alone.port}", timeout=TIMEOUT) as http,
    ):

        async def well() -> bool:
            return _statuses(await http.get("/health/ready")) == EVERYTHING

        # A check has two seconds, and a machine that stops for a moment could miss that.
        await eventually(well)
        await misbehave(simulator, {"smtp_code": 535, "stage": "mail", "text": "5.7.8 Wrong password"})
        await publish(broker, new_message())

        health: dict[str, Any] = {}

        async def degraded() -> bool:
            answer = await http.get("/health/ready")
            health.update(answer.json(), code=answer.status_code)
            smtp = health["checks"]["smtp"].get("detail", "")
            others = {name: one for name, one in _statuses(answer).items() if name != "smtp"}
            return bool(smtp.startswith("open: smtp until ")) and set(others.values()) == {"pass"}

        await eventually(degraded)
        metrics = (await http.get("/metrics")).text

    assert (health["code"], health["status"], health["checks"]["smtp"]["status"]) == (200, "warn", "warn")
    assert "it denies access: 535 5.7.8 Wrong password" in health["checks"]["smtp"]["detail"]
    assert 'tidings_provider_credential_refused{channel="email",provider="smtp"} 1.0' in metrics
    assert 'tidings_provider_state{channel="email",provider="smtp",state="open"} 1.0' in metrics
    assert 'tidings_provider_state{channel="email",provider="smtp",state="closed"} 0.0' in metrics
    assert (
        'tidings_provider_attempts_total{channel="email",outcome="credential",provider="smtp"} 1.0' in metrics
    )


@pytest.mark.parametrize("status", [200, 401, 500])
async def test_health_checks_share_one_request(settings, tmp_path, status):
    """Health checks call a provider once a minute, even after a failure. The doctor always calls it."""
    async with answering(http_response(status, "{}")) as provider:
        file = tmp_path / "email.toml"
        file.write_text(f'providers.main = {{kind = "sendgrid", api_key = "a key", url = "{provider.url}"}}')
        async with open_email(msgspec.structs.replace(settings, providers_file=str(file))) as (runtime, _):
            check = runtime.routes.checks()["main"]
            started = monotonic()
            results = [await asyncio.gather(check(), check(), return_exceptions=True) for _ in range(10)]
            asked = len(provider.requests)
            assert 1 <= asked <= 1 + (monotonic() - started) // 60
            assert {one is None for pair in results for one in pair} == {status == 200}
            await runtime.routes.by_name["main"].provider.probe()
            assert len(provider.requests) == asked + 1


def _statuses(answer: httpx.Response) -> dict[str, str]:
    return {name: str(check["status"]) for name, check in answer.json()["checks"].items()}
