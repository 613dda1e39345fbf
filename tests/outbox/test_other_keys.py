"""The application has another API key than its relay."""

import json
from datetime import timedelta

from docs.markdown import ROOT, blocks
from support.world import fresh_address
from tidings.kit.ids import now

CANCEL = "/v1/notifications/cancel"


def bearer(key):
    """The header for an API key."""
    return {"Authorization": f"Bearer {key['key']}"}


async def test_cancelling_as_in_the_manual(outbox, installation):
    """The manual's request cancels all recipients and fallbacks of one row, which `request_ids` does not."""
    api, headers = installation.api, bearer(await installation.key())
    request = {
        "to": [{"email": fresh_address(), "time_zone": "UTC"} for _ in range(2)],
        "category": "general",
        "channel": "email",
        "send_at_local": f"{now() + timedelta(days=3):%Y-%m-%d}T08:00:00",
        "fallback": {"channel": "push", "after_seconds": 600},
        "content": {"email": {"subject": "Hi", "text": "Hi"}, "push": {"title": "Hi"}},
    }
    row = await outbox.add(request)
    other = await outbox.add()
    key = await installation.key("notifications:write", "notifications:read", "users:write")
    await outbox.run("send", api_key=key["key"])
    assert await outbox.value("delete from {} where id = $1 returning status", row) == "accepted"
    by_id = await api.post(CANCEL, json={"request_ids": [f"outbox-{row}"]}, headers=headers)
    assert by_id.json()["unknown"] == [f"outbox-{row}"]

    [printed] = [one.text for one in blocks(ROOT / "docs/outbox.md") if "outbox-<id>" in one.text]
    answer = await api.post(CANCEL, json=json.loads(printed.replace("<id>", str(row))), headers=headers)
    assert (answer.json()["refused"], answer.json()["left"]) == (0, 0), answer.text

    async def states(of):
        found = await installation.notifications(of)
        return [(await api.get(f"/v1/notifications/{one}")).json()["status"] for one in found]

    assert await states(row) == ["cancelled"] * 4
    assert await states(other) != ["cancelled"]
