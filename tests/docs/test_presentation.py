"""docs/presentation/index.html works as a single file, and so does its request."""

import json
import re
from html import unescape

import pytest

from docs.markdown import ROOT
from support.hosted import served_stack

PAGE = ROOT / "docs" / "presentation" / "index.html"
SOURCE = ROOT / "tests" / "docs" / "presentation" / "slides.html"
MAX_BYTES = 3_000_000


def test_one_file() -> None:
    """The page loads no other files: pictures, style and script are inside, and its policy forbids more."""
    page = unescape(PAGE.read_text("utf-8"))
    loaded = re.findall(r"""(?:src|href|data|poster)=["']([^"']{0,40})|url\(([^)]{0,40})|@import""", page)
    assert {(address or style)[:11] for address, style in loaded} <= {"data:image/", "#head"}
    assert "default-src 'none'" in page
    assert len(page.encode()) < MAX_BYTES


@pytest.mark.expensive
async def test_request() -> None:
    """The request on the slides is accepted, and their source has the same request."""
    [(path, body)] = re.findall(r"<pre>POST (\S+)\n(.*?)</pre>", PAGE.read_text("utf-8"), re.DOTALL)
    assert body in SOURCE.read_text("utf-8")
    async with served_stack() as stack:
        response = await stack.http.post(f"{stack.gateway}{path}", json=json.loads(body))
    assert response.status_code == 202, response.text
