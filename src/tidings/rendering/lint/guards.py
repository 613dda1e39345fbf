"""Finds the fields that must exist if a condition holds, such as `gift.note` in `gift.note and not secret`.

Only a few forms count. With any other form, the object stays required, and a request without it gets 422.
A wrong guard would be worse, because the notification would fail after its 202.
"""

import re
from itertools import takewhile
from typing import Final

from tidings.rendering.syntax.tags import NAME, STRING

_FIELD: Final = rf"{NAME}(?:\.\w++|\[(?:{STRING}|\d++)\])++"
_LITERAL: Final = rf"(?:{STRING}|-?\d[\d_.]*+|[Tt]rue\b)"
_GUARD: Final = re.compile(
    rf"""\s*+(?P<field>{_FIELD})\s*+(?:
        is\s++defined
        | [<>]=?\s*+(?:{_LITERAL}|{_FIELD}|{NAME})
        | ==\s*+{_LITERAL}  # another variable could be null too
        | in\s*+\[(?:\s*+{_LITERAL}\s*+,?)*+\s*+\]
    )?\s*+""",
    re.VERBOSE,
)
_AND: Final = re.compile(r"\band\b")
_OR: Final = re.compile(r"\bor\b")


def find_guarded_fields(condition: str) -> list[str]:
    """The fields, as they are written, without which a condition is false."""
    if _OR.search(condition):
        return []
    # What follows an opening bracket may be negated, as in `not (vip and gift.note and paid)`.
    parts = takewhile(lambda part: "(" not in part, _AND.split(condition))
    return [found["field"] for part in parts if (found := _GUARD.fullmatch(part))]
