"""Imported cells print as they were written, and count as what they mean."""

import pytest

from tidings.contracts.email import RenderedEmail
from tidings.contracts.readings import READINGS
from tidings.rendering import Renderer, RenderError
from tidings.rendering.variables import check_variables

CELLS = {
    "vip": ("FALSE", {"boolean": False}),
    "paid": ("1", {"boolean": True, "number": 1}),
    "total": ("1.250,50", {"number": 1250.5}),
    "orders": ("0,0", {"number": 0}),
    "since": ("11/5/2026", {"date": "2026-11-05"}),
    "tags": ("vips, beta", {"tags": ["vips", "beta"]}),
    "city": ("NULL", {"nothing": True}),
}
PERSON = {
    "name": None,
    "sent_as_json": "false",
    **{name: cell for name, (cell, _) in CELLS.items()},
    READINGS: {name: reading for name, (_, reading) in CELLS.items()},
}


def text_of(template, person=PERSON):
    return Renderer().render(RenderedEmail, template, {"person": person}).text


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        ("{{ person.vip }} {{ person.total }} {{ person.since }}", "FALSE 1.250,50 11/5/2026"),
        ("{{ person.tags|upper }} {{ person.vip|default('x') }} {{ person.city }}", "VIPS, BETA FALSE NULL"),
        ("{% if person.vip %}a{% elif not person['orders'] %}b{% endif %}", "b"),
        ("{%- if person.paid and (person.vip | default(false)) -%}a{% else %}b{% endif %}", "b"),
        ("{% if (person|default({})).vip|default %}a{% else %}b{% endif %}", "b"),
        ("{% set vip = person.vip|d(0) %}{{ vip }} {{ 'a' if vip else 'b' }}", "FALSE b"),
        ("{{ 'a' if person.vip == false and person.paid == true and person.vip == 'FALSE' }}", "a"),
        ("{{ 'a' if person.sent_as_json }}", "a"),
        ("{{ 'a' if 1000 < person.total and (person.total|default(0)) < 2000 }}", "a"),
        ("{{ person.total * 2 }} {{ person.paid + 1 }} {{ 'x' + person.paid }}", "2501 2 x1"),
        ("{{ person.total|currency('EUR') }} {{ person.since|date }}", "€1,250.50 Nov 5, 2026"),
        (
            "{{ person.total or 'x' }} {{ person.orders or 'x' }} {{ none or person.orders }}",
            "1.250,50 x 0,0",
        ),
        ("{{ 'a' if person.since > '2026-10-01' and person.paid in [1, 2] }}", "a"),
        ("{{ 'a' if 'beta' in person.tags and 'vip' not in person.tags }}", "a"),
        ("{% for tag in person.tags %}[{{ tag }}]{% endfor %}{{ person.tags|length }}", "[vips][beta]2"),
        ("{{ person.tags.split(',')[0] }}", "vips"),
        (
            "{{ person.city|default('x') }} {{ person.city or 'y' }} {{ 'z' if person.city is not defined }}",
            "x y z",
        ),
        ("{{ person.name or 'there' }} {{ person.name|default('you') }} {{ person|length }}", "there you 9"),
        (
            "{{ 'if person.vip' }}{% raw %} {% if person.vip %}{% endraw %}",
            "if person.vip {% if person.vip %}",
        ),
        ("{{ person.vip }}{% for person in [{'vip': 1}] %}{{ 'a' if person.vip }}{% endfor %}", "FALSEa"),
    ],
)
def test_imported_cells_in_templates(make_email, source, shown):
    """A cell prints as it was imported, and conditions use its meaning."""
    assert text_of(make_email(text=source)) == shown


def test_missing_detail_is_named_as_the_template_names_it(make_email):
    """The error for a missing detail contains the name in the template."""
    with pytest.raises(RenderError) as raised:
        text_of(make_email(text="{{ person.plan * 2 }}{% if person.plan %}a{% endif %}"))
    assert "person__" not in str(raised.value.faults)
    with pytest.raises(RenderError) as raised:
        text_of(make_email(text="{% if person.plan %}a{% endif %}"))
    assert "person__" not in str(raised.value.faults)


def test_invalid_readings_are_ignored(make_email):
    """A reading that cannot be used leaves its cell as text."""
    assert text_of(make_email(text="{{ 'a' if person.vip }}"), {"vip": "no", READINGS: [1]}) == "a"


def test_schema_does_not_see_readings():
    """A template's schema checks the cells, not their readings."""
    schema = {"properties": {"person": {"additionalProperties": {"type": ["string", "null"]}}}}
    assert check_variables(schema, {"person": PERSON}) == []
