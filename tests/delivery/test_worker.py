"""The email service, from published messages to reported outcomes."""

from collections.abc import AsyncIterator
from uuid import uuid4

import msgspec
import pytest

from delivery.conftest import MAX_ATTEMPTS, NewMessage
from delivery.outside import TRACEPARENT, emails_to, misbehave, publish
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from tidings.contracts.codes import Priority, Reason, Status
from tidings.contracts.messages import DeliveryMessage
from tidings.email.app import open_app
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Broker
from tidings.kit.ids import now


@pytest.fixture(scope="module")
async def worker(settings: EmailSettings) -> AsyncIterator[None]:
    """The email service that the tests share."""
    async with open_app(settings):
        yield


@pytest.mark.usefixtures("worker")
async def test_published_messages_are_sent(
    broker: Broker, simulator: Simulator, reports: Reports, new_message: NewMessage, address: str
) -> None:
    """More messages than a worker has places become as many emails, and each is reported as sent."""
    messages = [new_message(variables={"name": f"Ada {number}"}) for number in range(60)]
    await publish(broker, *messages)
    ends = [await reports.settled(message.notification_id) for message in messages]
    subjects = [email["subject"] for email in await emails_to(simulator, address)]
    assert {end.status for end in ends} == {Status.SENT}
    assert sorted(subjects) == sorted(f"Welcome, Ada {number}" for number in range(60))


@pytest.mark.usefixtures("worker")
async def test_bad_messages_do_not_affect_others(
    broker: Broker, simulator: Simulator, reports: Reports, new_message: NewMessage, address: str
) -> None:
    """Of messages that arrive together, each has its own outcome, though the server is slow for some."""
    bad = {
        Status.EXPIRED: new_message(expires_at=now()),
        Reason.UNKNOWN_USER: new_message(user_id=str(uuid4())),
        Reason.UNKNOWN_TEMPLATE: new_message(template_id="unknown"),
        Reason.RENDER_FAILED: new_message(variables={}),
    }
    good = [new_message(priority=priority) for priority in [*[Priority.BULK] * 20, Priority.CRITICAL]]
    await misbehave(simulator, {"latency_s": 0.3, "match": address, "times": 2})
    await publish(broker, *good[:10], *bad.values(), *good[10:])
    ends = {key: await reports.settled(message.notification_id) for key, message in bad.items()}
    assert all(key in {end.status, end.reason} for key, end in ends.items()), ends
    assert {(await reports.settled(one.notification_id)).status for one in good} == {Status.SENT}
    assert len(await emails_to(simulator, address)) == len(good)


@pytest.mark.usefixtures("worker")
async def test_repeated_messages_send_one_email(
    broker: Broker, simulator: Simulator, reports: Reports, new_message: NewMessage, address: str
) -> None:
    """A message that was published five times is sent once."""
    message = new_message()
    await publish(broker, *[message] * 5)
    await eventually(
        lambda: [step for step, _ in reports.steps(message.notification_id)].count(Status.SENT) == 5
    )
    assert len(await emails_to(simulator, address)) == 1


@pytest.mark.usefixtures("worker")
async def test_exhausted_retries_end_in_dead_letter(
    broker: Broker, simulator: Simulator, reports: Reports, new_message: NewMessage, address: str
) -> None:
    """After the last permitted attempt with a 451, the whole message is in the failed queue."""
    message = new_message()
    await misbehave(simulator, {"smtp_code": 451, "match": address})
    await publish(broker, message)
    await reports.settled(message.notification_id)
    identity = str(message.notification_id)
    await eventually(lambda: identity in reports.dead_letters)

    assert reports.steps(message.notification_id) == [
        *((Status.RETRYING, attempt) for attempt in range(1, MAX_ATTEMPTS)),
        (Status.DEAD_LETTERED, MAX_ATTEMPTS),
    ]
    (letter,) = reports.dead_letters[identity]
    assert msgspec.json.decode(letter.body, type=DeliveryMessage) == message
    assert letter.headers["x-reason"] == Reason.ATTEMPTS_EXHAUSTED
    assert "451 4.3.0" in letter.headers["x-detail"]
    assert (letter.headers["x-queue"], letter.headers["x-correlation-id"]) == ("email.queue", "order-7")
    assert letter.headers["traceparent"].startswith(TRACEPARENT[:36])


@pytest.mark.usefixtures("worker")
async def test_email_is_sent_after_temporary_faults(
    broker: Broker, simulator: Simulator, reports: Reports, new_message: NewMessage, address: str
) -> None:
    """After a 451 and a lost connection, the third attempt sends the email."""
    message = new_message()
    faults: list[dict[str, object]] = [{"smtp_code": 451}, {"drop_connection": True}]
    await misbehave(simulator, *({**fault, "times": 1, "match": address} for fault in faults))
    await publish(broker, message)
    await reports.settled(message.notification_id)
    assert reports.steps(message.notification_id) == [
        (Status.RETRYING, 1),
        (Status.RETRYING, 2),
        (Status.SENT, 3),
    ]
    assert len(await emails_to(simulator, address)) == 1
