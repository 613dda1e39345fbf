"""A complaint suppresses its address, whatever the gateway knows about its category."""

from contextlib import nullcontext
from datetime import timedelta
from functools import partial

import pytest

from support.answering import answering, http
from support.servers import PATIENCE
from tidings.client.http import RemoteUnavailable, ServiceHttp, open_session
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.users import SuppressionReason
from tidings.delivery.receipts.causes import CauseFinder
from tidings.kit.ids import new_id, now

JSON = {"Content_Type": "application/json"}
NOT_STORED = http(200, '{"category": null}', **JSON)
NOT_FOUND = '{"status": 404, "title": "Not found", "detail": "Not found", "code": "not_found"}'


@pytest.mark.parametrize(
    ("response", "age_hours", "is_retried", "allows"),
    [
        (http(200, '{"category": "marketing"}', **JSON), 0, False, "required"),
        (http(404, NOT_FOUND, Content_Type="application/problem+json"), 0, False, None),
        (http(503), 0, True, "required"),
        (NOT_STORED, 0, True, "required"),
        (NOT_STORED, 1, False, None),
    ],
    ids=["known", "deleted", "outage", "overtaken", "lost"],
)
async def test_complaint_never_waits_for_its_category(
    *, world, users, address, response, age_hours, is_retried, allows
):
    """Until the category is known, the entry stops all but required emails, and the report is retried."""
    at = now() - timedelta(hours=age_hours)
    receipt = Receipt(
        event_id="1", kind=ReceiptKind.COMPLAINT, notification_id=new_id(), at=at, provider="main"
    )
    suppress = partial(users.suppress, email=address, reason=SuppressionReason.COMPLAINT, source="main")
    async with answering(response) as gateway, open_session() as session:
        finder = CauseFinder(ServiceHttp(session, gateway.url, lambda: "token", seconds=PATIENCE))
        with pytest.raises(RemoteUnavailable) if is_retried else nullcontext():
            await finder.report(receipt, suppress)
    (entry,) = (await world.users.http.get("/suppressions", params={"email": address})).json()["suppressions"]
    assert entry.get("allows") == allows
