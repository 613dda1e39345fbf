"""The stories for the table in waiting.md: each way to wait against each change."""

from dataclasses import dataclass, field, replace
from pathlib import Path

from stories.steps.actions import Cancel, CancelFor, Correct, Erase, Remove, Replay, Steer
from stories.steps.facts import Move, Mute, Publish, QuietHours, Store, Suppress, Trouble, Turn
from stories.steps.people import Identify, Merge
from stories.steps.sending import Broadcast, Outbox, Schedule, Send
from stories.steps.step import Step, Until
from stories.story import Story

PAGE = Path(__file__).with_name("waiting.md")
TOPIC = "acme/page"


@dataclass(frozen=True)
class Way:
    """The steps that make the email `m` wait for Ada, and those that let it go after the change."""

    wait: list[Step]
    release: list[Step] = field(default_factory=list)
    cancel: Step | None = Cancel("m")  # noqa: RUF009 - steps are frozen
    of_broadcast: Way | None = None
    """How a broadcast waits in this way."""


_SEND = Send("m", topic=TOPIC)
_EVENTS = [replace(_SEND, name=name, category="comments") for name in ("m", "n")]
_BROADCAST = Broadcast("m", topic=TOPIC)
_DEFER, _REJECT, _ACCEPT = (Trouble("ada", kind) for kind in ("defer", "reject", None))
_QUIET, _OUTAGE = QuietHours("ada", 8, 13), Until("outage")
_PAUSED = Way(
    [replace(_BROADCAST, at="afternoon"), Steer("m", "pause"), Until("night")], [Steer("m", "resume")], None
)
# Bo's quiet hours keep the broadcast running, because a finished one cannot be stopped.
_HALF_FAILED = [Store("bo"), QuietHours("bo", 8, 13), _REJECT, replace(_BROADCAST, to=("ada", "bo")), _ACCEPT]

WAYS = {
    "`send_at`": Way(
        [replace(_SEND, at="afternoon")], of_broadcast=Way([replace(_BROADCAST, at="afternoon")])
    ),
    "a recurring schedule": Way([Schedule(replace(_SEND, at="afternoon"), last="afternoon")]),
    "quiet hours": Way([_QUIET, _SEND], of_broadcast=Way([_QUIET, _BROADCAST])),
    "an open digest": Way(_EVENTS),
    "a closed digest": Way([_DEFER, *_EVENTS, Until("afternoon")], [_ACCEPT], CancelFor("ada", "digest")),
    "a fallback": Way([replace(_SEND, channel="inbox", fallback="email", unless="displayed")]),
    "a retry": Way([_DEFER, _SEND], [_ACCEPT], of_broadcast=Way([_DEFER, _BROADCAST], [_ACCEPT])),
    "an outage": Way([_OUTAGE, _SEND], of_broadcast=Way([_OUTAGE, _BROADCAST])),
    "a paused or warming broadcast": replace(_PAUSED, of_broadcast=_PAUSED),
    "the replay of a dead letter": Way(
        [_REJECT, _SEND, _ACCEPT], [Replay("ada")], None, of_broadcast=Way(_HALF_FAILED, [Replay("ada")])
    ),
    "an outbox row": Way([Outbox(replace(_SEND, at="afternoon"))]),
}

CHANGES = {
    "New address": [Move("ada", ("new",))],
    "Merge": [Identify("cy", "new", confirmed=True), Merge("cy", "ada")],
    "Opt-out": [Turn("ada", on=False)],
    "End of an opt-out": [Turn("ada", on=False), Turn("ada", on=True)],
    "Suppression": [Suppress("ada")],
    "Mute": [Mute("ada", "acme/")],
    "Removal": [Remove("ada", TOPIC)],
    "Erasure": [Erase("ada"), Store("ada")],
    "New version": [Publish()],
}
CHANGES_OF_BROADCASTS = {
    "Correction": [Steer("m", "pause"), Correct("m"), Steer("m", "resume")],
    "Stop": [Steer("m", "stop")],
}


def played_cells() -> dict[tuple[str, str], Story]:
    cells = {}
    for row, way in WAYS.items():
        ways_and_changes = {column: (way, change) for column, change in CHANGES.items()}
        if way.cancel:
            ways_and_changes["Cancellation"] = (way, [way.cancel])
        if way.of_broadcast:
            ways_and_changes |= {
                column: (way.of_broadcast, one) for column, one in CHANGES_OF_BROADCASTS.items()
            }
        for column, (used, change) in ways_and_changes.items():
            cells[row, column] = Story(f"{row}: {column}", [Store("ada"), *used.wait, *change, *used.release])
    # Only a row with an address reaches an erased user, who needs no help to be stored again.
    row = Outbox(replace(_SEND, at="afternoon", by="id and address"))
    cells["an outbox row", "Erasure"] = Story("an outbox row: Erasure", [Store("ada"), row, Erase("ada")])
    return cells


def cells_of_page() -> dict[tuple[str, str], str]:
    """The word in each cell that applies, by its row and column."""
    lines = [
        line.strip("| ").split(" | ")
        for line in PAGE.read_text("utf-8").splitlines()
        if line.startswith("| ")
    ]
    (_, *columns), *rows = lines
    words = {(row, column): word for row, *cells in rows for column, word in zip(columns, cells, strict=True)}
    return {cell: word for cell, word in words.items() if word != "\N{EN DASH}"}
