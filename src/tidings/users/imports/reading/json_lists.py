"""Reads a JSON list from a provider's API as the lines of a table, in limited memory."""

import csv
import io
import json
import re
from collections.abc import AsyncIterator, Iterable
from tempfile import SpooledTemporaryFile

from tidings.users.imports.batches import MAX_TABLE_ROWS
from tidings.users.imports.lines import MAX_LINE, Chunks, Line, TooLargeImport, UnreadableImport, read_texts
from tidings.users.imports.reading.surveys import IN_MEMORY

MAX_KEYS = 100

_OPENING = re.compile(r'\A\s*+(?:\{\s*+"\w++"\s*+:\s*+)*+\[')
"""The beginning of a list, also inside objects, as in Postmark's `{"Suppressions": [`."""
_BETWEEN = re.compile(r"[\s,]*+")
_DECODER = json.JSONDecoder()


async def json_lines(chunks: Chunks, charset: str | None) -> AsyncIterator[Line]:
    """A header with the keys of all items, and a line for each item. Items are numbered from 1.

    Without a list, the file is read as a series of objects. A text counts as an email address.

    Raises:
        TooLargeImport: the upload is larger than 64 MiB. Or it has too many items, also empty ones. The items
            within that limit are returned first.
        UnreadableImport: the file is not such a list.
    """
    keys: dict[str, None] = {}
    count = 0
    with SpooledTemporaryFile(IN_MEMORY) as waiting:
        async for item in _read_items(_Window(read_texts(chunks, charset))):
            count += 1
            if count > MAX_TABLE_ROWS:
                break
            cells = {"email": item} if isinstance(item, str) else item
            if not isinstance(cells, dict):
                raise UnreadableImport(count, "This item of the list is neither an object nor an address")
            keys |= dict.fromkeys(cells)
            if len(keys) > MAX_KEYS:
                raise UnreadableImport(count, f"The items can have up to {MAX_KEYS} different keys")
            waiting.write(json.dumps({key: cell_of(value) for key, value in cells.items()}).encode() + b"\n")
            yield Line(count, "\n")  # lets other requests run, and is skipped like any empty line
        if count:
            yield Line(1, _format_csv_line(keys).encode(errors="replace").decode())
        waiting.seek(0)
        for number, line in enumerate(waiting, 1):
            cells = json.loads(line)
            yield Line(number, _format_csv_line(cells.get(key, "") for key in keys))
    if count > MAX_TABLE_ROWS:
        raise TooLargeImport(count, f"An import can have up to {MAX_TABLE_ROWS:,} rows")


def cell_of(value: object) -> str:
    """A JSON value as the cell of a table."""
    if value is None:
        return ""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


class _Window:
    """The unread part of a text, of which at least one whole item is in memory."""

    def __init__(self, texts: AsyncIterator[str]) -> None:
        self._texts = texts
        self.text = ""
        self.place = 0

    async def fill(self) -> bool:
        """Read ahead; returns whether any text is left."""
        while len(self.text) - self.place < MAX_LINE and (more := await anext(self._texts, None)) is not None:
            self.text = self.text[self.place :] + more
            self.place = 0
        return self.place < len(self.text)

    def skip(self, pattern: re.Pattern[str]) -> bool:
        """Move behind a pattern; returns whether any text was skipped."""
        found = pattern.match(self.text, self.place)
        if not found or found.end() == self.place:
            return False
        self.place = found.end()
        return True


async def _read_items(window: _Window) -> AsyncIterator[object]:
    await window.fill()
    is_list = window.skip(_OPENING)
    number = 1
    while await window.fill():
        if window.skip(_BETWEEN):
            continue
        if is_list and window.text[window.place] == "]":
            await _refuse_more_data(window, number)
            return
        try:
            item, end = _DECODER.raw_decode(window.text, window.place)
        except (ValueError, RecursionError):
            end = None
        if end is None or end - window.place > MAX_LINE:
            message = f"This item of the list is not valid JSON, or is longer than {MAX_LINE // 1024} KiB"
            raise UnreadableImport(number, message)
        window.place = end
        yield item
        number += 1
    if is_list:
        raise UnreadableImport(number, "The list has no end, so the file may be cut off")


async def _refuse_more_data(window: _Window, number: int) -> None:
    while await window.fill():
        if "@" in window.text[window.place :]:
            raise UnreadableImport(number, "More addresses follow the list. Give each list its own file")
        window.place = len(window.text)


def _format_csv_line(cells: Iterable[str]) -> str:
    text = io.StringIO()
    csv.writer(text).writerow(cells)
    return text.getvalue()
