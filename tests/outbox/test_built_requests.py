"""The relay sends the rows that `outbox_request` builds."""

from datetime import timedelta
from decimal import Decimal

import pytest

from outbox.test_faults import is_sent_once
from support.world import fresh_address
from tidings.kit.ids import now
from tidings_client import Refused, outbox_request


async def test_built_request_is_sent(outbox, installation):
    """Times, bytes and the characters that `jsonb` rejects do not fail the insert."""
    request = outbox_request(
        fresh_address(),
        category="general",
        subject="Hi\0",
        text="Cut \ud83d, path \\\0, escape \\u0000",
        email={"attachments": [{"filename": "a.txt", "content": b"\0"}]},
        replace_key="table-17",
        send_at=now() + timedelta(days=1),
    )
    assert request["content"]["email"] == {"subject": "Hi", "text": "Cut \ufffd, path \\, escape \\u0000"}
    rows = [await outbox.add(request)]
    rows.append(await outbox.add(outbox_request(fresh_address(), "welcome", {"name": Decimal("1.50")})))
    await outbox.run("send")
    for row in rows:
        assert await is_sent_once(outbox, installation, row)


@pytest.mark.parametrize(
    ("to", "options", "hint"),
    [
        (None, {"topic": "issue:17"}, '"followers": True'),
        (17, {"request_id": "a"}, "dedupe_key"),
        (17, {"send_at": now()}, "column"),
    ],
)
def test_mistakes_are_refused(to, options, hint: str):
    """A row cannot reach the followers by accident, or have a field that the relay rejects."""
    with pytest.raises(Refused, match=hint):
        outbox_request(to, "welcome", **options)
