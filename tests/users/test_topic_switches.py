"""A settings page for one workspace: preferences with `topic`."""

import httpx
import pytest

from tidings.contracts.codes import Channel

ACME = {"topic": "acme/"}
CATEGORIES = ("general", "marketing")
ALL = {(category, channel) for category in CATEGORIES for channel in Channel}


def marketing(**switches: bool | None) -> dict:
    return {"categories": {"marketing": switches}}


async def choose(users: httpx.AsyncClient, user_id: str, patch: dict, **query: str) -> httpx.Response:
    return await users.patch(f"/users/{user_id}/preferences", json=patch, params={"by": "recipient", **query})


async def switched_off(users: httpx.AsyncClient, user_id: str, topic: str = "acme/") -> set[tuple[str, str]]:
    """The switches of two categories that a page for the topic shows as off."""
    choices = (await users.get(f"/users/{user_id}/choices", params={"topic": topic})).json()
    shown = choices["preferences"]["categories"]
    return {(category, channel) for category, channel in ALL if not shown[category][channel]}


async def test_switch_applies_to_one_workspace(users, add_user):
    """Turning a switch off stores a mute and no opt-out. Turning it on removes the mute."""
    user_id = await add_user()
    response = await choose(users, user_id, marketing(email=False), **ACME)
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    assert response.json()["categories"]["marketing"]["email"] is False
    assert contact["mutes"] == [{"topic": "acme/", "category": "marketing", "channel": "email"}]
    assert contact["preferences"]["categories"] == {}
    off = [await switched_off(users, user_id, topic) for topic in ("acme/", "acme/docs/", "acme2/")]
    assert off == [{("marketing", "email")}, {("marketing", "email")}, set()]
    await choose(users, user_id, marketing(email=True), **ACME)
    assert (await users.get(f"/users/{user_id}/mutes")).json()["mutes"] == []


@pytest.mark.parametrize("narrowed", [{}, {"category": "marketing"}, {"channel": "email"}])
@pytest.mark.parametrize("value", [True, None])
async def test_switch_inside_a_wider_mute(users, add_user, narrowed, value):
    """Only the switch comes on, and everything else that the mute stopped stays off."""
    user_id = await add_user()
    await users.post(f"/users/{user_id}/mutes", json={"add": [ACME | narrowed]})
    before = await switched_off(users, user_id)
    await choose(users, user_id, marketing(email=value), **ACME)
    assert len(before) > 1
    assert await switched_off(users, user_id) == before - {("marketing", "email")}


async def test_channel_in_one_workspace(users, add_user):
    """A channel's switch stops all optional categories there, and leaves their own switches as they are."""
    user_id = await add_user()
    off = (await choose(users, user_id, {"email": False} | marketing(email=False), **ACME)).json()
    assert (off["email"], off["push"], off["categories"]["transactional"]["email"]) == (False, True, True)
    assert await switched_off(users, user_id) == {(one, "email") for one in CATEGORIES}
    assert (await choose(users, user_id, {"email": True}, **ACME)).json()["email"] is True
    assert await switched_off(users, user_id) == {("marketing", "email")}


@pytest.mark.parametrize(
    ("wider", "reason"), [({}, "category_switched_off"), (ACME, "topic_muted")], ids=["opt-out", "prefix"]
)
async def test_wider_choice_stays(users, add_user, wider, reason):
    """A switch does not end an opt-out, or the mute of a shorter prefix. The page and a warning say so."""
    user_id = await add_user()
    await choose(users, user_id, marketing(email=False), **wider)
    response = await choose(users, user_id, marketing(email=True), topic="acme/docs/")
    query = {"topic": "acme/docs/", "include_obstacles": "true"}
    obstacles = (await users.get(f"/users/{user_id}/choices", params=query)).json()["obstacles"]
    assert response.json()["categories"]["marketing"]["email"] is False
    assert "switch_without_effect" in response.headers["Tidings-Warning"]
    assert ("marketing", "email", reason) in {
        (one["category"], one["channel"], one["reason"]) for one in obstacles
    }


@pytest.mark.parametrize(
    ("patch", "topic", "field"),
    [
        ({"quiet_hours": []}, "acme/", "$.quiet_hours"),
        ({"frequency_caps": None}, "acme/", "$.frequency_caps"),
        ({"categories": None}, "acme/", "$.categories"),
        ({"categories": {"marketing": {"every": "day"}}}, "acme/", "$.categories['marketing'].every"),
        ({"categories": {"security": {"email": False}}}, "acme/", "$.categories['security']"),
        ({"categories": {"marketng": {"email": False}}}, "acme/", "$.categories['marketng']"),
        ({}, "acme/*", "$.topic"),
        ({}, "", "$.topic"),
    ],
)
async def test_choice_that_no_mute_can_store(users, add_user, patch, topic, field):
    """The request is refused as a whole, so an empty topic never changes all workspaces."""
    user_id = await add_user()
    response = await choose(users, user_id, {"sms": False} | patch, topic=topic)
    assert (response.status_code, response.json()["errors"][0]["field"]) == (422, field)
    assert await switched_off(users, user_id) == set()


async def test_workspace_without_its_slash(users, add_user):
    """It would cover none of the workspace's topics, so reading and writing are refused."""
    user_id = await add_user()
    written = await choose(users, user_id, marketing(email=False), topic="acme")
    read = await users.get(f"/users/{user_id}/choices", params={"topic": "acme"})
    for response in (written, read):
        assert response.status_code == 422
        assert "such as `acme/`" in response.json()["errors"][0]["message"]
    assert (await users.get(f"/users/{user_id}/mutes")).json()["mutes"] == []
