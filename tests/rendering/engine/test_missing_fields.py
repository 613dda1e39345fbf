"""A field that an object lacks is false in a condition, and an error where its value is needed."""

import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.email import RenderedEmail
from tidings.contracts.push import RenderedPush
from tidings.contracts.readings import READINGS
from tidings.rendering import Renderer, RenderError
from tidings.rendering.trials import Trial, run_trials


@pytest.fixture(
    params=[
        {},
        {"other": None},
        {"other": "0.00"},
        {"person": {"seats": "1,5", READINGS: {"seats": {"number": 1.5}}}},
    ]
)
def render(request, make_email):
    """Renders a text for an `item` with only a title, beside each kind of value that needs coercion."""

    def render(source, partials=None, **variables):
        template = make_email(text=source, partials=partials)
        values = {"item": {"title": "Tea"}, **request.param, **variables}
        return Renderer().render(RenderedEmail, template, values).text

    return render


@pytest.mark.parametrize(
    ("condition", "holds"),
    [
        ("item.note", False),
        ("item['note']", False),
        ("item.items", False),
        ("not item.note", True),
        ("item.note or item.gift", False),
        ("item.note or item.title", True),
        ("item.title and item.note", False),
        ("item.gift and item.gift.note", False),
        ("item.gift.note", False),
        ("not item['gift'].wraps[0]['colour']", True),
        ("item.gift.wrap.colour is defined", False),
        ("item.gift.kind != 'card' and not item.gift.price > 0", True),
        ("gift.wrap.colour or item.title", True),
        ("item.kind == 'gift'", False),
        ("item.kind != 'gift'", True),
        ("item.discount > 0 or item.discount <= 0 or item.discount == 0", False),
        ("0 < item.discount < 5", False),
        ("item.kind in ['gift', 'sample']", False),
        ("'new' in item.tags", False),
        ("'new' not in item.tags", True),
    ],
)
def test_missing_field_in_a_condition(render, condition, holds):
    """It counts as null does, in each kind of condition."""
    source = (
        f"{{% if {condition} %}}a{{% endif %}}{{% if false %}}{{% elif {condition} %}}b{{% endif %}}"
        f"{{{{ 'c' if {condition} }}}}{{% for one in ['d'] if {condition} %}}{{{{ one }}}}{{% endfor %}}."
    )
    assert render(source) == ("abcd." if holds else ".")


@pytest.mark.parametrize("item", [{}, {"gift": None}, {"gift": {}}, {"gift": {"card": None}}])
@pytest.mark.parametrize(
    "source",
    [
        "{{ item.gift.card.text|default('-') }}",
        "{% for one in [item] %}{{ one['gift']['card'].text or '-' }}{% endfor %}",
        "{% set gift = item.gift %}{{ gift.card.text|default('-') }}",
        "{% set n = namespace() %}{% set n.text = item.gift.card.text %}{{ n.text or '-' }}",
        "{% macro show(card) %}{{ card.text or '-' }}{% endmacro %}{{ show(item.gift.card) }}",
    ],
)
def test_missing_object_gets_the_default(render, source, item):
    """It makes no difference at which depth an object is missing or null, or which name it has."""
    assert render(source, item=item) == "-"


@pytest.mark.parametrize(
    "use",
    [
        *("note", "price * 2", "price|currency('EUR')", "lines[0].title"),
        *(f"note|{name}" for name in ("upper", "urlencode", "e", "escape", "join(',')", "pprint", "tojson")),
    ],
)
def test_printed_field_of_a_missing_object_is_an_error(render, use):
    """The error names the object, and not one in a condition before it."""
    with pytest.raises(RenderError, match=r"line 2: .*`item\.gift[\w.]*` is undefined"):
        render(f"{{% if item.box.size %}}{{% endif %}}\n{{{{ item.gift.{use} }}}}")


@pytest.mark.parametrize(
    "filters", ["e", "escape", "e|upper", "length", "indent", "e|length", "reverse", "reverse|length"]
)
def test_filter_does_not_hide_a_missing_field(make_email, filters):
    """A misspelt field is refused, instead of being printed as nothing or as 0."""
    template = make_email(html=f"Dear {{{{ customer.nmae|{filters} }}}},")
    (faults,) = run_trials(template, [Trial(Channel.EMAIL, {"customer": {"name": "Ada"}})], seconds=1)
    assert [fault.variable for fault in faults] == ["customer.nmae"]


@pytest.mark.parametrize("printed", ["item.note|e", "item.note|escape|upper", "item.tags|reverse|e"])
def test_escaped_missing_field_of_an_earlier_request(render, printed):
    """A notification that was accepted without the strict checks still goes out, with an empty place."""
    assert render(f"Dear {{{{ {printed} }}}},") == "Dear ,"


@pytest.mark.parametrize(
    "printed",
    [
        "item.note|e or '-'",
        "item.note|escape|default('-')",
        "item.tags|reverse|default('-')",
        "item.tags|join(', ') or '-'",
        "item.tags|reverse|join(', ') or '-'",
        "item.lines|groupby('kind')|join or '-'",
    ],
)
def test_missing_field_can_get_its_alternative_after_a_filter(render, printed):
    """It stays missing, or counts as an empty list."""
    assert render(f"{{{{ {printed} }}}}") == "-"


@pytest.mark.parametrize("loop", ["comments[::-1]", "comments|reverse"])
@pytest.mark.parametrize("comments", [[], None])
def test_reversed_loop_without_items(render, loop, comments):
    """It is empty, as it is in the usual order."""
    assert render(f"{{% for one in {loop} %}}{{{{ one }}}}{{% endfor %}}.", comments=comments) == "."


@pytest.mark.parametrize("name", ["length", "indent"])
def test_mapped_filter_does_not_hide_a_missing_field(render, name):
    """The error names the field that the items lack."""
    with pytest.raises(RenderError, match=r"lines\[…\]\.nmae"):
        render(f"{{{{ lines|map(attribute='nmae')|map('{name}')|join }}}}", lines=[{"name": "Tea"}])


def test_long_condition_with_missing_fields(render):
    """It also works beside a value such as "0.00", which makes the rewritten condition longer."""
    source = "{% if (a.g and a.g.n) or (a.h and a.h.n) or (a.k and a.k.n) or a.t %}yes{% endif %}"
    assert render(source, a={"t": "T"}, total="0.00") == "yes"


def test_optional_field_of_some_items(render):
    """Items with the field show it, also in an imported macro."""
    macro = (
        "{% macro line(item) %}{{ item.title }}{% if item.note %} ({{ item.note }}){% endif %}{% endmacro %}"
    )
    source = "{% from 'lines' import line %}{% for one in items %}{{ line(one) }};{% endfor %}"
    items = [{"title": "Tea", "note": "a gift"}, {"title": "Cup"}]
    assert render(source, {"lines": macro}, items=items) == "Tea (a gift);Cup;"


def test_missing_field_gets_the_alternative(make_push):
    """`or` replaces a missing field, on other channels too."""
    push = Renderer().render(RenderedPush, make_push("{{ item.note or 'No note' }}"), {"item": {}})
    assert push.title == "No note"


@pytest.mark.parametrize(
    "printed", ["item.note", "item.gift or item.note", "item.note[:9]", "item.note|upper", "'a' ~ item.note"]
)
def test_printed_missing_field_is_an_error(render, printed):
    """The error names the printed field, and not one in a condition before it."""
    with pytest.raises(RenderError, match=r"line 2: `item\.note` is undefined"):
        render(f"{{% if item.gift %}}{{% endif %}}\n{{{{ {printed} }}}}")


@pytest.mark.parametrize(
    "printed", ["item.gift and item.gift.note", "'a' ~ (1 and item.gift and 2)", "(item.gift and 1)|upper"]
)
def test_missing_field_before_and_is_not_printed(render, printed):
    """It is an error, as with a null, unless it gets a default."""
    with pytest.raises(RenderError, match="undefined"):
        render(f"{{{{ {printed} }}}}")
    assert render("{{ (item.gift and item.gift.note)|default('None given') }}") == "None given"


def test_long_printed_condition_with_missing_fields(render):
    """The length of a tag does not turn the error into an empty text."""
    printed = " or ".join(f"(item.{name} and item.{name}.note)" for name in "abcde")
    with pytest.raises(RenderError, match="undefined"):
        render(f"{{{{ {printed} }}}}")


def test_printed_null_after_a_missing_field_is_an_error(render):
    """A missing field in a condition does not hide a null that would be printed."""
    with pytest.raises(RenderError, match=r"`item\.title` is null"):
        render("{% if item.note %}{% endif %}{{ item.title }}", item={"title": None})


def test_variable_in_a_condition_is_required(render):
    """A request must have a variable that the template only tests."""
    with pytest.raises(RenderError, match="`is_gift` has no value"):
        render("{% if is_gift %}A gift{% endif %}")
