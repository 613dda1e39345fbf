from collections.abc import Callable

import pytest

from tidings.contracts.email import RenderedEmail
from tidings.contracts.push import RenderedPush, StoredAction
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering import Renderer, RenderError
from tidings.rendering.syntax.tags import EXPANDED_FIRST_NAME

Make = Callable[..., CompiledTemplate]


@pytest.mark.parametrize(
    ("source", "variables", "shown"),
    [
        ("{{ n|default('friend') }}", {"n": None}, "friend"),
        ("{{ n|d('friend')|upper }}", {"n": None}, "FRIEND"),
        ("{{ n|default(m) }}", {"n": None, "m": "Ada"}, "Ada"),
        ("{{ n|default('friend', true) }}", {"n": "", "m": None}, "friend"),
        ("{{ u.n|default('friend') }}", {"u": {"n": None}}, "friend"),
        ("{{ u.n|default('friend') }}", {"u": None}, "friend"),
        ("{{ 'a|default(1)' }}", {"n": None}, "a|default(1)"),
        ("{% for i in l %}{{ i.t|default('-') }}{% endfor %}", {"l": [{"t": None}, {"t": "x"}]}, "-x"),
        ("{% for i in l %}{{ i }}{% endfor %}.", {"l": None}, "."),
        ("{% if n %}Dear {{ n }}{% else %}Hello{% endif %}", {"n": None}, "Hello"),
        ("{% if n is none %}Hello{% else %}Dear {{ n }}{% endif %}", {"n": None}, "Hello"),
        ("{% if n != none %}Dear {{ n }}{% else %}Hello{% endif %}", {"n": None}, "Hello"),
        ("{% if n|lower == 'ada' %}A{% else %}B{% endif %}", {"n": None}, "B"),
        (
            "{% for i in l %}{% if i.t is not none %}{{ i.t }}{% endif %}{% endfor %}",
            {"l": [{"t": None}, {"t": "x"}]},
            "x",
        ),
        ("{{ n < 0 }} {{ n >= 0 }} {{ 1 > n }} {{ n < '2026' }}", {"n": None}, "False False False False"),
        ("{{ o.get('n') < 0 }} {{ o.get('n') is le 0 }}", {"o": {}}, "False False"),
        ("{{ l|select('lt', 0)|join }}", {"l": [None, -1, 1]}, "-1"),
        ("{{ l|reject('none')|join }}{{ l|select('ne', none)|join }}", {"l": [None, "a"]}, "aa"),
        ("{{ n if n not in [none, ''] }}.", {"n": None}, "."),
        ("{{ 'vip' in n }} {{ 1 not in n }} {{ t in n }}", {"n": None, "t": "a"}, "False True False"),
        ("{{ l|min }} {{ l|sort|last }}", {"l": ["10", None, "9"]}, "9 10"),
        ("{{ n|default(none) }}.", {"n": None}, "."),
        ("{{ n if n else '' }}.", {"n": None}, "."),
        ("{{ o|tojson }}", {"o": {"a": None}}, '{"a": null}'),
        ("{{ n }}", {"n": "null"}, "null"),
        ("{{ n }}", {"n": "Ada", "unused": None}, "Ada"),
        ("{{ unsubscribe_url }}.", {"n": None}, "."),
    ],
)
def test_null_that_the_template_provides_for_is_no_error(
    make_email: Make, source: str, variables: dict[str, object], shown: str
) -> None:
    """Null takes the default, is false, and has no items; what compares it with none finds it."""
    rendered = Renderer().render(RenderedEmail, make_email("s", text=source), variables)
    assert rendered is not None
    assert rendered.text == shown


@pytest.mark.parametrize(
    ("source", "variables", "variable"),
    [
        ("Dear {{ n }},", {"n": None}, "n"),
        ("Dear {{ n|title }},", {"n": None}, "n"),
        ("{{ 'Dear ' ~ n }}", {"n": None}, "n"),
        ("{% set m = n %}{{ m }}", {"n": None}, "n"),
        ("https://example.com/?q={{ n|urlencode }}", {"n": None}, "n"),
        ("{{ u.n }}", {"u": {"n": None}}, "u.n"),
        ("{% for i in l %}{{ i.t }}{% endfor %}", {"l": [{"t": "x"}, {"t": None}]}, "l[1].t"),
        ("{{ l|join(', ') }}", {"l": ["x", None]}, "l[1]"),
        ("{% if m is none %}-{% endif %}{{ n }}", {"n": None, "m": None}, "n"),
        ("{{ n|default(m) }}", {"n": None, "m": None}, "m"),
        ("{{ o.n }}{% if o.c is not none %}{{ o.c }}{% endif %}", {"o": {"c": None, "n": None}}, "o.n"),
        ("{% for i in l if i.c != none %}{{ i.n ~ '' }}{% endfor %}", {"l": [{"c": 1, "n": None}]}, "l[0].n"),
        ("{{ m|int }}{{ n }}", {"n": None, "m": None}, "n"),
        ("{% set m = o.n %}{{ m * 2 }}", {"o": {"n": None}}, "o.n"),
        ("{{ o.n|date }}", {"o": {"n": None}}, "o.n"),
        ("{{ l|sum(attribute='p') }}", {"l": [{"p": 1}, {"p": None}]}, "l[1].p"),
    ],
)
def test_null_in_text_is_an_error(
    make_email: Make, source: str, variables: dict[str, object], variable: str
) -> None:
    """No email begins with "Dear ,": the error names the variable, as for a missing one."""
    for template in (make_email("s", text=source), make_email("s", html=source), make_email(source)):
        with pytest.raises(RenderError, match="is null") as caught:
            Renderer().render(RenderedEmail, template, variables)
        assert [fault.variable for fault in caught.value.faults] == [variable]
        assert [fault.path for fault in caught.value.faults] == [f"$.variables.{variable}"]


@pytest.mark.parametrize("name", ["items", "keys", "copy", "update"])
def test_missing_variables_may_be_called_like_methods(make_email: Make, name: str) -> None:
    """`items` is a variable like any other: it takes its default, and is false where it is missing."""
    source = f"{{% if {name} is defined and {name} %}}x{{% endif %}}{{{{ {name}|default('none') }}}}"
    rendered = Renderer().render(RenderedEmail, make_email(source), {})
    assert rendered is not None
    assert rendered.subject == "none"


@pytest.mark.parametrize(
    ("source", "order", "shown"),
    [
        ("{% if o.items %}x{% else %}none{% endif %}", {"items": []}, "none"),
        ("{% for i in o.items|default([]) %}{{ i }}{% else %}none{% endfor %}", {}, "none"),
        ("{% for i in o.items|default([]) %}{{ i }}{% endfor %}", {"items": [1, 2]}, "12"),
        (
            "{{ o.copy|default('none') }}{% for k, v in o.items() %}{{ k }}{{ v }}{% endfor %}",
            {"a": 1},
            "nonea1",
        ),
        ("{{ o.items|default('none') }}", {"items": None}, "none"),
        ("{{ o.values|default('none') }} {{ o|tojson }}", {"a": {"b": None}}, 'none {"a": {"b": null}}'),
    ],
)
def test_fields_named_like_methods(
    make_email: Make, source: str, order: dict[str, object], shown: str
) -> None:
    """`order.items` is a field like any other, and the methods of `order` can still be called."""
    rendered = Renderer().render(RenderedEmail, make_email("s", text=source), {"o": order})
    assert rendered is not None
    assert rendered.text == shown


def test_missing_field_named_like_a_method(make_email: Make) -> None:
    """The error names the field, and the text does not contain `<built-in method items …>`."""
    with pytest.raises(RenderError, match=r"`o\.items` is undefined"):
        Renderer().render(RenderedEmail, make_email("{{ o.items }}"), {"o": {}})


def test_missing_default_is_an_error_beside_a_null(make_email: Make) -> None:
    """Where a value and its default are both missing, nothing is printed in silence."""
    template = make_email("{{ u.n|default(u.m) }}")
    with pytest.raises(RenderError, match="its default have no value"):
        Renderer().render(RenderedEmail, template, {"u": {}, "x": None})


def test_push_leaves_out_what_is_null_and_can_be_left_out(make_push: Make) -> None:
    """A push goes without an image or badge that is null, and not without its link or that of a button."""
    template = make_push("t", image="{{ n }}", badge="{{ n }}", collapse_key="{{ n }}")
    rendered = Renderer().render(RenderedPush, template, {"n": None})
    assert rendered is not None
    assert (rendered.title, rendered.badge, rendered.collapse_key) == ("t", None, None)
    for fields in ({"link": "{{ n }}"}, {"actions": [StoredAction(id="a", title="A", link="{{ n }}")]}):
        with pytest.raises(RenderError, match="`n` is null"):
            Renderer().render(RenderedPush, make_push("t", **fields), {"n": None})


def test_nulls_are_found_in_macros(make_email: Make) -> None:
    """A partial that is imported gives defaults to nulls too."""
    partials = {"p": "{% macro hi(n) %}Hi {{ n|default('you') }}{% endmacro %}"}
    template = make_email("{% from 'p' import hi %}{{ hi(name) }}", partials=partials)
    rendered = Renderer().render(RenderedEmail, template, {"name": None})
    assert rendered is not None
    assert rendered.subject == "Hi you"


@pytest.mark.parametrize(
    "source",
    [
        "{{ u.a }}{{ u.n }}",
        "{{ u.a }}{{ u['n'] }}",
        "{{ u . n }}",
        "{{ u.get('n') }}",
        "{{ u.a ~ u.n }}",
        "{% set v = u %}{{ v.n }}",
        "{% for key, value in u.items() %}{{ value }}{% endfor %}",
        "{% from 'p' import show %}{{ show(u) }}",
    ],
)
def test_null_field_is_found_however_it_is_read(make_email: Make, source: str) -> None:
    """A null field is an error on every way to it, also beside fields that have a value."""
    template = make_email(source, partials={"p": "{% macro show(v) %}{{ v.n }}{% endmacro %}"})
    with pytest.raises(RenderError, match=r"`u\.n` is null"):
        Renderer().render(RenderedEmail, template, {"u": {"a": "Ada", "n": None}})


@pytest.mark.parametrize("field", ["पता", "ที่"])
def test_null_field_with_combining_marks(make_email: Make, field: str) -> None:
    """A null field is an error in any script."""
    with pytest.raises(RenderError, match=rf"`u\.{field}` is null"):
        Renderer().render(RenderedEmail, make_email(f"Hi {{{{ u.{field} }}}}!"), {"u": {field: None}})


@pytest.mark.parametrize(
    "expression",
    [
        "'%s'|format(o.n)",
        "o.f|format(o.n)",
        "'a'|replace('a', o.n)",
        "o.n[:1]",
        "o.n|upper|first",
        "o.n|pprint",
    ],
)
def test_null_is_not_printed_through_a_filter(make_email: Make, expression: str) -> None:
    """Neither the word "None" nor a part of it reaches a recipient."""
    with pytest.raises(RenderError, match=r"`o\.n` is null|a null in `o`"):
        Renderer().render(RenderedEmail, make_email(f"{{{{ {expression} }}}}"), {"o": {"n": None, "f": "%s"}})


def test_slice_of_null_has_no_items(make_email: Make) -> None:
    """A list that is null can be shortened and reversed."""
    source = "{% for x in n[:3] + [1] %}{{ x }}{% endfor %} {{ n[:3]|length }}{{ n|reverse|join }}"
    assert Renderer().render(RenderedEmail, make_email(source), {"n": None}).subject == "1 0"


def test_shortened_null_is_empty(make_email: Make) -> None:
    """`truncate` and `wordwrap` print nothing for null."""
    template = make_email("a{{ o.n|truncate(length=9) }}{{ o.n|wordwrap }}")
    assert Renderer().render(RenderedEmail, template, {"o": {"n": None}}).subject == "a"


@pytest.mark.parametrize("order", [{}, {"note": None}])
def test_missing_list_does_not_count_as_empty(make_email: Make, order: dict[str, None]) -> None:
    """A misspelt list is an error in a loop."""
    template = make_email("{% for one in o.token %}{{ one }}{% endfor %}")
    with pytest.raises(RenderError, match="undefined"):
        Renderer().render(RenderedEmail, template, {"o": order})


@pytest.mark.parametrize("value", ["reset.token", "reset['token']", "reset[name]"])
def test_missing_value_in_a_link_is_an_error(make_email: Make, value: str) -> None:
    """`urlencode` does not turn it into a link without its token."""
    template = make_email(f"?token={{{{ {value}|urlencode }}}}")
    with pytest.raises(RenderError, match="undefined"):
        Renderer().render(RenderedEmail, template, {"reset": {"id": 1}, "name": "token"})


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        ("?coupon={{ o.a|default('')|urlencode }}", "?coupon="),
        ("{{ o.a|default('&')|urlencode }} {{ l[0]|urlencode }}", "%26 x=A"),
        ("{{ o.n[:1]|default('x', true) }} {{ o.n[:1] or 'y' }}", "x y"),
        ("{{ l|map(attribute='x')|join }} {{ [l[0].x, o.a]|join(' ') }}.{{ o.a|join(', ') }}", "AB A ."),
        ("{{ l|map(attribute='x')|join('\\n')|replace('\\n', '/') }}", "A//B"),
        ("{{ l|map(attribute='x')|select|join(', ') }}", "A, B"),
        ("{{ l|map(attribute='x', default='?')|join(', ') }}", "A, ?, B"),
        ("{{ l|selectattr('x', 'defined')|join(', ', attribute='x') }}", "A, B"),
    ],
)
def test_optional_field_that_leaves_no_gap(make_email: Make, source: str, shown: str) -> None:
    """A missing or null field is not an error if the result is right without it."""
    values = {"o": {"n": None}, "l": [{"x": "A"}, {}, {"x": "B"}]}
    assert Renderer().render(RenderedEmail, make_email(source), values).subject == shown


@pytest.mark.parametrize("item", [{}, {"x": None}])
@pytest.mark.parametrize(
    "source",
    [
        "{{ l|map(attribute='x')|join(', ') }}",
        "{{ l|map(attribute='x')|unique|join('<br>'|safe) }}",
        "{{ l|join(', ', attribute='x') }}",
        "{{ l|join(', ', 'x') }}",
        "{% set xs = l|map(attribute='x') %}{{ xs|join(', ') }}",
    ],
)
def test_join_prints_no_separator_without_an_item(make_email: Make, source: str, item: object) -> None:
    """No recipient reads "A, , B": the error names the list."""
    with pytest.raises(RenderError, match=r"`(l\[[…1]\]\.x|xs\[…\])` is (undefined|null)"):
        Renderer().render(RenderedEmail, make_email(source), {"l": [{"x": "A"}, item, {"x": "B"}]})


@pytest.mark.parametrize(("items", "name"), [("[1, o.x]", "list"), ("o.l[0]|map(attribute='x')", "o.l[0]")])
def test_gap_in_a_join_names_no_invented_variable(make_email: Make, items: str, name: str) -> None:
    """The error names a list as it is written, or calls it a list."""
    with pytest.raises(RenderError) as raised:
        Renderer().render(RenderedEmail, make_email(f"{{{{ {items}|join(', ') }}}}"), {"o": {"l": [[{}]]}})
    assert f"`{name}[…]" in str(raised.value)


def test_join_escapes_its_items_once(make_email: Make) -> None:
    """The check for missing items keeps markup that is safe."""
    template = make_email("s", html="{{ [a, '<i>'|safe]|join('<br>'|safe) }}")
    assert Renderer().render(RenderedEmail, template, {"a": "<"}).html == "&lt;<br><i>"


class CountedOrder(dict):
    """An order that counts how often a template reads one of its fields."""

    reads = 0

    def __getitem__(self, name):
        self.reads += 1
        return super().__getitem__(name)


@pytest.mark.parametrize(
    "source",
    [
        "{{ " + EXPANDED_FIRST_NAME + " or 'there' }}",
        "{{ person.name|default('there') }}",
        "{{ nickname|default(person.name|text) }}",
        "{% if person is defined and person.name %}{{ person.name }}{% endif %}",
    ],
)
def test_null_with_a_fallback_needs_no_second_rendering(make_email, source):
    """A user without a name costs no more than one with a name."""
    template = make_email(text=source + "{{ order.number }}")
    reads = []
    for name in ("Ada", None):
        order = CountedOrder(number=17)
        Renderer().render(RenderedEmail, template, {"person": {"name": name}, "order": order})
        reads.append(order.reads)
    assert reads[0] == reads[1] > 0


@pytest.mark.parametrize(
    "source",
    [
        "{% if o is defined %}{{ o.n }}{% endif %}",
        "{{ o.n|default('') }}{{ o.n|upper }}",
        "{{ (1, o.n) }}",
        "{{ o.n|default(o.n) }}",
        "{% set name = o.n %}{{ name|upper }}",
        "{% filter upper %}{{ o.n }}{% endfilter %}",
        "{% macro m(name) %}{{ name|upper }}{% endmacro %}{{ (m)(o.n) }}",
    ],
)
def test_null_is_found_beside_fallbacks(make_email, source):
    """A test or a default does not hide a null that reaches the text in another way."""
    with pytest.raises(RenderError, match=r"is null|have no value"):
        Renderer().render(RenderedEmail, make_email(text=f"Hi {source}"), {"o": {"n": None}})
