"""A link whose address was never filled in gets a warning."""

import pytest


@pytest.mark.parametrize(
    ("target", "is_warned"), [("https://", True), ("https://{{ host }}", False), ("https://a.bc", False)]
)
async def test_link_without_an_address(templates, fresh_id, target, is_warned):
    """The link that the editor's button inserts gets a warning until it has an address."""
    content = {"en": {"email": {"subject": "Hello", "markdown": f"[link text]({target})"}}}
    warnings = (
        (await templates.put(f"/templates/{fresh_id()}", json={"category": "general", "content": content}))
        .json()
        .get("warnings", [])
    )

    fields = [one["field"] for one in warnings if one["code"] == "empty_link"]
    assert fields == ["$.content.en.email.markdown"] * is_warned
