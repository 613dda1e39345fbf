"""Tells the story in the terminal, and records the results."""

import shutil
import textwrap
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from datetime import datetime
from string import Formatter
from time import monotonic
from typing import Final

import click
import msgspec
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn

from tidings import __version__
from tidings.kit.ids import now

WIDEST: Final = 96
INDENT: Final = "  "
LABEL: Final = 28

Value = int | float | str
"""A measured value: a count, seconds with a fraction, or a word from the API."""


class StoryLink(msgspec.Struct, frozen=True):
    """A link to a result."""

    name: str
    words: str
    url: str


class StoryScene(msgspec.Struct, frozen=True):
    """The results of a scene, and links to them."""

    name: str
    title: str
    figures: dict[str, Value]
    links: list[StoryLink]


class StoryRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The results of a demo."""

    tidings: str
    started_at: datetime
    finished_at: datetime
    scenes: list[StoryScene]


Pause = Callable[[str, Sequence[StoryLink]], Awaitable[None]]
"""Pauses so that people can look at some links. The text says what comes next."""


class Narrator:
    """Announces each scene, then prints its results."""

    def __init__(self, scenes: int, pause: Pause) -> None:
        self._total = scenes
        self._pause = pause
        self._started_at = now()
        self._scenes: list[StoryScene] = []
        self._new: list[StoryLink] = []
        self._block = ""

    @property
    def record(self) -> StoryRecord:
        return StoryRecord(
            tidings=__version__, started_at=self._started_at, finished_at=now(), scenes=list(self._scenes)
        )

    def begin(self, name: str, title: str, *paragraphs: str) -> None:
        self._scenes.append(StoryScene(name, title, {}, []))
        self._start_block("title")
        click.secho(f"{len(self._scenes)}/{self._total}  {title}", bold=True)
        self.say(*paragraphs)

    def say(self, *paragraphs: str) -> None:
        """Print paragraphs."""
        for paragraph in paragraphs:
            self._start_block("words")
            click.echo(_wrap_text(paragraph, INDENT))

    def type(self, command: str) -> None:
        """Print a command on its own line."""
        self._start_block("command")
        click.echo(f"{INDENT}$ {click.style(command, bold=True)}")

    def saw(self, pattern: str, **figures: Value) -> None:
        """Print a result. `pattern` has a placeholder for each figure, by its name."""
        self._scenes[-1].figures.update(figures)
        self._start_block("figures", once=True)
        shown = {name: written(value) for name, value in figures.items()}
        text = _wrap_text(pattern.format(**shown), f"{INDENT}- ", f"{INDENT}  ")
        at = 0
        for _, name, _, _ in Formatter().parse(pattern):
            if name and not isinstance(figures[name], str):
                begin = text.index(shown[name], at)
                bold = click.style(shown[name], bold=True)
                at = begin + len(shown[name])
                text = text[:begin] + bold + text[at:]
                at = begin + len(bold)
        click.echo(text)

    def show(self, name: str, label: str, url: str) -> None:
        """Print a link on its own line, so that it can be clicked and copied."""
        link = StoryLink(name, label, url)
        self._scenes[-1].links.append(link)
        self._new.append(link)
        self._start_block("links", once=True)
        click.echo(f"{INDENT}{click.style(f'{label:<{LABEL}}', fg='cyan')}{url}")

    async def pause(self, then: str) -> None:
        """Pause, so that people can look at the links since the last pause."""
        links = self._new
        self._new = []
        await self._pause(then, links)

    def _start_block(self, block: str, *, once: bool = False) -> None:
        """Print an empty line before each block, or `once` before several lines of one."""
        if not once or self._block != block:
            click.echo()
        self._block = block


def busy(label: str) -> AbstractContextManager[object]:
    """Show on a terminal that something takes a moment."""
    console = Console(stderr=True)
    return console.status(label) if console.is_terminal else nullcontext()


@contextmanager
def progress(label: str, total: int) -> Iterator[Callable[[int], None]]:
    """Show a progress bar on a terminal. Yields a function that updates it."""
    columns = (TextColumn(f"{INDENT}{{task.description}}"), BarColumn(), MofNCompleteColumn())
    console = Console(stderr=True)
    with Progress(*columns, console=console, transient=True, disable=not console.is_terminal) as bar:
        task = bar.add_task(label, total=total)
        yield lambda done: bar.update(task, completed=min(done, total))


def written(value: Value) -> str:
    match value:
        case float():
            return f"{value * 1_000:.0f}\u00a0ms" if value < 1 else f"{value:.1f}\u00a0s"
        case int():
            return f"{value:,}"
    return value


def stopwatch() -> Callable[[], float]:
    """Yields a function that returns the seconds since the start."""
    started = monotonic()
    return lambda: round(monotonic() - started, 3)


def _wrap_text(text: str, first: str, rest: str = INDENT) -> str:
    return textwrap.fill(
        text,
        min(WIDEST, shutil.get_terminal_size().columns),
        initial_indent=first,
        subsequent_indent=rest,
        break_long_words=False,
        break_on_hyphens=False,
    )
