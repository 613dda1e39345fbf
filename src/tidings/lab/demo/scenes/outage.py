"""The mail server goes down and recovers."""

import asyncio
from itertools import cycle, islice
from typing import Final

from tidings.contracts.batches import BatchDefaults
from tidings.contracts.codes import Channel, Status
from tidings.contracts.providers import BreakerState, ProviderState
from tidings.contracts.users import User
from tidings.kit.ids import now
from tidings.lab.demo.outside import DOMAIN
from tidings.lab.demo.stage import StoryStage, until
from tidings.lab.demo.templates import ORDER

ORDERS: Final = 200
"""Enough orders for the circuit breaker, which recovers gradually, to be closed at the end."""
DEAD: Final = {
    "provider": "smtp",
    "smtp_code": 421,
    "text": "4.3.2 The service is shutting down",
    "match": f"@{DOMAIN}",
}


async def outage(stage: StoryStage) -> None:
    """Customers order while no mail server accepts the confirmations."""
    narrator = stage.narrator
    narrator.begin(
        "outage",
        "The mail server goes down and recovers",
        f"The only mail server goes down. Meanwhile, {ORDERS} users order, including Mia. Each of them "
        "should get a confirmation.",
    )
    begun = now()
    before = await stage.settled(ORDER)
    async with stage.outside.misbehaving(DEAD):
        ids = await stage.hand_in(
            orders(stage, ORDERS), BatchDefaults(channel=Channel.EMAIL, template_id=ORDER)
        )
        resting = await until(lambda: _find_paused_provider(stage), "the breaker to open")
        waiting = len(await stage.waiting(ORDER, begun))
        narrator.saw("The API accepted all {orders} confirmations.", orders=len(ids))
        narrator.saw(
            "The circuit breaker is open, and {waiting} confirmations are waiting. The server's last "
            "response: {refusal}",
            waiting=waiting,
            refusal=resting.last_refusal.detail if resting.last_refusal else str(resting.detail),
        )
        narrator.show("providers", "state of the provider", stage.console("/providers"))
        held_back = stage.console(f"/notifications?template_id={ORDER}&status=waiting")
        narrator.show("waiting", "waiting confirmations", held_back)
        await narrator.pause("the mail server recovers")
    back = now()
    narrator.say(
        "The mail server is back. You do not have to do anything. After a pause, Tidings tries one email, "
        "and then more."
    )
    await stage.all_settled(ORDER, begun, len(ids), before=before, words="confirmations")
    await until(lambda: _are_breakers_closed(stage), "the breaker to close")
    arrivals = await stage.outside.arrivals(begun)
    found = await asyncio.gather(*map(stage.tidings.notifications.read, ids))
    attempts = [sum(step.status is Status.RETRYING for step in one.timeline) for one in found]
    times = [arrivals.get(one, []) for one in ids]
    last = max((at for one in times for at in one), default=back)
    twice = sum(len(one) > 1 for one in times)
    most = max(attempts)
    how_often = "{twice} of them twice" if twice else "each of them once"
    narrator.saw(
        f"{{arrived}} confirmations arrived, {how_often}; the last one {{recovery_seconds}} after the "
        "server was back.",
        arrived=sum(map(bool, times)),
        twice=twice,
        recovery_seconds=(last - back).total_seconds(),
    )
    narrator.saw(
        "{untried} of them waited without using up an attempt. The others were rejected before the breaker "
        f"opened, {'once' if most == 1 else f'at most {most} times'} each, and then retried.",
        untried=attempts.count(0),
        most_attempts=most,
    )
    refused = ids[attempts.index(most)]
    narrator.show("one", "one that was retried", stage.console(f"/notifications/{refused}"))
    await narrator.pause("a mistake")


def orders(stage: StoryStage, count: int) -> list[dict[str, object]]:
    """Create that many orders, the last one for Mia."""

    def order(number: int, person: User) -> dict[str, object]:
        costs = {"number": f"B-{1_000 + number}", "total": f"{number % 40 + 12.5:.2f}"}
        return {"user_id": str(person.id), "variables": {"name": str(person.name).split()[0], "order": costs}}

    people = [*islice(cycle(stage.customers), count - 1), stage.mia]
    return [order(number, person) for number, person in enumerate(people, 1)]


async def _fetch_email_providers(stage: StoryStage) -> list[ProviderState]:
    channels = (await stage.tidings.providers.read()).channels
    return [one for channel in channels if channel.channel is Channel.EMAIL for one in channel.providers]


async def _find_paused_provider(stage: StoryStage) -> ProviderState | None:
    return next((one for one in await _fetch_email_providers(stage) if one.state is BreakerState.OPEN), None)


async def _are_breakers_closed(stage: StoryStage) -> bool:
    return all(one.state is BreakerState.CLOSED for one in await _fetch_email_providers(stage))
