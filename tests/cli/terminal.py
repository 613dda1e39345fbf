"""Runs commands at a terminal, where they ask questions."""

import asyncio
import os
import sys
from collections.abc import Mapping

from support.stack import Stack
from support.timeouts import TIMEOUT


async def at_terminal(stack: Stack, answers: str, *words: str) -> str:
    """Run the command at a terminal at which the answers are typed; returns its standard output."""
    code, output, screen = await run_at_terminal(answers, *words, "--home", str(stack.home))
    assert code == 0, screen
    return output


async def run_at_terminal(
    answers: str, *words: str, env: Mapping[str, str] | None = None
) -> tuple[int, str, str]:
    """Returns the exit code, the standard output, and the text on the terminal.

    TIDINGS_ variables only come from `env`.
    """
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("TIDINGS_")}
    keyboard, terminal = os.openpty()
    try:
        os.write(keyboard, answers.encode())
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "tidings.cli", *words),
            env={**inherited, **(env or {})},
            stdin=terminal,
            stderr=terminal,
            stdout=asyncio.subprocess.PIPE,
        )
        async with asyncio.timeout(TIMEOUT):
            output, _ = await process.communicate()
        # Reading would block if the terminal were empty, and only this mark shows that nothing more follows.
        os.write(terminal, b"\0")
        screen = b""
        while not screen.endswith(b"\0"):
            screen += os.read(keyboard, 10_000)
    finally:
        os.close(keyboard)
        os.close(terminal)
    return await process.wait(), output.decode(), screen[:-1].decode()
