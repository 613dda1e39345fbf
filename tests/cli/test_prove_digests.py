"""`tidings prove --digests`: the faults that the emails show."""

from datetime import UTC, datetime
from uuid import UUID

import pytest

from support.commands import run_command
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.digests import MAX_LISTED
from tidings.contracts.notifications import Notification
from tidings.lab.prove import digests
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.events import Event
from tidings.lab.prove.relays import Arrival

AT = datetime(2026, 1, 1, tzinfo=UTC)
ADA, BOB = "1", "2"
DIGEST, OTHER = UUID(int=1_000), UUID(int=1_001)


def notification(number, digest_id=None):
    """Ada's notification of the event with this number."""
    return Notification(
        id=UUID(int=number),
        request_id=str(number),
        channel=Channel.EMAIL,
        user_id=ADA,
        template_id="comment",
        priority=Priority.NORMAL,
        status=Status.SENT,
        settled=True,
        accepted_at=AT,
        updated_at=AT,
        digest_id=digest_id,
    )


def email(events, *, name=DIGEST, to="ada", count=None):
    """An email that names these events."""
    return Arrival(id=str(name), mailboxes=[to], at=0.0, count=count or len(events), events=list(events))


def compared(emails, *, events=2, stored=None):
    """Bob caused the events, and the API says that the `stored` ones are in Ada's digest."""
    rows = [notification(number, DIGEST) for number in range(stored or events)] + [notification(DIGEST.int)]
    return digests.EventComparison(
        {str(number): Event(number, "issue:17", BOB, [ADA]) for number in range(events)},
        {str(number): AcceptedRequest(UUID(int=number), 0.0, 0, False) for number in range(events)},
        {one.id: one for one in rows},
        {ADA: "ada", BOB: "bob"},
        emails,
    )


@pytest.mark.parametrize(
    ("emails", "faults"),
    [
        ([email([0, 1])], []),
        ([email([0, 1]), email([1], name=OTHER)], [digests.SEVERAL]),
        ([email([0, 1, 1])], [digests.SEVERAL]),
        ([email([0]), email([1], name=OTHER)], [digests.ELSEWHERE]),
        ([email([0, 1]), email([1], name=OTHER, to="bob")], [digests.TO_ACTOR]),
        ([email([0, 1]), email([1], name=OTHER, to="eve")], [digests.TO_STRANGER]),
        ([email([0, 1], count=3)], [digests.MISCOUNTED]),
    ],
)
def test_faults_in_emails_are_told_apart(emails, faults):
    """Each wrong email is a fault of its own kind, although the API's records are right."""
    assert [one.fault for one in compared(emails).result().wrong] == faults


def test_event_that_its_digest_does_not_name():
    """A digested event has only arrived if the email names it."""
    assert list(compared([email([1])]).arrivals) == [str(UUID(int=1))]


def test_follower_without_a_notification():
    """An event that created no notification for a follower is a fault."""
    assert [one.fault for one in compared([email([0])], stored=1).result().wrong] == [digests.LEFT_OUT]


def test_events_past_the_limit_of_the_list():
    """Events that a full list leaves out must be in its count."""
    listed, events = range(2, MAX_LISTED + 2), MAX_LISTED + 2
    found = compared([email(listed, count=events)], events=events)
    assert (len(found.arrivals), found.result().unlisted, found.result().wrong) == (events, 2, [])
    short = compared([email(listed, count=events - 1)], events=events)
    assert [one.fault for one in short.result().wrong] == [digests.MISCOUNTED]


async def test_digests_with_a_broadcast():
    """The two ways to send cannot be combined."""
    code, shown = await run_command("prove", "--digests", "--broadcast", "5")
    assert code == 2
    assert "Leave out --broadcast" in shown
