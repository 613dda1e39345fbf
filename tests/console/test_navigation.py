"""The navigation on every page of the console."""

from tidings.console.layout.navigation import NAVIGATION


def test_navigation_has_unique_entries():
    """No two entries have the same page or the same name."""
    paths, message, _ = zip(*NAVIGATION, strict=True)
    assert len(set(paths)) == len(set(message)) == len(NAVIGATION)
