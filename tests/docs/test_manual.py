"""The manual's site leads to every page. `make check` checks the built site."""

import re
from collections.abc import Iterator

import yaml

from docs.markdown import ROOT

DOCS = ROOT / "docs"
NAVIGATION = (ROOT / "mkdocs.yml").read_text("utf-8").partition("\nnav:")[2]


def test_navigation():
    """The site's navigation has every page in docs/."""
    named = re.findall(r"(?m) ([\w/.-]+\.md)$", NAVIGATION)
    assert {page.relative_to(DOCS).as_posix() for page in DOCS.rglob("*.md")} - set(named) == set()


def test_table_of_contents():
    """docs/index.md has a row for each group of guides in the navigation, with the same pages in order."""
    rows = re.findall(r"(?m)^\| ([\w ]+) \| (\[.*)", (DOCS / "index.md").read_text("utf-8"))
    listed = {title: re.findall(r"\]\((.+?)\)", cell) for title, cell in rows if title != "Reference"}
    tabs = {title: entries for tab in yaml.safe_load(NAVIGATION) for title, entries in tab.items()}
    groups = dict(group for tab in ("Start", "Guides", "Operate") for group in _groups(tab, tabs[tab]))
    assert listed == groups


def _groups(title: str, entries: list) -> Iterator[tuple[str, list[str]]]:
    """A group and those inside it. Pages that the navigation renames, such as the index, are not guides."""
    if pages := [entry for entry in entries if isinstance(entry, str)]:
        yield title, pages
    for entry in entries:
        if isinstance(entry, dict):
            [(inner_title, inner)] = entry.items()
            if isinstance(inner, list):
                yield from _groups(inner_title, inner)
