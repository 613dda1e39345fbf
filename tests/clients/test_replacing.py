"""`replace_key` in the Python client and its test double."""

from datetime import UTC, datetime, timedelta, timezone
from uuid import uuid4

import pytest

from client.remote import Reply
from tidings_client import Refused, tidings
from tidings_client.testing import fake_tidings

ADA = "ada@example.com"


@pytest.mark.parametrize("replace_key", ["table-17", None])
async def test_retry_names_its_time(ask, remote, replace_key):
    """Only the retries of a request with a `replace_key` have `written_at`."""
    accepted = {
        "id": str(uuid4()),
        "request_id": "r",
        "status": "accepted",
        "accepted_at": "2020-01-01T00:00:00Z",
    }
    remote.replies(Reply({"code": "busy", "detail": "Busy"}, status=503), Reply(accepted))
    await ask("send", ADA, "reminder", replace_key=replace_key)
    assert ["written_at" in one.body for one in remote.asked] == [False, bool(replace_key)]


def test_double_replaces_reminders():
    """A reminder moves, moves back, is not sent twice, and is cancelled by its key."""
    today = datetime.now(UTC)

    def remind(hour, **options):
        return tidings.send(
            ADA, "reminder", replace_key="table-17", send_at=today + timedelta(hours=hour), **options
        )

    with fake_tidings() as fake:
        first, second, third = (remind(hour, request_id=f"table-17-{hour}") for hour in (19, 20, 19))
        assert [one.replaced for one in (first, second, third)] == [[], [first.id], [second.id]]
        assert (remind(19).id, remind(19, request_id="table-17-19").id, len(fake.sent)) == (
            third.id,
            third.id,
            3,
        )
        assert tidings.read(second.id).status == "cancelled"
        assert tidings.cancel_many(filter={"replace_key": "table-17"}).cancelled == 1
        with pytest.raises(Refused, match="replace_key"):
            remind(19, dedupe_key="table-17")


def test_double_sends_one_reminder_if_a_job_runs_twice():
    """Offsets never count. Times and metadata only count while a reminder waits, or for a future one."""
    today = datetime.now(UTC)
    later = today + timedelta(hours=19)

    def remind(send_at, run="1", key="table-17"):
        return tidings.send(ADA, "reminder", replace_key=key, send_at=send_at, metadata={"run": run})

    with fake_tidings() as fake:
        remind(today - timedelta(hours=1))
        assert remind(today, run="2").deduplicated
        waiting = remind(later)
        assert remind(later.astimezone(timezone(timedelta(hours=1)))).deduplicated
        assert remind(later, run="2").replaced == [waiting.id]
        assert len(fake.sent) == 3
        with pytest.raises(Refused, match="replace_key"):
            remind(later, key=" ")
