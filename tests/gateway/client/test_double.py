"""The test double of the small Python client, compared with the real gateway."""

import asyncio
from uuid import uuid4

from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from support.world import fresh_address
from tidings.gateway.app import open_app
from tidings_client import Tidings
from tidings_client.testing import fake_tidings


def outcomes(url):
    ada, bo, cy = (fresh_address() for _ in range(3))
    hello = {"subject": "Hello", "text": "Hello"}
    single, listed, shared = ({"dedupe_key": uuid4().hex} for _ in range(3))
    with Tidings(url, API_KEY) as client:
        responses = [client.send(to, **hello, **single) for to in (ada, ada, bo)]
        responses += [client.send(to, **hello, **listed) for to in ([ada, bo, bo], [bo, cy], [cy], [])]
        responses.append(client.send(ada, topic="issue:17", **hello))
        found = [(one.status, one.deduplicated, one.recipients) for one in responses]
        for batch in ([ada, bo, bo], [cy, bo]):
            items = client.send_many([{"to": to, **shared} for to in batch], **hello).items
            found.append([one.deduplicated for one in items])
        return found, responses[0].id == responses[2].id, client.read(responses[6].id).status


async def test_double_responds_like_the_gateway(settings):
    """Both deduplicate the same requests, count the same recipients, and suppress an empty list."""
    async with open_app(settings) as app, serving(app, free_port()) as url:
        real = await asyncio.to_thread(outcomes, url)
    with fake_tidings() as fake:
        assert outcomes(url) == real
    assert len(fake.sent) == 7
