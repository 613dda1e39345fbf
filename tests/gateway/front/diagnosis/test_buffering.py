"""The check for a proxy that buffers the inbox's stream."""

import httpx
import pytest

from support.answering import answering, http
from support.polling import eventually
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from tidings.client.http import open_session
from tidings.gateway.front.diagnosis.buffering import PROBE_PATH, stream_buffering_check


async def test_stream_behind_a_proxy_that_buffers(gateway_app):
    """The gateway's own stream is fine. The same response in one piece is a warning."""
    async with serving(gateway_app, free_port()) as url, open_session() as session:

        async def passes():
            return [one.severity for one in await stream_buffering_check(session, url).examine()] == ["ok"]

        await eventually(passes)
        async with httpx.AsyncClient(timeout=TIMEOUT) as client:
            whole = await client.get(url + PROBE_PATH)
        assert whole.headers["x-accel-buffering"] == "no"
        async with answering(http(200, whole.text)) as proxy:
            (found,) = await stream_buffering_check(session, proxy.url).examine()
    assert (found.severity, "proxy_buffering off" in found.remedy) == ("warning", True)
    assert b"authorization" not in proxy.requests[0].lower()


@pytest.mark.parametrize("response", [http(404), http(200, "<html>"), b""], ids=["404", "page", "nothing"])
async def test_buffering_is_unknown_without_the_stream(response):
    """A public address that does not lead to the stream says nothing about buffering."""
    async with answering(response) as proxy, open_session() as session:
        (found,) = await stream_buffering_check(session, proxy.url).examine()
    assert found.severity == "unknown"
