"""Warnings at publishing about whether and how a template's notifications arrive."""

import pytest

RESET = {
    "content": {"en": {"email": {"subject": "Reset", "text": "{{ link }}"}}},
    "schema": {"properties": {"link": {"writeOnly": True}}},
    "expires_after": {"hours": 1},
}
MANNER = {"sound": "default", "android_channel": "rides"}


@pytest.fixture
def publish(templates, fresh_id):
    async def warnings_of(body):
        response = await templates.put(f"/templates/{fresh_id()}", json=body)
        return response.raise_for_status().json()["warnings"]

    return warnings_of


@pytest.mark.parametrize("changed", [{}, {"category": "marketing"}, {"category": "account"}])
async def test_secret_in_an_optional_category(publish, changed):
    """The warning names the category that opt-outs and complaints do not stop."""
    (warning,) = await publish(RESET | changed)

    assert (warning["code"], warning["field"]) == ("optional_category", "$.category")
    assert "`category: security`" in warning["message"]


@pytest.mark.parametrize("changed", [{"category": "security"}, {"category": "transactional"}, {"schema": {}}])
async def test_category_that_fits(publish, changed):
    """A built-in required category gets no warning, and neither does a template without secrets."""
    assert await publish(RESET | changed) == []


@pytest.mark.parametrize(
    ("manner", "expected"),
    [
        ({}, [("missing_manner", "sound"), ("missing_manner", "android_channel")]),
        ({"sound": "gong"}, [("missing_manner", "android_channel")]),
        (MANNER | {"sound": "{{ tone }}"}, [("not_compiled", "sound")]),
        (MANNER | {"android_channel": "a-{{ kind }}"}, [("not_compiled", "android_channel")]),
        ({"sound": "gong", "android_channel": "fahrten"}, []),
        ({"silent": True}, []),
    ],
)
async def test_manner_of_a_translation(publish, manner, expected):
    """Publishing names a sound or an Android channel that is missing, or would be sent with its braces."""
    english, german = {"title": "Taxi", "manner": MANNER}, {"title": "Taxi", "manner": manner}
    warnings = await publish({"content": {"en": {"push": english}, "de": {"push": german}}})

    assert [(one["code"], one["field"]) for one in warnings] == [
        (code, f"$.content.de.push.manner.{name}") for code, name in expected
    ]
