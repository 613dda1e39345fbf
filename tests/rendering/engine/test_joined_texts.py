"""`~` joins plain text, and `+` of two texts of numbers keeps the result of the stored version."""

import pytest
from msgspec.structs import replace

from tidings.contracts.email import RenderedEmail
from tidings.rendering import Renderer, TemplateReader

VALUES = {
    "year": "2026",
    "month": "11",
    "day": "30",
    "price": "19.90",
    "fee": "5.10",
    "zero": "0",
    "count": 2,
}


@pytest.mark.parametrize(
    ("expression", "before_1_0", "since_1_0"),
    [
        ("year + month", "202611", "202611"),
        ("(year + month)|int", "202611", "2037"),
        ("(year + month)|number", "202,611", "2,037"),
        ("(year + month + day)|int", "20261130", "2067"),
        ("(year|trim + count|string)|int", "20262", "2028"),
        ("year + month > '202610'", "True", "False"),
        ("year + month == '2037'", "False", "True"),
        ("price + fee", "19.905.10", "25"),
        ("'set' if zero + zero else 'empty'", "set", "empty"),
        ("count + count", "4", "4"),
        # Before 1.0, these were errors.
        ("(price + fee)|currency('EUR')", "€25.00", "€25.00"),
        ("month + day - 1", "40", "40"),
        ("-(month + day)", "-41", "-41"),
        ("month + count", "13", "13"),
    ],
)
def test_each_version_keeps_its_result(make_email, expression, before_1_0, since_1_0):
    """A version from before 1.0 only gets a sum where the joined texts have no meaning."""
    template = make_email(f"{{{{ {expression} }}}}")
    assert Renderer().render(RenderedEmail, template, VALUES).subject == since_1_0
    assert Renderer().render(RenderedEmail, replace(template, joins_texts=True), VALUES).subject == before_1_0


@pytest.mark.parametrize(
    ("source", "warns"),
    [
        ("{{ (year + month)|int }}", True),
        ("{% set period = year + month %}{{ period|float }}", True),
        ("{% if (year + month)|int > 202610 %}late{% endif %}", True),
        ("{% if year + month > '202610' %}late{% endif %}", True),
        ("{% set period = year + month %}{{ '202610' == period }}", True),
        ("{{ year|int + month|int }}", False),
        ("{{ (year ~ month)|int }}", False),
        ("{{ (year + 1)|int }}", False),
        ("{% if price + fee > 100 and year == '2026' %}free{% endif %}", False),
    ],
)
def test_warning_where_it_could_mean_either(make_email, source, warns):
    """A new version warns if it converts the result, or compares it with a text."""
    warnings = TemplateReader(make_email(text=source).forms, {}).warnings()
    assert any("`+`" in one.message for one in warnings) == warns


@pytest.mark.parametrize(
    ("source", "html"),
    [
        ("{{ street ~ '<br>'|safe }}", "Mill &amp; Main&lt;br&gt;"),
        ("{{ (street|e ~ '<br>')|safe }}", "Mill &amp; Main<br>"),
        ("{{ ((street|e if street) ~ '<br>')|safe }}", "Mill &amp; Main<br>"),
        (
            "{% set bold %}<b>{{ street }}</b>{% endset %}{{ (bold ~ '<br>')|safe }}",
            "<b>Mill &amp; Main</b><br>",
        ),
    ],
)
def test_tilde_joins_plain_text(make_email, source, html):
    """An operand that is safe HTML neither makes the result safe, nor escapes the other operands."""
    assert Renderer().render(RenderedEmail, make_email(html=source), {"street": "Mill & Main"}).html == html
