"""Broadcasts with real workers. Each recipient gets one email, even if processes are killed or throttled."""

import random
import secrets
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from support.polling import eventually
from support.stack import Stack
from support.timeouts import LONG_TIMEOUT

pytestmark = pytest.mark.journey

MAX_IN_DOUBT = 20
"""The number of emails that a killed worker may have been sending. They are sent again."""
FEW = 100
SEVERAL_ROUNDS = 300
"""Enough recipients that a worker is probably sending when it is killed."""
MANY = 1_000
TIMES = [
    ("gateway.broadcasts", "started_at"),
    ("gateway.broadcasts", "due_at"),
    ("gateway.notifications", "accepted_at"),
    ("gateway.notifications", "dispatch_at"),
    ("broker.message", "available_at"),
]
"""The times that an outage makes older."""


class Broadcasts:
    """Sends broadcasts to new users, and counts the emails that they get."""

    def __init__(self, stack: Stack) -> None:
        self.stack = stack
        self.id = ""
        self.group = secrets.token_hex(4)

    async def send(self, number: int, **fields: object) -> None:
        """Send a broadcast to this number of new users."""
        url, group = self.stack.gateway, self.group
        lines = (
            {"email": f"{group}-{one}@example.com", "attributes": {"group": group}} for one in range(number)
        )
        body, kind = b"\n".join(map(msgspec.json.encode, lines)), {"Content-Type": "application/x-ndjson"}
        answer = await self.stack.http.post(f"{url}/v1/users/import", content=body, headers=kind)
        assert f'"created":{number},' in answer.text, answer.text
        condition = {"field": "attributes.group", "is": group}
        audience = {"name": group, "filter": condition}
        assert (await self.stack.http.put(f"{url}/v1/audiences/{group}", json=audience)).is_success
        content = {"email": {"subject": group, "text": "News"}}
        notification = {"channel": "email", "content": content}
        body = {"request_id": group, "audience": group, "notification": notification, **fields}
        answer = await self.stack.http.post(f"{url}/v1/broadcasts", json=body)
        assert answer.status_code == httpx.codes.ACCEPTED, answer.text
        self.id = str(answer.json()["id"])

    async def change(self, change: str) -> None:
        """Pause or resume the broadcast."""
        path = f"{self.stack.gateway}/v1/broadcasts/{self.id}/{change}"
        assert (await self.stack.http.post(path)).is_success

    async def read(self) -> dict[str, Any]:
        """The broadcast; an empty one while the gateway is down."""
        try:
            answer = await self.stack.http.get(f"{self.stack.gateway}/v1/broadcasts/{self.id}")
        except httpx.TransportError:
            return {"status": None, "progress": Counter()}
        return dict(answer.json()) if answer.is_success else {"status": None, "progress": Counter()}

    async def wait_for(self, status: str, **least: int) -> dict[str, Any]:
        """Wait until the broadcast has this status, and at least these numbers in its progress."""
        found: dict[str, Any] = {}

        async def is_there() -> bool:
            found.update(await self.read())
            reached = all(found["progress"][name] >= number for name, number in least.items())
            return reached and found["status"] == status

        await eventually(is_there, within=LONG_TIMEOUT)
        return found

    async def emails(self) -> Counter[str]:
        """The number of emails that each recipient got."""
        return Counter(
            address
            for email in await self.stack.inbox()
            if email["subject"] == self.group
            for address in email["to"]
        )


@pytest.fixture
async def broadcasts(stack: Stack) -> AsyncIterator[Broadcasts]:
    """Broadcasts of the shared stack."""
    yield Broadcasts(stack)
    await stack.clear()


@pytest.mark.up
async def test_broadcast_survives_kills(broadcasts: Broadcasts) -> None:
    """A gateway and a worker are killed in the middle. Each recipient gets one email."""
    # However fast the others are, the broadcast cannot finish before the second kill.
    last = f"{broadcasts.group}-{SEVERAL_ROUNDS - 1}@"
    await broadcasts.stack.faults({"provider": "smtp", "hang": True, "match": last})
    await broadcasts.send(SEVERAL_ROUNDS)
    await broadcasts.wait_for("running", people=1)
    await broadcasts.stack.restart("gateway")
    await broadcasts.wait_for("running", sent=SEVERAL_ROUNDS // 10)
    await broadcasts.stack.faults()
    await broadcasts.stack.restart("email")
    found = await broadcasts.wait_for("finished")
    assert found["progress"]["sent"] == SEVERAL_ROUNDS
    emails = await broadcasts.emails()
    assert (len(emails), sum(emails.values()) - SEVERAL_ROUNDS <= MAX_IN_DOUBT) == (SEVERAL_ROUNDS, True)


async def test_warm_up(broadcasts: Broadcasts) -> None:
    """A warm-up sends the first day's limit, and the emails name their broadcast for Gmail."""
    await broadcasts.send(3, warm_up={"limit": 2})
    found = await broadcasts.wait_for("running", sent=2)
    stack = broadcasts.stack
    assert (await stack.http.delete(f"{stack.gateway}/v1/broadcasts/{broadcasts.id}")).is_success
    assert "warm-up" in found["waiting_because"]
    one, _ = (email for email in await stack.inbox() if email["subject"] == broadcasts.group)
    raw = await stack.http.get(f"{stack.simulator}/api/inbox/{one['id']}/raw")
    assert f"Feedback-ID: {broadcasts.id}:marketing:tidings" in raw.text


async def test_critical_email_during_a_broadcast(broadcasts: Broadcasts) -> None:
    """A critical email is sent while the mail server responds to no email of a broadcast."""
    stack = broadcasts.stack
    await stack.faults({"provider": "smtp", "hang": True, "match": broadcasts.group})
    await broadcasts.send(FEW)
    await broadcasts.wait_for("running", waiting=FEW)
    sent = await stack.wait_settled(await stack.accept(priority="critical"))
    found = await broadcasts.read()
    assert (sent["status"], found["status"], found["progress"]["sent"]) == ("sent", "running", 0)
    await stack.faults()
    await stack.close_smtp_connections()  # otherwise the worker waits for the server's replies
    assert (await broadcasts.wait_for("finished"))["progress"]["sent"] == FEW


async def test_paused_broadcast_names_few_further_recipients(broadcasts: Broadcasts) -> None:
    """The cancelled emails in the worker get no envelope, because mail servers count these."""
    stack = broadcasts.stack
    await stack.faults(
        {"provider": "smtp", "stage": "rcpt", "latency_s": 0.001, "match": broadcasts.group},
        {"provider": "smtp", "stage": "data", "latency_s": 0.5, "match": broadcasts.group},
    )
    await broadcasts.send(SEVERAL_ROUNDS)
    await broadcasts.wait_for("running", sent=1)
    await broadcasts.change("pause")
    await stack.wait_settled(await stack.accept(priority="bulk"))  # it waits behind the others
    envelopes, bodies = (await stack.http.get(f"{stack.simulator}/api/faults")).json()["faults"]
    assert (await stack.http.delete(f"{stack.gateway}/v1/broadcasts/{broadcasts.id}")).is_success
    assert envelopes["fired"] - bodies["fired"] < SEVERAL_ROUNDS / 5


async def test_outage_of_an_hour(broadcasts: Broadcasts) -> None:
    """After an hour without a mail server, a broadcast continues, and each recipient gets one email."""
    stack = broadcasts.stack
    await stack.faults({"provider": "smtp", "stage": "connect", "drop_connection": True})
    await broadcasts.send(FEW)
    await broadcasts.wait_for("running", people=FEW)
    database = await asyncpg.connect(stack.ready["database"])
    try:
        for table, column in TIMES:
            await database.execute(f"update {table} set {column} = {column} - interval '1 hour'")  # noqa: S608 - ours
    finally:
        await database.close()
    await stack.faults()
    assert (await broadcasts.wait_for("finished"))["progress"]["sent"] == FEW
    emails = await broadcasts.emails()
    assert (len(emails), emails.total()) == (FEW, FEW)


@pytest.mark.long
@pytest.mark.up
async def test_broadcast_through_a_slow_provider_and_an_outage(broadcasts: Broadcasts) -> None:
    """A slow provider, an outage, two pauses and kills delay a broadcast, but no email is lost."""
    await broadcasts.send(MANY)
    stack = broadcasts.stack
    await broadcasts.wait_for("running", sent=MANY // 10)
    await stack.faults(
        {"provider": "smtp", "smtp_code": 451, "stage": "mail", "text": "4.7.1 Slow down", "rate": 0.9}
    )
    await broadcasts.wait_for("running", on_hold=1)
    await broadcasts.change("pause")
    await broadcasts.change("resume")
    await stack.faults({"provider": "smtp", "drop_connection": True})
    await stack.restart(random.choice(["gateway", "email", "users"]))  # noqa: S311 - no secret
    await broadcasts.change("pause")
    await stack.faults()
    await broadcasts.change("resume")
    found = await broadcasts.wait_for("finished")
    assert found["progress"]["sent"] == MANY
    emails = await broadcasts.emails()
    assert (len(emails), sum(emails.values()) - MANY <= MAX_IN_DOUBT) == (MANY, True)
