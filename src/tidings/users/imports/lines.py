"""Spools an upload, and reads its lines in any encoding and with any line ends."""

from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from io import TextIOWrapper
from tempfile import SpooledTemporaryFile
from typing import IO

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
    "charset", "windows-1252", "give its encoding in the Content-Type, as in charset=windows-1252"
)


class UnreadableImport(Exception):
    """The whole file is refused, so no line is stored. `faults` contains the first error and the `others`."""

    def __init__(self, line: int, fault: FieldFault | str, others: Sequence[ImportFault] = ()) -> None:
        self.line = line
        self.fault = advise(fault) if isinstance(fault, str) else fault
        self.faults = [at_line(line, self.fault), *others]
        super().__init__(self.fault.message)


class TooLargeImport(UnreadableImport):
    """The upload is too large."""


def refuse_file(faults: Sequence[tuple[int, FieldFault]]) -> None:
    """Raise `UnreadableImport` with all these faults, each at its line, if there are any."""
    if faults:
        raise UnreadableImport(*faults[0], [at_line(*one) for one in faults[1:]])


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

    The encoding is not guessed, because `è` in Paris has the same byte as `č` in Prague.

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
            UnreadableImport: the file has bytes that its encoding does not allow.
        """
        self._text.seek(self._start)
        return self._decode(self._text.read, -1, 1)

    def read_lines(self) -> Iterator[tuple[int, str]]:
        """Read all lines with their line ends, numbered from 1. A line is cut after `MAX_LINE` + 1.

        Raises:
            TooLargeImport: the file has too many lines.
            UnreadableImport: the file has bytes that its encoding does not allow.
        """
        self._text.seek(self._start)
        number = 1
        while text := self._decode(self._text.readline, MAX_LINE + 1, number):
            if number > MAX_LINES:
                message = f"An import can have up to {MAX_LINES:,} lines, including empty ones"
                raise TooLargeImport(number, message)
            yield number, text
            while len(text) > MAX_LINE and not text.endswith(("\n", "\r")):
                text = self._decode(self._text.readline, MAX_LINE + 1, number)
            number += 1

    def _decode(self, read: Callable[[int], str], size: int, line: int) -> str:
        """The next text, which begins in `line`."""
        try:
            text = read(size)
            text.encode()  # fails at an invalid byte, which `surrogateescape` has kept in its own line
        except UnicodeError as error:
            message = (
                f"This line is not in {self._encoding.upper()}, or is cut off. Save the file in UTF-8 (in "
                f"Excel, as “CSV UTF-8”), or {_GIVE_ENCODING}"
            )
            line += self._count_lines_before(error)
            raise UnreadableImport(line, advise(message, _GIVE_ENCODING)) from error
        return text

    def _count_lines_before(self, error: UnicodeError) -> int:
        if isinstance(error, UnicodeDecodeError):  # in UTF-16, not every invalid byte can be kept
            return error.object[: error.start].decode(self._encoding, "replace").count("\n")
        return error.object.count("\n", 0, error.start) if isinstance(error, UnicodeEncodeError) else 0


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
