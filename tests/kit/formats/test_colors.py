"""Colours of others on our pages."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.kit.formats.colors import contrast, ensure_contrast

COLORS = st.from_regex(r"#[0-9a-fA-F]{6}", fullmatch=True)


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [("#000000", "#ffffff", 21), ("#777777", "#ffffff", 4.48), ("#0a7f5a", "#0A7F5A", 1)],
)
def test_contrast(one: str, other: str, expected: float) -> None:
    """It is the ratio that WCAG defines, in either order."""
    assert contrast(one, other) == contrast(other, one) == pytest.approx(expected, abs=0.01)


@given(color=COLORS, background=COLORS)
def test_any_color_becomes_readable(color: str, background: str) -> None:
    """Text in any colour can be read on any background, and a readable colour stays as it is."""
    found = ensure_contrast(color, on=background)
    assert contrast(found, background) >= 4.5
    if contrast(color, background) >= 4.5:
        assert found == color.lower()
