"""Cutting lists into chunks."""

import pytest

from tidings.kit.formats.chunks import in_chunks


@pytest.mark.parametrize(
    ("items", "chunks"),
    [([], []), ([1], [[1]]), ([1, 2, 3, 4], [[1, 2], [3, 4]]), ((1, 2, 3), [(1, 2), (3,)])],
)
def test_chunks_contain_each_item_once(items, chunks):
    """Chunks keep the order and the type of their list, and none is empty."""
    assert list(in_chunks(items, 2)) == chunks
