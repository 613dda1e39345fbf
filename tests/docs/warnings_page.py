"""Generates docs/reference/warnings.md from the table of codes in warnings.toml."""

import tomllib
from pathlib import Path

from docs.markdown import ROOT, table

PAGE = ROOT / "docs" / "reference" / "warnings.md"
SECTIONS = tomllib.loads(Path(__file__).with_name("warnings.toml").read_text("utf-8"))

_OPENING = """\
# Warnings

A warning names a probable mistake that did not stop your request. Its `message` has the details. A code
never changes, but later releases can add codes, so accept unknown ones.

Let your programs decide by the code, never by the message. Some warnings and errors also have
[`remedies`](../errors.md#codes-and-remedies-of-faults), which are hints for display.

<!-- `make reference` generates this page. -->
"""


def warnings_page() -> str:
    """The content of the page."""
    parts = [_OPENING]
    for title, section in SECTIONS.items():
        rows = [(f"`{code}`", meaning) for code, meaning in section["codes"].items()]
        parts += [f"## {title}\n", f"{section['introduction']}\n", table(("Code", "Meaning"), rows)]
    return "\n".join(parts)
