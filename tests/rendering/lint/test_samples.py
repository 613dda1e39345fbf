"""Sample values for variables that have none."""

import pytest

from tidings.contracts.contents import LocalContent
from tidings.contracts.push import PushContent
from tidings.rendering import TemplateReader


def reader(source):
    """A reader of a template with this source."""
    return TemplateReader({"en": LocalContent(push=PushContent(title="x", body=source))})


def test_sample_values_fit_the_template():
    """Lists, conditions and amounts get values of their kind; what is given stays."""
    source = """{{<b class="x">town</b>}}
        {% if order.express %}!{% endif %}{% for item in order.items %}{{ item.title }}
        {{ item.cost | currency("EUR") }}{% endfor %}{{ order.placed|date("long") }}{% set x = 1 %}
        {{ x }}{% if vip %}{{ unsubscribe_url }}{% endif %}{% if link %}{{ link }}{% endif %}
        {{ nick_name | default("you") | upper }}"""
    made = reader(source).sample({"order": {"express": False}}, {"first_name"})
    items = [{"title": "Title", "cost": 12.5}]
    assert made == {
        "first_name": "Ada",
        "link": "https://example.com/",
        "town": "Town",
        "vip": True,
        "nick_name": "Ada",
        "order": {"express": False, "items": items, "placed": "2026-03-16"},
    }


@pytest.mark.parametrize(
    ("source", "sample"),
    [
        ("{{ total / people }}", {"total": 12.5, "people": 3}),
        ("{{ fee|currency(currency) }}", {"fee": 12.5, "currency": "EUR"}),
        (
            "{% if state == 'paid' or kind in ['gift'] %}{{ state }}{% endif %}",
            {"state": "paid", "kind": "gift"},
        ),
        (
            "{% for key, line in lines|items %}{{ line.text }}{% endfor %}",
            {"lines": {"example": {"text": "Text"}}},
        ),
        ("{{ (order|default({})).lines[0].text }}", {"order": {"lines": [{"text": "Text"}]}}),
        ("{{ tags|join(', ') }}{{ lines|sum(attribute='cost') }}", {"tags": ["Tag"], "lines": [{"cost": 3}]}),
        ("{% set who = order.buyer %}{{ who.city }}", {"order": {"buyer": {"city": "City"}}}),
        ("{% macro line(text) %}{{ text }}{% endmacro %}{{ line(city) }}", {"city": "City"}),
        ("{% for one in lines[:3] or [] %}{{ one }}{% endfor %}{{ one }}", {"lines": ["Line"], "one": "One"}),
    ],
)
def test_sample_values_have_the_type_that_the_template_expects(source, sample):
    """Calculations, comparisons, filters and loops tell the type. Names set by the template have no value."""
    assert reader(source).sample({}) == sample


def test_sources_that_do_not_compile_get_no_sample_values():
    """Tags that are never closed cost no more than their length: sources may still be being written."""
    assert reader("{{ a " * 400_000).sample({"b": 1}) == {"b": 1}


def test_day_with_its_hour():
    """A value whose day is shown before its hour gets an example with a time of day."""
    assert reader('{{ at|date }}, {{ at|time("short", "UTC") }}').sample({}) == {"at": "2026-03-16T18:00:00Z"}
