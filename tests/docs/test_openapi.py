"""docs/openapi.json describes the current API."""

import os
import subprocess
import sys
from pathlib import Path

from docs.openapi_page import PAGE, openapi_page
from stories.clock import Clock


def test_copy_is_current():
    """The copy equals the description that the code gives."""
    is_current = PAGE.read_text("utf-8") == openapi_page()  # pytest would need minutes for the difference
    assert is_current, "docs/openapi.json is old; write it with: make reference"


def test_copy_is_the_same_on_any_date(tmp_path):
    """Examples can contain today's date, but the copy must not become old overnight."""
    code = "from docs.openapi_page import openapi_page; print(openapi_page(), end='')"
    later = subprocess.run(
        [sys.executable, "-c", code],
        cwd=Path(__file__).parents[1],
        env=os.environ | Clock(tmp_path).variables,
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    is_same = later.stdout == openapi_page()
    assert is_same, "`as_copy` must replace each value that depends on the date"
