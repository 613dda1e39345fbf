"""`channels` and `fallback` of a template: they belong to a version, and are checked when it is stored."""

import pytest

CONTENT = {
    "en": {
        "email": {"subject": "Hi", "text": "{{ link }}"},
        "push": {"title": "Hi"},
        "inbox": {"title": "Hi"},
    }
}
FALLBACK = {"channel": "email", "after_seconds": 60, "unless": "displayed"}
CHOICE = {"channels": ["inbox", "push"], "fallback": FALLBACK}


def choice_in(response):
    assert response.is_success, response.text
    return {name: response.json()[name] for name in CHOICE}


@pytest.fixture
async def path(templates, fresh_id):
    created = await templates.post(
        "/templates", json={"id": fresh_id(), "category": "general", "content": CONTENT, **CHOICE}
    )
    assert choice_in(created) == CHOICE
    return f"/templates/{created.json()['id']}"


async def test_channels_belong_to_the_version(templates, path):
    """A change of the channels is a new version, the diff shows it, and a rollback restores them."""
    changed = await templates.put(path, json={"content": CONTENT, "channels": ["push"], "fallback": None})
    diff = (await templates.get(f"{path}/diff", params={"from": 1, "to": 2})).json()

    assert choice_in(changed) == {"channels": ["push"], "fallback": None}
    assert [one["field"] for one in diff["fields"]] == ["channels", "fallback"]
    assert choice_in(await templates.post(f"{path}/rollback", json={"version": 1})) == CHOICE


async def test_client_without_channels_keeps_them(templates, path):
    """A version or draft that leaves out `channels` keeps the channels and the fallback."""
    same = await templates.put(path, json={"content": CONTENT})
    draft = await templates.put(f"{path}/draft", json={"content": CONTENT, "category": "news"})
    published = await templates.post(f"{path}/publish")

    assert (same.json()["version"], published.json()["version"]) == (1, 2)
    assert choice_in(same) == choice_in(draft) == choice_in(published) == CHOICE


async def test_other_channels_keep_the_fallback(templates, path):
    """A version that changes only `channels` keeps its fallback, with the `unless` that it had."""
    changed = await templates.put(path, json={"content": CONTENT, "channels": ["push"]})

    assert choice_in(changed) == {"channels": ["push"], "fallback": FALLBACK}


async def test_fallback_waits_until_the_user_is_reached(templates, path):
    """A fallback without `unless` gets `reached`. An earlier version still has what it was published with."""
    await templates.put(path, json={"content": CONTENT, "fallback": {"channel": "email"}})
    versions = [await templates.get(f"{path}/compiled", params={"version": one}) for one in (1, 2)]

    assert [one.json()["fallback"]["unless"] for one in versions] == ["displayed", "reached"]


async def test_kept_channels_need_content(templates, path):
    """Content that a kept channel needs cannot be removed."""
    refused = await templates.put(path, json={"content": {"en": {"push": {"title": "Hi"}}}})

    assert [one["field"] for one in refused.json()["errors"]] == ["$.channels[0]", "$.fallback.channel"]


async def test_removing_channels_is_breaking(templates, path):
    """`[]` removes the channels and the fallback, and the diff says that requests then need a `channel`."""
    draft = await templates.put(f"{path}/draft", json={"content": CONTENT, "channels": []})
    diff = (await templates.get(f"{path}/diff", params={"from": 1, "to": 0})).json()

    assert choice_in(draft) == {"channels": [], "fallback": None}
    assert [(one["code"], one["field"]) for one in diff["breaking"]] == [("channel_removed", "$.channels")]


async def test_added_channel_with_other_variables_is_breaking(templates, path):
    """The diff names the variables that requests need because of a newly chosen channel."""
    await templates.put(path, json={"content": CONTENT, "channels": ["push"], "fallback": None})
    diff = (await templates.get(f"{path}/diff", params={"from": 2, "to": 1})).json()

    assert [one["field"] for one in diff["breaking"]] == ["$.variables.link"]


@pytest.mark.parametrize(
    ("choice", "field"),
    [
        ({"channels": ["push", "sms"]}, "$.channels[1]"),
        ({"channels": ["push", "push"]}, "$.channels[1]"),
        ({"channels": ["email"], "fallback": FALLBACK}, "$.fallback.channel"),
        ({"channels": ["push"], "fallback": {"channel": "sms"}}, "$.fallback.channel"),
        ({"fallback": FALLBACK}, "$.fallback"),
    ],
)
async def test_unfit_channels_are_rejected(templates, fresh_id, choice, field):
    """Each channel needs content and is named once, and a fallback needs channels."""
    refused = await templates.post(
        "/templates", json={"id": fresh_id(), "category": "general", "content": CONTENT, **choice}
    )

    assert (refused.status_code, refused.json()["code"]) == (422, "invalid_template")
    assert [one["field"] for one in refused.json()["errors"]] == [field]
