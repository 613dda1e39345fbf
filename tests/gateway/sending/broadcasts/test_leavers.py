"""A user who has left a newsletter is not reached through it."""

from dataclasses import dataclass
from typing import Any
from uuid import uuid4

import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from support.world import World
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.expensive

READERS = {
    "reads_tea": (["tea"], []),
    "left_tea": (["tea"], ["tea"]),
    "left_only_tea": (["tea", "coffee"], ["tea"]),
    "left_both": (["tea", "coffee"], ["tea", "coffee"]),
    "reads_coffee": (["coffee"], []),
    "reads_nothing": ([], []),
}
"""The lists that each user is on, and those that they have left."""
TEA = {"field": "audience", "is": "tea"}
COFFEE = {"field": "audience", "is": "coffee"}
EITHER = {"field": "audience", "in": ["tea", "coffee"]}
STILL_READING = {"reads_tea", "left_only_tea", "reads_coffee"}


@dataclass(frozen=True)
class Newsletters:
    """Two lists with their own categories, and the ids of the `READERS`, who are all in `everyone`."""

    everyone: Audience
    ids: dict[str, str]

    def id_of(self, name: str) -> str:
        return f"{name}-{self.everyone.id}"

    async def put(self, name: str, **fields: object) -> Audience:
        body = {"name": name, **fields}
        (
            await self.everyone.world.users.http.put(f"/audiences/{self.id_of(name)}", json=body)
        ).raise_for_status()
        return Audience(self.everyone.world, self.id_of(name))

    async def select(self, condition: dict[str, Any], name: str = "", **fields: object) -> Audience:
        """An audience with a filter, in which audiences have their short names."""
        own = {"field": "audience", "is": self.everyone.id}
        return await self.put(name or uuid4().hex, filter={"all": [own, self._with_ids(condition)]}, **fields)

    def _with_ids(self, part: Any) -> Any:
        match part:
            case dict():
                return {key: self._with_ids(value) for key, value in part.items()}
            case list():
                return [self._with_ids(one) for one in part]
        return part if part == "audience" else self.id_of(part)

    async def leave(self, reader: str, name: str, channel: str = "email") -> None:
        """Turn a list's category off, as its link does. The user stays a member."""
        off = {"categories": {self.id_of(name): {channel: False}}}
        users = self.everyone.world.users.http
        (await users.patch(f"/users/{self.ids[reader]}/preferences", json=off)).raise_for_status()

    async def reached(self, caster: Caster, audience: Audience, **changed: object) -> set[str]:
        """The readers for whom a broadcast creates a notification. Its dry run must count the same."""
        plan = (await caster.post(audience, dry_run=True, **changed)).json()
        broadcast_id = await caster.send(audience, **changed)
        await caster.send_all(broadcast_id)
        progress = (await caster.read(broadcast_id))["progress"]
        assert plan["recipients"] == progress["sent"]
        assert plan["skipped"] == {one["reason"]: one["count"] for one in progress["reasons"]}
        return await self.notified(caster, broadcast_id)

    async def notified(self, caster: Caster, broadcast_id: str) -> set[str]:
        user_ids = {one["user_id"] for one in await caster.notifications(broadcast_id)}
        return {name for name, user_id in self.ids.items() if user_id in user_ids}


@pytest.fixture
async def news(world: World, audience: Audience) -> Newsletters:
    """The two lists, after their readers have joined and left."""
    news = Newsletters(audience, dict(zip(READERS, await audience.join(*people(len(READERS))), strict=True)))
    for name in ("tea", "coffee"):
        await news.put(name, category=news.id_of(name))
        members = [news.ids[reader] for reader, (lists, _) in READERS.items() if name in lists]
        await world.users.http.post(f"/audiences/{news.id_of(name)}/members", json={"add": members})
    for reader, (_, left) in READERS.items():
        for name in left:
            await news.leave(reader, name)
    return news


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        (EITHER, STILL_READING),
        ({"any": [TEA, COFFEE]}, STILL_READING),
        ({"field": "audience", "is": "either"}, STILL_READING),
        ({"not": {"all": [{"not": TEA}, {"not": COFFEE}]}}, STILL_READING),
        ({"not": {"field": "audience", "is": "no-tea"}}, {"reads_tea"}),
        ({"not": TEA}, {"reads_coffee", "reads_nothing"}),
        ({"any": [TEA, {"not": COFFEE}]}, {"reads_tea", "left_tea", "reads_nothing"}),
    ],
)
async def test_filter_reaches_no_leaver(caster: Caster, news: Newsletters, condition, expected):
    """Another list or condition can still bring a user in, but leaving a list never does."""
    await news.select(EITHER, "either")
    await news.select({"not": TEA}, "no-tea")
    assert await news.reached(caster, await news.select(condition)) == expected


async def test_filter_with_a_category_of_its_own(caster: Caster, news: Newsletters):
    """The list counts besides the broadcast's category."""
    part = await news.select(TEA, category="marketing")
    assert await news.reached(caster, part) == {"reads_tea"}


async def test_leaving_another_channel(caster: Caster, news: Newsletters):
    """Only the channel of the broadcast counts."""
    await news.leave("reads_tea", "tea", "push")
    assert await news.reached(caster, await news.select(EITHER)) == STILL_READING


async def test_required_category_reaches_all_members(caster: Caster, news: Newsletters):
    """A broadcast that everyone has to get also reaches those who have left."""
    required = {"notification": {"category": "transactional"}, "confirm_required": True}
    reached = await news.reached(caster, await news.select(EITHER), **required)
    assert reached == READERS.keys() - {"reads_nothing"}


async def test_leaving_while_the_broadcast_runs(caster: Caster, news: Newsletters, world: World):
    """A reader who leaves after the start is skipped, also if the audience has been deleted since."""
    either = await news.select(EITHER)
    broadcast_id = await caster.send(either, warm_up={"limit": 1, "per": "day"})
    await caster.report(await caster.created(broadcast_id, 1))
    assert await news.notified(caster, broadcast_id) == {"reads_tea"}
    await caster.change(broadcast_id, "pause")
    (await world.users.http.delete(f"/audiences/{either.id}")).raise_for_status()
    leaving = {"to": news.ids["reads_coffee"]}
    (
        await world.users.http.post(f"/audiences/{news.id_of('coffee')}/unsubscribe", json=leaving)
    ).raise_for_status()
    (await caster.edit(broadcast_id, warm_up=None)).raise_for_status()
    await caster.change(broadcast_id, "resume")
    await caster.send_all(broadcast_id)
    assert await news.notified(caster, broadcast_id) == {"reads_tea", "left_only_tea"}
    skipped = await caster.recipients(broadcast_id, outcome="skipped", reason="opted_out")
    assert {one["user_id"] for one in skipped} == {
        news.ids[one] for one in ("left_tea", "left_both", "reads_coffee")
    }


async def test_leaving_before_a_retry(caster: Caster, news: Newsletters):
    """A retry skips a failed recipient who has left since."""
    broadcast_id = await caster.send(await news.select(EITHER))
    await caster.report(await caster.created(broadcast_id, 3), Status.FAILED, Reason.CONTENT_REFUSED)
    await caster.wait_for(broadcast_id, "finished", failed=3)
    await news.leave("reads_tea", "tea")
    await caster.change(broadcast_id, "retry")
    await caster.send_all(broadcast_id)
    await caster.wait_for(broadcast_id, people=5, sent=2, skipped=3)


async def test_leaver_does_not_hold_a_shared_address(caster: Caster, news: Newsletters, world: World):
    """Another reader at the same address gets the broadcast instead."""
    shared = people(1) * 2
    first, second = await news.everyone.join(*shared)
    news.ids.update(first=first, second=second)
    await world.users.http.post(f"/audiences/{news.id_of('tea')}/members", json={"add": [first]})
    await world.users.http.post(f"/audiences/{news.id_of('coffee')}/members", json={"add": [second]})
    await news.leave("first", "tea")
    broadcast_id = await caster.send(await news.select(EITHER))
    await caster.send_all(broadcast_id)
    assert await news.notified(caster, broadcast_id) == {*STILL_READING, "second"}
