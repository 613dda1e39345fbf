"""The JSON examples in docs/sending.md are valid requests.

`cli/test_usage_examples.py` runs its commands.
"""

from typing import Any

import msgspec

from docs.markdown import ROOT, blocks
from tidings.contracts.batches import NewBatch
from tidings.contracts.notifications import NewNotification

PAGE = ROOT / "docs" / "sending.md"
NEEDED = {"channel": "push", "user_id": "somebody", "template_id": "welcome"}


def examples(member: str) -> list[dict[str, Any]]:
    """The JSON examples with this field, without those that are shortened with `…`."""
    whole = [block.text for block in blocks(PAGE) if block.info == "json" and "…" not in block.text]
    return [shown for shown in map(msgspec.json.decode, whole) if member in shown]


def test_requests() -> None:
    """Each example is a valid request after the missing fields are added."""
    shown = [*examples("fallback"), *examples("dedupe_key"), *examples("email")]
    for one in shown:
        channels = msgspec.convert(NEEDED | one, NewNotification).channels
        assert len(set(channels)) == len(channels)
    assert len(shown) == 3


def test_batch() -> None:
    """The example of a batch is a valid batch."""
    (shown,) = examples("defaults")
    assert len(msgspec.convert(shown, NewBatch).notifications) == 2
