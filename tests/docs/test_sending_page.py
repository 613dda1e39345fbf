"""The JSON examples in docs/sending.md and its reference are valid requests and responses.

`cli/test_usage_examples.py` runs its commands.
"""

import re
from typing import Any

import msgspec

from docs.markdown import ROOT, blocks
from tidings.contracts.batches import NewBatch
from tidings.contracts.codes import Reached
from tidings.contracts.notifications import Accepted, NewNotification

PAGE = ROOT / "docs" / "sending.md"
REFERENCE = ROOT / "docs" / "reference" / "sending.md"
IDEMPOTENCY = ROOT / "docs" / "reference" / "idempotency.md"
NEEDED = {"channel": "push", "user_id": "somebody", "template_id": "welcome"}


def examples(member: str) -> list[dict[str, Any]]:
    """The JSON examples with this field, without those that are shortened with `…`."""
    listed = [*blocks(PAGE), *blocks(REFERENCE), *blocks(IDEMPOTENCY)]
    whole = [block.text for block in listed if block.info == "json" and "…" not in block.text]
    return [shown for shown in map(msgspec.json.decode, whole) if member in shown]


def test_requests() -> None:
    """Each example is a valid request after the missing fields are added."""
    shown = [*examples("fallback"), *examples("dedupe_key"), *examples("email")]
    for one in shown:
        channels = msgspec.convert(NEEDED | one, NewNotification).channels
        assert len(set(channels)) == len(channels)
    assert len(shown) == 4


def test_batch() -> None:
    """The example of a batch is a valid batch."""
    (shown,) = examples("defaults")
    assert len(msgspec.convert(shown, NewBatch).notifications) == 2


def test_response() -> None:
    """The example of a response has all fields of a response."""
    (shown,) = examples("others")
    assert msgspec.to_builtins(msgspec.convert(shown, Accepted)) == shown


def test_values_of_unless() -> None:
    """The table of `unless` lists every value, in order."""
    table = REFERENCE.read_text("utf-8").partition("\n| `unless`")[2]
    rows = re.findall(r"^\| `(\w+)` \|", table, re.MULTILINE)
    assert rows[: len(Reached)] == [*Reached]
