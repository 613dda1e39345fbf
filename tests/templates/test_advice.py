"""Warnings at publishing about whether and how a template's notifications arrive."""

import pytest

RESET = {
    "content": {"en": {"email": {"subject": "Reset", "text": "{{ link }}"}}},
    "schema": {"properties": {"link": {"writeOnly": True}}},
    "expires_after": {"hours": 1},
}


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
