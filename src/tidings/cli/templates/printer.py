"""Prints the results of commands: differences in colour, errors with file and line, and progress."""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn
from rich.text import Text

from tidings.cli.templates.files.faults import FileFault

_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")


class Printer:
    """Prints results to stdout, and errors and progress to stderr. Uses colours only on a terminal.

    Paths in errors are relative to `folder`. They are printed with it, so that editors can open them.
    """

    def __init__(self, folder: Path | None = None) -> None:
        self._folder = folder
        self._out = Console(highlight=False, soft_wrap=True)
        self._err = Console(stderr=True, highlight=False, soft_wrap=True)

    def print(self, line: str, style: str = "") -> None:
        """Print a line."""
        self._out.print(Text(_CONTROLS.sub("\ufffd", line), style))

    def faults(self, faults: Iterable[FileFault]) -> None:
        """Print each error on its own line, in a format that editors recognise."""
        for fault in faults:
            self._err.print(Text(_CONTROLS.sub("\ufffd", self._format_fault(fault)), "red"))

    def warning(self, fault: FileFault) -> None:
        """Print a probable mistake, with its file and line."""
        self.remark(self._format_fault(fault))

    def remark(self, line: str) -> None:
        """Print a line to stderr."""
        self._err.print(Text(_CONTROLS.sub("\ufffd", line), "yellow"))

    @contextmanager
    def progress(self, label: str, total: int | None) -> Iterator[Callable[[], None]]:
        """Show a progress bar on a terminal, otherwise a line for each thousand.

        Call the yielded function after each step.
        """
        if not self._err.is_terminal:
            steps = count(1)
            yield lambda: None if (done := next(steps)) % 1000 else self.remark(f"{label}: {done:,}")
            return
        columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn())
        with Progress(*columns, console=self._err, transient=True) as bar:
            task = bar.add_task(label, total=total)
            yield lambda: bar.advance(task)

    def _format_fault(self, fault: FileFault) -> str:
        return str(fault.within(str(self._folder)) if self._folder else fault)
