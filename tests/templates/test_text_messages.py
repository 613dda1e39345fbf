"""Text messages in templates: their length, and the characters that make them longer."""

import pytest

CURLY = "{{ name }}: it\u2019s here, żó! "


@pytest.fixture
def render(templates, fresh_id):
    """Publishes a template with this text message, and renders it with its sample."""

    async def publish_and_render(text, **manner):
        name = fresh_id()
        content = {"en": {"sms": {"text": text, "manner": manner}}}
        new = {"id": name, "category": "general", "content": content, "sample": {"name": "Ada"}}
        published = await templates.post("/templates", json=new)
        assert published.status_code == 201, published.text
        return await templates.post(f"/templates/{name}/render", json={})

    return publish_and_render


async def test_typographic_characters_are_replaced(render):
    """Plain characters replace them, so that the message fits in one part."""
    rendered = (await render("It\u2019s here \u2013 {{ name }}\u2026" + "x" * 100)).json()
    assert rendered["sms"]["text"] == "It's here - Ada..." + "x" * 100
    assert (rendered["sms"]["parts"], rendered["warnings"]) == (1, [])


async def test_preview_counts_the_parts(render):
    """The preview contains the number of parts, and the characters that cause them and cannot be replaced."""
    rendered = (await render(CURLY * 4)).json()
    assert (rendered["sms"]["parts"], rendered["sms"]["costly_characters"]) == (2, "żó")
    assert rendered["warnings"] == []


async def test_typographic_characters_can_be_kept(render):
    """With `replace_characters: false`, they stay, and the message needs more parts."""
    rendered = (await render("It\u2019s here" + "x" * 100, replace_characters=False)).json()
    assert (rendered["sms"]["text"][:9], rendered["sms"]["parts"]) == ("It\u2019s here", 2)


async def test_text_with_too_many_parts(templates, fresh_id):
    """A text with more parts than allowed is rejected. The error contains both numbers."""
    content = {"en": {"sms": {"text": "{{ name }}" + "x" * 400, "manner": {"max_parts": 2}}}}
    new = {"id": fresh_id(), "category": "general", "content": content, "sample": {"name": "Ada"}}
    answer = await templates.post("/templates", json=new)
    (error,) = answer.json()["errors"]
    assert (answer.status_code, error["field"]) == (422, "$.content.en.sms.text")
    assert "3 parts. The limit is 2" in error["message"]


async def test_links_count_with_their_real_length(render):
    """A link for the recipient in a preview is as long as a real one."""
    rendered = (await render("{{ name }}: {{ preferences_url }}" + "x" * 80)).json()
    assert rendered["sms"]["parts"] == 2
