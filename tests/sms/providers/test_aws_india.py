"""Text messages through AWS to India, where senders and texts are registered."""

import json

import pytest

from support.answering import answering, http
from support.sms_providers import PHONE, config_of, outbound, sending
from tidings.sms.providers.aws.provider import IndiaRegistration

INDIA = IndiaRegistration(entity_id="1201", template_ids={"code": "1207", "shipped": "1208"})


@pytest.mark.parametrize(
    ("to", "template", "expected"),
    [
        ("+918123456789", "shipped", {"IN_ENTITY_ID": "1201", "IN_TEMPLATE_ID": "1208"}),
        ("+918123456789", "other", None),
        (PHONE, "shipped", None),
    ],
)
async def test_registered_ids(to, template, expected):
    """Only registered templates to recipients in India get the ids."""
    async with (
        answering(http(500)) as server,
        sending(config_of("aws", url=server.url, india=INDIA)) as client,
    ):
        await client.refused(outbound(to=to, template_id=template))
    fields = json.loads(server.requests[0].partition(b"\r\n\r\n")[2])
    assert fields.get("DestinationCountryParameters") == expected
