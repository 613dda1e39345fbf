"""Imported cells print as they were written, and count as what they mean."""

import pytest

from tidings.contracts.email import RenderedEmail
from tidings.contracts.readings import READINGS
from tidings.rendering import Renderer, TemplateReader
from tidings.rendering.schemas.variables import check_variables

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
        (
            "{{ person.tags[:4] }} {{ person.tags[:1]|join }} {{ person.tags|reverse|first }}",
            "vips vips beta",
        ),
        ("{{ {person.vip: 1}['FALSE'] }} {{ [person.vip] == ['FALSE'] }}", "1 True"),
        ("{{ [person.since, '2026-10-01']|max }} {{ ['x', person.vip]|sort|first }}", "11/5/2026 FALSE"),
        ("{{ [person.city, person.vip, 'FALSE']|reject('none')|select('string')|unique|join }}", "FALSE"),
        (
            "{% for n, g in [person, {'total': 9}]|groupby('total') %}{{ n }}:{{ g|length }};{% endfor %}",
            "9:1;1.250,50:1;",
        ),
        ("{% set a = '2' %}{{ a + a + person.since }} {{ a + a + person.total }}", "2211/5/2026 1254.5"),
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
        ("{{ 'a' if person.city <= 3 or person.city > 3 or person.city is lt 1 else 'b' }}", "b"),
        ("{{ person.tags[0] }} {{ person.tags[1:]|join }} {{ person.total[:5] }}", "vips beta 1.250"),
        ("{{ [person.total, person.paid]|sum }} {{ [person.total, 20]|max }}", "1251.5 1.250,50"),
        ("{{ [person.total, person.paid]|map('int')|join('+') }} {{ -person.total }}", "1250+1 -1250.5"),
        ("{{ {'1': 'one'}[person.paid] }} {{ 'a-'|replace('-', person.paid) }}", "one a1"),
        ("{{ {'t': [person.total]}|tojson }} {{ '/'.join([person.vip]) }}", '{"t": ["1.250,50"]} FALSE'),
        ("{{ 'a' if person.vip is string and 'FALSE' in [person.vip] and person.vip is false }}", "a"),
    ],
)
def test_imported_cells_in_templates(make_email, source, shown):
    """A cell prints as it was imported, and conditions use its meaning."""
    assert text_of(make_email(text=source)) == shown


@pytest.mark.parametrize(
    "way",
    [
        "{% set p = person %}{% set c = p.NAME %}USE",
        "{% set c = person.get('NAME') %}USE",
        "{% with c = person['NAME' ~ ''] %}USE{% endwith %}",
        "{% for key, c in person.items() if key == 'NAME' %}USE{% endfor %}",
        "{% for c in [person]|map(attribute='NAME') %}USE{% endfor %}",
        "{% macro show(c) %}USE{% endmacro %}{{ show(person.NAME) }}",
        "{% for person in [] %}{% endfor %}{% set c = [person.NAME]|first %}USE",
    ],
)
def test_cell_keeps_its_meaning_on_every_way(make_email, way):
    """`set`, `get`, `with`, loops, filters and macros pass a cell on with its meaning."""
    uses = {
        "vip": "{{ c }} {{ 'a' if c else 'b' }}",
        "total": "{{ c is gt 1000 }} {{ c < 1251 }} {{ c|currency('EUR') }}",
        "tags": "{{ c|length }} {{ 'vip' in c }}",
        "city": "{{ c|default('x') }} {{ c < 1 }}",
    }
    source = " ".join(way.replace("NAME", name).replace("USE", use) for name, use in uses.items())
    assert text_of(make_email(text=source)) == "FALSE b True True €1,250.50 2 False x False"


def test_cell_is_escaped_in_html(make_email):
    """A cell is escaped like any text."""
    person = {"tags": "<b>, R&D", READINGS: {"tags": {"tags": ["<b>", "R&D"]}}}
    template = make_email(html="{{ person.tags }} {{ person.tags|last }}")
    assert Renderer().render(RenderedEmail, template, {"person": person}).html == "&lt;b&gt;, R&amp;D R&amp;D"


def test_tag_that_cannot_keep_meanings_gets_a_warning(make_email):
    """The warning names the line. Plain values still render there."""
    template = make_email(text="\n{{ n" + "|abs" * 12 + " }}")
    (warning,) = TemplateReader(template.forms).warnings()
    assert "line 2 of the text (en) is too complex" in warning.message
    assert Renderer().render(RenderedEmail, template, {"n": -1}).text == "\n1"


def test_invalid_readings_are_ignored(make_email):
    """A reading that cannot be used leaves its cell as text."""
    assert text_of(make_email(text="{{ 'a' if person.vip }}"), {"vip": "no", READINGS: [1]}) == "a"


def test_schema_does_not_see_readings():
    """A template's schema checks the cells, not their readings."""
    schema = {"properties": {"person": {"additionalProperties": {"type": ["string", "null"]}}}}
    assert check_variables(schema, {"person": PERSON}) == []
