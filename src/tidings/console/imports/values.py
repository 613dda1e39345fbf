"""The questions about the values of a column, and the answers, which the form keeps between its steps."""

from contextlib import suppress
from typing import Final, Self

import msgspec

from tidings.console.layout.forms import Form
from tidings.contracts.users.imports import ANY_DATE, EMPTY_VALUE, OTHER_VALUES, ValueMeaning
from tidings.kit.errors import FieldFault

PREFIX: Final = "values"
"""The beginning of the names of all these fields."""

_LABELS: Final = {EMPTY_VALUE: "Empty", ANY_DATE: "A date", OTHER_VALUES: "Any other value"}

type Meanings = dict[str, dict[str, str]]
"""For each column, the meaning of each value."""


class ValueQuestion(msgspec.Struct, frozen=True):
    """Asks which values of a column mean no. `no` is the meaning of those, and `counts` their lines."""

    column: str
    no: str
    counts: dict[str, int]

    @classmethod
    def of(cls, doubt: FieldFault) -> Self | None:
        """The question for a doubt; None if it is not about values."""
        if not doubt.values:
            return None
        remedy = next(one for one in doubt.remedies if one.parameter == "value")
        first, _, no = remedy.value.rpartition("=")
        return cls(first.removesuffix(f":{next(iter(doubt.values))}"), no, doubt.values)

    def answer(self, ticked: list[str]) -> dict[str, str]:
        """The meanings, from the numbers of the ticked values. Few are named, because they go into a URL."""
        refusing = {value: self.no for place, value in enumerate(self.counts) if str(place) in ticked}
        others = self.counts if OTHER_VALUES in refusing else [OTHER_VALUES]
        return dict.fromkeys(others, ValueMeaning.SUBSCRIBED) | refusing


def read_meanings(form: Form) -> Meanings:
    """The earlier answers that the person has not taken back, and the new ones."""
    meanings: Meanings = {}
    with suppress(msgspec.DecodeError):
        meanings |= msgspec.json.decode(form.text(PREFIX), type=dict[str, dict[str, str]])
    meanings.pop(form.text(f"{PREFIX}-change"), None)
    for number, asked in enumerate(form.texts(f"{PREFIX}-asked")):
        with suppress(msgspec.DecodeError):
            question = msgspec.json.decode(asked, type=ValueQuestion)
            if ticked := form.texts(f"{PREFIX}-{number}"):
                meanings[question.column] = question.answer(ticked)
    return meanings


def encode(kept: ValueQuestion | Meanings) -> str:
    """The value of a hidden field."""
    return msgspec.json.encode(kept).decode()


def label_of_value(value: str) -> str:
    """A value as the page shows it."""
    return _LABELS.get(value, f"“{value}”")


def list_refusals(meanings: dict[str, str]) -> list[str]:
    """The labels of a column's values that mean no."""
    return [label_of_value(value) for value, one in meanings.items() if one != ValueMeaning.SUBSCRIBED]
