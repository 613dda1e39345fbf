"""`GET /v1/providers`: the state of the providers of all channels."""

import msgspec

from support.ports import free_port
from tidings.contracts.providers import ProviderStates


async def test_channel_service_is_down(open_gateway):
    """A service that is down is shown as a gap, not as an error; a channel without an address is left out."""
    async with open_gateway(email_url=f"http://127.0.0.1:{free_port()}") as gateway:
        answer = await gateway.get("/v1/providers")
    assert answer.is_success, answer.text
    (email,) = msgspec.json.decode(answer.content, type=ProviderStates).channels
    assert (email.workers, email.gap) == (0, "The email service does not answer")
