"""Placeholders of other services, written in the language of the templates here."""

import pytest

from tidings.rendering.lint.merge_tags import find_merge_tags, translate_merge_tags


@pytest.mark.parametrize(
    ("source", "here"),
    [
        ("Hello *|FNAME|*", "Hello {{ fname }}"),
        ('<a href="*|UNSUB|*">', '<a href="{{ unsubscribe_url }}">'),
        ("*|IF:VIP|*a*|ELSE:|*b*|END:IF|*", '{% if vip|default("") %}a{% else %}b{% endif %}'),
        ("*|IF:AGE >= 18|*a*|END:IF|*", "{% if age|default(0) >= 18 %}a{% endif %}"),
        ("*|IFNOT:KIND=gold|*a*|END:IF|*", '{% if not kind|default("") == "gold" %}a{% endif %}'),
        ("<title>*|MC:SUBJECT|*</title>", "<title></title>"),
        ("%%first_name%% %recipient.name% {NAME}", "{{ first_name }} {{ name }} {{ name }}"),
        ("%FIRSTNAME% %UNSUBSCRIBELINK%", "{{ firstname }} {{ unsubscribe_url }}"),
        ('[[FIRSTNAME OR "Friend"]] [firstname,fallback=Friend]', "{{ firstname }} {{ firstname }}"),
        ("<p><%asm_group_unsubscribe_url%></p>", '<p><a href="{{ unsubscribe_url }}">Unsubscribe</a></p>'),
        ('<a href="<%asm_preferences_raw_url%>">', '<a href="{{ preferences_url }}">'),
        ("{$name} «First_Name» &laquo;Last_Name&raquo;", "{{ name }} {{ First_Name }} {{ Last_Name }}"),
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
        "«Hallo» 50%OFF 100%",
    ],
)
def test_merge_tags_without_an_equivalent_stay(source):
    """Tags of ours, style sheets and what only the other service knows are left alone."""
    assert translate_merge_tags(source, html=True) == source
