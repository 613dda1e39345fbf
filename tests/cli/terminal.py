"""Runs commands at a terminal, where they ask questions."""

import asyncio
import os
import sys

from support.stack import Stack
from support.timeouts import TIMEOUT


async def at_terminal(stack: Stack, answers: str, *words: str) -> str:
    """Run the command at a terminal at which the answers are typed; returns its standard output."""
    keyboard, terminal = os.openpty()
    try:
        os.write(keyboard, answers.encode())
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "tidings.cli", *words, "--home", str(stack.home)),
            env={name: value for name, value in os.environ.items() if not name.startswith("TIDINGS_")},
            stdin=terminal,
            stderr=terminal,
            stdout=asyncio.subprocess.PIPE,
        )
        async with asyncio.timeout(TIMEOUT):
            shown, _ = await process.communicate()
        assert process.returncode == 0, os.read(keyboard, 10_000)
    finally:
        os.close(keyboard)
        os.close(terminal)
    return shown.decode()
