"""`tidings prove --outbox`: the faults that the application's tables and the mailboxes show."""

from datetime import UTC, datetime
from uuid import UUID

import pytest
from msgspec.structs import replace

from support.commands import run_command
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.notifications import Notification
from tidings.lab.prove import orders
from tidings.lab.prove.proof import compare
from tidings.lab.prove.report import verdict_on

AT = datetime(2026, 1, 1, tzinfo=UTC)
SENT = Notification(
    id=UUID(int=1),
    request_id="row",
    channel=Channel.EMAIL,
    user_id="ada",
    template_id="welcome",
    priority=Priority.NORMAL,
    metadata={"order": "7"},
    status=Status.SENT,
    settled=True,
    accepted_at=AT,
    updated_at=AT,
)
SECOND = replace(SENT, id=UUID(int=2), request_id="other")
FAILED = replace(SENT, status=Status.FAILED)
KEPT = orders.Order(number=7, committed=True, status="sent", notification_id=SENT.id)
ROLLED_BACK = orders.Order(number=7, committed=False)
DELETED = orders.Order(number=7, committed=True, deleted=True, status="waiting")
TOO_LATE = replace(DELETED, was_due=True, status="sending")


def compared(order, notifications, emails, mailbox="order7@example.com"):
    """The result for one order, with the notifications in the API and those in a mailbox."""
    arrived = {mailbox: {str(one.id) for one in emails}}
    return orders.OrderComparison([order], {one.id: one for one in notifications}, arrived).result()


@pytest.mark.parametrize(
    ("order", "notifications", "emails", "fault"),
    [
        (KEPT, [SENT], [SENT], None),
        (ROLLED_BACK, [], [], None),
        (DELETED, [], [], None),
        (TOO_LATE, [], [], None),
        (TOO_LATE, [SENT], [SENT], None),
        (KEPT, [], [], orders.LEFT_OUT),
        (KEPT, [SENT, SECOND], [SENT], orders.SEVERAL),
        (TOO_LATE, [SENT, SECOND], [SENT, SECOND], orders.SEVERAL),
        (KEPT, [SENT], [SENT, SECOND], orders.STRAY),
        (ROLLED_BACK, [], [SENT], orders.NOT_COMMITTED),
        (ROLLED_BACK, [SENT], [], orders.NOT_COMMITTED),
        (replace(DELETED, status="sent"), [SENT], [SENT], orders.CANCELLED),
        (replace(DELETED, was_due=True), [SENT], [SENT], orders.CANCELLED),
        (replace(KEPT, notification_id=SECOND.id), [SENT], [SENT], orders.WRONG_ID),
        (replace(KEPT, status="queued"), [SENT], [SENT], orders.NO_OUTCOME),
        (replace(KEPT, status="delivered"), [SENT], [SENT], orders.WRONG_OUTCOME),
        (replace(KEPT, status="failed"), [FAILED], [SENT], orders.WRONG_OUTCOME),
        (KEPT, [SENT], [], orders.WRONG_OUTCOME),
    ],
)
def test_wrong_evidence_fails_the_proof(order, notifications, emails, fault):
    """Each disagreement between an order, the API and the mailbox is named in the verdict."""
    findings = replace(compare(0, {}, {}, {}, []), orders=compared(order, notifications, emails))
    assert verdict_on(findings) == (f"Not proven: 1 {fault}." if fault else "Nothing was lost.")


def test_email_without_an_order():
    """An email in the mailbox of no order is a fault."""
    found = compared(ROLLED_BACK, [], [SENT], "eve@example.com")
    assert found.wrong == [orders.OrderFault(mailbox="eve@example.com", fault=orders.STRAY)]


async def test_outbox_with_digests():
    """The two ways to send cannot be combined."""
    code, shown = await run_command("prove", "--outbox", "--digests")
    assert code == 2
    assert "--outbox sends single emails" in shown
