"""The parts of text messages, calculated from the standard."""

import random

import pytest

from tidings.kit.formats.gsm import length_of
from tidings.lab.simulator.phones.parts import parts_of

ALPHABETS = (
    "abc XYZ 019 @£$¥èéùìòÇØøÅåÆæßÉ\n\r!\"#¤%&'()*+,-./:;<=>?¡ÄÖÑÜ§¿äöñüà_",
    "€^{}[]~|\\\f",
    "ΔΦΓΛΩΠΨΣΘΞ",
    "αβγέήίόύώΆΈ",
    "مرحبا رمزك هو ٤١٧",
    "😀🎉👩‍👩‍👧🇬🇧",
    "“quoted” \u2018single\u2019 \u2013 — … \u00a0",
)


@pytest.mark.parametrize("seed", range(20))
def test_same_parts_as_counted_for_price(seed: int) -> None:
    """The calculation that limits costs agrees with this one, for texts in many scripts."""
    chance = random.Random(seed)  # noqa: S311 - no secrecy
    for _ in range(25):
        alphabets = chance.sample(ALPHABETS, chance.randint(1, 3))
        # Long runs of one alphabet reach the limits of both encodings.
        weights = [chance.choice((1, 1, 30)) for _ in alphabets]
        text = "".join(
            chance.choice(chosen)
            for chosen in chance.choices(alphabets, weights, k=chance.choice((30, 70, 80, 160, 161, 500)))
        )
        arrived = parts_of(text)
        length = length_of(text)
        assert (len(arrived.parts), arrived.encoding == "UCS-2") == (length.parts, bool(length.costly)), text
        assert "".join(part.text for part in arrived.parts) == text


def test_escape_sequence_is_not_split() -> None:
    """A euro sign takes two places. If only one is left, it moves to the next part."""
    arrived = parts_of("a" * 152 + "€" + "b" * 10)
    assert [part.text for part in arrived.parts] == ["a" * 152, "€" + "b" * 10]


def test_surrogate_pair_is_not_split() -> None:
    """An emoji takes two places, too."""
    arrived = parts_of("ж" * 66 + "😀" + "ж" * 10)
    assert [part.text for part in arrived.parts] == ["ж" * 66, "😀" + "ж" * 10]


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("Price: 5 €", "Price: 5  e"),  # the euro sign has the code of the e, after an escape character
        ("a" * 161, "é@øΣ  @" + "a" * 153),  # the header, read as seven characters
        ("ж" * 71, "\u0500\u0303\u0201" + "ж" * 67),
    ],
)
def test_old_phone(text: str, shown: str) -> None:
    """An old phone shows the header of a part as characters, and none of the extension table."""
    assert parts_of(text, reference=3).parts[0].alone == shown
