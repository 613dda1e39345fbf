"""Copies (cc, bcc) that the mail server rejects temporarily are retried alone."""

from datetime import timedelta

import msgspec
import pytest

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import open_handler
from delivery.outside import emails_to, misbehave, resend, smtp
from support.polling import eventually
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.email import EmailParts
from tidings.kit.broker.port import Acknowledge, Delay
from tidings.kit.ids import now


@pytest.fixture
def copy():
    """The bcc that the server rejects."""
    return fresh_address()


@pytest.fixture
def message(new_message, copy):
    """An email with a cc, and that bcc."""
    return new_message(email=EmailParts(cc=[fresh_address()], bcc=[copy]))


@pytest.fixture
def arrived(simulator, address, message, copy):
    """Counts the emails of the user, the cc and the bcc."""

    async def count():
        return [len(await emails_to(simulator, one)) for one in (address, *message.email.cc, copy)]

    return count


async def steps(reports, message, count):
    await eventually(lambda: len(reports.of(message.notification_id)) >= count)
    return sorted(reports.of(message.notification_id), key=lambda one: (one.attempt, one.target or ""))


@pytest.mark.parametrize(
    ("code", "text"),
    [
        (450, "4.2.0 Greylisted"),
        (451, "4.3.0 Temporary lookup failure"),
        (452, "4.5.3 Too many recipients"),
        (552, "Too many recipients"),
    ],
)
async def test_deferred_copy_is_retried_alone(
    *, handler, simulator, reports, message, copy, arrived, code, text
):
    """Everyone gets the same email once, even if the message is delivered again. The copy has steps."""
    await misbehave(simulator, {"smtp_code": code, "text": text, "match": copy, "times": 1})
    assert isinstance(await handler.deliver(message), Delay)
    assert await arrived() == [1, 1, 0]
    assert await handler.deliver(message, attempt=2) == Acknowledge()
    events = await steps(reports, message, 3)
    assert [(one.status, one.target) for one in events] == [
        (Status.SENT, None),
        (Status.RETRYING, "bcc[0]"),
        (Status.SENT, "bcc[0]"),
    ]
    assert [one.recipient is not None for one in events] == [True, False, False]
    assert await handler.deliver(message, attempt=2, redelivered=True) == Acknowledge()
    assert await arrived() == [1, 1, 1]
    (first,), (late,) = await emails_to(simulator, message.email.cc[0]), await emails_to(simulator, copy)
    assert late["message_id"] == first["message_id"]


@pytest.mark.parametrize(
    ("code", "text", "reason"),
    [
        (451, "4.3.0 Temporary lookup failure", Reason.ATTEMPTS_EXHAUSTED),
        (454, "4.7.1 Relay access denied", Reason.ATTEMPTS_EXHAUSTED),
        (550, "5.1.1 No such user", Reason.RECIPIENT_REFUSED),
    ],
)
async def test_deferred_copy_fails_visibly(
    *, handler, simulator, reports, message, new_message, copy, arrived, code, text, reason
):
    """Only the copy fails. The provider and the user's address stay in use."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy})
    await handler.deliver(message)
    await misbehave(simulator, {"smtp_code": code, "text": text, "match": copy})
    assert await handler.deliver(message, attempt=MAX_ATTEMPTS) == Acknowledge()
    last = (await steps(reports, message, 3))[-1]
    assert (last.status, last.reason, last.target) == (Status.FAILED, reason, "bcc[0]")
    assert await handler.deliver(new_message()) == Acknowledge()
    assert await arrived() == [2, 1, 0]


async def test_deferred_copy_expires(*, handler, simulator, reports, message, copy, arrived):
    """The copy's step says so, and the notification stays sent."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy, "times": 1})
    await handler.deliver(message)
    expired = msgspec.structs.replace(message, expires_at=now() - timedelta(seconds=1))
    assert await handler.deliver(expired, attempt=2) == Acknowledge()
    last = (await steps(reports, message, 3))[-1]
    assert (last.status, last.reason, last.target) == (Status.FAILED, Reason.EXPIRED, "bcc[0]")
    assert await arrived() == [1, 1, 0]


async def test_deferred_copy_ends_before_the_ledger_forgets(*, handler, simulator, reports, message, copy):
    """After a wait of a day, the others would get the email again. So the copy fails instead."""
    await misbehave(simulator, {"smtp_code": 451, "text": "4.3.0 Try again in 24 hours", "match": copy})
    await handler.deliver(message)
    assert await handler.deliver(message, attempt=2) == Acknowledge()
    assert (await steps(reports, message, 3))[-1].status is Status.FAILED


async def test_deferred_copy_stays_with_its_provider(*, handler, ways, simulator, message, copy, arrived):
    """An HTTP API cannot send to a copy alone, so it is not used even if it comes first now."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy, "times": 1})
    await handler.deliver(message)
    async with open_handler(ways(resend("api", simulator), smtp("smtp", simulator))) as other:
        assert await other.deliver(message, attempt=2) == Acknowledge()
    assert await arrived() == [1, 1, 1]
