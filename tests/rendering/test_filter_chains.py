from tidings.rendering.rewriting import lines_without_meaning


def test_too_many_filters_in_a_row_are_reported() -> None:
    """A tag with over 1,000 filters in a row stays as it is, because each one would copy the code."""
    source = "\n".join("{{ a" + "|upper" * count + " }}" for count in (1_000, 1_001))
    assert lines_without_meaning(source) == [2]
