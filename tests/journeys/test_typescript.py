"""The npm package `tidings-client` with a running Tidings."""

import asyncio
from pathlib import Path
from uuid import uuid4

import pytest

from docs.shell import shows
from support.npm import NODE, run
from support.stack import Stack
from typescript.package import PACKAGE, build, page_blocks, write_project

pytestmark = pytest.mark.journey


async def output_of(program: Path, **variables: str) -> str:
    """Run a program with the variables that lead it to the gateway."""
    done = await asyncio.to_thread(run, program.parent, NODE, program, TIDINGS_PATIENCE="60", **variables)
    return done.stdout


async def test_methods(stack: Stack) -> None:
    """The methods work, and take effect once although the first response to each write is lost."""
    await asyncio.to_thread(build)
    await output_of(PACKAGE / "test" / "journey.ts", **stack.client_variables)


@pytest.mark.up
async def test_page(stack: Stack, tmp_path: Path) -> None:
    """The examples of the TypeScript pages find the folder of `tidings up`, and print what the pages show."""
    program = await asyncio.to_thread(write_project, tmp_path)
    # Other tests have users with the page's addresses and ids.
    own = uuid4().hex
    text = program.read_text("utf-8").replace("@example.com", f"@{own}.example.com")
    program.write_text(text.replace("customer-17", own), "utf-8")
    printed = (await output_of(program, TIDINGS_HOME=str(stack.home))).replace(f"{own}.", "")
    assert shows("…".join(block.text for block in page_blocks() if block.info == "text"), printed), printed
