"""Categories whose digests cannot be rendered."""

from uuid import uuid4

import pytest

from gateway.email_service import admin, caller, email_service, engines, open_gateway  # noqa: F401 - fixtures

pytestmark = pytest.mark.expensive

FIT = "{{ count }} {{ actors | length }} {{ person.name }} {{ unsubscribe_url }} {{ note | default('') }}"


async def test_wrong_digest_templates_are_named(caller, world):  # noqa: F811 - fixtures
    """An unfit template is refused. The doctor names it, and missing and archived ones, which are allowed."""
    ids = {kind: f"{kind}-{uuid4().hex}" for kind in ("fit", "unfit", "missing", "archived")}

    async def put(name: str, **fields):
        category = {"name": "Comments", "digest": {"template_id": name, "every": "week"}, **fields}
        return await caller.put(f"/v1/categories/{name}", json=category)

    assert [(await put(name)).status_code for name in ids.values()] == [201] * 4
    for kind, text in {"fit": FIT, "archived": FIT, "unfit": "{{ items }} {{ count }}"}.items():
        await world.add_template(ids[kind], {"email": {"subject": "News", "text": text}})
    refused = await caller.delete(f"/v1/templates/{ids['archived']}")
    assert (refused.status_code, refused.json()["code"]) == (409, "template_in_use")
    (await world.templates.http.delete(f"/templates/{ids['archived']}")).raise_for_status()

    answers = {kind: await put(name) for kind, name in ids.items()}
    assert [answer.status_code for answer in answers.values()] == [200, 422, 200, 200]
    [fault] = answers["unfit"].json()["errors"]
    assert fault["field"] == "$.digest.template_id"
    assert "does not have: items." in fault["message"]
    for spelling in (0, "false"):
        assert (await put(ids["unfit"], required=spelling)).json()["errors"] == [fault]

    findings = {one["subject"]: one for one in (await caller.get("/v1/diagnosis")).json()["findings"]}
    found = {kind: findings.get(f"category {name}", {}) for kind, name in ids.items()}
    assert [one.get("severity") for one in found.values()] == [None, "error", "error", "warning"]
    assert "does not have: items." in found["unfit"]["detail"]
    for name in ids.values():
        await caller.delete(f"/v1/categories/{name}")
