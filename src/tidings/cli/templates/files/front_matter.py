"""The front matter of an email's file: `subject` and `preheader` between two lines `---`."""

import re
from typing import Any

from tidings.cli.templates.files.faults import FileFault, InvalidFiles, parse
from tidings.cli.templates.files.yaml_text import dump, line_of

_BLOCK = re.compile(r"---[ \t]*\n(?P<yaml>(?:.*\n)*?)---[ \t]*(?:\n|\Z)")


def join(head: dict[str, str], source: str) -> str:
    """The text of a file: front matter, followed by the unchanged source."""
    return f"---\n{dump(head)}---\n{source}"


def split(name: str, text: str) -> tuple[dict[str, Any], str]:
    """Split a file into its front matter and its source.

    Raises:
        Faulty: the front matter is missing, or has other fields than `subject` and `preheader`.
    """
    match = _BLOCK.match(text)
    if match is None:
        message = "must begin with front matter: a line ---, then `subject: …`, then a line ---"
        raise InvalidFiles(FileFault(name, message, 1))
    head = parse(name, match["yaml"], first_line=2) or {}
    if not isinstance(head, dict) or not head.keys() <= {"subject", "preheader"}:
        raise InvalidFiles(FileFault(name, "the front matter can only contain `subject` and `preheader`", 1))
    return head, text[match.end() :]


def lines_before(text: str) -> int:
    """The number of lines in the front matter, with both `---`."""
    match = _BLOCK.match(text)
    return match[0].count("\n") if match else 0


def line_in(text: str, field: str) -> int:
    """The line of a field in the front matter; 1 if the field is missing."""
    match = _BLOCK.match(text)
    line = line_of(match["yaml"], (field,)) if match else None
    return line + 1 if line else 1
