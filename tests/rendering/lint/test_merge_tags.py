"""Placeholders of other services, written in the language of the templates here."""

import pytest

from tidings.rendering.engine.sandbox import Engine
from tidings.rendering.lint.merge_tags import find_merge_tags, translate_merge_tags
from tidings.rendering.syntax.tags import normalize_source


@pytest.mark.parametrize(
    ("source", "here"),
    [
        ("Hello *|PLAN|*", "Hello {{ plan }}"),
        ('<a href="*|UNSUB|*">', '<a href="{{ unsubscribe_url }}">'),
        ("*|IF:VIP|*a*|ELSE:|*b*|END:IF|*", '{% if vip|default("") %}a{% else %}b{% endif %}'),
        ("*|IF:AGE >= 18|*a*|END:IF|*", "{% if age|default(0) >= 18 %}a{% endif %}"),
        ("*|IFNOT:KIND=gold|*a*|END:IF|*", '{% if not kind|default("") == "gold" %}a{% endif %}'),
        ("<title>*|MC:SUBJECT|*</title>", "<title></title>"),
        ("%%shoe_size%% %recipient.plan% {PLAN}", "{{ shoe_size }} {{ plan }} {{ plan }}"),
        ("%PLAN% %UNSUBSCRIBELINK%", "{{ plan }} {{ unsubscribe_url }}"),
        (
            '[[PLAN OR "Free"]] [plan,fallback=Free]',
            '{{ plan|default("Free", true) }} {{ plan|default("Free", true) }}',
        ),
        ("<p><%asm_group_unsubscribe_url%></p>", '<p><a href="{{ unsubscribe_url }}">Unsubscribe</a></p>'),
        ('<a href="<%asm_preferences_raw_url%>">', '<a href="{{ preferences_url }}">'),
        ("{$plan} «Shoe_Size» &laquo;Hat_Size&raquo;", "{{ plan }} {{ Shoe_Size }} {{ Hat_Size }}"),
        ("/%7B%7Btoken%7D%7D?a=%7b%7b%20order.id%7Cupper%20%7d%7d", "/{{ token }}?a={{ order.id|upper }}"),
        ("/%7B%7B%7Btoken%7D%7D%7D", "/{{ token }}"),
        ("*|EMAIL|*", "{{ email|default(person.email|text) }}"),
        ("{{ UnsubscribeURL }}{{ TrackView }}", "{{ unsubscribe_url }}"),
    ],
)
def test_placeholders_become_variables_and_conditions(source, here):
    """Merge tags of other services are filled in, and none is left to be sent as it stands."""
    assert translate_merge_tags(source, html=True) == here
    assert list(find_merge_tags(here)) == []


@pytest.mark.parametrize(
    "source",
    [
        "{{ '*|A|*' }} {% if a %}",
        "a{color:red}",
        "*|INTERESTED:Tea:Green|*",
        "?filter=%7B%22a%22%3A%7B%22b%22%3A1%7D%7D",
        "«Hallo» 50%OFF 100%",
    ],
)
def test_merge_tags_without_an_equivalent_stay(source):
    """Tags of ours, style sheets and what only the other service knows are left alone."""
    assert translate_merge_tags(source, html=True) == source


@pytest.mark.parametrize(
    ("source", "variables", "text"),
    [
        ("*|FNAME|* *|LNAME|* *|EMAIL|*", {}, "Ada Lovelace ada@example.com"),
        ("*|FNAME|*", {"fname": "Bo"}, "Bo"),
        ("*|IF:FNAME|*Hi *|FNAME|**|ELSE:|*Hello*|END:IF|*", {}, "Hi Ada"),
        ("[firstname,fallback=Friend]", {"person": {"name": ""}}, "Friend"),
        ("{{ .Subscriber.FirstName }} {{.Subscriber.Email}}", {}, "Ada ada@example.com"),
        ("{{ .Subscriber.LastName }}", {}, "Lovelace"),
    ],
)
def test_contact_fields_come_from_the_recipient(source, variables, text):
    """The name and the address differ for each recipient, unless a request has the variable."""
    engine = Engine()
    translated = translate_merge_tags(source, html=False)
    name = engine.compile(normalize_source(translated, markup=False), html=False)
    person = {"name": "Ada Lovelace", "email": "ada@example.com"}
    assert engine.render(name, {"person": person, **variables}) == text
