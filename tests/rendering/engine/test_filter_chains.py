import pytest

from support.template_grammar import rendered
from tidings.contracts.email import RenderedEmail
from tidings.rendering import Renderer
from tidings.rendering.engine.operators import lines_without_coercion


def test_too_many_filters_in_a_row_are_reported() -> None:
    """A tag with over 1,000 filters in a row stays as it is, because each one would copy the code."""
    source = "\n".join("{{ a" + "|upper" * count + " }}" for count in (1_000, 1_001))
    assert lines_without_coercion(source) == [2]


def test_long_chain_of_aggregates_keeps_the_meaning(make_email) -> None:
    """The last filter of a long chain still orders texts of numbers by their value."""
    template = make_email("{{ a" + "|sort" * 40 + "|first }}")
    assert Renderer().render(RenderedEmail, template, {"a": ["10", "9"]}).subject == "9"


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("{{ [count + lines|map(attribute='size')|max, price|int]|min // 3 }}", "3"),
        (
            (
                "{% for key, value in {'b': count + [count, lines|sum(attribute='size')]|min|abs, "
                "'a': (coupon if coupon is not none else '-')|upper}|dictsort %}{{ value }}{% endfor %}"
            ),
            "-10",
        ),
    ],
)
def test_nested_calculations_keep_their_meaning(source, expected):
    """Long parts are written only once, so that the tag stays within the limit."""
    assert lines_without_coercion(source) == []
    assert rendered(source, {"count": "5", "lines": [{"size": 6}], "price": "20", "coupon": None}) == expected


def test_long_chain_keeps_the_default_for_an_empty_list():
    """`min` of an empty list is undefined, however long the chain before it is."""
    chain = "lines|selectattr('state', 'eq', wanted)|sort(attribute='date')|map(attribute='price')|min"
    assert rendered(f"{{{{ {chain}|default('-') }}}}", {"lines": [], "wanted": "paid"}) == "-"


@pytest.mark.parametrize("pair", ["|e|reverse", "|first|urlencode", "|default('')|indent"])
def test_long_chain_of_filters_that_test_for_a_missing_value(pair):
    """Each test repeats the code before it, which must not grow without a limit."""
    assert rendered("{{ a" + pair * 40 + " }}", {"a": "x"}) == "x"


@pytest.mark.parametrize("prices", [(5, 5), ("5.00", "5.00"), (5, "5.00")])
@pytest.mark.parametrize("name", ["min", "max"])
def test_first_of_equal_items_is_picked(name, prices):
    """It makes no difference whether the numbers are texts."""
    offers = [{"name": "first", "price": prices[0]}, {"name": "last", "price": prices[1]}]
    assert rendered(f"{{{{ (offers|{name}(attribute='price')).name }}}}", {"offers": offers}) == "first"


def test_slices_of_slices_beside_a_null():
    """A list is sliced as a list, however long the changed tag becomes."""
    source = "{% for line in lines[:2][:2][:2] %}{{ line.size or '-' }}{% endfor %}"
    assert rendered(source, {"lines": [{"size": None}]}) == "-"
