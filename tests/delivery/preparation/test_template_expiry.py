"""Messages that were accepted without their template, which has `expires_after`."""

from datetime import timedelta
from uuid import uuid4

import pytest

from delivery.outside import emails_to
from tidings.kit.ids import now


@pytest.mark.parametrize(("minutes", "arrivals"), [(600, 1), ("600", 1), (5, 0), ("ten", 0)])
async def test_worker_applies_the_expiry(
    handler, simulator, world, new_message, address, *, minutes, arrivals
):
    """The message is only sent if its time is known, and is not over."""
    template = {
        "id": f"code-{uuid4()}",
        "category": "general",
        "content": {"en": {"email": {"subject": "Code", "text": "For {{ minutes }} minutes"}}},
        "expires_after": {"minutes": "minutes"},
    }
    message = new_message(
        template_id=await world.templates.add("/templates", template),
        variables={"minutes": minutes},
        expires_from=now() - timedelta(minutes=6),
    )
    await handler.deliver(message)
    assert len(await emails_to(simulator, address)) == arrivals
