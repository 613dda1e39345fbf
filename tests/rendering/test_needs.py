"""Which variables a version requires."""

import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalForms
from tidings.contracts.email import EmailForm
from tidings.contracts.push import PushForm
from tidings.rendering.needs import find_required


@pytest.mark.parametrize(
    ("source", "required"),
    [
        ("{{ a.b.c }} {% for x in xs %}{{ x }}{{ loop.index }}{% endfor %}", ["a", "xs"]),
        ("{{ a|default('x') }} {{ b|d }} {% if c is defined %}{{ c }}{% endif %}{{ d }}", ["d"]),
        ("{% if premium %}{{ plan }}{% endif %}", ["plan", "premium"]),
        ("{{ unsubscribe_url }} {{ person.name|default('there') }}", ["person"]),
        ("{% if vip %}{% set hi = 'Dear' %}{% else %}{% set hi = 'Hi' %}{% endif %}{{ hi }}", ["vip"]),
        ("{% if vip %}{% set hi = 'Dear' %}{% endif %}{{ hi }}", ["hi", "vip"]),
        ("{% set name = name|title %}{{ name }}", ["name"]),
        ("{% macro a() %}{{ b() }}{% endmacro %}{% macro b() %}{% endmacro %}{{ a() }}", []),
        ("{% block a %}x{% endblock %}{{ self.a() }}", []),
        ("{% for a in b %}{{ a|default('') }}{% else %}{{ a }}{% endfor %}", ["a", "b"]),
    ],
)
def test_plain_variable_is_required_unless_it_has_a_default(make_email, source, required):
    """Names that the source defines, or that Tidings always adds, are no variables of the request."""
    assert make_email(text=source).variables == {Channel.EMAIL: required}


@pytest.mark.parametrize(
    ("source", "required"),
    [
        ("{% if gift.note|default('') %}{{ gift.note }}{% endif %}", []),
        ("{% if a.b.c %}{{ a.b.c|upper }}{% endif %}{% if d['e'] > 1 %}{{ d.e }}{% endif %}", []),
        ("{{ a.b|default('x') }}{{ c.d|upper|default('x') }}", ["c"]),
        ("{% if a.b %}{% endif %}{% for one in a.b %}{% endfor %}", ["a"]),
        ("{% if a.b %}{{ a.b.nothing() }}{% endif %}{{ c.d.nothing() }}", []),
    ],
)
def test_object_is_required_if_the_sample_fails_without_it(make_email, source, required):
    """A sample that fails for another reason does not make an object required."""
    assert make_email(text=source).variables == {Channel.EMAIL: required}


def test_required_variables_are_those_of_all_locales():
    """Each channel requires what any of its fields needs in any language. A default counts for its field."""
    english = EmailForm(
        subject="{{ a }}", text="{{ b|default('') }} {% if d is defined %}{{ d.e }}{% endif %}"
    )
    portuguese = EmailForm(subject="{{ b }}", text="{{ d.e|default('') }} {{ f.g }}")
    forms = {
        "en": LocalForms(email=english),
        "pt": LocalForms(email=portuguese, push=PushForm(title="{{ c }}")),
    }
    assert find_required(forms, {}) == {Channel.EMAIL: ["a", "b", "f"], Channel.PUSH: ["c"]}
