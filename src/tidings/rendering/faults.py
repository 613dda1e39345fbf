import re
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

_LOCATION = re.compile(r"(?:(?:\w+\.[^\n]*? \([\w-]+\)|the partial), )?(?:line (\d+): )?")
_IN_PARTIAL = re.compile(r"partial (\S+), line (\d+): ")
_PART = re.compile(r"the \w++ \([\w-]++\) ")
CONVERTIBLE = "convertible_syntax"
"""The code of an error in a source that `tidings templates convert` can translate."""


class Fault(msgspec.Struct, frozen=True, kw_only=True):
    """An error in a template, or in the variables for it.

    `path` is a JSONPath to the error: `$.content.en.email.html` in a template, or `$.variables.user.name` for
    a missing value. `variable` is then `user.name`. `cause` is the path of a value that a filter refused.
    """

    path: str
    message: str
    variable: str | None = None
    code: str | None = None
    cause: str | None = None

    @property
    def request_field(self) -> str:
        """The field that the caller of a notification has to correct, as exactly as it is known."""
        return self.path if self.variable else self.cause or "$.variables"


class RenderError(ValueError):
    """A template could not be rendered. `faults` contains all errors, not only the first one."""

    def __init__(self, faults: Sequence[Fault]) -> None:
        super().__init__("; ".join(fault.message for fault in faults))
        self.faults = tuple(faults)


class UnfitResult(RenderError):
    """A template was rendered, but its channel cannot send the result, such as a link that is none."""


class ResultTooLong(UnfitResult):
    """A template was rendered, but the result is too long for its channel."""


def advice_for_missing(variables: Sequence[str]) -> str:
    """If the variable `user` is missing, a hint to write `person` instead; otherwise an empty string."""
    advice = ". For the recipient, write `person` in the template, as in `person.name`"
    return advice if "user" in variables else ""


def name_part(part: str, locale: str) -> str:
    """A part of a template as a warning names it, such as `the html (en)`."""
    return f"the {part} ({locale})"


def rename_part(message: str, words: str) -> str:
    """A warning with other words, or none, in the place of those from `name_part`."""
    return _PART.sub(f"{words} " if words else "", message, count=1)


def split_line_number(message: str) -> tuple[int | None, str]:
    """Split an error message into its line number and its text, to show them beside the field.

    The line number of a partial stays in the text, because it is not a line of that field.
    """
    found = _LOCATION.match(message)
    line, rest = (found[1], message[found.end() :]) if found else (None, message)
    return int(line) if line else None, rest


class PartialFault(NamedTuple):
    """An error in a partial (a shared template that others include): its name, the line and the message."""

    name: str
    line: int
    message: str


def parse_fault_in_partial(message: str) -> PartialFault | None:
    """Split an error message about an included template (a partial) into its name, line and text.

    `message` is the text that `split_line_number` returns. The result is None if it names no partial.
    """
    found = _IN_PARTIAL.match(message)
    return PartialFault(found[1], int(found[2]), message[found.end() :]) if found else None
