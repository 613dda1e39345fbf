"""CSV files, and the cells of one column."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from io import BytesIO

from tidings.users.imports.batches import Report
from tidings.users.imports.lines import TextFile, UnreadableImport
from tidings.users.imports.reading.cells import CsvGrid
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.json_lists import read_json_list
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options
from tidings.users.imports.reading.user_tables import read_users

Shape = Callable[[int], Callable[[], object]]


def _file(text: Callable[[int], str], *, is_json: bool = False) -> Shape:
    async def read(content: bytes) -> None:
        file = TextFile(BytesIO(content), None)
        options = Options(ImportedPhones(), OtherColumns.ATTRIBUTES)
        with suppress(UnreadableImport):
            grid = await read_json_list(file) if is_json else CsvGrid(file)
            async for _ in read_users(grid, options, Report()):
                pass

    def build(scale: int) -> Callable[[], object]:
        content = text(scale).encode()
        return lambda: asyncio.run(read(content))

    return build


def _cell(column: str, piece: str, before: str = "") -> Shape:
    """Two rows whose cell repeats a piece, up to almost the longest line."""
    quoted = piece.replace('"', '""')
    count = 15_000 // len(quoted)
    return _file(lambda scale: f"external_id,{column}\n" + f'c-1,"{before}{quoted * count * scale}x"\n' * 2)


def _wide(name: str) -> Shape:
    return _file(lambda scale: ",".join(["email", *map(name.format, range(500 * scale))]) + "\na@example.com")


SHAPES: dict[str, Shape] = {
    "ordinary rows": _file(lambda scale: "email,total\n" + "ada@example.com,14.30\n" * 200 * scale),
    "items of a JSON list": _file(
        lambda scale: "[" + '"ada@example.com",' * 200 * scale + "{}]", is_json=True
    ),
    "spaces in a JSON list": _file(lambda scale: "[" + " " * 100_000 * scale + "]", is_json=True),
    "empty rows": _file(lambda scale: "email,name\n" + ",\n" * 3_000 * scale),
    "empty lines above the header": _file(lambda scale: "\n" * 2_000 * scale + "email\n"),
    "unclosed quotation marks": _file(lambda scale: "email\n" + 'a,"x\n' * 500 * scale),
    "rows between stray quotation marks": _file(
        lambda scale: 'email,opt out,note\na@example.com,,"\n' + "b@example.com,x,\n" * 200 * scale + '"'
    ),
    "stray quotation marks in a line": _file(lambda scale: "email,name\n" + ' "a"b,' * 2_000 * scale),
    "different columns": _wide("c{}"),
    "columns with one name": _wide("c"),
    "columns for phone numbers": _wide("phone"),
    "columns about consent": _wide("newsletter"),
    "long name of a column": _file(lambda scale: "email," + "a" * 15_000 * scale + "\na@example.com,1"),
    "line breaks in a cell": _cell("note", "a line of text\n"),
    "digits": _cell("total", "1"),
    "spaces": _cell("total", " ", "1"),
    "quoted tags": _cell("tags", '"a",'),
    "brackets": _cell("tags", "["),
    "addresses": _cell("email", "a@"),
    "details of a language": _cell("language", "(US)", "English"),
    "keys about consent": _file(
        lambda scale: (
            "email;attributes\n" + "".join(f'a@example.com;{{"dnc {n}": 1}}\n' for n in range(2_000 * scale))
        )
    ),
    "channels": _cell("unsubscribed", "email,", "["),
    "reasons": _cell("unsubscribed", '"reason": "x"'),
}
