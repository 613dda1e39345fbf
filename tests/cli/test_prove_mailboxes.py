"""`tidings prove --broadcast`: the faults that mailboxes show."""

from datetime import UTC, datetime
from uuid import UUID

from support.commands import run_command
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.notifications import Notification
from tidings.lab.prove.mailboxes import compare_mailboxes

USERS = {"ada": "ada@example.com", "bob": "bob@example.com", "eve": "eve@example.com"}
FOR_ADA, FOR_BOB, SECOND_FOR_ADA = (UUID(int=number) for number in (1, 2, 3))


def notification(notification_id: UUID, user: str) -> Notification:
    """A notification for this user, as the API shows it."""
    now = datetime.now(UTC)
    return Notification(
        id=notification_id,
        request_id="proof",
        channel=Channel.EMAIL,
        user_id=user,
        template_id="welcome",
        priority=Priority.BULK,
        status=Status.SENT,
        settled=True,
        accepted_at=now,
        updated_at=now,
    )


def test_mailboxes_tell_faults_apart() -> None:
    """A user who was left out, a second notification and a wrong address are three different faults."""
    recorded = {
        FOR_ADA: notification(FOR_ADA, "ada"),
        FOR_BOB: notification(FOR_BOB, "bob"),
        SECOND_FOR_ADA: notification(SECOND_FOR_ADA, "ada"),
    }
    emails = {
        "ada@example.com": [str(FOR_ADA), str(SECOND_FOR_ADA)],
        "eve@example.com": [str(FOR_BOB)],
    }
    found = compare_mailboxes(USERS, {"ada": FOR_ADA, "bob": FOR_BOB}, recorded, emails)
    assert (found.expected, found.reached, found.left_out) == (3, 1, ["eve"])
    assert [(one.id, one.mailbox, one.is_second) for one in found.strays] == [
        (str(SECOND_FOR_ADA), "ada@example.com", True),
        (str(FOR_BOB), "eve@example.com", False),
    ]
    assert found.faults == {
        "{} left out of the broadcast": 1,
        "{} created again for the same user": 1,
        "{} sent to the wrong user": 1,
    }


async def test_broadcast_with_a_fractional_rate() -> None:
    """A rate that is not a whole number is rejected before anything starts."""
    code, shown = await run_command("prove", "--broadcast", "5", "--rate", "0.5")
    assert code == 2
    assert "--rate must be a whole number" in shown
