"""Reads a JSON list from a provider's API as the rows of a table."""

import json
import re
from collections.abc import Iterator
from itertools import islice

from tidings.kit.formats.surrogates import replace_lone_surrogates
from tidings.users.imports.batches import MAX_TABLE_ROWS
from tidings.users.imports.lines import TextFile, TooLargeImport, UnreadableImport, take_turns
from tidings.users.imports.reading.cells import Cells, ListedGrid

MAX_JSON_BYTES = 8 * 1024 * 1024
"""Lower than for other formats, because a list is parsed at once, and other requests wait meanwhile."""
MAX_KEYS = 100

_NOT_SPACE = re.compile(r"\S")
_DECODER = json.JSONDecoder()


async def read_json_list(file: TextFile) -> ListedGrid:
    """A header with the keys of all items, and a row for each item. Items are numbered from 1.

    Without a list, the file is read as a series of objects. A text counts as an email address.

    Raises:
        TooLargeImport: the list has too many items, also empty ones.
        UnreadableImport: the file is not such a list.
    """
    values = [value async for value in take_turns(islice(_parse_values(file), MAX_TABLE_ROWS + 1))]
    keys: dict[str, None] = {}
    items = list[dict[str, object]]()
    async for number, item in take_turns(enumerate(_find_items(values), 1)):
        cells = {"email": item} if isinstance(item, str) else item
        if not isinstance(cells, dict):
            raise UnreadableImport(number, "This item of the list is neither an object nor an address")
        keys |= dict.fromkeys(cells)
        if len(keys) > MAX_KEYS:
            raise UnreadableImport(number, f"The items can have up to {MAX_KEYS} different keys")
        if number > MAX_TABLE_ROWS:
            raise TooLargeImport(number, f"An import can have up to {MAX_TABLE_ROWS:,} rows")
        items.append(cells)

    def list_rows() -> Iterator[Cells]:
        yield Cells(1, list(keys))
        for number, item in enumerate(items, 1):
            yield Cells(number, [cell_of(item.get(key)) for key in keys])

    return ListedGrid(list_rows)


def cell_of(value: object) -> str:
    """A JSON value as the cell of a table."""
    if value is None:
        return ""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def _parse_values(file: TextFile) -> Iterator[object]:
    """The JSON values that follow one another in a file. Usually there is only one."""
    text = replace_lone_surrogates(file.read().encode()).decode().rstrip()
    place = 0
    try:
        while start := _NOT_SPACE.search(text, place):
            value, place = _DECODER.raw_decode(text, start.start())
            yield value
    except json.JSONDecodeError as error:
        message = f"This is not valid JSON, or the file is cut off. The fault is at character {error.colno}"
        raise UnreadableImport(error.lineno, message) from error
    except (ValueError, RecursionError) as error:
        raise UnreadableImport(
            1, "The JSON is nested too deeply, or has a number that is too long"
        ) from error


def _find_items(values: list[object]) -> list[object]:
    """The file's list, also if it is the first value of an object, as in Postmark's `{"Suppressions": [`."""
    found, *others = values or [[]]
    while isinstance(found, dict) and found:
        found, *later = found.values()
        others += later
    if not isinstance(found, list):
        return values
    if any("@" in cell_of(one) for one in others):
        raise UnreadableImport(1, "More addresses follow the list. Give each list its own file")
    return found
