"""The stored table of results, which shows what a change or a new release of a library does to templates."""

import re
from pathlib import Path

from rendering.engine.results import COMMAND, EXPRESSIONS, TABLE, build_table

MANUAL = Path(__file__).parents[3] / "docs" / "template-language.md"


def test_templates_give_the_stored_results():
    """No result changes unnoticed."""
    advice = f"If this is intended, run `{COMMAND}`, and name the new results in the changelog"
    assert build_table() == TABLE.read_text("utf-8"), advice


def test_table_has_each_filter_of_the_manual():
    """Those are the filters in the manual's list, and in the examples of its tables."""
    manual = MANUAL.read_text("utf-8")
    listing = manual.partition("| For | Filters |")[2].partition("\n\n")[0]
    named = {*re.findall(r"`(\w+)`", listing), *re.findall(r"\\\|(\w+)", manual)}
    assert {"upper", "currency"} <= named
    assert named <= set(re.findall(r"\|(\w+)", " ".join(EXPRESSIONS)))
