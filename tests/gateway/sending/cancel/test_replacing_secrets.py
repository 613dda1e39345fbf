"""`replace_key` with codes and links, which are sent immediately and are secret."""

import pytest

from gateway.sending.accept.crowds import PATH, accepted, add_choosing_template
from support.world import fresh_address

pytestmark = pytest.mark.background_jobs


async def test_new_link_replaces_the_waiting_one(caller, world):
    """A request that only differs in its secret is not a duplicate, and the API shows neither link."""
    template_id = await add_choosing_template(world, schema={"properties": {"link": {"writeOnly": True}}})
    common = {"template_id": template_id, "user_id": None, "to": fresh_address(), "replace_key": "reset"}

    async def send(token):
        variables = {"name": "Ada", "link": f"https://example.com/reset?token={token}"}
        return await accepted(caller.http, caller.new_body(**common, variables=variables))

    first, second = await send("b7c1"), await send("e5d2")

    assert not second.get("deduplicated")
    assert second["replaced"] == [first["id"]]
    for one, is_cancelled in ((first, True), (second, False)):
        shown = (await caller.http.get(f"{PATH}/{one['id']}")).raise_for_status()
        assert (shown.json()["status"] == "cancelled") is is_cancelled
        assert "token=" not in shown.text
