"""The warnings about a template that depend on its stored category."""

from uuid import uuid4

CONTENT = {"en": {"push": {"title": "Hello"}}}


def codes(answer):
    assert answer.is_success, answer.text
    return [(one["code"], one["field"]) for one in answer.json()["warnings"]]


async def test_unknown_category_is_reported_until_it_exists(gateway):
    """Every way to store the template warns, and keeps the entity tag."""
    name = f"t-{uuid4()}"
    path, body = f"/v1/templates/{name}", {"category": name, "content": CONTENT}
    answers = [
        await gateway.post("/v1/templates", json={"id": f"{name}-2", **body}),
        await gateway.put(path, json=body),
        await gateway.put(f"{path}/draft", json=body),
        await gateway.post(f"{path}/publish"),
    ]
    assert [codes(one) for one in answers] == [[("unknown_category", "$.category")]] * 4
    assert answers[-1].headers["ETag"] == (await gateway.get(path)).headers["ETag"]
    (await gateway.put(f"/v1/categories/{name}", json={"name": "News"})).raise_for_status()
    assert codes(await gateway.put(path, json=body)) == []


async def test_required_category_needs_no_link_to_unsubscribe(gateway):
    """The warning about the link only appears while recipients can turn the category off."""
    name = f"t-{uuid4()}"
    body = {"category": name, "content": {"en": {"email": {"subject": "Terms", "text": "New terms"}}}}
    found = []
    for required in (False, True):
        category = {"name": "Terms", "required": required}
        (await gateway.put(f"/v1/categories/{name}", json=category)).raise_for_status()
        found.append(codes(await gateway.put(f"/v1/templates/{name}", json=body)))
    assert found == [[("missing_unsubscribe_link", "$.content.en.email.text")], []]
