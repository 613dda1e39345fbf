"""The summary and the advice if one of a user's addresses fails, without a running system."""

from datetime import UTC, datetime, timedelta
from uuid import UUID

import pytest
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.contracts.stored_details import ON_PROVIDERS_LIST, ON_SUPPRESSION_LIST
from tidings.gateway.history.explain.advice import advice
from tidings.gateway.history.explain.summary import summary

AT = datetime(2026, 5, 3, tzinfo=UTC)
REVOKED = {"reason": Reason.CREDENTIAL_REFUSED, "detail": "teams.example/…abcd: HTTP 401"}
EXHAUSTED = {**REVOKED, "reason": Reason.ATTEMPTS_EXHAUSTED}


def after(*events: tuple[Status, dict], channel: Channel = Channel.CHAT) -> Notification:
    """A notification in the state of its last event that has no target."""
    timeline = [
        TimelineEvent(status=status, at=AT + timedelta(seconds=number), attempt=1, provider="p", **fields)
        for number, (status, fields) in enumerate(events)
    ]
    last = [one for one in timeline if not one.target][-1]
    return Notification(
        id=UUID(int=1),
        request_id="1",
        channel=channel,
        user_id="1",
        template_id="welcome",
        priority=Priority.NORMAL,
        status=last.status,
        reason=last.reason,
        settled=last.status.settled,
        accepted_at=AT,
        updated_at=AT,
        timeline=timeline,
    )


def test_revoked_url():
    """The advice is to get a new URL, also after the last attempt, but not if the whole provider is down."""
    waiting = after((Status.RETRYING, REVOKED))
    dead = after((Status.RETRYING, REVOKED), (Status.DEAD_LETTERED, EXHAUSTED))

    assert "Get a new URL" in advice(waiting)
    assert "Get a new URL" in advice(dead)
    assert "…abcd" in summary(dead, None)
    assert "tidings doctor" in advice(waiting, Reason.CREDENTIAL_REFUSED)


@pytest.mark.parametrize(("channel", "remedy"), [(Channel.CHAT, "Get a new URL"), (Channel.PUSH, "Solve")])
def test_one_of_several_fails(channel, remedy):
    """A sent notification names the destination or device that it did not reach, and advises no replay."""
    one = {"target": "second"}
    found = after(
        (Status.SENT, {}), (Status.RETRYING, REVOKED | one), (Status.FAILED, EXHAUSTED | one), channel=channel
    )

    assert "It did not reach the " in summary(found, None)
    assert f"second: {REVOKED['detail']}" in summary(found, None)
    assert remedy in advice(found)
    assert "dead letter" not in advice(found)


def test_late_destination():
    """A destination that waits is named until it is reached. No later report is promised."""
    events = [(Status.SENT, {}), (Status.PARKED, {"target": "second", "reason": Reason.PACED})]
    waiting, reached = after(*events), after(*events, (Status.SENT, {"target": "second"}))

    assert "has not yet reached the chat destination second" in summary(waiting, None)
    assert "retries automatically" in advice(waiting)
    assert "second" not in summary(reached, None)
    assert advice(reached) == "Nothing."


@pytest.mark.parametrize("reason", [Reason.OUTCOME_UNKNOWN, None])
def test_copy_after_unknown_outcome(reason):
    """After a late receipt, only a copy that certainly was not sent is named, and has advice."""
    found = after(
        (Status.FAILED, {"reason": Reason.OUTCOME_UNKNOWN}),
        (Status.FAILED, {"reason": reason, "target": "cc[0]"}),
        (Status.DELIVERED, {}),
        channel=Channel.EMAIL,
    )

    assert ("did not reach the copy" in summary(found, None)) is (reason is None)
    assert (advice(found) is None) is (reason is not None)


@pytest.mark.parametrize("status", [Status.SENT, Status.DELIVERED, Status.BOUNCED])
@pytest.mark.parametrize(("test_key", "cause"), [(True, "a test key"), (False, "a test address")])
def test_made_up_outcome(status, test_key, cause):
    """The first sentence says that nothing was sent."""
    found = after((status, {}), channel=Channel.EMAIL)
    found = replace(found, sandbox=test_key, timeline=[replace(found.timeline[0], provider="sandbox")])

    assert summary(found, None).startswith(f"It was not sent, because it used {cause}.")


@pytest.mark.parametrize("deleted", ["$.variables.code", "$.content"])
def test_expired_secret(deleted):
    """Only a notification without secret values can be sent again without its expiry."""
    expired = after((Status.EXPIRED, {"reason": Reason.EXPIRED}), channel=Channel.EMAIL)
    with_secret = advice(replace(expired, deleted_secrets=[deleted]))

    assert "without its expiry" in advice(expired)
    assert "create a new code or link" in with_secret
    assert "again" not in with_secret


@pytest.mark.parametrize(("detail", "is_named"), [("452 mailbox full", True), (ON_PROVIDERS_LIST, False)])
def test_drop_is_not_called_a_soft_bounce(detail, is_named):
    """The summary only names a soft bounce if the provider has tried to deliver the email."""
    found = after((Status.BOUNCED, {"reason": Reason.SOFT_BOUNCE, "detail": detail}), channel=Channel.EMAIL)

    assert ("soft_bounce" in summary(found, None)) is is_named


@pytest.mark.parametrize(
    ("listed_as", "beginning"),
    [("stopped", "Ask the recipient to reply START"), ("manual", "If the address works")],
)
def test_suppressed_text_message(listed_as, beginning):
    """After a STOP, the first advice is that the recipient replies START."""
    stop = {"reason": Reason.ADDRESS_SUPPRESSED, "detail": f"{ON_SUPPRESSION_LIST}{listed_as}"}

    assert advice(after((Status.SUPPRESSED, stop), channel=Channel.SMS)).startswith(beginning)
