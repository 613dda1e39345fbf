"""A story is a list of steps."""

from dataclasses import dataclass, fields

from stories.application import Application
from stories.model.world import World


class Step:
    """One thing that happens. `perform` does it to Tidings, and `apply` says what the manual makes of it.

    Both get the world as it was before the step. `perform` only reads what an application would know,
    such as a user's address. If it returns what the response says, the judge compares that with
    `world.response` after `apply`.
    """

    starts_work = False
    """Whether Tidings has work to do afterwards. The story then waits for it, so that no steps race."""

    def __init_subclass__(cls) -> None:
        dataclass(frozen=True, repr=False)(cls)

    def __repr__(self) -> str:
        """The step as Python code, without its defaults."""
        values = [(one, getattr(self, one.name)) for one in fields(self)]
        named = [(one, value) for one, value in values if value != one.default]
        first = [repr(value) for index, (one, value) in enumerate(named[:1]) if one is values[index][0]]
        rest = [f"{one.name}={value!r}" for one, value in named[len(first) :]]
        return f"{type(self).__name__}({', '.join(first + rest)})"

    def is_possible(self, world: World) -> bool:
        """A step about a person who is erased, or soon will be, is left out."""
        person = getattr(self, "who", None)
        return person is None or world.is_staying(person)

    async def perform(self, app: Application, world: World) -> list[str] | None:
        raise NotImplementedError

    def apply(self, world: World) -> None:
        """By default, the step changes nothing."""


class Until(Step):
    """The story continues in a later act of the timetable."""

    act: str
