"""Readers copy the first example of `identify` that they see, so it must confirm its address."""

import re
from pathlib import Path

from docs.markdown import ROOT, blocks, pages

READMES = ("clients/*/README.md", "examples/*/README.md")
CALL = re.compile(r"\bidentify\(.*?\)|/v1/users/identify\b.*?\}'", re.DOTALL)
ADDRESS = re.compile(r'\b(?:email|phone)"?\s*[:=]')


def first_calls(page: Path) -> dict[str, str]:
    """The first call in each language that stores an address. Without one, the API refuses `confirmed`."""
    first: dict[str, str] = {}
    for block in blocks(page):
        for call in filter(ADDRESS.search, CALL.findall(block.text)):
            first.setdefault(block.language, call)
    return first


def test_first_example_of_identify_has_confirmed() -> None:
    """This holds on every page and in every README, in each language."""
    readmes = [page for pattern in READMES for page in ROOT.glob(pattern)]
    calls = {
        (str(page.relative_to(ROOT)), language): call
        for page in [*pages(), *readmes]
        for language, call in first_calls(page).items()
    }
    assert {language for _, language in calls} >= {"sh", "python", "ts"}
    assert [place for place, call in calls.items() if "confirmed" not in call] == []
