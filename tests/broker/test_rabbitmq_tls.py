"""RabbitMQ with TLS and a certificate from a private authority."""

from pathlib import Path
from urllib.parse import urlsplit

import pytest
from structlog.testing import capture_logs

from broker.conftest import Engine
from broker.scripted import Script, messages
from support.certificates import Certificates
from support.polling import eventually
from support.relay import relay_to
from support.servers import PATIENCE
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import BrokerTopology

pytestmark = pytest.mark.rabbitmq


@pytest.mark.parametrize("engine", ["@rabbit"], indirect=True)
async def test_expired_certificate_is_renewed(
    engine: Engine, topology: BrokerTopology, queue: str, tmp_path: Path
) -> None:
    """With an expired certificate, a consumer waits and logs the reason, until it is renewed."""
    certificates, script = Certificates(tmp_path), Script()
    server = certificates.server("expired")
    async with relay_to(urlsplit(engine.url).port or 0, server) as (url, _):
        address = f"amqps://guest:guest@localhost:{urlsplit(url).port}/?cafile={certificates.authority}"
        async with open_broker(address, topology, publish_timeout=PATIENCE) as broker:
            with capture_logs() as lines:
                await broker.consume(queue, script, concurrency=1)
                await eventually(lambda: any("certificate has expired" in str(line) for line in lines))
            server.load_cert_chain(certificates.file("good"))
            await broker.publish(queue, messages(1))
            await eventually(lambda: len(script.deliveries) == 1)
