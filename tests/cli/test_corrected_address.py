"""`tidings repeat` and `tidings dead-letters replay` after the user's address was corrected."""

import pytest

from cli.terminal import at_terminal
from journeys.test_address_of_record import Mover
from support.commands import run_command
from support.polling import eventually

pytestmark = pytest.mark.journey


@pytest.mark.parametrize("way", ["repeat", "replay", "job"])
async def test_commands_use_the_current_address_on_request(stack, way):
    """The command sends to the chosen address. Without a choice, it sends nothing and names both options."""
    mover = Mover(stack, "email")
    await stack.faults({"provider": "smtp", "smtp_code": 550, "times": 1, "match": mover.old})
    failed = await mover.settled("notifications", mover.request(mover.old))
    await mover.move(mover.new)

    async def letter_id():
        explained = await stack.http.get(f"{stack.gateway}/v1/notifications/{failed['id']}/explain")
        return explained.json()["dead_letter_id"]

    async def has_arrived():
        return await mover.arrivals() == [0, 1]

    await eventually(letter_id)
    words = {
        "repeat": ("repeat", failed["id"]),
        "replay": ("dead-letters", "replay", await letter_id(), "--again"),
        "job": ("dead-letters", "replay", "--user", mover.id, "--again"),
    }[way]
    await at_terminal(stack, "", *words, "--to-current-address")
    await eventually(has_arrived)
    code, shown = await run_command(*words, "--home", str(stack.home))
    assert way == "job" or code != 0, shown
    assert all(word in shown for word in ("address_changed", "--to-current-address", "--to-original-address"))
    code, shown = await run_command(*words, "--to-original-address", "--home", str(stack.home))
    assert (code, "Warning" in shown) == (0, False), shown
    listed = await stack.http.get(f"{stack.gateway}/v1/notifications", params={"user_id": mover.id})
    assert len(listed.json()["notifications"]) == 3
    ended = await stack.wait_settled(listed.json()["notifications"][0]["id"])
    assert (ended["recipient"]["address"], ended["reason"]) == (mover.old, "address_suppressed")
