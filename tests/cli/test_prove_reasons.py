"""`tidings prove`: the reasons for emails that arrived twice."""

from uuid import UUID

import pytest

from tidings.lab.prove.kills import Kill
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.proof import compare

ID = UUID(int=7)
SENT_AT = 1_000.0


@pytest.mark.parametrize(
    ("valkey", "email", "is_known"),
    [
        (SENT_AT + 1.5, SENT_AT + 1.9, True),
        (SENT_AT + 1.5, SENT_AT + 0.5, True),
        (SENT_AT - 0.1, SENT_AT + 0.2, True),
        (SENT_AT + 1.5, SENT_AT + 9.0, False),
        (SENT_AT + 1.5, SENT_AT - 0.5, False),
        (SENT_AT + 9.0, SENT_AT + 9.0, False),
    ],
)
def test_duplicate_after_two_kills(*, valkey: float, email: float, is_known: bool) -> None:
    """Without a remark in the timeline, only the loss of both the record and its worker is a reason."""
    kills = [Kill("valkey", valkey, 0.1), Kill("email", email, 0.6)]
    found = compare(1, {}, {}, {str(ID): [SENT_AT, SENT_AT + 20]}, kills)
    assert [(one.id, one.why is not None) for one in found.duplicates] == [(ID, is_known)]
    assert found.unexplained == (not is_known)


@pytest.mark.parametrize(
    ("worker", "killed", "flushed", "copies", "is_known"),
    [
        ("email", 0.1, 0.2, [9], True),
        ("sms", 0.1, 0.2, [9], False),
        ("email", 0.1, 5.0, [9], False),
        ("email", 8.0, 8.0, [9], False),
        ("email", 2.0, 2.0, [1], False),
        ("email", 0.1, 0.2, [8, 9], False),
    ],
)
def test_duplicate_after_a_flush(worker, killed, flushed, copies, is_known) -> None:
    """An emptied Valkey explains one copy, and only if the worker died with it just after the send."""
    kills = [Kill(worker, killed, 0.6)]
    found = compare(1, {}, {}, {str(ID): [0, *copies]}, kills, disruptions=Disruptions(kills, [flushed]))
    assert found.unexplained == (not is_known)
