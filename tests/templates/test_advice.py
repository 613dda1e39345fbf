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
