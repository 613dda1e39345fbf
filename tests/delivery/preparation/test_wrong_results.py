"""Messages whose text would be wrong, which the gateway could not find out."""

from uuid import uuid4

import msgspec
import pytest

from delivery.outside import emails_to

IF_TRIAL = "{% if person.plan == 'trial' %}Please pay{% endif %}"


@pytest.mark.parametrize(
    ("email", "goes_out_if_older"),
    [
        ({"subject": "{{ signer }} declined", "text": "Sorry"}, True),
        ({"subject": "Signed", "markdown": "[Open]({{ link }})"}, True),
        ({"subject": "{{ [signer]|reverse|join }}", "text": "Sorry"}, True),
        ({"subject": IF_TRIAL, "markdown": IF_TRIAL}, False),
    ],
)
async def test_wrong_result_is_not_sent(
    handler, simulator, world, new_message, address, *, email, goes_out_if_older
):
    """An object or a path stops only messages that are rendered strictly. A blank email is never sent."""
    template_id = await world.add_template(f"wrong-{uuid4()}", {"email": email})
    variables = {"signer": {"name": "Bo"}, "link": "/documents/17"}
    for strictly in (msgspec.UNSET, True):
        await handler.deliver(
            new_message(template_id=template_id, variables=variables, renders_strictly=strictly)
        )
        assert len(await emails_to(simulator, address)) == int(goes_out_if_older)
