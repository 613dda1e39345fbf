"""Stories about the rules that hold on each channel."""

from collections.abc import Iterator

from stories.model.people import CHANNELS
from stories.rules.parts import (
    QUIET,
    events,
    of_each_kind,
    story,
)
from stories.steps.actions import (
    Replay,
)
from stories.steps.facts import (
    Cap,
    Move,
    Mute,
    Suppress,
    Trouble,
    Turn,
)
from stories.steps.sending import Send
from stories.steps.step import Until
from stories.story import Story


def on_channel(channel: str) -> Iterator[Story]:
    later = of_each_kind(channel, at="afternoon", topic="acme/a")
    yield story(f"opt-out of {channel}", *later, Turn("ada", False, channel))
    yield story(f"category turned off on {channel}", *later, Turn("ada", False, channel, "news", False))
    yield story(f"mute on {channel}", *later, Mute("ada", "acme/", channel, "news"))
    yield story(f"quiet hours and {channel}", QUIET[0], *of_each_kind(channel))
    yield story(f"cap on {channel}", Cap("ada", 1, "day", channel), *of_each_kind(channel))
    if channel != "inbox":
        yield story(f"suppression on {channel}", *later, Suppress("ada", channel))
        yield story(
            f"new place on {channel}", later[0], Move("ada", ("new",), channel), Suppress("ada", channel)
        )
        yield story(
            f"no place on {channel}", Move("ada", (), channel), Send("m", channel=channel, fallback="inbox")
        )
        yield story(
            f"digest and replay on {channel}",
            *[Trouble("ada", "reject", channel), *events("m", "n", channel=channel), Until("afternoon")],
            *[Trouble("ada", None, channel), Replay("ada"), Replay("ada")],
        )
    if channel in ("push", "chat"):
        two = Move("ada", ("ada", "second"), channel)
        yield story(
            f"two places on {channel}", two, Send("m", channel=channel), Suppress("ada", channel), later[1]
        )


ON_CHANNELS = [one for channel in CHANNELS for one in on_channel(channel)]
