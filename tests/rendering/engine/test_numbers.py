"""Numbers that arrive as text compare and count as numbers, and other texts stay texts."""

import re

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from tidings.contracts.email import RenderedEmail
from tidings.contracts.readings import READINGS
from tidings.rendering import Renderer, RenderError, TemplateReader, check_variables
from tidings.rendering.engine.sandbox import Engine, EngineError
from tidings.rendering.schemas.secrets import secret_paths

VALUES = {
    "five": "5",
    "one": "1",
    "price": "19.90",
    "fee": "5.10",
    "zero": "0.00",
    "tiny": "1e-7",
    "huge": "9007199254740993",
    "code": "007",
    "postcode": "10115",
    "floor": "0",
    "number": 17,
    "word": "abc",
    "sizes": {"10": "9", "9": "10"},
    "lines": [{"price": "10.10"}, {"price": "9.20"}, {"price": 100}],
}


@pytest.fixture(scope="module")
def render(make_email):
    renderer = Renderer()

    def render(source: str, values: dict = VALUES, **more: object) -> str:
        return renderer.render(RenderedEmail, make_email(text=source, **more), values).text

    return render


@pytest.mark.parametrize(
    ("expression", "shown"),
    [
        ("five > 100", "False"),
        ("price >= 50", "False"),
        ("fee < price", "True"),
        ("price < '100'", "True"),
        ("0 < tiny < 1", "True"),
        ("huge > 9007199254740992", "True"),
        ("'item' if one == 1 else 'items'", "item"),
        ("price != 19.9", "False"),
        ("number == '17'", "True"),
        ("five in [4, 5]", "True"),
        ("number not in ['17']", "False"),
        ("price * 3", "59.7"),
        ("2 * five", "10"),
        ("price + fee", "25"),
        ("five + 1", "6"),
        ("huge + 2", "9007199254740995"),
        ("price - fee * 2", "9.7"),
        ("five / 2 ~ ''", "2.5"),
        ("five // 2 + five % 2", "3"),
        ("-price", "-19.9"),
        ("(five + one + one)|currency('EUR')", "€7.00"),
        ("five + one > 10", "False"),
        ("(price * five)|currency('EUR')", "€99.50"),
        ("price|round", "20"),
        ("'%s %.1f'|format(price, price)", "19.90 19.9"),
        ("range(five)|length", "5"),
        ("five is odd", "True"),
        ("five is gt 100", "False"),
        ("five is not lt(10)", "False"),
        ("lines|sum(attribute='price')", "119.3"),
        ("lines|map(attribute='price')|sort(reverse=true)|join(' ')", "100 10.10 9.20"),
        ("[price, fee]|max", "19.90"),
        ("lines|selectattr('price', '>', 10)|list|length", "2"),
        ("lines|sort(attribute='group,price')|join(' ', attribute='price')", "9.20 10.10 100"),
        ("[{'g': 'b', 'p': 1}, {'g': 'a', 'p': 2}]|sort(attribute='g,p')|join(attribute='p')", "21"),
        ("lines|groupby('price')|join(' ', attribute='grouper')", "9.20 10.10 100"),
        ("(lines|groupby('price')|sort(attribute='grouper')|first).list[0].price", "9.20"),
        ("sizes|dictsort|map('first')|join(' ')", "9 10"),
        ("sizes|dictsort(by='value', reverse=true)|map('last')|join(' ')", "10 9"),
        ("sizes.items()|sort(attribute='1')|map('last')|join(' ')", "9 10"),
        ("sizes.values()|sum(start=five)", "24"),
        ("sizes.values()|max", "10"),
        ("[five, floor]|select('odd')|join", "5"),
        ("10 is divisibleby five", "True"),
        ("[one|pluralize, five|pluralize, price|pluralize]|join('/')", "/s/s"),
        ("word[:one] ~ fee|number(one)", "a5.1"),
        ("five + one == '6'", "True"),
        ("'★' * five", "★★★★★"),
        ("'paid' if not zero else 'open'", "paid"),
        ("zero or 'free'", "free"),
        ("'yes' if price and zero else 'no'", "no"),
    ],
)
def test_text_counts_as_its_number(render, expression: str, shown: str) -> None:
    """Ordering, equality with a number, arithmetic and conditions use the number."""
    assert render(f"{{{{ {expression} }}}}") == shown


@pytest.mark.parametrize(
    ("expression", "shown"),
    [
        ("price ~ ' ' ~ zero", "19.90 0.00"),
        ("price or 'free'", "19.90"),
        ("price[:2]", "19"),
        ("code == 7", "False"),
        ("code == '7'", "False"),
        ("price == '19.9'", "False"),
        ("postcode < '2'", "True"),
        ("word > five", "True"),
        ("five + postcode", "510115"),
        ("code + word", "007abc"),
        ("'0' + five", "05"),
        ("'#' + number + word", "#17abc"),
        ("'-' * 3", "---"),
        ("'0' * (3 - five|length) ~ five", "005"),
        ("word * 2", "abcabc"),
        ("floor or 'none'", "0"),
        ("[code, postcode, five]|sort|join(' ')", "007 10115 5"),
    ],
)
def test_texts_keep_their_output(render, expression: str, shown: str) -> None:
    """Decimals print with their digits. Codes, postcodes, joined and repeated texts are not calculated."""
    assert render(f"{{{{ {expression} }}}}") == shown


@pytest.mark.parametrize(
    "source",
    [
        "{% if five > 100 %}{% elif zero %}{% else %}right{% endif %}",
        "{%- set n = five -%} {{- 'right' if n < 10 -}}",
        "{% with n = five * 2 %}{{ 'right' if n == 10 }}{% endwith %}",
        "{% for line in lines if line.get('price') < 10 %}right{% endfor %}",
        "{% macro small(n, limit=10) %}{{ 'right' if n < limit }}{% endmacro %}{{ small(five) }}",
        "{% from 'parts' import small %}{{ small(five) }}",
        "{{ 'right' if nothing|default(five) < 10 }}",
    ],
)
def test_number_counts_wherever_it_is_reached(render, source: str) -> None:
    """Statements, macros, partials and defaults keep the meaning."""
    partials = {"parts": "{% macro small(n) %}{{ 'right' if n < 10 }}{% endmacro %}"}
    assert render(source, VALUES | {"nothing": None}, partials=partials) == "right"


@pytest.mark.parametrize("other", ["x", None, "0.00"])
@pytest.mark.parametrize(
    "way",
    [
        "{% set t = a + b %}USE",
        "{% with t = a + b if a else 0 %}USE{% endwith %}",
        "{% macro show(t) %}USE{% endmacro %}{{ show(a + b) }}",
        "{% for t in [a + b] %}USE{% endfor %}",
        "{% set n = namespace(t=a) %}{% for x in [b] %}{% set n.t = n.t + x %}{% endfor %}{% set t=n.t %}USE",
        "{% from 'parts' import add %}{% call(t) add(a, b) %}USE{% endcall %}",
    ],
)
def test_sum_of_texts_counts_wherever_it_is_reached(render, way: str, other: str | None) -> None:
    """The result of `+` is the sum wherever a number is needed, and otherwise the joined text."""
    use = "{{ t|currency('EUR') }} {{ t > 99 }} {{ [t, t + b]|sum }} {{ t * 2 }} {{ 'tel:' + t }} {{ t[:2] }}"
    source = way.replace("USE", use) + "{% if other %}{% endif %}"
    partials = {"parts": "{% macro add(a, b) %}{{ caller(a + b) }}{% endmacro %}"}
    assert (
        render(source, {"a": "20", "b": "5", "other": other}, partials=partials)
        == "€25.00 False 55 50 tel:205 20"
    )


@pytest.mark.parametrize(
    ("source", "warns"),
    [
        ("{{ a + b }}", True),
        ("{{ (a + '4.90')|number }}", True),
        ("{% set t %}{{ a + b }}{% endset %}{{ t|number }}", True),
        ("{{ (a + b)|string|number }}", True),
        ("{% set t = (a + b)|trim %}{{ t|currency('EUR') }}", True),
        ("{{ (a + b)|number|string }} {{ a|string|number }}", False),
        ("{{ '0' + a }}", False),
        ("{{ 'EUR ' ~ (o['a'] + o.b|default(0)) if a }}", True),
        ("{% set t = a + b %}{% with x = 1, u = t %}{{ u }}{% endwith %}", True),
        ("{% set n = namespace(t=a) %}{% set n.t = n.t + b %}{{ n.t }}", True),
        ("{% set n = namespace(t=0) %}{% set n.t = n.t + b %}{{ n.t }}", False),
        ("{% set t = a + b %}{{ t|currency('EUR') }} {{ '%.2f'|format(t) }} {{ 'x' if t }}", False),
        ("{{ a + 1 }} {{ a + ' ' + b }} {{ a * 2 + b }} {{ a|int + b }} {{ (a + b)|join }}", False),
        ("{% for x in a + b %}{{ x }} {{ loop.index + c }}{% endfor %}", False),
    ],
)
def test_sum_that_may_be_joined_gets_a_warning(make_email, source: str, *, warns: bool) -> None:
    """Publishing warns if only the author knows whether `+` should add or join."""
    warnings = TemplateReader(make_email(text=source).forms).warnings()
    assert any("uses a `+`" in one.message for one in warnings) == warns


@pytest.mark.parametrize("expression", ["order.total + five", "five * order.total", "order.a or order.total"])
def test_missing_value_is_named(render, expression: str) -> None:
    """The error has the variable and the line."""
    with pytest.raises(RenderError, match=r"line 3: `order\.total` is undefined") as caught:
        render(f"{{{{ five\n> 1 }}}}\n{{{{ {expression} }}}}", VALUES | {"order": {}})
    assert caught.value.faults[0].variable == "order.total"


@pytest.mark.parametrize("expression", ["word - 1", "word + 1", "five / zero", "code - 1", "word > 1"])
def test_calculation_without_a_result_is_an_error(render, expression: str) -> None:
    """A text that is not a number never counts as one. The error names the variable."""
    with pytest.raises(RenderError, match=f"line 1: `{expression.partition(' ')[0]}`"):
        render(f"{{{{ {expression} }}}}")


@pytest.mark.parametrize("total", ["map(attribute='p')|sum", "sum(attribute='p')"])
def test_sum_does_not_skip_an_item(render, total: str) -> None:
    """An item without the field is an error, unless it gets a default."""
    values = {"rows": [{"p": 5}, {}]}
    with pytest.raises(RenderError, match="sum: an item lacks"):
        render(f"{{{{ rows|{total} }}}}", values)
    assert render("{{ rows|map(attribute='p', default=0)|sum }}", values) == "5"


COUNTER = """{% set seen = namespace(n=0) %}
{%- macro count(seen) %}{% set seen.n = seen.n + 1 %}{{ seen.n }}{% endmacro %}"""


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        ("{% for c in 'aab' %}{% if loop.changed(c) %}{{ c }}{% endif %}{% endfor %}", "ab"),
        ("{% for c in 'aab' %}{{ c if loop.changed (c) and five }}{% endfor %}", "ab"),
        ("{% for c in 'aab' %}{{ c if loop.changed(c) == (five is string) }}{% endfor %}", "ab"),
        ("{% for c in 'aab' %}{{ loop.cycle(zero, c) or '-' }}{% endfor %}", "-a-"),
        ("{% set comma = joiner() %}{{ comma() or 'first' }}{{ comma() or 'none' }}", "first,"),
        (
            "{% set c = cycler([1, 2, 3]) %}{{ c.next() * 2 }} {{ -c.next() }} {{ c.next() in [3] }}",
            "2 -2 True",
        ),
        ("{% set c = cycler([1, 2, 3]) %}{{ 2 is gt c.next() }} {{ c.next() }}", "True 2"),
        (COUNTER + "{{ count(seen) + 1 }} {{ count(seen)|round }} {{ seen.n }}", "2 2 2"),
        (COUNTER + "{{ 0 < count(seen) < 2 }} {{ seen.n }}", "True 1"),
        (COUNTER + "{{ [count(seen), '0.5']|sum }} {{ [count(seen), 'a']|max }} {{ seen.n }}", "1.5 a 2"),
    ],
    ids=range(10),
)
def test_call_runs_once(render, source: str, shown: str) -> None:
    """A call with effects is not repeated to find out whether its result is a text."""
    assert render(source).strip() == shown


def test_key_is_found_as_in_a_look_up(render) -> None:
    """`in` is only true for a key that can be looked up."""
    source = "{% for id in [7, '7'] %}{{ names[id] if id in names else 'other' }} {% endfor %}"
    assert render(source, {"names": {"7": "x"}}).strip() == "other x"


@pytest.mark.parametrize(
    ("expression", "shown"),
    [
        ("rows|selectattr('p', 'eq', nothing)|list|length", "1"),
        ("rows|selectattr('p', 'ne', nothing)|list|length", "2"),
        ("rows|rejectattr('p', 'in', [nothing])|list|length", "2"),
        ("rows[2].p is eq nothing", "False"),
        ("rows|selectattr('p', 'eq', five)|list|length", "1"),
    ],
)
def test_missing_field_is_not_null(render, expression: str, shown: str) -> None:
    """A test tells an item without a field from one whose field is null."""
    values = {"rows": [{"p": 5}, {"p": None}, {}], "nothing": None, "five": "5"}
    assert render(f"{{{{ {expression} }}}}", values) == shown


def test_imported_cell_is_not_read_as_another_number(render) -> None:
    """In a German file, `1.250` is not one and a quarter."""
    person = {"total": "1.250", READINGS: {"total": {"number": 1250}}}
    source = "{{ person.total + fee }} {{ person.total + tax }} {{ tax > 2 }}"
    assert render(source, {"person": person, "fee": 5, "tax": "0.50"}) == "1255 1250.5 False"


def test_long_loop_keeps_its_steps(render) -> None:
    """The steps that give numbers their meaning do not count against the limit."""
    source = "{% for n in numbers %}{% if n > limit %}x{% endif %}{% endfor %}"
    assert render(source, {"numbers": [1] * 14_000, "limit": 2}) == ""


PLAIN = {"n": 7, "f": -2.5, "s": "ab", "t": "007", "b": True, "l": [3, 1], "o": {"k": 2}, "unused": "0.00"}
LEAVES = [
    "n",
    "f",
    "s",
    "t",
    "b",
    "l",
    "o",
    "o.k",
    "o.no",
    "l[0]",
    "l.1",
    "0",
    "2",
    "1.5",
    "'a'",
    "none",
    "[n, s]",
]
SIGNS = ["+", "-", "*", "/", "//", "%", "~", "==", "!=", "<", ">=", "in", "not in", "and", "or"]
FORMS = ["({})", "not {}", "-{}", "{}|abs", "{}|length", "{}|sort", "{}|sum", "{}|default(1)", "{} is odd"]
FORMS += ["{} is gt 1", "{} is not defined", "l[{}]", "(s if {})", "n if {} else f", "l|select('>', {})|list"]
EXPRESSIONS = st.recursive(
    st.sampled_from(LEAVES),
    lambda inner: (
        st.builds("{} {} {}".format, inner, st.sampled_from(SIGNS), inner)
        | st.builds(str.format, st.sampled_from(FORMS), inner)
    ),
    max_leaves=6,
)


@pytest.mark.expensive
@settings(max_examples=300)
@given(expression=EXPRESSIONS)
def test_other_values_render_as_in_the_engine(render, expression: str) -> None:
    """Without numbers as text, an expression keeps the engine's result, unless it orders mixed values."""
    assume(not re.search("[<>]|gt|sum|sort", expression) or not re.search("none|o.no|if", expression))
    engine, source = Engine(), f"{{{{ {expression} }}}}"
    try:
        expected = engine.render(engine.compile(source, html=False), PLAIN)
    except EngineError:
        return
    try:
        assert render(source, PLAIN) == expected
    except RenderError as error:
        assert "can only be ordered" in str(error)  # noqa: PT017 - either outcome is right


PRICE = {"type": "number", "minimum": 1}


@pytest.mark.parametrize(
    ("schema", "value", "passes"),
    [
        (PRICE, "19.90", True),
        (PRICE, "0.50", False),
        (PRICE, "007", False),
        (PRICE, "many", False),
        (PRICE, "1e+999", False),
        ({"type": "integer"}, "30", True),
        ({"type": "integer"}, "30.5", False),
        ({"type": "string", "pattern": "^[0-9]{2}$"}, 17, True),
        ({"type": "string", "pattern": "^[0-9]{2}$"}, 5, False),
        ({"type": "string"}, True, False),
        ({"enum": ["5", "10"]}, 5, True),
        ({"anyOf": [{"$ref": "#/$defs/price"}, {"type": "null"}]}, "19.90", True),
        ({"items": {"additionalProperties": PRICE}}, [{"price": "19.90"}] * 2_000, True),
        ({"prefixItems": [PRICE], "items": {"type": ["string", "null"]}}, ["5", 5, "5"], True),
    ],
    ids=lambda one: str(one)[:30],
)
def test_schema_accepts_either_form_of_a_number(schema: dict, value: object, *, passes: bool) -> None:
    """A decimal passes as a number, and a whole number as a text. The other checks still apply."""
    whole = {"properties": {"value": schema}, "$defs": {"price": PRICE}}
    assert (not check_variables(whole, {"value": value})) == passes


def test_source_can_rely_on_its_schema(make_email) -> None:
    """A number can be sliced if the schema asks for a text, and a text formatted if it asks for a number."""
    schema = {"properties": {"order": {"type": "string"}, "price": PRICE}}
    template = replace(make_email(text="{{ order[-2:] }} {{ '%.2f'|format(price) }}"), schema=schema)
    assert Renderer().render(RenderedEmail, template, {"order": 4711, "price": "19.90"}).text == "11 19.90"


def test_whole_number_has_the_form_of_its_schema(make_email) -> None:
    """A text of a whole number adds up and can be false. Decimals and very long numbers keep their digits."""
    schema = {"additionalProperties": {"type": "integer"}, "properties": {"price": PRICE}}
    source = "{{ a + b }} {{ 'some' if z else 'none' }} {{ price }} {{ long }}"
    values = {"a": "5", "b": "7", "z": "0", "price": "19.90", "long": "1" * 50}
    rendered = Renderer().render(RenderedEmail, replace(make_email(text=source), schema=schema), values)
    assert rendered.text == f"12 none 19.90 {'1' * 50}"


def test_text_that_its_schema_allows_stays_a_text(make_email) -> None:
    """A schema that names numbers only as one choice does not change a text."""
    schema = {"additionalProperties": {"anyOf": [{"type": "integer"}, {"minLength": 1}]}}
    template = replace(make_email(text="{{ a + b }}"), schema=schema)
    assert Renderer().render(RenderedEmail, template, {"a": "5", "b": "7"}).text == "57"


def test_only_marked_values_are_secret() -> None:
    """A number in its other form does not make all variables secret."""
    schema = {"properties": {"price": PRICE, "code": {"type": "string", "writeOnly": True}}}
    assert secret_paths(schema, {"price": "19.90", "code": 417302}) == [["code"]]
