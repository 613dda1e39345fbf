"""Shows the steps of a backup or a restore: a line for each, and on a terminal a moving bar."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from rich.console import Console
from rich.progress import BarColumn, DownloadColumn, Progress, TimeElapsedColumn

from tidings.cli.output import out

Advance = Callable[[int], None]
"""Reports a number of further bytes."""


@contextmanager
def step(name: str, total_bytes: int | None = None) -> Iterator[Advance]:
    """Show a step while the block runs."""
    out(f"{name} …")
    console = Console()
    if not console.is_terminal:
        yield lambda _: None
        return
    with Progress(BarColumn(), DownloadColumn(), TimeElapsedColumn(), console=console, transient=True) as bar:
        yield partial(bar.advance, bar.add_task(name, total=total_bytes))
