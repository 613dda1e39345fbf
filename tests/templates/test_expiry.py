"""`expires_after` of a template: it belongs to a version, and is checked when it is stored."""

import pytest

CONTENT = {"en": {"email": {"subject": "Hi", "text": "{{ code }}"}, "push": {"title": "{{ code }}"}}}
SCHEMA = {"properties": {"code": {"writeOnly": True}, "valid_minutes": {}}}
CODE = {"content": CONTENT, "schema": SCHEMA, "category": "security"}
EXPIRY = {"minutes": "valid_minutes"}


def expiry_in(response):
    assert response.is_success, response.text
    return response.json().get("expires_after", "left out")


def warnings_in(response):
    return [one["code"] for one in response.json()["warnings"]]


@pytest.fixture
async def path(templates, fresh_id):
    created = await templates.post("/templates", json=CODE | {"id": fresh_id(), "expires_after": EXPIRY})
    assert (expiry_in(created), warnings_in(created)) == (EXPIRY, [])
    return f"/templates/{created.json()['id']}"


async def test_expiry_belongs_to_the_version(templates, path):
    """Null removes the expiry, the diff shows that, and a rollback restores each version as it was."""
    removed = await templates.put(path, json=CODE | {"expires_after": None})
    diff = (await templates.get(f"{path}/diff", params={"from": 2, "to": 1})).json()

    assert expiry_in(removed) == expiry_in(await templates.get(f"{path}/compiled")) == "left out"
    assert [one["field"] for one in diff["fields"]] == ["expires_after"]
    assert [one["field"] for one in diff["breaking"]] == ["$.variables.valid_minutes"]
    for version, expected in ((1, EXPIRY), (2, "left out")):
        assert expiry_in(await templates.post(f"{path}/rollback", json={"version": version})) == expected


async def test_client_without_expiry_keeps_it(templates, path, fresh_id):
    """A version, a draft or a copy that leaves out `expires_after` keeps it, and its variable."""
    same = await templates.put(path, json=CODE)
    draft = await templates.put(f"{path}/draft", json=CODE | {"when_ambiguous": "fail_over"})
    published = await templates.post(f"{path}/publish")
    copy = await templates.post(f"{path}/duplicate", json={"id": fresh_id()})

    assert (same.json()["version"], published.json()["version"]) == (1, 2)
    for response in (same, draft, published, copy):
        assert (expiry_in(response), warnings_in(response)) == (EXPIRY, [])
        assert response.json()["variables"]["push"] == ["code", "valid_minutes"]


async def test_kept_expiry_needs_its_variable(templates, path):
    """A version or draft cannot drop the variable of an expiry that it keeps. The error says what to send."""
    own = CODE | {"schema": {"properties": {"code": {"writeOnly": True}}}}
    for response in (await templates.put(f"{path}/draft", json=own), await templates.put(path, json=own)):
        assert [one["field"] for one in response.json()["errors"]] == ["$.expires_after.minutes"]
        assert "keeps its `expires_after` unless you send another value, or null" in response.json()["detail"]


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"expires_after": 600}, "$.expires_after"),
        ({"expires_after": {}}, "$.expires_after"),
        ({"expires_after": {"hours": 1, "minutes": 30}}, "$.expires_after"),
        ({"expires_after": {"weeks": 1}}, "$.expires_after"),
        ({"expires_after": {"minutes": 0}}, "$.expires_after.minutes"),
        ({"expires_after": {"days": 367}}, "$.expires_after.days"),
        ({"expires_after": {"minutes": "{{ valid_minutes }}"}}, "$.expires_after.minutes"),
        ({"expires_after": {"minutes": "valid_minuts"}}, "$.expires_after.minutes"),
        ({"sample": {"valid_minutes": "ten"}}, "$.sample.valid_minutes"),
    ],
)
async def test_invalid_expiry(templates, path, changed, field):
    """The error names the field, and no version is added."""
    response = await templates.put(path, json=CODE | changed)

    assert response.status_code == 422
    assert response.json()["errors"][0]["field"].startswith(field)
    assert (await templates.get(path)).json()["version"] == 1


@pytest.mark.parametrize("amount", ["10", "{{ ttl }}"])
async def test_invalid_amount_is_explained(templates, path, amount):
    """The error says in words how to write a variable and a number."""
    response = await templates.put(path, json=CODE | {"expires_after": {"minutes": amount}})

    (error,) = response.json()["errors"]
    assert "without braces, such as `valid_minutes`, or a number without quotes" in error["message"]
    assert "regex" not in response.text


async def test_warnings_about_the_expiry(templates, path):
    """Publishing names secrets that never expire, with the line to add, and a late fallback."""
    lasting = await templates.put(path, json=CODE | {"expires_after": None})
    choice = {"channels": ["push"], "fallback": {"channel": "email"}}
    late = await templates.put(path, json=CODE | choice | {"expires_after": {"minutes": 10}})
    timely = await templates.put(path, json=CODE | choice | {"expires_after": {"minutes": 11}})

    assert [warnings_in(one) for one in (lasting, late, timely)] == [
        ["less_protection", "missing_expiry"],
        ["expires_before_fallback"],
        ["less_protection"],
    ]
    assert "`expires_after: {minutes: valid_minutes}`" in lasting.json()["warnings"][-1]["message"]


async def test_variable_of_the_expiry_is_used(templates, path):
    """A preview does not call the variable unused, although no text prints it."""
    response = await templates.post(f"{path}/render", json={"variables": {"code": "1", "valid_minutes": 5}})

    assert "unused_variable" not in warnings_in(response)
