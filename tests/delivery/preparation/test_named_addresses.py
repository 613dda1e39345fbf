"""The address of a message whose account has got another one since the request."""

from datetime import timedelta

import pytest

from delivery.outside import emails_to
from support.world import fresh_address
from tidings.kit.broker.port import Acknowledge
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


@pytest.mark.parametrize("follows", [True, False])
@pytest.mark.parametrize("wait", ["none", "scheduled", "retried", "late"])
async def test_message_follows_the_account_after_a_wait(
    *, handler, simulator, address, new_message, wait, follows
):
    """A message that is sent at once, or that must keep its address, goes to the named one."""
    named = fresh_address()
    times = {
        "none": {"accepted_at": now() + timedelta(hours=1)},  # however slow the machine is
        "scheduled": {"due_at": now()},
        "late": {"accepted_at": now() - timedelta(hours=1)},
    }
    message = new_message(address=named, follows_account=follows, **times.get(wait, {}))
    assert await handler.deliver(message, attempt=2 if wait == "retried" else 1) == Acknowledge()
    arrivals = [len(await emails_to(simulator, one)) for one in (named, address)]
    assert arrivals == ([0, 1] if follows and wait != "none" else [1, 0])
