"""Read and write the Markdown files of the repository."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]

_FENCE = re.compile(r"^```(?P<info>[^\n]*)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL)
_LINK = re.compile(r"\[[^\]]*\]\((?P<target>[^)\s]+)\)")
_HEADING = re.compile(r"^#+ (?P<title>.+)$", re.MULTILINE)
_HTML_ANCHOR = re.compile(r'<a id="([^"]+)"></a>')
_CODE = re.compile(r"`([^`]+)`")
_ROW = re.compile(r"^\|(?P<cells>.+)\|$", re.MULTILINE)


@dataclass(frozen=True)
class Block:
    """A fenced block. `info` is the text after the fence, such as `sh` or `json`."""

    info: str
    text: str
    line: int

    @property
    def language(self) -> str:
        return self.info.partition(" ")[0]

    @property
    def is_tab(self) -> bool:
        """Whether the block has a title, which makes it one of several ways to do the same."""
        return ' title="' in self.info


def pages() -> list[Path]:
    """All Markdown files of the repository."""
    return [*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").rglob("*.md"))]


def blocks(page: Path) -> list[Block]:
    """The fenced blocks in order."""
    text = page.read_text("utf-8")
    return [
        Block(match["info"].strip(), match["text"], text.count("\n", 0, match.start()) + 1)
        for match in _FENCE.finditer(text)
    ]


def links(page: Path) -> Iterator[str]:
    """The targets of the page's links, without those to other sites."""
    for match in _LINK.finditer(_FENCE.sub("", page.read_text("utf-8"))):
        if "://" not in match["target"]:
            yield match["target"]


@cache
def anchors(page: Path) -> set[str]:
    """The anchors of a page, which links name after `#`."""
    text = _FENCE.sub("", page.read_text("utf-8"))
    return {*map(anchor, _HEADING.findall(text)), *_HTML_ANCHOR.findall(text)}


def anchor(title: str) -> str:
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """A table without its empty columns, or nothing if there are no rows."""
    kept = [index for index in range(len(head)) if any(row[index] for row in rows)]
    lines = [
        "| " + " | ".join(" ".join(row[index].split()).replace("|", "\\|") for index in kept) + " |\n"
        for row in (head, *rows)
    ]
    return "".join([lines[0], "|---" * len(kept) + "|\n", *lines[1:]]) if rows else ""


def table_rows(page: Path, *, under: str = "") -> dict[tuple[str, ...], list[str]]:
    """Table rows by the names, `` `like this` ``, in their first cell; rows without one are left out.

    `under` is a heading with its `#`: only the rows between it and the next heading count.
    """
    text = page.read_text("utf-8")
    if under:
        text = text.split(f"\n{under}\n")[1].split("\n#")[0]
    rows = (match["cells"].split(" | ") for match in _ROW.finditer(text))
    named = ((tuple(_CODE.findall(first)), rest) for first, *rest in rows)
    return {names: rest for names, rest in named if names}
