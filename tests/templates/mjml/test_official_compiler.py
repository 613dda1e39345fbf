"""Compares our MJML with that of the `mjml` package. The templates reference lists the differences."""

import json
import re
from html.parser import HTMLParser
from pathlib import Path

import pytest

from support.npm import NODE, install, run
from templates.compiling import compiled, rendered
from templates.mjml.documents import document

pytestmark = pytest.mark.long

DOCUMENTS = 200
INLINE = {"a", "b", "em", "span", "sup", "img"}


class Page(HTMLParser):
    """The lines, links and images that a browser shows. White space collapses, except in `pre`."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.lines, self.links, self.images = [], [], []
        self._line, self._in_pre = "", False
        self.feed(html[html.index("<body") :])

    def handle_starttag(self, tag, attrs):
        given = dict(attrs)
        if tag == "a" and not given.get("href", "#").startswith("#"):
            self.links.append(given["href"])
        if tag == "img":
            self.images.append((given["src"], given.get("alt") or ""))
        self.handle_endtag(tag)
        self._in_pre |= tag == "pre"

    def handle_endtag(self, tag):
        if tag not in INLINE:
            line = self._line if self._in_pre else re.sub(r"[ \t\n]+", " ", self._line).strip(" ")
            self.lines += [line] if line else []
            self._line = ""
        self._in_pre &= tag != "pre"

    def handle_data(self, data):
        self._line += data.replace("\r\n", "\n")


def test_mjml_shows_what_the_official_compiler_shows(tmp_path: Path) -> None:
    """Ordinary documents have the same visible text, white space, links and images."""
    documents = [document() for _ in range(DOCUMENTS)]
    install(Path(__file__).parent, tmp_path)
    (tmp_path / "documents.json").write_text(json.dumps(documents))
    run(tmp_path, NODE, "compile.js")
    pages = json.loads((tmp_path / "pages.json").read_text("utf-8"))
    for source, html in zip(documents, pages, strict=True):
        ours, official = Page(rendered(compiled(mjml=source)).html), Page(html)
        assert ours.lines == official.lines, source
        assert ours.links == official.links, source
        assert ours.images == official.images, source
