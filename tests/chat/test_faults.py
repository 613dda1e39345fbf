"""Destinations that hang, fail, move or are gone, and a worker that dies."""

import os
import signal

import asyncpg
import httpx
import pytest
from msgspec.structs import replace

from chat.posting import Posting
from support.polling import eventually
from support.serving import service_process
from tidings.chat.app import open_app
from tidings.chat.settings import ChatSettings
from tidings.contracts.codes import Reason, Status
from tidings.contracts.stored_details import SENT_AGAIN

pytestmark = pytest.mark.expensive

SENT_AT_ONCE = (Status.SENT, 1)


@pytest.mark.usefixtures("service")
@pytest.mark.parametrize("count", [40, pytest.param(1000, marks=pytest.mark.long)])
async def test_a_tenth_hangs(posting: Posting, count: int) -> None:
    """All other destinations get their messages while the requests to the hanging ones are still open."""
    await posting.faults({"provider": "slack", "match": "hanging", "hang": True})
    names = [None if number % 10 else f"hanging{os.urandom(8).hex()}" for number in range(count)]
    user_ids = [await posting.user("slack", posting.address("slack", name)) for name in names]
    hanging = await posting.post(*user_ids[::10] * 3)
    others = await posting.post(*(one for one, name in zip(user_ids, names, strict=True) if not name))
    assert await posting.ends(others) == [SENT_AT_ONCE] * len(others)
    # Each hanging destination has one request. Its other messages wait in the broker.
    await eventually(lambda: len({one.notification_id for one in posting.events(hanging)}) >= count // 5)
    assert {(one.status, one.reason) for one in posting.events(hanging)} == {(Status.PARKED, Reason.PACED)}


@pytest.mark.parametrize("fault", [{"status": 500}, {"drop_response": True}])
async def test_failures_open_no_breaker(
    posting: Posting, service: httpx.AsyncClient, fault: dict[str, object]
) -> None:
    """Many failures in a row end as dead letters without the URL. The provider stays in use and healthy."""
    await posting.faults({"provider": "webhook", "match": "failing", **fault})
    addresses = [posting.address("webhook", f"failing{os.urandom(8).hex()}") for _ in range(6)]
    messages = await posting.post(*[await posting.user("webhook", address) for address in addresses])
    assert await posting.ends(messages) == [(Status.DEAD_LETTERED, 3)] * 6
    letters = posting.reports.dead_letters
    await eventually(lambda: all(letters[str(one.notification_id)] for one in messages))
    assert "failing" not in repr(
        (posting.events(messages), [letters[str(one.notification_id)] for one in messages])
    )
    assert " since " not in (await service.get("/diagnosis")).raise_for_status().text
    healthy = await posting.post(await posting.user("webhook", posting.address("webhook")))
    assert await posting.ends(healthy) == [SENT_AT_ONCE]
    assert len(posting.events(healthy)) == 1


async def test_timeout_holds_the_destination(posting: Posting, chat_settings: ChatSettings) -> None:
    """A timeout is an unknown outcome. The next message to that destination waits without a request."""
    await posting.faults({"provider": "webhook", "match": "timing-out", "hang": True})
    user_id = await posting.user("webhook", posting.address("webhook", "timing-out"))
    async with open_app(replace(chat_settings, seconds=3, retry_delays=(600,))):
        (first,) = await posting.post(user_id)
        assert (await posting.waits(first, Reason.OUTCOME_UNKNOWN)).status is Status.RETRYING
        (second,) = await posting.post(user_id)
        assert (await posting.waits(second, Reason.PROVIDER_UNAVAILABLE)).status is Status.PARKED


@pytest.mark.usefixtures("service")
async def test_moved_group(posting: Posting) -> None:
    """The message arrives once at the new id, which all users of the group have from then on."""
    old, new = "-4000123", "-1004000987"
    first, second = await posting.user("telegram", old), await posting.user("telegram", old)
    await posting.faults({"provider": "telegram", "match": old, "moved_to": int(new), "times": 1})
    for total, user_id in enumerate([first, second], 1):
        assert await posting.ends(await posting.post(user_id)) == [SENT_AT_ONCE]
        assert [(await posting.arrivals(one))["total"] for one in (old, new)] == [0, total]


@pytest.mark.usefixtures("service")
async def test_revoked_url(posting: Posting) -> None:
    """A revoked URL is removed for all who share it. Their other destinations get the message."""
    revoked, kept = posting.address("slack", "revoked"), posting.address("slack")
    await posting.faults({"provider": "slack", "match": "revoked", "gone": True})
    first, second = await posting.user("slack", revoked, kept), await posting.user("slack", revoked)
    assert await posting.ends(await posting.post(first)) == [SENT_AT_ONCE]
    assert [len(await posting.destinations(one)) for one in (first, second)] == [1, 0]
    (late,) = await posting.post(second)
    assert (await posting.waits(late, Reason.NO_DESTINATION)).status is Status.FAILED


@pytest.mark.usefixtures("service")
async def test_suppressed_destination(posting: Posting) -> None:
    """The failure names suppression as a cause, because the user still has the destination."""
    address = posting.address("slack")
    user_id = await posting.user("slack", address)
    await posting.world.users.add("/suppressions", {"destination": address, "reason": "manual"})
    event = await posting.waits((await posting.post(user_id))[0], Reason.NO_DESTINATION)
    assert event.detail == "The user has no destination, or only suppressed ones"


@pytest.mark.usefixtures("service")
async def test_test_keys_post_nothing(posting: Posting) -> None:
    """Messages of a test key are sent in the sandbox, where no pace applies."""
    address = posting.address("teams")
    messages = await posting.post(*[await posting.user("teams", address)] * 26, sandbox=True)
    assert await posting.ends(messages) == [SENT_AT_ONCE] * 26
    assert (await posting.arrivals(address))["total"] == 0


async def test_telegram_without_token(posting: Posting, chat_settings: ChatSettings) -> None:
    """The message fails, and names the setting."""
    async with open_app(replace(chat_settings, telegram_token=None)):
        (message,) = await posting.post(await posting.user("telegram", posting.address("telegram")))
        failed = await posting.reports.settled(message.notification_id)
    assert failed.status is Status.FAILED
    assert "TIDINGS_CHAT_TELEGRAM_TOKEN" in failed.detail


@pytest.mark.usefixtures("service")
async def test_unreadable_destination(posting: Posting) -> None:
    """A destination that cannot be decrypted is kept. Its message fails, and names the remedy."""
    user_id = await posting.user("slack", posting.address("slack"))
    connection = await asyncpg.connect(posting.world.database_url)
    try:
        await connection.execute("update users.destinations set key = key || 'x' where user_id = $1", user_id)
    finally:
        await connection.close()
    (message,) = await posting.post(user_id)
    failed = await posting.reports.settled(message.notification_id)
    assert failed.status is Status.FAILED
    assert "TIDINGS_OLD_SERVICE_SECRETS" in failed.detail
    assert len(await posting.destinations(user_id)) == 1


async def test_killed_worker(posting: Posting, chat_settings: ChatSettings) -> None:
    """The next worker sends all messages. Only the one that had no response arrives twice, and says so."""
    address = posting.address("webhook", "killed")
    await posting.faults({"provider": "webhook", "match": "killed", "slow_answer_s": 60, "times": 1})
    user_id = await posting.user("webhook", address)

    async def has_arrived() -> bool:
        return (await posting.arrivals(address))["total"] > 0

    async with service_process("chat", replace(chat_settings, seconds=4)) as worker:
        messages = await posting.post(user_id, user_id, user_id)
        await eventually(has_arrived)
        await worker.end(signal.SIGKILL)
    async with open_app(chat_settings):
        assert [status for status, _ in await posting.ends(messages)] == [Status.SENT] * 3
    repeated = {one.notification_id for one in posting.events(messages) if SENT_AGAIN in (one.detail or "")}
    assert repeated
    assert (await posting.arrivals(address))["total"] <= 3 + len(repeated)
