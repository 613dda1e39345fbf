"""The record of the order of keys, which `jsonb` sorts."""

import json
import re
from uuid import uuid4

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import DeadLetterEdits
from tidings.contracts.key_order import in_order, key_order_of, with_key_order
from tidings.contracts.messages import DeliveryMessage
from tidings.kit.ids import now

KEYS = st.sampled_from(["", "0", "a", "é", "Tax", "Total", "Subtotal"])
VALUES = st.recursive(
    st.none() | st.just("secret"),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(KEYS, inner, max_size=4),
    max_leaves=15,
)
VARIABLES = st.dictionaries(KEYS, VALUES, max_size=4)
ROW = {"Subtotal": 10, "Tax": 1}


def through_jsonb(value):
    """The value with its keys sorted as PostgreSQL sorts them."""

    def sort(pairs):
        return dict(sorted(pairs, key=lambda pair: (len(pair[0].encode()), pair[0].encode())))

    return json.loads(json.dumps(value), object_pairs_hook=sort)


@given(VARIABLES)
def test_order_is_restored(variables):
    """The record restores the order at every depth, and contains nothing but numbers."""
    record = key_order_of(variables, with_names=True)
    assert json.dumps(in_order(through_jsonb(variables), record)) == json.dumps(variables)
    assert re.fullmatch(r'(null|[\d{}\[\]",:])*', record or "")
    assert key_order_of(through_jsonb(variables), with_names=True) is None


@given(VARIABLES, VARIABLES)
def test_outdated_record_loses_nothing(variables, others):
    """After redaction or the deletion of a secret, the variables no longer fit the record."""
    assert in_order(others, key_order_of(variables, with_names=True)) == others


@pytest.mark.parametrize("variables", [ROW, {"names": ["b", "a"], "id": {"a": 1, "b": 2}}])
def test_order_that_needs_no_record(variables):
    """No template can loop over the names of its own variables."""
    assert key_order_of(variables) is None


def test_rows_share_a_record():
    """A table costs as much as one of its rows."""
    assert key_order_of({"rows": [ROW] * 1_000}) == key_order_of({"rows": [ROW]})


def test_deleted_secret_leaves_other_orders():
    """An object that becomes null does not move the records of the others."""
    record = key_order_of({"a": {"z": 1, "y": 2}, "b": ROW})
    assert list(in_order(through_jsonb({"a": None, "b": ROW}), record)["b"]) == list(ROW)


def test_edits_keep_their_order():
    """The edits of a dead letter are stored in `jsonb` too."""
    edits = DeadLetterEdits(variables={"row": ROW})
    stored = through_jsonb(with_key_order(edits))
    assert msgspec.json.encode(DeadLetterEdits.from_stored(stored)) == msgspec.json.encode(edits)


def test_message_uses_up_its_record():
    """A decoded message has its order, and no record. Variables that are passed on unread keep theirs."""
    ids = {"notification_id": uuid4(), "request_id": "a", "user_id": "b", "template_id": "c"}
    message = DeliveryMessage(channel=Channel.EMAIL, accepted_at=now(), variables={"row": ROW}, **ids)
    stored = through_jsonb(with_key_order(message))
    unread = replace(
        message, variables=msgspec.Raw(json.dumps(stored["variables"])), key_order=stored["key_order"]
    )
    for body in (json.dumps(stored), msgspec.json.encode(unread)):
        decoded = msgspec.json.decode(body, type=DeliveryMessage)
        assert msgspec.json.encode(decoded) == msgspec.json.encode(message)
