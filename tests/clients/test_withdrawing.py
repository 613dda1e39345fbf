"""Withdrawing and marking inbox messages in the Python client and its test double."""

import pytest

from client.remote import Reply
from tidings_client import Refused, tidings
from tidings_client.testing import fake_tidings


def page(cancelled, withdrawn, left):
    """The response to one request."""
    return Reply({"cancelled": cancelled, "withdrawn": withdrawn, "left": left, "refused": 0, "items": []})


async def test_withdraw_repeats_until_nothing_is_left(ask, remote):
    """The same request is repeated while some are left, and the counts are summed."""
    remote.replies(page(1_000, 0, 1_200), page(3, 1_000, 197), page(0, 197, 0))
    result = await ask("withdraw", user_id=17, topic="acme/", reason="Left")
    assert (result.cancelled, result.withdrawn) == (1_003, 1_197)
    request = {"filter": {"user_id": "17", "topic": "acme/"}, "withdraw": True, "reason": "Left"}
    assert [(one.path, one.body) for one in remote.asked] == [("/v1/notifications/cancel", request)] * 3


@pytest.mark.parametrize(
    "which", [{}, {"topic": "acme/", "user_id": None}, {"user_id": 17, "topic": ""}, {"request_id": None}]
)
async def test_withdraw_refuses_missing_values(ask, remote, which):
    """A filter without a value is refused, because the others alone would match more messages."""
    with pytest.raises(Refused, match="invalid_request"):
        await ask("withdraw", **which)
    assert remote.asked == []


async def test_mark_inbox(ask, remote):
    """The topic is in the query, the marks are in the body, and a missing topic is refused."""
    remote.replies(Reply({"counts": {"unseen": 0, "unread": 2, "revision": 5, "newest": None}}))
    assert (await ask("mark_inbox", 17, "acme/c++", seen=True)).counts.unread == 2
    with pytest.raises(Refused):
        await ask("mark_inbox", 17, None, read=True)
    [asked] = remote.asked
    assert (asked.path, asked.query) == ("/v1/users/17/inbox/mark", {"topic": "acme/c++"})
    assert asked.body == {"seen": True, "read": None, "archived": None, "category": None}


def test_double_records_withdrawing_and_marking():
    """Both calls succeed without a prepared response."""
    with fake_tidings() as fake:
        assert tidings.withdraw(request_id="comment-7").withdrawn == 0
        assert tidings.mark_inbox(17, "page:7", read=True).counts.unread == 0
    withdrawal, mark = fake.calls
    assert (withdrawal.body["request_ids"], mark.path) == (["comment-7"], "/v1/users/17/inbox/mark")
