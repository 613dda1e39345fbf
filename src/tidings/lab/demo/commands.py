"""`tidings demo`: the command and its options."""

import asyncio
import signal
import sys
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any

import click
import msgspec

from tidings.cli.home import Home
from tidings.cli.options import home_option
from tidings.cli.ready_file import read_ready
from tidings.lab.demo.app import play, remove
from tidings.lab.demo.narrator import StoryLink


@click.command()
@click.option("--no-pause", is_flag=True, help="Do not wait for Enter between scenes.")
@click.option(
    "--newsletter",
    "readers",
    type=click.IntRange(2, 20_000),
    default=3_000,
    show_default=True,
    metavar="N",
    help="Number of users who get the newsletter.",
)
@click.option(
    "--json",
    "record",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    metavar="FILE",
    help="Also write the results, with all figures and links, to this file.",
)
@click.option("--remove", "removes", is_flag=True, help="Remove the data of earlier demos and exit.")
@home_option
def demo(*, no_pause: bool, readers: int, record: Path | None, removes: bool, home: Path) -> None:
    """Run a demo of a shop's day on a running `tidings up`.

    The demo shows what can go wrong, and how you notice. It needs no account and sends nothing to real
    users: it does not start if emails go to a real provider.
    """
    ready = read_ready(Home(home))
    if removes:
        _run_until_stopped(remove(ready))
        return
    if record is not None and not record.absolute().parent.is_dir():
        raise click.BadParameter(f"There is no folder {record.absolute().parent}.", param_hint="--json")
    waits = not no_pause and sys.stdin.isatty() and sys.stdout.isatty()
    seen = _run_until_stopped(play(ready, readers, _wait_for_enter if waits else _go_on))
    if record is not None:
        record.write_bytes(msgspec.json.format(msgspec.json.encode(seen)))


def _run_until_stopped[T](work: Coroutine[Any, Any, T]) -> T:
    """Run `work` and return its result. If the terminal is closed, `work` can still clean up."""

    async def run() -> T:
        task = asyncio.ensure_future(work)
        for number in (signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        return await task

    try:
        return asyncio.run(run())
    except asyncio.CancelledError:
        raise click.Abort from None


async def _go_on(_then: str, _links: Sequence[StoryLink]) -> None:
    """Continue without a question."""


async def _wait_for_enter(then: str, _links: Sequence[StoryLink]) -> None:
    loop = asyncio.get_running_loop()
    typed = asyncio.Event()
    click.echo()
    click.secho(f"Press Enter to go on: {then}. ", dim=True, nl=False)
    loop.add_reader(sys.stdin, typed.set)
    try:
        await typed.wait()
        sys.stdin.readline()
    finally:
        loop.remove_reader(sys.stdin)
