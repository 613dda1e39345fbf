"""Shortens texts between the characters that readers see."""

from bisect import bisect_left
from collections.abc import Callable

import regex

ELLIPSIS = "…"


def shortened(text: str, fits: Callable[[str], bool]) -> str:
    """The text if it fits, otherwise its longest start that fits with an ellipsis. That may be empty."""
    if fits(text):
        return text
    # A character for readers, such as a flag or a family emoji, may consist of several code points.
    characters = regex.findall(r"\X", text)

    def cut(length: int) -> str:
        return "".join(characters[:length]).rstrip() + ELLIPSIS if length else ""

    return cut(bisect_left(range(1, len(characters)), 1, key=lambda length: not fits(cut(length))))
