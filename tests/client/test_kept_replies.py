"""The client that stores replies, beside a user service of release 1.0."""

import json

import pytest

from support.answering import answering, http
from tidings.client.http import RemoteProblem, ServiceHttp, open_session
from tidings.client.internal.replies import KeptReplies
from tidings.contracts.replies import NewReply, ReplyKeyword
from tidings.kit.ids import now


async def test_rejected_reply_is_sent_again_without_newer_fields():
    """Release 1.0 rejects `treated_as`, so a second request has only the fields that it knows."""
    reply = NewReply(
        event_id="1",
        at=now(),
        provider="main",
        phone="+447400123456",
        text="End",
        treated_as=ReplyKeyword.STOP,
        advertising_sender="+12025550102",
    )
    problem = {"title": "Invalid", "status": 422, "code": "invalid_request", "detail": "Unknown field"}
    async with answering(http(422, json.dumps(problem))) as users, open_session() as session:
        with pytest.raises(RemoteProblem):
            await KeptReplies(ServiceHttp(session, users.url, lambda: "token")).add(reply)
    first, second = (json.loads(one.partition(b"\r\n\r\n")[2]) for one in users.requests)
    assert first == {**second, "treated_as": "stop", "advertising_sender": "+12025550102"}
    assert second.keys() == {"event_id", "at", "provider", "phone", "text"}
