"""Run the examples of a page in one shell, in order, and return the output of each."""

import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from docs.markdown import Block, blocks
from support.npm import NODE
from support.timeouts import TIMEOUT

SHOWS_OUTPUT = {"http", "json", "text"}
RUNTIMES = {"python": (sys.executable, ".py"), "ts": (NODE, ".mts")}
"""For each language of tabs, what runs a program, and how the name of its file ends."""


def languages(page: Path) -> list[str]:
    """The languages in which a reader can follow the page."""
    running = [block for block in blocks(page) if _runs(block)]
    return sorted({block.language for block in running if block.is_tab}) or (["sh"] if running else [])


def examples(page: Path, language: str = "sh") -> Iterator[tuple[Block, Block | None]]:
    """The blocks that a reader of this language runs, each with the output that follows it, if there is one.

    The output below a group of tabs is that of its shell block.
    """
    listed = blocks(page)
    for index, block in enumerate(listed, start=1):
        if _runs(block) and (not block.is_tab or block.language == language):
            later = (one for one in listed[index:] if not (block.is_tab and _is_program(one)))
            after = next(later, None)
            yield block, after if after and after.info in SHOWS_OUTPUT and block.language == "sh" else None


def run(
    page: Path,
    folder: Path,
    language: str = "sh",
    *,
    before: str = "",
    known: Mapping[str, str] | None = None,
) -> list[str]:
    """Run the page's examples in `folder`, after the script `before`; returns the output of each.

    What the page writes for what a reader has is `known`, with what it is here.

    Raises:
        AssertionError: a command failed; the text has what stood on stderr.
    """
    outputs, steps = [], []
    for block, _ in examples(page, language):
        commands = _read(block.text, known or {})
        if _is_program(block):
            runtime, suffix = RUNTIMES[block.language]
            program = folder / f"example{block.line}{suffix}"
            program.write_text(commands, "utf-8")
            commands = f"'{runtime}' '{program}'\n"
        outputs.append(folder / f"output-{block.line}")
        # This is a group and not a subshell, so that the next block can use its variables and functions.
        steps.append(f"echo 'the block at line {block.line}' >&2\n{{\n{commands}}} > '{outputs[-1]}'\n")
    script = folder / "script.sh"
    script.write_text("set -euo pipefail\n" + before + "".join(steps))
    done = subprocess.run(
        ["bash", str(script)], cwd=folder, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert done.returncode == 0, f"{page.name}: exit code {done.returncode} in the last of\n{done.stderr}"
    return [output.read_text("utf-8") for output in outputs]


def _is_program(block: Block) -> bool:
    return block.is_tab and block.language in RUNTIMES


def _runs(block: Block) -> bool:
    return (block.language == "sh" or _is_program(block)) and "skip-test" not in block.info


def _read(text: str, known: Mapping[str, str]) -> str:
    for written, here in known.items():
        text = text.replace(written, here)
    return text


def shows(expected: str, output: str) -> bool:
    """Whether `output` contains the text of a page. `…` stands for any text, and spaces do not matter."""
    parts = (re.escape("".join(part.split())) for part in expected.split("…"))
    return re.search(".*?".join(parts), "".join(output.split()), re.DOTALL) is not None
