"""A new template needs a category. In later versions and drafts, a field that is left out stays."""

import asyncio

import pytest


def content(text):
    local = {"email": {"subject": "Reset", "text": text + " {{ link }}"}, "push": {"title": "Reset"}}
    return {"content": {"en": local, "de": local}}


FIELDS = {
    "default_locale": "de",
    "category": "security",
    "when_ambiguous": "give_up",
    "schema": {"properties": {"link": {"type": "string", "writeOnly": True}}},
    "sample": {"link": "https://shop.example/reset"},
    "channels": ["push"],
    "fallback": {"channel": "email", "after_seconds": 60, "unless": "clicked"},
    "expires_after": {"hours": 1},
}


def fields_in(response):
    return {name: response.raise_for_status().json().get(name) for name in FIELDS}


@pytest.fixture
async def path(templates, fresh_id):
    path = f"/templates/{fresh_id()}"
    assert fields_in(await templates.put(path, json=content("First") | FIELDS)) == FIELDS
    return path


@pytest.mark.parametrize("category", [{}, {"category": None}])
async def test_new_template_needs_a_category(templates, fresh_id, category):
    """Each way to create a template is refused, and the error lists the usual categories."""
    name, body = fresh_id(), content("First") | category
    responses = [
        await templates.post("/templates", json=body | {"id": name}),
        await templates.post("/templates", json=body | {"id": name}, params={"draft": True}),
        await templates.put(f"/templates/{name}", json=body),
    ]

    for response in responses:
        assert (response.status_code, response.json()["code"]) == (422, "missing_category")
        assert all(
            f"`{one}`" in response.text for one in ("security", "transactional", "general", "marketing")
        )
    assert (await templates.get(f"/templates/{name}/draft")).json()["code"] == "unknown_template"


@pytest.mark.parametrize("target", ["", "/draft"])
async def test_corrected_text_keeps_all_other_fields(templates, path, target):
    """A version or draft with only `content` keeps the category, the secrets and everything else."""
    corrected = await templates.put(path + target, json=content("Second"))

    assert (fields_in(corrected), corrected.json()["version"]) == (FIELDS, 2)
    assert corrected.json()["warnings"] == []


@pytest.mark.parametrize("target", ["", "/draft"])
@pytest.mark.parametrize(
    "removed",
    [
        {"default_locale": "en"},
        {"when_ambiguous": "retry"},
        {"schema": None},
        {"sample": {}},
        {"channels": [], "fallback": None},
        {"fallback": None},
        {"expires_after": None},
    ],
    ids=lambda removed: next(iter(removed)),
)
async def test_null_removes_a_field(templates, path, target, removed):
    """Null gives a field its default, and the others stay."""
    changed = await templates.put(path + target, json=content("First") | {next(iter(removed)): None})

    assert fields_in(changed) == FIELDS | removed


@pytest.mark.parametrize("target", ["", "/draft"])
async def test_category_cannot_be_removed(templates, path, target):
    """Null is refused as the category."""
    refused = await templates.put(path + target, json=content("Second") | {"category": None})

    assert (refused.status_code, refused.json()["code"]) == (422, "missing_category")


async def test_draft_keeps_its_own_fields(templates, path):
    """A draft continues from the earlier draft, and a version from the published one."""
    await templates.put(f"{path}/draft", json=content("Second") | {"category": "transactional"})

    assert (await templates.put(f"{path}/draft", json=content("Third"))).json()["category"] == "transactional"
    assert (await templates.put(path, json=content("Third"))).json()["category"] == "security"


async def test_first_version_keeps_the_fields_of_its_draft(templates, fresh_id):
    """A template that has only a draft does not lose its secrets when a text is published."""
    name = fresh_id()
    await templates.post("/templates", json={"id": name} | content("First") | FIELDS, params={"draft": True})

    assert fields_in(await templates.put(f"/templates/{name}", json=content("Second"))) == FIELDS


async def test_concurrent_changes_keep_each_other(templates, path):
    """Writers who each change another field at the same time undo none of the other changes."""
    changes = {"category": "transactional", "when_ambiguous": "wait", "expires_after": {"hours": 2}}

    await asyncio.gather(
        *(templates.put(path, json=content("First") | {name: value}) for name, value in changes.items())
    )

    assert fields_in(await templates.get(path)) == FIELDS | changes
