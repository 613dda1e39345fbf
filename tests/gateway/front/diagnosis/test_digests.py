"""Categories whose digests cannot be rendered."""

from importlib.resources import files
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


async def test_variables_that_the_ready_made_digest_does_not_show(caller, open_gateway):  # noqa: F811 - fixtures
    """The doctor names templates without the three variables, until the digest is given other names."""
    name = f"comments-{uuid4().hex}"
    source = (files("tidings.templates") / "ready_made/activity-digest/email.en.txt").read_text("utf-8")
    source = source.replace('{% include "brand" %}', "")

    async def publish(template_id, text, **fields):
        content = {"en": {"email": {"subject": "News", "text": text}}}
        response = await caller.put(f"/v1/templates/{template_id}", json={"content": content, **fields})
        response.raise_for_status()

    async def details():
        async with open_gateway() as fresh:  # a gateway keeps its diagnosis for some seconds
            findings = (await fresh.get("/v1/diagnosis")).json()["findings"]
        return [one["detail"] for one in findings if one["subject"] == f"digests of {name}"]

    await publish("activity-digest", source, category="general")
    category = {"name": "Comments", "digest": {"template_id": "activity-digest", "every": "week"}}
    (await caller.put(f"/v1/categories/{name}", json=category)).raise_for_status()
    await publish(f"{name}-other", "{{ comment }}", category=name)
    await publish(f"{name}-optional", "{{ title|default('') }}", category=name)
    await publish(f"{name}-declared", "{{ comment }}", category=name, schema={"properties": {"url": {}}})
    await publish(f"{name}-never-held", "{{ comment }}", category=name, expires_after={"hours": 1})

    (detail,) = await details()
    assert f" for {name}-other, because" in detail
    await publish("activity-digest", source.replace("variables.text", "variables.comment"))
    assert await details() == []
    await caller.delete(f"/v1/categories/{name}")
