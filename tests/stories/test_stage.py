"""The stage: work is done after the jump that makes it due, and not before."""

import re
from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from itertools import count
from uuid import UUID

import pytest

from stories.installation import RETRY_DELAYS
from stories.stage import Stage, open_stage, refusal
from tidings.kit.ids import time_of

MARGIN = timedelta(minutes=5)
OUTSIDE = ("email", "sms", "push", "chat")
CARD = {"title": "Hello", "body": "See https://example.com/start."}
CONTENT = {
    "email": {"subject": CARD["title"], "text": CARD["body"]},
    "sms": {"text": CARD["body"]},
    "push": CARD,
    "chat": CARD,
}
_numbers = count()


@pytest.fixture(scope="module")
async def stage() -> AsyncIterator[Stage]:
    """One stage for all tests of this file. Its jumps must cause no errors."""
    async with open_stage() as opened:
        yield opened
        assert opened.errors() == []


class Person:
    """A user with a place on each channel."""

    def __init__(self, stage: Stage) -> None:
        number = next(_numbers)
        self.stage, self.name, self.id = stage, f"person-{number:03}", None
        self.places = {
            "email": f"{self.name}@example.com",
            "sms": f"+447900100{number:03}",
            "push": stage.push_token(self.name),
            "chat": stage.chat_url(self.name),
        }

    async def call(self, method: str, path: str, body: object = None) -> dict:
        """The response to a request that must succeed."""
        status, answer = await self.stage.api(method, path, body)
        assert status < 300, answer
        return answer

    def request(self, channel: str = "email", **fields: object) -> dict:
        """A request to this user, without a `request_id`."""
        text = {"category": "general", "content": {channel: CONTENT[channel]}}
        return {"user_id": self.id, "channel": channel, **text, **fields}

    async def send(self, request: dict) -> dict:
        """Send a request, and settle."""
        accepted = await self.call(
            "POST", "/v1/notifications", {"request_id": str(next(_numbers)), **request}
        )
        await self.stage.settle()
        return accepted

    async def received(self) -> list[str]:
        """The channels of this user's new messages."""
        return [one.channel for one in await self.stage.arrivals() if one.place == self.places[one.channel]]

    async def received_at(self, moment: datetime) -> list[str]:
        """The channels of the messages that arrive around this time. None may arrive earlier."""
        await self.stage.advance(moment - MARGIN - self.stage.now())
        assert await self.received() == []
        await self.stage.advance(2 * MARGIN)
        return await self.received()


@pytest.fixture
async def ada(stage: Stage) -> Person:
    """A new user."""
    person = Person(stage)
    places = person.places
    fields = {"email": places["email"], "phone": places["sms"], "time_zone": "UTC"}
    person.id = (await person.call("PUT", f"/v1/users/external/{person.name}", fields))["id"]
    user = f"/v1/users/{person.id}"
    await person.call("POST", f"{user}/tokens", {"provider": "fcm", "token": places["push"]})
    await person.call("POST", f"{user}/destinations", {"provider": "webhook", "address": places["chat"]})
    return person


def tomorrow_at(stage: Stage, hour: int) -> datetime:
    return stage.now().replace(hour=hour, minute=0, second=0, microsecond=0) + timedelta(days=1)


async def test_all_clocks_agree_after_a_jump(stage: Stage, ada: Person) -> None:
    """Services, ids, PostgreSQL and the simulator show the time of the stage."""
    before = stage.now() + timedelta(hours=5)
    await stage.advance(timedelta(hours=5))
    accepted = await ada.send(ada.request())
    [arrival] = await stage.arrivals()
    of_gateway = [datetime.fromisoformat(accepted["accepted_at"]), time_of(UUID(accepted["id"]))]
    for moment in (*of_gateway, arrival.at, await stage.shop.fetchval("select now()")):
        assert before < moment < stage.now()


async def test_periodic_jobs_run_after_a_long_jump(stage: Stage) -> None:
    """The partitions of the coming weeks exist as soon as `advance` returns."""
    await stage.advance(timedelta(weeks=6))
    async with stage.http.get(f"{stage.gateway}/metrics") as response:
        until = re.search(r"^tidings_partitions_until_seconds\S* (\S+)", await response.text(), re.MULTILINE)
    assert float(until[1]) > stage.now().timestamp()


@pytest.mark.parametrize("channel", OUTSIDE)
async def test_settling_delivers_on_each_channel(stage: Stage, ada: Person, channel: str) -> None:
    """After `settle`, the message has arrived, and the gateway knows it. It is listed only once."""
    accepted = await ada.send(ada.request(channel))
    [arrival] = await stage.arrivals()
    assert (arrival.channel, arrival.place) == (channel, ada.places[channel])
    assert CARD["body"] in arrival.text
    assert "https://example.com/start" in arrival.links
    assert (await ada.call("GET", f"/v1/notifications/{accepted['id']}"))["status"] in {"sent", "delivered"}
    assert await stage.arrivals() == []


async def test_weekly_digest_arrives_on_monday(stage: Stage, ada: Person) -> None:
    """Two events wait until Monday at 08:00, and arrive as one email."""
    digest = {"template_id": "week", "every": "week"}
    await ada.call("PUT", "/v1/categories/weekly", {"name": "Weekly", "digest": digest})
    for name in ("week", "event"):
        template = {"id": name, "category": "weekly", "content": {"en": {"email": CONTENT["email"]}}}
        await ada.call("POST", "/v1/templates", template)
    await stage.advance(tomorrow_at(stage, 12) - stage.now())
    for _ in range(2):
        await ada.send({"user_id": ada.id, "template_id": "event"})
    monday = tomorrow_at(stage, 8) + timedelta(days=6 - stage.now().weekday())
    assert await ada.received_at(monday) == ["email"]


async def test_quiet_hours_end_after_a_jump(stage: Stage, ada: Person) -> None:
    """A notification of the night arrives in the morning."""
    night = {"quiet_hours": [{"start": "22:00", "end": "07:00"}]}
    await ada.call("PATCH", f"/v1/users/{ada.id}/preferences", night)
    await stage.advance(tomorrow_at(stage, 23) - stage.now())
    await ada.send(ada.request("push"))
    assert await ada.received_at(tomorrow_at(stage, 7)) == ["push"]


async def test_digest_goes_ahead_of_its_fallbacks_after_quiet_hours(stage: Stage, ada: Person) -> None:
    """Quiet hours hold a digest's retry and its fallbacks. A story's jump would pass both of their times."""
    digest = {"template_id": "nightly", "every": "10m"}
    await ada.call("PUT", "/v1/categories/nightly", {"name": "Nightly", "digest": digest})
    for name in ("nightly", "remark"):
        content = {"en": {channel: CONTENT[channel] for channel in ("email", "sms")}}
        await ada.call("POST", "/v1/templates", {"id": name, "category": "nightly", "content": content})
    night = {"quiet_hours": [{"start": "22:00", "end": "07:00"}]}
    await ada.call("PATCH", f"/v1/users/{ada.id}/preferences", night)
    evening = tomorrow_at(stage, 22)
    await stage.advance(evening - timedelta(minutes=20) - stage.now())
    fault = await stage.add_fault(refusal("email", ada.places["email"]))
    fallback = {"channel": "sms", "after_seconds": 1200, "unless": "sent"}
    for _ in range(2):
        await ada.send({"user_id": ada.id, "template_id": "remark", "channel": "email", "fallback": fallback})
    await stage.advance(evening - MARGIN - stage.now())
    await stage.remove_fault(fault)
    morning = evening + timedelta(hours=9)
    for moment in (evening + timedelta(hours=1), morning, morning + timedelta(minutes=1), morning + MARGIN):
        await stage.advance(max(moment - stage.now(), timedelta(0)))
    assert await ada.received() == ["email"]


async def test_frequency_cap_is_free_again_after_a_jump(stage: Stage, ada: Person) -> None:
    """The counts in Valkey follow the clock too."""
    cap = {"frequency_caps": [{"most": 1, "per": "hour"}]}
    await ada.call("PATCH", f"/v1/users/{ada.id}/preferences", cap)
    for expected in (["email"], []):
        await ada.send(ada.request())
        assert await ada.received() == expected
    await stage.advance(timedelta(hours=2))
    await ada.send(ada.request())
    assert await ada.received() == ["email"]


@pytest.mark.parametrize("channel", ["email", "push", "chat"])
async def test_retry_arrives_after_its_delay(stage: Stage, ada: Person, channel: str) -> None:
    """A message that was rejected waits for its retry, also if the fault is removed."""
    fault = await stage.add_fault(refusal(channel, ada.places[channel]))
    began = stage.now()
    await ada.send(ada.request(channel))
    await stage.remove_fault(fault)
    assert await ada.received_at(began + RETRY_DELAYS[0]) == [channel]


@pytest.mark.parametrize("channel", OUTSIDE)
async def test_permanent_refusal_leaves_a_dead_letter(stage: Stage, ada: Person, channel: str) -> None:
    """The place stays usable, so the next message arrives."""
    await stage.add_fault(refusal(channel, ada.places[channel], permanent=True) | {"times": 1})
    accepted = await ada.send(ada.request(channel))
    assert (await ada.call("GET", f"/v1/notifications/{accepted['id']}"))["status"] == "failed"
    await ada.send(ada.request(channel))
    assert await ada.received() == [channel]


@pytest.mark.parametrize("channel", ["email", "sms", "push"])
async def test_outage_holds_messages_until_its_end(stage: Stage, ada: Person, channel: str) -> None:
    """The stage settles although the circuit breaker is open. Afterwards, each message arrives once."""
    async with stage.outage(channel):
        for _ in range(8):
            await ada.send(ada.request(channel))
        assert await ada.received() == []
    await stage.advance(RETRY_DELAYS[-1] * 1.5)
    assert await ada.received() == [channel] * 8


async def test_outbox_row_is_sent_at_its_time(stage: Stage, ada: Person) -> None:
    """The relay follows the clock of the application's database, and writes the outcome back."""
    moment = stage.now() + timedelta(hours=3)
    row = await stage.write_to_outbox(ada.request(), moment)
    assert await ada.received_at(moment) == ["email"]
    assert await stage.shop.fetchval("select status from tidings_outbox where id = $1", row) == "sent"


async def test_settling_finishes_a_broadcast(stage: Stage, ada: Person) -> None:
    """Listing, sending and ending need no further jump."""
    await ada.call("PUT", "/v1/audiences/readers", {"name": "Readers"})
    await ada.call("POST", "/v1/audiences/readers/members", {"add": [ada.id]})
    notification = {"channel": "email", "content": {"email": CONTENT["email"]}}
    request = {"request_id": "news", "audience": "readers", "notification": notification}
    broadcast = await ada.call("POST", "/v1/broadcasts", request)
    await stage.settle()
    assert await ada.received() == ["email"]
    assert (await ada.call("GET", f"/v1/broadcasts/{broadcast['id']}"))["status"] == "finished"


async def test_settling_applies_an_erasure(stage: Stage, ada: Person) -> None:
    """The gateway only learns of erased users by polling, and `settle` includes that."""
    accepted = await ada.send(ada.request(send_at=(stage.now() + timedelta(hours=3)).isoformat()))
    await ada.call("DELETE", f"/v1/users/{ada.id}")
    await stage.settle()
    assert (await ada.call("GET", f"/v1/notifications/{accepted['id']}"))["status"] == "cancelled"
