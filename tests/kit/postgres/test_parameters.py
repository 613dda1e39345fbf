"""Named parameters in SQL statements."""

import pytest

from tidings.kit.postgres.parameters import NamedStatement


def test_parameters_are_numbered_as_they_appear():
    """A repeated name keeps its number, and the order of the values does not matter."""
    statement = NamedStatement("select $id::uuid, $ids, $id")
    assert statement.bind(ids=[2], id=1) == ("select $1::uuid, $2, $1", 1, [2])


def test_quoted_text_and_comments_have_no_parameters():
    """JSON paths, quoted names and comments stay as they are."""
    start = """select 'it''s $a', '$.x ? (@ > $min)' as "$b" -- the user's $c\n"""
    assert NamedStatement(f"{start}where $a = ''").bind(a=1) == (f"{start}where $1 = ''", 1)


@pytest.mark.parametrize("text", ["select $a, $2", "select $$ $a $$", "select $x$ $a $x$"])
def test_statement_with_other_parameters_is_rejected(text):
    """A numbered parameter or dollar quoting is an error at import."""
    with pytest.raises(ValueError, match="is not a named parameter"):
        NamedStatement(text)


@pytest.mark.parametrize("values", [{"a": 1}, {"a": 1, "b": 2, "c": 3}])
def test_values_must_match_the_parameters(values):
    """The error names a missing or unknown value."""
    with pytest.raises(TypeError, match=r"Missing or unknown: [bc]$"):
        NamedStatement("select $a, $b").bind(**values)
