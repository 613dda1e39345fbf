"""What operators see while a provider fails: the wait of critical notifications, and few log lines."""

import asyncio
from datetime import timedelta
from uuid import uuid4

import pytest
from structlog.testing import capture_logs

from delivery.handler import delivery_of, open_handler, resting
from delivery.outside import fault_fired, misbehave, smtp
from support.metrics import sample
from support.polling import eventually
from support.ports import free_port
from support.world import WELCOME
from tidings.contracts.codes import Priority, WhenAmbiguous
from tidings.kit.ids import now

AGE = timedelta(minutes=2)


@pytest.fixture
async def worker(ways, simulator):
    async with open_handler(ways(smtp("relay", simulator))) as handler:
        yield handler


@pytest.fixture
def new_code(new_message):
    """Creates a critical message that has been due for `AGE`."""
    return lambda **changed: new_message(
        **{"priority": Priority.CRITICAL, "accepted_at": now() - AGE, **changed}
    )


async def deliver(worker, *messages, attempt=1):
    await worker.deliver_list([delivery_of(one, attempt=attempt) for one in messages])


def critical_wait():
    return timedelta(seconds=sample("tidings_critical_wait_seconds", channel="email"))


@pytest.mark.parametrize(
    "fault",
    [
        {"smtp_code": 451},
        {"smtp_code": 451, "text": "4.7.1 Try again later"},
        {"smtp_code": 421},
    ],
)
async def test_code_waits_until_it_is_sent(worker, simulator, new_code, address, fault):
    """A single code that a provider has not accepted counts from the time that it was due."""
    code = new_code()
    await misbehave(simulator, {**fault, "match": address})
    await deliver(worker, code)
    assert critical_wait() >= AGE
    await misbehave(simulator)
    await deliver(worker, code, attempt=2)
    assert not critical_wait()


async def test_code_waits_for_a_silent_provider(worker, simulator, new_code, address):
    """It counts during its first attempt, but not after the worker has lost the message."""
    await misbehave(simulator, {"hang": True, "match": address})
    attempt = asyncio.create_task(deliver(worker, new_code()))
    await eventually(lambda: fault_fired(simulator))
    assert critical_wait() >= AGE
    attempt.cancel()
    await asyncio.wait([attempt])
    assert not critical_wait()


@pytest.mark.parametrize("policy", [WhenAmbiguous.GIVE_UP, WhenAmbiguous.WAIT, WhenAmbiguous.RETRY])
async def test_lost_responses_count_from_the_second(worker, simulator, world, new_code, address, *, policy):
    """One such code has probably arrived. An acceptance between two of them starts the count again."""
    template = {"id": uuid4().hex, "category": "general", "content": {"en": WELCOME}}
    await world.templates.add("/templates", {**template, "when_ambiguous": policy})
    await misbehave(simulator, {"drop_response": True, "match": address})
    await deliver(worker, new_code(template_id=template["id"]))
    assert not critical_wait()
    await deliver(worker, new_code(template_id=template["id"], accepted_at=now()))
    assert critical_wait() >= AGE
    await deliver(worker, new_code(user_id=await world.add_user(email=f"{uuid4().hex}@example.com")))
    await deliver(worker, new_code(template_id=template["id"], accepted_at=now()))
    assert not critical_wait()


async def test_lost_responses_count_for_codes_that_were_overtaken(
    worker, simulator, world, new_code, address
):
    """Both codes were due before the provider accepted its last message."""
    await deliver(worker, new_code(user_id=await world.add_user(email=f"{uuid4().hex}@example.com")))
    await misbehave(simulator, {"drop_response": True, "match": address})
    await deliver(worker, new_code())
    assert not critical_wait()
    await deliver(worker, new_code())
    assert critical_wait()


async def test_code_that_expires_in_an_outage_still_counts(worker, simulator, new_code, several, address):
    """Otherwise, codes that expire quickly would never wait long enough for an alert."""
    await misbehave(simulator, {"smtp_code": 421, "match": address})
    with resting(worker, "relay", seconds=3600):
        for message in several(5):
            await deliver(worker, message)
    assert not critical_wait()
    await deliver(worker, new_code(expires_at=now() + timedelta(seconds=2)))
    assert critical_wait() >= AGE


@pytest.mark.parametrize("priority", [Priority.CRITICAL, Priority.NORMAL])
async def test_wait_ends_if_the_provider_accepts_another_message(
    worker, simulator, world, new_code, address, *, priority
):
    """The provider works, so the recipient is the cause, also if the code fails again."""
    code = new_code()
    await misbehave(simulator, {"smtp_code": 451, "match": address})
    await deliver(worker, code)
    other = await world.add_user(email=f"{uuid4().hex}@example.com")
    await deliver(worker, new_code(user_id=other, priority=priority))
    assert not critical_wait()
    await deliver(worker, code, attempt=2)
    assert not critical_wait()


async def test_rejected_credentials_count_beside_other_messages(worker, simulator, world, new_code, address):
    """The provider may reject only the sender of codes, so a newsletter proves nothing."""
    await misbehave(simulator, {"smtp_code": 554, "text": "5.7.1 Relay access denied", "match": address})
    await deliver(worker, new_code())
    other = await world.add_user(email=f"{uuid4().hex}@example.com")
    await deliver(worker, new_code(user_id=other, priority=Priority.NORMAL))
    assert critical_wait() >= AGE


@pytest.mark.parametrize(
    ("smtp_code", "changed"),
    [
        (452, {}),
        (550, {}),
        (451, {"priority": Priority.NORMAL}),
        (451, {"expires_at": now() - AGE}),
    ],
    ids=["full mailbox", "unknown address", "normal", "expired before"],
)
async def test_other_messages_do_not_count(worker, simulator, new_code, address, *, smtp_code, changed):
    """Only critical messages count, and only if a provider keeps them from being sent."""
    await misbehave(simulator, {"smtp_code": smtp_code, "match": address})
    await deliver(worker, new_code(**changed))
    assert not critical_wait()


async def test_busy_mailbox_does_not_count(worker, simulator, new_code, address):
    """The response names the recipient as the cause, and asks for no particular delay."""
    await misbehave(simulator, {"smtp_code": 450, "text": "4.2.1 Mailbox busy", "match": address})
    await deliver(worker, new_code())
    assert not critical_wait()


@pytest.mark.parametrize("smtp_code", [421, 450, 451, None])
async def test_outage_logs_no_line_for_each_notification(ways, simulator, several, address, smtp_code):
    """Waiting messages cause the same warning, without their ids, so that the log leaves out its repeats."""
    await misbehave(simulator, {"smtp_code": smtp_code or 451, "match": address})
    async with open_handler(ways(smtp("relay", simulator if smtp_code else free_port()))) as worker:
        with capture_logs() as lines:
            await deliver(worker, *several(4))
    shown = [one for one in lines if one["log_level"] != "debug" and one["event"].startswith("deliver")]
    assert {one["event"] for one in shown} == {"deliveries_wait"}
    assert shown == [shown[0]] * 4
