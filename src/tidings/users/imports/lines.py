"""Spools an upload, and reads its lines in any encoding and with any line ends."""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager
from io import TextIOWrapper
from tempfile import SpooledTemporaryFile
from typing import IO, NamedTuple

from tidings.contracts.users.imports import ImportFault, ImportProblem
from tidings.kit.concurrency.fair_queuing import time_sliced
from tidings.kit.errors import FieldFault, suggest
from tidings.kit.formats.text_files import UTF_8, read_mark
from tidings.kit.http.callers import check_caller
from tidings.users.imports.advice import advise, at_line

IN_MEMORY = 1024 * 1024
MAX_BYTES = 64 * 1024 * 1024
MAX_LINE = 64 * 1024
"""In characters."""
MAX_LINES = 1_400_000
"""Empty lines count too. A sheet that is saved as CSV can end in a million of them."""
TOO_LONG = f"This line is longer than {MAX_LINE // 1024} KiB"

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


class Unreadable(Exception):
    """Nothing can be read from this line on. `fault` says why, and what to do."""

    def __init__(self, line: int, fault: FieldFault | str) -> None:
        self.fault = advise(fault) if isinstance(fault, str) else fault
        super().__init__(self.fault.message)
        self.line = line


class UnreadableImport(Unreadable):
    """The whole file is refused, so no line is stored. `faults` contains the first error and the `others`."""

    def __init__(self, line: int, fault: FieldFault | str, others: Sequence[ImportFault] = ()) -> None:
        super().__init__(line, fault)
        self.faults = [at_line(line, self.fault), *others]


class TooLargeImport(UnreadableImport):
    """The upload is too large."""


def refuse_file(faults: Sequence[tuple[int, FieldFault]]) -> None:
    """Raise `UnreadableImport` with all these faults, each at its line, if there are any."""
    if faults:
        raise UnreadableImport(*faults[0], [at_line(*one) for one in faults[1:]])


class Line(NamedTuple):
    """A line with its line end. Undecodable bytes are lone surrogates. A line that is too long is cut."""

    number: int
    text: str

    @property
    def is_too_long(self) -> bool:
        return len(self.text) > MAX_LINE


@asynccontextmanager
async def spool(
    chunks: Chunks, limit: int = MAX_BYTES, subject: str = "An import"
) -> AsyncIterator[IO[bytes]]:
    """The whole upload as a file, so that all of it can be checked before its first line is stored.

    Raises:
        TooLargeImport: it has more than `limit` bytes. The message calls it `subject`.
    """
    with SpooledTemporaryFile(IN_MEMORY) as file:
        async for chunk in chunks:
            if file.tell() + len(chunk) > limit:
                raise TooLargeImport(1, f"{subject} can have up to {limit // 1024**2} MiB")
            file.write(chunk)
        file.seek(0)
        yield file


class TextFile:
    """The text of an upload. A byte-order mark overrides `charset`; without either, it is UTF-8.

    Raises:
        UnreadableImport: the file is a workbook or an archive, or its encoding is unknown.
    """

    def __init__(self, file: IO[bytes], charset: str | None) -> None:
        head = file.read(_LONGEST_MARK)
        _refuse_other_format(head)
        mark, marked = read_mark(head)
        if b"\0" in head and not (marked or charset):
            raise UnreadableImport(1, "The file is not in UTF-8. Save it as “CSV UTF-8”, or give its charset")
        self._start = len(mark)
        self._encoding = marked or charset or UTF_8
        try:
            self._text = TextIOWrapper(file, self._encoding, "surrogateescape", newline="")
        except (LookupError, ValueError) as error:
            message = f"The encoding {charset!r} is unknown. For a file from Windows, {_GIVE_ENCODING}"
            raise UnreadableImport(1, advise(message, _GIVE_ENCODING)) from error

    def read(self) -> str:
        """Read the whole text.

        Raises:
            UnicodeError: UTF-16 is damaged.
        """
        self._text.seek(self._start)
        return self._text.read()

    def read_lines(self) -> Iterator[Line]:
        """Read all lines from the beginning, numbered from 1.

        Raises:
            TooLargeImport: the file has too many lines.
            UnreadableImport: UTF-16 is damaged.
        """
        self._text.seek(self._start)
        number = 1
        try:
            while text := self._text.readline(MAX_LINE + 1):
                if number > MAX_LINES:
                    message = f"An import can have up to {MAX_LINES:,} lines, including empty ones"
                    raise TooLargeImport(number, message)
                yield Line(number, text)
                while len(text) > MAX_LINE and not text.endswith(("\n", "\r")):
                    text = self._text.readline(MAX_LINE + 1)
                number += 1
        except UnicodeError as error:  # in UTF-16, not every invalid byte can become a surrogate
            message = (
                "The file is cut off, or has bytes that its encoding does not allow. Save it as “CSV UTF-8”"
            )
            raise UnreadableImport(number, message) from error

    def check_encoding(self, line: Line) -> None:
        """Raise `UnreadableImport` if a line could not be decoded.

        The encoding is not guessed, because `è` in Paris has the same byte as `č` in Prague.
        """
        try:
            line.text.encode()
        except UnicodeEncodeError as error:
            name = self._encoding.upper()
            message = f"This line is not in {name}. Save the file as “CSV UTF-8”, or {_GIVE_ENCODING}"
            raise UnreadableImport(line.number, advise(message, _GIVE_ENCODING)) from error


def take_turns[T](items: Iterator[T]) -> AsyncIterator[T]:
    """The items, with pauses in which other requests run. The reading ends if the caller has gone."""

    async def iterate() -> AsyncIterator[T]:
        for item in items:
            yield item

    return time_sliced(iterate(), check_caller)


def _refuse_other_format(head: bytes) -> None:
    if head.startswith(_WORKBOOKS):
        message = (
            f"This is a spreadsheet file. Send an .xlsx file with Content-Type: {XLSX}. Save other kinds as "
            ".xlsx or “CSV UTF-8”"
        )
        raise UnreadableImport(1, advise(message, code=ImportProblem.UNSUPPORTED_SPREADSHEET))
    if head.startswith(_GZIP):
        raise UnreadableImport(1, "This file is compressed with gzip. Unpack it, and import the file inside")
