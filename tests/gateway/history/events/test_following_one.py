"""Following one notification: its past events, and then each new one."""

import httpx
import pytest

from gateway.conftest import Workers, step
from gateway.history.events.conftest import Follow, states_of
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.background_jobs


async def test_following_from_the_start(follow: Follow, workers: Workers) -> None:
    """The reader gets every event, whichever gateway has stored it, and the stream ends with the last."""
    one = await workers.accept()
    async with follow(f"/v1/notifications/{one}/events") as reader:
        assert states_of(await reader.take(2)) == [("accepted", 0), ("queued", 0)]
        await workers.report([step(one, Status.RETRYING, 1, Reason.PROVIDER_THROTTLED)])
        retried = await reader.next()
        assert retried is not None
        assert (retried.data["status"], retried.data["reason"]) == ("retrying", "provider_throttled")
        assert (retried.data["notification_id"], retried.data["template_id"]) == (str(one), "welcome")
        await workers.report([step(one, Status.SENT, 2)])
        sent, last = await reader.take(2)
        assert states_of([sent]) == [("sent", 2)]
        assert (last.kind, last.data) == ("settled", {"status": "sent"})
        assert await reader.next() is None


async def test_continuing_after_an_event(follow: Follow, workers: Workers) -> None:
    """With the id of an event, the reader gets only later ones."""
    one = await workers.accept()
    path = f"/v1/notifications/{one}/events"
    async with follow(path) as reader:
        accepted, queued = await reader.take(2)
        await workers.report([step(one, Status.RETRYING, 1)])
        retried = await reader.next()
    assert retried is not None
    await workers.report([step(one, Status.RETRYING, 2), step(one, Status.SENT, 3)])
    rest = [("retrying", 2), ("sent", 3)]
    for seen, missing in (
        (accepted, [("queued", 0), ("retrying", 1), *rest]),
        (queued, [("retrying", 1), *rest]),
        (retried, rest),
    ):
        async with follow(path, after=seen.id) as reader:
            assert states_of(await reader.rest()) == missing


async def test_following_finished_notification(follow: Follow, workers: Workers) -> None:
    """With `follow`, a stream continues with the provider's later reports."""
    one = await workers.accept()
    await workers.report([step(one, Status.SENT)])
    async with follow(f"/v1/notifications/{one}/events", follow="true") as reader:
        assert states_of(await reader.take(3)) == [("accepted", 0), ("queued", 0), ("sent", 1)]
        await workers.report([step(one, Status.DELIVERED, 0)])
        assert states_of(await reader.take(1)) == [("delivered", 0)]


@pytest.mark.parametrize("last_event_id", ["12-34", "9" * 30])
async def test_an_event_of_another_stream_is_refused(gateway: httpx.AsyncClient, last_event_id: str) -> None:
    """A stream cannot continue after an event that it never sent."""
    path = "/v1/notifications/0198c0de-0000-7000-8000-000000000000/events"
    answer = await gateway.get(path, headers={"Last-Event-ID": last_event_id})
    assert (answer.status_code, answer.json()["code"]) == (400, "bad_last_event_id")
