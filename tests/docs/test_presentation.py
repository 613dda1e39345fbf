"""docs/presentation/index.html works as a single file."""

import re
from html import unescape

from docs.markdown import ROOT

PAGE = ROOT / "docs" / "presentation" / "index.html"
MAX_BYTES = 3_000_000


def test_one_file() -> None:
    """The page loads no other files: pictures, style and script are inside, and its policy forbids more."""
    page = unescape(PAGE.read_text("utf-8"))
    loaded = re.findall(r"""(?:src|href|data|poster)=["']([^"']{0,40})|url\(([^)]{0,40})|@import""", page)
    assert {(address or style)[:11] for address, style in loaded} <= {"data:image/", "#head"}
    assert "default-src 'none'" in page
    assert len(page.encode()) < MAX_BYTES
