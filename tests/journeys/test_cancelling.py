"""Cancels while workers send: after a 200, no notification arrives."""

import asyncio
from collections import Counter

import httpx
import pytest

from journeys.ledger_of_all import emails
from support.stack import Stack

pytestmark = pytest.mark.journey

MANY = 100


async def cancelled(world: Stack, notification_id: str) -> bool:
    """Whether a cancel succeeds; it is repeated after a 503. If not, it was too late."""
    answer = await world.http.post(f"{world.gateway}/v1/notifications/{notification_id}/cancel")
    while answer.status_code == httpx.codes.SERVICE_UNAVAILABLE:
        answer = await world.http.post(f"{world.gateway}/v1/notifications/{notification_id}/cancel")
    if answer.status_code == httpx.codes.OK:
        return True
    assert answer.json()["code"] in {"already_sending", "already_settled"}, answer.text
    return False


async def test_each_is_sent_or_cancelled(world: Stack) -> None:
    """Of 100 notifications that are cancelled while they are sent, each arrives or is cancelled."""

    async def one(number: int) -> tuple[str, bool]:
        accepted = await world.accept(request_id=f"race-{number}")
        return accepted, await cancelled(world, accepted)

    # A worker's first messages wait for responses, so there is time to cancel those behind them.
    await world.faults({"provider": "smtp", "latency_s": 1})
    cancels = dict(await asyncio.gather(*map(one, range(MANY))))
    ends = {each: str((await world.wait_settled(each))["status"]) for each in cancels}
    assert ends == {each: "cancelled" if was else "sent" for each, was in cancels.items()}
    assert await emails(world) == Counter((each, "person") for each, was in cancels.items() if not was)
