"""The pieces from which the stories about rules are made."""

from stories.steps.facts import (
    Move,
    QuietHours,
    Store,
    Trouble,
    Turn,
)
from stories.steps.sending import Send
from stories.steps.step import Step
from stories.story import Story

BOTH = ("ada", "bo")
NAMED = "id and address"
REJECT, DEFER, ACCEPT = (Trouble("ada", kind) for kind in ("reject", "defer", None))
FAMILY = [Move("ada", ("family",)), Move("bo", ("family",))]
QUIET = [QuietHours("ada", 8, 13), QuietHours("bo", 8, 13)]
NO, YES = Turn("ada", on=False), Turn("ada", on=True)


def story(title: str, *steps: Step) -> Story:
    """A story about Ada, and about Bo if a step names him."""
    return Story(title, [Store("ada"), *[Store("bo")] * ("'bo'" in str(steps)), *steps])


def events(*names: str, **options) -> list[Send]:
    return [Send(name, **{"category": "comments"} | options) for name in names]


def on_topics(*topics: str, **options) -> list[Send]:
    return [Send(f"m{index}", topic=topic, **options) for index, topic in enumerate(topics)]


def of_each_kind(channel: str = "email", **options) -> list[Send]:
    """A message that a rule may stop, and its neighbours: another category, channel, person and so on."""
    other = "sms" if channel == "email" else "email"
    return [
        Send("plain", BOTH, channel, also=other, **options),
        Send("offer", channel=channel, category="offers", **options),
        Send("receipt", channel=channel, category="receipts", **options),
        Send("critical", channel=channel, critical=True, **options),
    ]
