"""Statements beside the rows of a table, as in `{% for item in items %}| {{ item.title }} |`.

The parser would take such a statement for a cell. So it gets a line of its own, where it encloses whole rows.
"""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from markdown_it.rules_block.table import escapedSplit
from markdown_it.token import Token

_INDENT: Final = " \t>"


class Line(NamedTuple):
    """A line for the parser, with the `number` of the source's line that it comes from."""

    number: int
    text: str


def parse_with_whole_rows(
    source: Sequence[str], is_statements: Callable[[str], bool], parse: Callable[[list[Line]], list[Token]]
) -> tuple[list[Line], list[Token]]:
    """Parse the lines, with the statements before a row's first `|` and after its last on their own lines.

    Only the parser knows which lines are rows. If others were split too, it runs again with those unchanged.
    """
    split = [_split_row(line, is_statements) for line in source]
    lines = [Line(number, text) for number, texts in enumerate(split) for text in texts]
    tokens = parse(lines)
    tables = (token.map for token in tokens if token.type == "table_open" and token.map)
    rows = {line.number for first, end in tables for line in lines[first:end] if "|" in line.text}
    wanted = [
        Line(number, text)
        for number, texts in enumerate(split)
        for text in (texts if number in rows else [source[number]])
    ]
    return (lines, tokens) if wanted == lines else (wanted, parse(wanted))


def count_cells(row: str) -> int:
    """The number of cells in a row, up to the last one that is not empty."""
    return len(escapedSplit(row.lstrip(_INDENT).removeprefix("|").rstrip(" \t|")))


def _split_row(line: str, is_statements: Callable[[str], bool]) -> list[str]:
    row = line.lstrip(_INDENT)
    indent = line.removesuffix(row)
    before, bar, _ = row.partition("|")
    if not bar:
        return [line]
    cells, _, after = row.rpartition("|")
    leading = [before] if is_statements(before) else []
    trailing = [after] if is_statements(after) and not cells.endswith("\\") else []
    row = row.removeprefix("".join(leading)).removesuffix("".join(trailing))
    return [indent + text for text in (*leading, row, *trailing)]
