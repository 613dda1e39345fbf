"""Plays many stories in lockstep: all take their steps, Tidings settles, and the clock jumps."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import astuple, dataclass, field
from datetime import timedelta

from stories.application import Application
from stories.chance import invent
from stories.clock import START
from stories.performance import TEXT, Performance
from stories.stage import Stage, open_stage
from stories.story import Story
from stories.timetable import ACT_BEGINS, ACTS, DOWN, LONGEST_ACT, MAX_ATTEMPTS, RETRY_DELAY

MONDAY = START.replace(hour=0)
SETTINGS = {
    "TIDINGS_RETRY_DELAYS": str(RETRY_DELAY * 3600),
    "TIDINGS_MAX_ATTEMPTS": str(MAX_ATTEMPTS),
    "TIDINGS_DEFAULT_TIME_ZONE": "UTC",  # Guests have no time zone.
}
FOR_HICCUPS = SETTINGS | {"TIDINGS_RETRY_DELAYS": "5", "resend": True}
"""A retry comes within its act, so a `Trouble` that defers needs a long `retry_after`.

`resend` replaces SMTP, so an email can meet a `Hiccup`, but no `Trouble` or outage.
"""


@dataclass
class Result:
    failures: dict[str, str] = field(default_factory=dict)
    """The report on each story that failed, by its title."""
    stories: int = 0
    given_up: int = 0
    """The number of stories that ended early, because they allowed too many outcomes."""
    verdicts: int = 0
    doubted: int = 0
    """The number of verdicts that allowed both outcomes."""

    def __add__(self, other: Result) -> Result:
        counts = [mine + theirs for mine, theirs in zip(astuple(self)[1:], astuple(other)[1:], strict=True)]
        return Result(self.failures | other.failures, *counts)

    def __str__(self) -> str:
        return (
            f"{self.stories:,} stories, {len(self.failures):,} failed, {self.given_up:,} too vague. "
            f"{self.doubted / max(self.verdicts, 1):.1%} of {self.verdicts:,} verdicts allowed both outcomes."
        )


async def play(
    stories: list[Story], report: Callable[[str], None] = lambda _: None, settings: dict = SETTINGS
) -> Result:
    """Play the stories on a new stage. `report` gets each failure as soon as it is known."""
    async with open_stage(**settings) as stage:
        cast = [
            Performance(story, Application(stage, MONDAY, number), report)
            for number, story in enumerate(stories)
        ]
        await Application(stage, MONDAY, len(cast)).create_catalogue()
        await _Director(stage, cast).direct()
    return Result(
        failures={one.story.title: one.failure for one in cast if one.failure},
        stories=len(cast),
        given_up=sum(one.is_given_up for one in cast),
        verdicts=sum(len(one.judge.verdicts) for one in cast),
        doubted=sum(len(one.judge.doubted) for one in cast),
    )


def play_seeds(seeds: range) -> Result:
    """Play random stories, and print each failure as soon as it is known."""
    return asyncio.run(play([invent(seed) for seed in seeds], show))


def show(text: str) -> None:
    print(text, end="\n\n", flush=True)  # noqa: T201 - for a command


@dataclass
class _Director:
    stage: Stage
    cast: list[Performance]

    async def direct(self) -> None:
        await self._all(Performance.prepare)
        for act, hour in ACTS.items():
            start = MONDAY + timedelta(hours=hour + ACT_BEGINS)
            await self.stage.advance_and_recover(max(start - self.stage.now(), timedelta(0)))
            for one in self.cast:
                one.enter(act)
            await self._check_arrivals()
            if act == "outage":
                await self._begin_outage()
            await self._play(act)
            assert self.stage.now() < start + timedelta(hours=LONGEST_ACT), f"The act {act!r} took too long"
        await self._all(Performance.check_records)

    async def _play(self, act: str) -> None:
        while any(one.remaining[act] and one.continues for one in self.cast):
            await self._all(lambda one: one.take_steps(act))
            await self.stage.settle()
            await self._check_arrivals()

    async def _begin_outage(self) -> None:
        for one in self.cast:
            one.enter("outage", outage=True)
        for channel in DOWN:
            await self.stage.begin_outage(channel)

    async def _check_arrivals(self) -> None:
        for arrival in await self.stage.arrivals():
            owner = self.cast[int(TEXT.search(arrival.text)["story"])]
            message_id = arrival.raw.get("message_id")
            owner.receive(arrival.channel, arrival.place, arrival.text, arrival.links, message_id)
        await self._all(Performance.check_arrivals)

    async def _all(self, work: Callable[[Performance], Awaitable]) -> None:
        await asyncio.gather(*(one.guard(work(one)) for one in self.cast if one.continues))
