"""Ordinary templates render as in Jinja2. docs/template-language.md has the main differences."""

from html import unescape

import jinja2
import pytest
from hypothesis import given

from support.template_grammar import VALUES, rendered, sources

JINJA = jinja2.Environment(undefined=jinja2.StrictUndefined, keep_trailing_newline=True)  # noqa: S701 - plain text

JINJA_FOR_HTML = JINJA.overlay(autoescape=True)


@given(source=sources(), values=VALUES)
def test_text_equals_that_of_jinja2(source, values):
    """A template with ordinary values has the same text in both."""
    assert rendered(source, values) == JINJA.from_string(source).render(values)


@given(source=sources(), values=VALUES)
def test_html_equals_that_of_jinja2(source, values):
    """Both escape the same values, though with other entities."""
    expected = JINJA_FOR_HTML.from_string(source).render(values)
    shown = rendered(source, values, "html")
    assert (unescape(shown), shown.count("<")) == (unescape(expected), expected.count("<"))


@pytest.mark.parametrize(
    "source",
    [
        "{{ s|truncate(9) }} {{ s | truncate( 8, true, end='…', leeway=0 ) }} {{ s|wordwrap(7, false) }}",
        "{{ ''|default('x', boolean=true) }} {{ ''|d(boolean=true) }} {{ m|default(default_value='y') }}",
        "{{ m|default({'a': s|truncate([8, 9]|max)}.a) }} {{ '|truncate(3)' }}",
        "{% raw %}{{ s|truncate(9) }}{% endraw %} {{ s|truncate(9) }} s|truncate(9)",
    ],
)
def test_arguments_are_accepted_as_in_jinja2(source):
    """Arguments count by their position or their name. Texts that only look like a call stay as they are."""
    values = {"s": "a rather long line of text"}
    assert rendered(source, values) == JINJA.from_string(source).render(values)
