"""Validation messages that list the permitted values."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Literal

import msgspec
import pytest

from tidings.kit.http.choices import add_validation_hint


class Colour(StrEnum):
    RED = "red"
    BLUE = "blue"


class Brush(msgspec.Struct):
    colour: Colour | None = None
    size: Literal["fine", "broad"] | None = None


class Person(msgspec.Struct):
    first_name: str = ""


class Painter(msgspec.Struct):
    person: Person | None = None


class Painting(msgspec.Struct, forbid_unknown_fields=True):
    main: Annotated[Colour, msgspec.Meta(examples=["red"])] = Colour.RED
    others: list[Colour] = []
    brushes: dict[str, list[Brush]] = {}
    title: str = ""
    picture: bytes | None = None
    painter: Painter | None = None
    begun: Annotated[datetime, msgspec.Meta(tz=False)] | None = None
    sold: datetime | None = None


ON_THE_CLOCK = "This is not a local time such as `2027-01-31T09:00:00`, without an offset"
MOMENT = "This is not a time with an offset, such as `2027-01-31T09:00:00Z`"


def test_choices_of_repeated_parameter() -> None:
    """Without an index, the permitted values are those of the items."""
    message = add_validation_hint("Invalid enum value 'rde'", list[Colour] | None, "")
    assert message == "'rde' is not one of `red`, `blue`"


@pytest.mark.parametrize(
    ("written", "words"),
    [
        ({"main": "rde"}, "'rde' is not one of `red`, `blue`"),
        ({"others": ["red", "rde"]}, "'rde' is not one of `red`, `blue`"),
        ({"brushes": {"left": [{"colour": "rde"}]}}, "'rde' is not one of `red`, `blue`"),
        ({"brushes": {"left": [{"size": "huge"}]}}, "'huge' is not one of `broad`, `fine`"),
        ({"begun": "2027-01-31T09:00"}, ON_THE_CLOCK),
        ({"begun": "2027-01-31T09:00:00Z"}, ON_THE_CLOCK),
        ({"sold": "2027-01-31"}, MOMENT),
        ({"picture": "?"}, "This is not base64, such as `JVBERi0xLjc=`"),
        ({"title": 7}, "Expected `str`, got `int`"),
        ({"brushes": []}, "Expected `object`, got `array`"),
        ({"first_name": "Ada"}, "`first_name` belongs in `painter.person`"),
        ({"colour": "red"}, "Object contains unknown field `colour`"),
    ],
)
def test_choices_in_validation_messages(written: object, words: str) -> None:
    """Messages about nested enums, times and base64 contain valid values. Others stay unchanged."""
    with pytest.raises(msgspec.ValidationError) as refused:
        msgspec.convert(written, Painting)
    message, _, path = str(refused.value).partition(" - at `$.")
    assert add_validation_hint(message, Painting, path.removesuffix("`")) == words
