"""Reads the lines of an upload in any encoding and with any line ends, in limited memory."""

import codecs
import re
from collections.abc import AsyncIterator, Sequence
from io import IncrementalNewlineDecoder
from typing import NamedTuple

from tidings.contracts.users.imports import ImportProblem
from tidings.kit.errors import FieldFault, suggest
from tidings.kit.formats.text_files import UTF_8, read_mark
from tidings.users.imports.advice import advise

MAX_LINE = 64 * 1024
"""In characters."""
MAX_BYTES = 64 * 1024 * 1024
MAX_EMPTY_LINES = 1_100_000
"""Lines without a letter or a digit. They rarely become rows, but a whole sheet can have 1,048,576."""
NOT_STORED = "Nothing of this line is stored, not even an opt-out"
TOO_LONG = f"This line is longer than {MAX_LINE // 1024} KiB. {NOT_STORED}"

JSON = "application/json"
XLSX = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
UNCALCULATED = "#UNCALCULATED!"
"""The text of a cell whose formula has no result in the .xlsx file."""

Chunks = AsyncIterator[bytes]

_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
"""The first bytes of .xlsx and .ods files, and of .xls files."""
_GZIP = b"\x1f\x8b"
_LONGEST_MARK = 4
_GIVE_ENCODING = suggest(
    "charset", "windows-1252", "give its encoding: Content-Type: text/csv; charset=windows-1252"
)
_END = re.compile(r"\r\n?|\n")
_WORD = re.compile(r"\w")


class Unreadable(Exception):
    """Nothing can be read from this line on. `fault` says why, and what to do."""

    def __init__(self, line: int, fault: FieldFault | str) -> None:
        self.fault = advise(fault) if isinstance(fault, str) else fault
        super().__init__(self.fault.message)
        self.line = line


class UnreadableImport(Unreadable):
    """An error that affects every line, so none is stored."""


class TooLargeImport(UnreadableImport):
    """The upload is too large."""


class Line(NamedTuple):
    """A line with its line end. Undecodable bytes are lone surrogates.

    If a line is too long, only its end is kept.
    """

    number: int
    text: str
    too_long: bool = False

    @property
    def is_text(self) -> bool:
        """Whether the whole line could be decoded."""
        if not self.text.isascii():
            try:
                self.text.encode()
            except UnicodeEncodeError:
                return False
        return True


async def read_lines(chunks: Chunks, charset: str | None = None) -> AsyncIterator[Line]:
    """Read lines, numbered from 1. A byte-order mark overrides `charset`; without either, it is UTF-8.

    Raises:
        TooLargeImport: the upload has more than 64 MiB, or too many empty lines. Earlier lines are returned.
        UnreadableImport: the file is a workbook, the `charset` is unknown, or UTF-16 is damaged.
    """
    number = 1
    parts = list[str]()
    size = 0
    empty = 0
    try:
        async for text in read_texts(chunks, charset):
            begin = 0
            for end in _END.finditer(text):
                parts.append(text[begin : end.end()])
                line = _build_line(number, parts, size + end.end() - begin)
                empty += not _WORD.search(line.text)
                _limit_empty_lines(empty)
                yield line
                number, parts, size, begin = number + 1, [], 0, end.end()
            size += len(text) - begin
            if size <= MAX_LINE:
                parts.append(text[begin:])
            else:
                parts.clear()
    except UnreadableImport as error:
        error.line = number
        raise
    if size:
        yield _build_line(number, parts, size)


async def read_texts(chunks: Chunks, charset: str | None) -> AsyncIterator[str]:
    """Read the text of an upload in pieces. The encoding and the errors are those of `read_lines`."""
    try:
        async for text in _decode_chunks(chunks, charset):
            yield text
    except UnicodeError as error:  # in UTF-16, not every invalid byte can become a surrogate
        message = "The file is cut off, or has bytes that its encoding does not allow. Save it as “CSV UTF-8”"
        raise UnreadableImport(1, message) from error


async def csv_lines(chunks: Chunks, charset: str | None) -> AsyncIterator[Line]:
    """The lines of a CSV file, unless the first letters beyond ASCII show that it has another encoding.

    The encoding is not guessed, because `è` in Paris has the same byte as `č` in Prague.
    """
    proven = False
    name = charset or "UTF-8"
    async for line in read_lines(chunks, charset):
        if not proven and not line.text.isascii():
            if not line.is_text:
                message = f"This line is not in {name}. Save the file as “CSV UTF-8”, or {_GIVE_ENCODING}"
                raise UnreadableImport(line.number, advise(message, _GIVE_ENCODING))
            proven = True
        yield line


async def chained(first: Sequence[Line], rest: AsyncIterator[Line]) -> AsyncIterator[Line]:
    """Lines that have been read ahead, and then the others."""
    for line in first:
        yield line
    async for line in rest:
        yield line


def _limit_empty_lines(count: int) -> None:
    if count > MAX_EMPTY_LINES:
        raise TooLargeImport(1, f"An import can have up to {MAX_EMPTY_LINES:,} empty lines")


def _build_line(number: int, parts: list[str], size: int) -> Line:
    return Line(number, "".join(parts)) if size <= MAX_LINE else Line(number, "\n", too_long=True)


async def _decode_chunks(chunks: Chunks, charset: str | None) -> AsyncIterator[str]:
    head = b""
    decoder = None
    taken = 0
    async for chunk in chunks:
        taken += len(chunk)
        if taken > MAX_BYTES:
            raise TooLargeImport(1, f"An import can have up to {MAX_BYTES // 1024**2} MiB")
        if decoder is None:
            head += chunk
            if len(head) < _LONGEST_MARK:
                continue
            mark, decoder = _choose_decoder(head, charset)
            chunk = head[len(mark) :]  # noqa: PLW2901 - the first chunk is what was waited for
        yield decoder.decode(chunk)
    if decoder is None:
        mark, decoder = _choose_decoder(head, charset)
        yield decoder.decode(head[len(mark) :])
    yield decoder.decode(b"", final=True)


def _choose_decoder(head: bytes, charset: str | None) -> tuple[bytes, IncrementalNewlineDecoder]:
    """The byte-order mark, which may be empty, and a decoder for the rest that does not split line ends."""
    if head.startswith(_WORKBOOKS):
        message = (
            f"This is a spreadsheet file. Send an .xlsx file with Content-Type: {XLSX}. Save other kinds as "
            ".xlsx or “CSV UTF-8”"
        )
        raise UnreadableImport(1, advise(message, code=ImportProblem.UNSUPPORTED_SPREADSHEET))
    if head.startswith(_GZIP):
        raise UnreadableImport(1, "This file is compressed with gzip. Unpack it, and import the file inside")
    mark, marked = read_mark(head)
    encoding = marked or _without_mark(head) or charset or UTF_8
    try:
        b"".decode(encoding)
        made = codecs.getincrementaldecoder(encoding)("surrogateescape")
    except LookupError as error:
        message = f"The encoding {charset!r} is unknown. For a file from Windows, {_GIVE_ENCODING}"
        raise UnreadableImport(1, advise(message, _GIVE_ENCODING)) from error
    return mark, IncrementalNewlineDecoder(made, translate=False)


def _without_mark(head: bytes) -> str | None:
    """Recognise UTF-16 without a byte-order mark, because one half of its first letter is zero."""
    halves = {(True, False): "utf-16-be", (False, True): "utf-16-le"}
    return halves.get((head[0] == 0, head[1] == 0)) if len(head) > 1 else None
