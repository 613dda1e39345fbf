"""The built npm package `tidings-client`, and the programs that run it."""

import os
import subprocess
import sys
from pathlib import Path

from docs.markdown import ROOT, Block, blocks
from support.npm import NODE

PACKAGE = ROOT / "clients" / "typescript"
DENO = Path(sys.executable).with_name("deno")
TSC = (NODE, PACKAGE / "node_modules" / "typescript" / "bin" / "tsc")


def page_blocks() -> list[Block]:
    """The blocks of the guide."""
    return blocks(ROOT / "docs" / "typescript.md")


def build() -> None:
    """Build the package, unless `make test` has done so."""
    command = ["make", "--old-file=.venv/.set-up-for-tests", "clients/typescript/dist/cjs/package.json"]
    subprocess.run(command, cwd=ROOT, env={**os.environ, "MAKEFLAGS": ""}, capture_output=True, check=True)


def install(folder: Path) -> None:
    """Let the programs in a folder import the package."""
    if not (folder / "node_modules").exists():
        build()
        (folder / "node_modules").mkdir()
        (folder / "node_modules" / "tidings-client").symlink_to(PACKAGE)


def write_project(folder: Path) -> Path:
    """Write a project that uses the package. Returns its program, which has all examples of the guide."""
    install(folder)
    program = folder / "page.mts"
    program.write_text("\n".join(block.text for block in page_blocks() if block.info == "ts"), "utf-8")
    return program
