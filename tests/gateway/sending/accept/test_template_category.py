"""A request with a template may name the template's category, and no other."""

from uuid import uuid4

import pytest

from support.ports import free_port

PATH = "/v1/notifications"


@pytest.fixture(scope="module")
async def alert(world):
    """The id of a template in the category `security`."""
    content = {"en": {"email": {"subject": "A new sign-in", "text": "Hello {{ name }}"}}}
    template = {"id": f"alert-{uuid4().hex}", "category": "security", "content": content}
    return await world.templates.add("/templates", template)


async def test_own_category_changes_nothing(gateway, admin, new_body, alert):
    """The message is the same as without it. In particular, `security` hides no content."""
    query = (
        "select message - '{notification_id,request_id,accepted_at}'::text[] from notifications where id = $1"
    )
    messages = []
    for category in (None, "security"):
        response = await gateway.post(PATH, json=new_body(template_id=alert, category=category))
        assert response.status_code == 202, response.text
        messages.append(await admin.fetchval(query, response.json()["id"]))
    assert messages[0] == messages[1]


async def test_other_category_is_refused(gateway, new_body, alert):
    """The error names the template's category, also in a dry run."""
    body = new_body(template_id=alert, category="marketing")
    response = await gateway.post(PATH, json=body)
    assert (response.status_code, [one["field"] for one in response.json()["errors"]]) == (
        422,
        ["$.category"],
    )
    assert f"The template {alert} is in the category `security`" in response.json()["detail"]
    assert response.json()["detail"] in (await gateway.post(f"{PATH}/dry-run", json=body)).text


async def test_batch_with_a_default_template_and_category(gateway, new_body, alert):
    """The default category is compared with the default template, and not with that of an item."""
    items = [new_body(template_id=None), new_body(), new_body(template_id=None, category="general")]
    batch = {"defaults": {"template_id": alert, "category": "security"}, "notifications": items}
    response = await gateway.post(f"{PATH}/batch", json=batch)
    assert [bool(one.get("problem")) for one in response.json()["items"]] == [False, False, True]


async def test_category_never_passes_unchecked(open_gateway, new_body, alert):
    """While the template cannot be read, only a request without a category is accepted."""
    async with open_gateway(templates_url=f"http://127.0.0.1:{free_port()}") as alone:
        without = await alone.post(PATH, json=new_body(template_id=alert))
        named = await alone.post(PATH, json=new_body(template_id=alert, category="security"))
    assert (without.status_code, named.status_code, named.json()["code"]) == (
        202,
        503,
        "templates_unavailable",
    )
