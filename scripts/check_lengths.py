"""Checks that the guides, the README and the presentation stay short."""

import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
DOCS = ROOT / "docs"
GUIDES = {*DOCS.glob("*.md"), *DOCS.glob("recipes/*.md")} - {DOCS / "runbooks.md", DOCS / "errors.md"}
LENGTHS = {
    "words in the guides": (sum(len(page.read_text("utf-8").split()) for page in GUIDES), 30_000),
    "lines in README.md": (len((ROOT / "README.md").read_text("utf-8").splitlines()), 110),
    "slides": ((DOCS / "presentation/index.html").read_text("utf-8").count("<section"), 16),
}
"""Each length with its limit."""

for name, (length, limit) in LENGTHS.items():
    if length > limit:
        sys.exit(f"There are {length:,} {name}, but the limit is {limit:,}. Shorten the text.")
