"""A version that protects its recipients less than the live one gets a warning, however it is published."""

import pytest

from tidings.contracts.templates import TemplateContent
from tidings.templates.catalogue.protection import lost_protection

CONTENT = {"en": {"email": {"subject": "Hello", "text": "{{ href }} {{ wait }}"}, "push": {"title": "Hello"}}}
SECRET = {"properties": {"href": {"writeOnly": True}}}
BY_REFERENCE = {"properties": {"href": {"$ref": "#/$defs/secret"}}, "$defs": {"secret": {"writeOnly": True}}}
RECURSIVE = {
    "$ref": "#/$defs/node",
    "$defs": {"node": {"properties": {"href": {"writeOnly": True}, "next": {"$ref": "#/$defs/node"}}}},
}
FALLBACK = {"channels": ["push"], "fallback": {"channel": "email", "after_seconds": 60}}


def losses(response):
    warnings = response.raise_for_status().json().get("warnings", [])
    return [one["field"] for one in warnings if one["code"] == "less_protection"]


@pytest.fixture
def path(fresh_id):
    return f"/templates/{fresh_id()}"


@pytest.mark.parametrize(
    ("old", "new", "field"),
    [
        ({"category": "security"}, {"category": "general"}, "$.category"),
        ({"category": "security"}, {"category": "transactional"}, "$.category"),
        ({"category": "transactional"}, {"category": "marketing"}, "$.category"),
        ({"category": "marketing"}, {"category": "general"}, "$.category"),
        ({"schema": SECRET}, {"schema": None}, "$.schema"),
        ({"schema": BY_REFERENCE}, {"schema": {"properties": {"href": {"writeOnly": False}}}}, "$.schema"),
        ({"schema": RECURSIVE}, {"schema": None}, "$.schema"),
        ({"when_ambiguous": "give_up"}, {"when_ambiguous": None}, "$.when_ambiguous"),
        ({"when_ambiguous": "fail_over"}, {"when_ambiguous": None}, "$.when_ambiguous"),
        ({"expires_after": {"hours": 1}}, {"expires_after": None}, "$.expires_after"),
        ({"expires_after": {"hours": 1}}, {"expires_after": {"minutes": 61}}, "$.expires_after"),
        ({"expires_after": {"minutes": "wait"}}, {"expires_after": {"days": "wait"}}, "$.expires_after"),
        (FALLBACK, {"fallback": None}, "$.fallback"),
    ],
)
async def test_lost_protection_is_named(templates, path, old, new, field):
    """The warning names the field that protected the recipients."""
    await templates.put(path, json={"content": CONTENT, "category": "general", **old})

    assert losses(await templates.put(path, json={"content": CONTENT, **new})) == [field]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({}, {"category": "security", "schema": SECRET, "when_ambiguous": "give_up"}),
        ({"category": "transactional"}, {"category": "security"}),
        ({"schema": SECRET}, {"schema": BY_REFERENCE}),
        ({"schema": SECRET}, {"schema": {"writeOnly": True}}),
        ({"expires_after": {"hours": 1}}, {"expires_after": {"minutes": 60}}),
        ({"expires_after": {"hours": 1}, **FALLBACK}, {}),
        (FALLBACK, {"channels": ["push", "email"], "fallback": None}),
    ],
)
async def test_same_or_more_protection(templates, path, old, new):
    """There is no warning about a stronger field, another spelling, or a field that the template keeps."""
    await templates.put(path, json={"content": CONTENT, "category": "general", **old})

    assert losses(await templates.put(path, json={"content": CONTENT, **new})) == []


async def test_draft_is_compared_with_the_live_version(templates, path):
    """Each save of the draft warns, and so do its comparison and its publication."""
    await templates.put(path, json={"content": CONTENT, "category": "security"})
    assert "warnings" not in (await templates.get(f"{path}/diff")).json()

    responses = [
        await templates.put(f"{path}/draft", json={"content": CONTENT, "category": "general"}),
        await templates.put(f"{path}/draft", json={"content": CONTENT}),
        await templates.get(f"{path}/diff"),
        await templates.post(f"{path}/publish"),
    ]

    assert [losses(one) for one in responses] == [["$.category"]] * 4


async def test_restoring_a_weaker_version_warns(templates, path):
    """A rollback to a version from before the secret was marked names the secret."""
    await templates.put(path, json={"content": CONTENT, "category": "general"})
    await templates.put(path, json={"content": CONTENT, "schema": SECRET})

    assert losses(await templates.post(f"{path}/rollback", json={"version": 1})) == ["$.schema"]


@pytest.mark.parametrize(
    "schema", [{"properties": None}, {"properties": ["href"]}, {"$ref": 5}, {"allOf": 5}]
)
def test_invalid_schema_marks_nothing(schema):
    """The dry run of a push compares unchecked files. A broken schema there counts as a lost secret."""
    old, new = (TemplateContent(content={}, schema=one) for one in (SECRET, schema))

    assert [one.field for one in lost_protection(old, new)] == ["$.schema"]
