"""A story is data: its steps, in their order."""

from collections import defaultdict
from dataclasses import dataclass

from stories.steps.sending import Broadcast, Send
from stories.steps.step import Step, Until
from stories.timetable import ACTS


@dataclass(frozen=True)
class Story:
    title: str
    steps: list[Step]

    def __str__(self) -> str:
        """The story as Python code, for `faults.py`."""
        steps = "".join(f"        {step!r},\n" for step in self.steps)
        return f"Story(\n    {self.title!r},\n    [\n{steps}    ],\n),"

    @property
    def requests(self) -> list[Send | Broadcast]:
        """Its requests, also those inside of outbox rows, schedules and bursts."""
        steps = (one for step in self.steps for one in getattr(step, "sends", [getattr(step, "send", step)]))
        return [step for step in steps if isinstance(step, Send | Broadcast)]

    @property
    def categories(self) -> set[str]:
        """The categories that its steps name."""
        return {getattr(step, "category", None) for step in (*self.steps, *self.requests)} - {None}

    def by_act(self) -> dict[str, list[Step]]:
        acts, act = defaultdict(list), "morning"
        for step in self.steps:
            if isinstance(step, Until):
                assert ACTS[act] <= ACTS[step.act], f"{self.title}: {step} has passed"
                act = step.act
            else:
                acts[act].append(step)
        return acts
