"""Warnings at publishing about whether and how a template's notifications arrive."""

import pytest

MANNER = {"sound": "default", "android_channel": "rides"}


@pytest.fixture
def publish(templates, fresh_id):
    async def warnings_of(body):
        response = await templates.put(f"/templates/{fresh_id()}", json={"category": "general"} | body)
        return response.raise_for_status().json()["warnings"]

    return warnings_of


@pytest.mark.parametrize(
    ("manner", "expected"),
    [
        (MANNER | {"sound": "{{ tone }}"}, [("not_compiled", "sound")]),
        (MANNER | {"android_channel": "a-{{ kind }}"}, [("not_compiled", "android_channel")]),
        ({"sound": "gong", "android_channel": "fahrten"}, []),
        ({}, []),
    ],
)
async def test_manner_of_a_translation(publish, manner, expected):
    """Publishing names a sound or an Android channel that would be sent with its braces."""
    english, german = {"title": "Taxi", "manner": MANNER}, {"title": "Taxi", "manner": manner}
    warnings = await publish({"content": {"en": {"push": english}, "de": {"push": german}}})

    assert [(one["code"], one["field"]) for one in warnings] == [
        (code, f"$.content.de.push.manner.{name}") for code, name in expected
    ]


@pytest.mark.parametrize(
    ("category", "text", "warns"),
    [
        ("marketing", "Hello", True),
        ("comments", "Hello", True),
        ("marketing", "{{ unsubscribe_url }}", False),
        ("general", "Hello", False),
        ("transactional", "Hello", False),
    ],
)
async def test_email_without_a_link_to_unsubscribe(publish, category, text, warns):
    """Publishing names the body that lacks the link, with the same rule as a preview."""
    content = {"en": {"email": {"subject": "News", "text": text}, "push": {"title": "News"}}}
    warnings = await publish({"category": category, "content": content})

    expected = ("missing_unsubscribe_link", "$.content.en.email.text")
    assert [(one["code"], one["field"]) for one in warnings] == [expected] * warns


def reminder(text, subject="Soon"):
    return {"category": "transactional", "content": {"en": {"email": {"subject": subject, "text": text}}}}


@pytest.mark.parametrize(
    "shown",
    [
        'datetime("short", recipient_time_zone)',
        "time(zone=recipient_time_zone)",
        "time(format='h a', zone=recipient_time_zone)",
        """datetime("d MMMM 'zur Zeit' HH:mm", recipient_time_zone)""",
    ],
)
async def test_time_in_an_unnamed_zone(publish, shown):
    """A time in the recipient's zone gets a warning, and the tag that the warning shows ends it."""
    text = f"Hello\n{{{{ at|date('long', recipient_time_zone) }}}} {{{{ at|{shown} }}}}"

    (warning,) = await publish(reminder(text))

    assert (warning["code"], warning["field"]) == ("unnamed_time_zone", "$.content.en.email.text")
    assert warning["message"].startswith("line 2 ")
    assert await publish(reminder(text + warning["message"].split("`")[3])) == []


@pytest.mark.parametrize(
    "text",
    [
        '{{ at|datetime("short", "Europe/London") }}',
        '{{ at|datetime("short", zone) }}',
        '{{ at|datetime("short", none) }}',
        '{{ at|datetime("long", recipient_time_zone) }}',
        '{{ at|datetime("d MMMM, HH:mm (zzzz)", recipient_time_zone) }}',
        '{{ at|datetime("d MMMM", recipient_time_zone) }} {{ at|date("short", recipient_time_zone) }}',
        '{{ at|time("short", recipient_time_zone) }} {{ recipient_time_zone|default("UTC") }}',
        '{{ "Morning" if at|time("H", recipient_time_zone)|int < 12 }}',
        '{# {{ at|time("short", recipient_time_zone) }} #}Hello',
    ],
)
async def test_times_without_a_warning(publish, text):
    """The zone of a place, a local time, a named zone and a date alone are correct."""
    assert await publish(reminder(text)) == []


async def test_body_names_the_zone_of_the_subject(publish):
    """A message needs to name its zone only once."""
    subject = 'At {{ at|time("short", recipient_time_zone) }}'
    assert await publish(reminder('{{ at|time("long", recipient_time_zone) }}', subject)) == []
