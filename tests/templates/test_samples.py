"""A template that fails with its own sample is not published."""

import pytest

SAMPLE = {"order": {"total": 29}, "code": "s3cr3t-code"}


def body(text, **more):
    content = {
        "en": {"email": {"subject": "Paid", "text": "Thanks"}},
        "de": {"email": {"subject": "Bezahlt", "text": text}},
    }
    return {"category": "general", "content": content, "sample": SAMPLE, **more}


@pytest.mark.parametrize(
    ("text", "field"),
    [
        ("{{ order.totl }}", "$.sample.order.totl"),
        ("{{ order.total|currency('euro') }}", "$.content.de.email.text"),
        ("{{ order }}", "$.content.de.email.text"),
    ],
)
async def test_every_way_to_publish_renders_the_sample(templates, template_id, fresh_id, text, field):
    """A new template, a version and a draft's publication are refused. The draft itself can be saved."""
    path = f"/templates/{template_id}"
    assert (await templates.put(f"{path}/draft", json=body(text))).status_code == 201

    for refused in (
        await templates.post("/templates", json={"id": fresh_id(), **body(text)}),
        await templates.put(path, json=body(text)),
        await templates.post(f"{path}/publish"),
    ):
        assert (refused.status_code, refused.json()["code"]) == (422, "invalid_template")
        (error,) = refused.json()["errors"]
        assert error["field"] == field
        assert "email.text (de)" in error["message"]
    assert (await templates.get(path)).json()["version"] == 1


@pytest.mark.parametrize("text", ["{{ code|number }}", "{{ code|upper|date }}", "{{ 1|currency(code) }}"])
async def test_error_quotes_no_secret(templates, fresh_id, text):
    """The error names the field, but not the secret value, even if the template has changed it."""
    schema = {"properties": {"code": {"writeOnly": True}}}
    refused = await templates.put(f"/templates/{fresh_id()}", json=body(text, schema=schema))

    assert refused.json()["errors"][0]["field"] == "$.content.de.email.text"
    assert "s3cr3t" not in refused.text.lower()


@pytest.mark.parametrize(
    ("text", "sample"),
    [
        ("{{ order.totl }}", {}),
        ("{{ person.city }} {{ sender.name }} {{ unsubscribe_url }} {{ order.total }}", SAMPLE),
        ("{{ count }} {% for event in events %}{{ event.variables.title }}{% endfor %}", {"count": 3}),
    ],
)
async def test_values_that_a_sample_need_not_have(templates, fresh_id, text, sample):
    """A template needs no sample, and a sample needs nothing that Tidings provides."""
    published = await templates.put(f"/templates/{fresh_id()}", json=body(text, sample=sample))
    assert published.status_code == 201, published.text


async def test_rollback_needs_no_fitting_sample(templates, fresh_id):
    """An older version comes back, even if its sample lacks a value that the current partials print."""
    name = fresh_id()
    path = f"/templates/{name}"
    (await templates.put(f"/partials/{name}", json={"source": "Thanks"})).raise_for_status()
    for text in (f'{{% include "{name}" %}}', "A mistake"):
        (await templates.put(path, json=body(text))).raise_for_status()
    (await templates.put(f"/partials/{name}", json={"source": "{{ order.number }}"})).raise_for_status()

    restored = (await templates.post(f"{path}/rollback", json={"version": 1})).raise_for_status().json()

    assert restored["version"] == 3
    assert "partial_changed" in [one["code"] for one in restored["warnings"]]
