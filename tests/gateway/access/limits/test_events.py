"""Limits for requests to several people."""

from collections.abc import Awaitable, Callable

import httpx

from gateway.access.limits.conftest import OpenCaller
from gateway.sending.accept.crowds import PATH, accepted, add_choosing_template, add_crowd, reasons
from support.polling import eventually
from support.world import World

Left = Callable[[httpx.AsyncClient, str], Awaitable[int]]


async def test_each_notification_counts(open_caller: OpenCaller, world: World, left: Left) -> None:
    """Each notification counts once, on the template's channels too. People who are left out do not count."""
    crowd = await add_crowd(world, 4)
    chosen = {"channel": None, "template_id": await add_choosing_template(world, channels=["email", "push"])}
    async with open_caller(limit_notifications_per_day=20) as caller:
        await accepted(caller, crowd.event(topic=None, user_id=crowd.ids[0], dedupe_key="news", **chosen))
        body = crowd.event(actor=crowd.names[1], dedupe_key="news", **chosen)
        await accepted(caller, body)
        await accepted(caller, body)

        async def is_settled() -> bool:
            return await left(caller, "day") == 14

        await eventually(is_settled)


async def test_event_beyond_a_limit(open_caller: OpenCaller, world: World) -> None:
    """An event that does not fit now gets a 429, and one that never fits a 413. Both name the limit."""
    crowd = await add_crowd(world, 3)
    async with open_caller(limit_notifications_per_day=5) as caller:
        never = await caller.post(PATH, json=crowd.event(also=["push"]))
        await accepted(caller, crowd.event())
        later = await caller.post(PATH, json=crowd.event())
        dry = await caller.post(PATH, params={"dry_run": "true"}, json=crowd.event())
    assert (never.status_code, never.json()["code"], never.json()["limit"]) == (413, "event_too_large", "day")
    assert (later.status_code, later.json()["limit"], dry.json()["code"]) == (429, "day", "rate_limited")


async def test_limit_of_one_recipient(open_caller: OpenCaller, world: World) -> None:
    """A person whose limit is used up is left out. The event is only refused if all are."""
    crowd = await add_crowd(world, 3)
    async with open_caller(limit_recipient_per_hour=1) as caller:
        await accepted(caller, crowd.event(to=crowd.to(0)))
        dry = await caller.post(PATH, params={"dry_run": "true"}, json=crowd.event())
        response = await accepted(caller, crowd.event())
        refused = await caller.post(PATH, json=crowd.event())
    assert reasons(response) == reasons(dry.json()) == {crowd.ids[0]: "rate_limited"}
    assert (response["recipients"], refused.status_code, refused.json()["limit"]) == (2, 429, "recipient")
