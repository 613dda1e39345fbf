"""The checks of a template that depend on its stored category."""

from uuid import uuid4


def codes(answer):
    assert answer.is_success, answer.text
    return [(one["code"], one["field"]) for one in answer.json()["warnings"]]


async def test_required_category_needs_no_link_to_unsubscribe(gateway):
    """The warning about the link only appears while recipients can turn the category off."""
    name = f"t-{uuid4()}"
    body = {"category": name, "content": {"en": {"email": {"subject": "Terms", "text": "New terms"}}}}
    found = []
    for required in (False, True):
        category = {"name": "Terms", "required": required}
        (await gateway.put(f"/v1/categories/{name}", json=category)).raise_for_status()
        stored = await gateway.put(f"/v1/templates/{name}", json=body)
        found.append(codes(stored))
    assert stored.headers["ETag"] == (await gateway.get(f"/v1/templates/{name}")).headers["ETag"]
    assert found == [[("missing_unsubscribe_link", "$.content.en.email.text")], []]


async def test_unknown_category_is_refused(gateway):
    """A misspelt category is stored in no template, version or draft, so sends keep working."""
    name = f"t-{uuid4()}"
    body = {"content": {"en": {"email": {"subject": "Reset", "text": "Your link"}}}}
    (await gateway.put(f"/v1/templates/{name}", json=body | {"category": "security"})).raise_for_status()
    misspelt = body | {"category": "securty"}
    for refused in (
        await gateway.post("/v1/templates", json=misspelt | {"id": f"{name}-2"}),
        await gateway.put(f"/v1/templates/{name}", json=misspelt),
        await gateway.put(f"/v1/templates/{name}/draft", json=misspelt),
    ):
        assert (refused.status_code, refused.json()["code"]) == (422, "unknown_category")
    assert (await gateway.get(f"/v1/templates/{name}")).json()["category"] == "security"
