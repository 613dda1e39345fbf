"""Links, diagrams and paths in the Markdown files are valid, and so are the product's links to them."""

import re
import subprocess
from pathlib import Path

import pytest

from docs.markdown import ROOT, anchors, blocks, links, pages
from support.programs import require_program
from tidings.kit.diagnosis.findings import Area

PAGES = [pytest.param(page, id=str(page.relative_to(ROOT))) for page in pages()]
BRACKETS = {"(": ")", "[": "]", "{": "}"}


@pytest.mark.parametrize("page", PAGES)
def test_links(page: Path) -> None:
    """Every link to a file or heading of the repository leads to one."""
    named = [page.name + link if link.startswith("#") else link for link in links(page)]
    assert [link for link in named if not _exists(link, page.parent)] == []


@pytest.mark.parametrize("page", PAGES)
def test_diagrams(page: Path) -> None:
    """Every Mermaid block names its kind, and closes the brackets, quotes and blocks that it opens."""
    for block in blocks(page):
        if block.info == "mermaid":
            kind = block.text.split()[0]
            assert kind in {"flowchart", "sequenceDiagram", "stateDiagram-v2"}, f"line {block.line}: {kind}"
            assert _unbalanced(block.text) == "", f"the diagram at line {block.line}"


@pytest.mark.parametrize("page", PAGES)
def test_paths(page: Path) -> None:
    """Every path of the source tree that a page names in full exists."""
    named = re.findall(r"`((?:src/tidings|tests|docs|\.ci)/[\w./-]+)`", page.read_text("utf-8"))
    assert [path for path in named if not (ROOT / path).exists()] == []


def test_addresses_in_the_product() -> None:
    """Every page and heading of the manual that a message, an alert or a comment names exists."""
    address = r"docs/[a-z0-9/-]+\.md(#[a-z0-9_-]+)?"
    search = [require_program("git"), "grep", "-IoE", address, "src", "clients", "deploy", "compose*.yaml"]
    found = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    assert [line for line in found if not _exists(line.partition(":")[2], ROOT)] == []


def test_addresses_of_findings() -> None:
    """The doctor's page has a heading for each area, to which the findings of that area link."""
    assert [area for area in Area if not _exists(f"docs/doctor.md#{area}", ROOT)] == []


def test_folders():
    """The map of the source names every folder of every service."""
    page = (ROOT / "docs/contributing/source.md").read_text("utf-8")
    folders = {
        folder.name
        for service in ("gateway", "gateway/*", "users", "templates", "email", "push", "inbox", "lab")
        for folder in (ROOT / "src" / "tidings").glob(f"{service}/*")
        if folder.is_dir()
        and folder.name not in {"__pycache__", "migrations"}
        # After a folder was renamed, Git leaves its compiled files.
        and any(one.name != "__pycache__" for one in folder.iterdir())
    }
    assert [name for name in sorted(folders) if f"`{name}`" not in page] == []


def _exists(link: str, folder: Path) -> bool:
    path, _, anchor = link.partition("#")
    target = (folder / path).resolve()
    return target.exists() and (not anchor or anchor in anchors(target))


def _unbalanced(text: str) -> str:
    """Brackets outside of quoted labels that are not closed, or closed too often."""
    text = re.sub(r'"[^"\n]*"', "", text)
    opened: list[str] = []
    for character in text:
        if character in BRACKETS:
            opened.append(BRACKETS[character])
        elif character in BRACKETS.values() and (not opened or opened.pop() != character):
            return character
    return "".join(opened) + ('"' if '"' in text else "")
