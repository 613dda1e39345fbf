"""`tidings topics`, `digests`, `search`, and `send` and `cancel` for several people."""

import json
from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import uuid4

import asyncpg
import pytest

from support.commands import run_command
from support.digests import close_digest
from support.polling import eventually
from support.stack import Stack
from tidings.client import Tidings
from tidings.contracts.users import NewCategory, NewUser
from tidings.kit.ids import now

pytestmark = pytest.mark.journey


class Team:
    """Three new users, and a category with a template of the same `name`, which chooses push and email."""

    def __init__(self, stack: Stack) -> None:
        self.stack = stack
        self.name = f"team-{uuid4().hex[:8]}"
        self.ada, self.bo, self.cy = (f"{self.name}-{one}" for one in ("ada", "bo", "cy"))
        self.topic = f"{self.name}/issue:17"

    async def run(self, *words: str, code: int = 0) -> str:
        """The output of a command that ends with this exit code."""
        ended, shown = await run_command(*words, "--home", str(self.stack.home))
        assert ended == code, shown
        return shown


@pytest.fixture
async def team(stack: Stack) -> AsyncIterator[Team]:
    team = Team(stack)
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        people = (team.ada, team.bo, team.cy)
        await tidings.users.import_many(
            NewUser(external_id=one, email=f"{one}@example.com") for one in people
        )
        await tidings.categories.put(team.name, NewCategory(name="Comments", sms=False))
    content = {
        "en": {"email": {"subject": "News", "text": "News"}, "push": {"title": "News", "body": "News"}}
    }
    template = {"id": team.name, "category": team.name, "content": content, "channels": ["email", "push"]}
    (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()
    yield team
    await run_command("cancel", "--topic", f"{team.name}/", "--home", str(stack.home))


async def test_followers_and_mutes(team: Team) -> None:
    """Followers get an event on the template's channels, and the output says who was left out and why."""
    run, topic, prefix = team.run, team.topic, f"{team.name}/"
    assert "3 users added" in await run("topics", "add", topic, team.ada, team.bo, team.cy)
    assert prefix in await run("topics", "mute", prefix, team.cy)
    followers = [line.split() for line in (await run("topics", "followers", topic)).splitlines()[1:]]
    assert {one[1]: one[-1] for one in followers} == {team.ada: "no", team.bo: "no", team.cy: "yes"}
    assert topic in await run("topics", "followed", team.ada, "--topic", prefix)

    send = ("send", "--topic", topic, "--followers", "--template", team.name)
    send += ("--send-at", f"{now() + timedelta(days=1)}")
    for extra in (("--dry-run",), ()):
        shown = await run(*send, "--actor", team.bo, *extra)
        assert all(part in shown for part in ("1 recipient", "is the actor", "has muted the topic")), shown
    found = json.loads(await run("search", "--topic", prefix, "--user", team.ada, "--json"))
    assert sorted(one["channel"] for one in found) == ["email", "push"]
    assert (
        await run("topics", "unfollow", prefix, team.ada)
        == "Removed from 1 topic\n2 notifications cancelled\n"
    )

    assert prefix not in await run("topics", "unmute", prefix, team.cy)
    assert "2 recipients" in await run(*send)
    assert "2 notifications cancelled" in await run("topics", "remove", topic, team.bo)
    assert await run("cancel", "--topic", prefix, "--dry-run") == "2 notifications would be cancelled\n"
    assert await run("cancel", "--topic", prefix) == "2 notifications cancelled\n"
    assert "--topic" in await run("cancel", "--channel", "email", code=2)
    assert "No user has" in await run("search", "--user", f"{team.name}-nobody", code=1)


async def test_sending_to_a_list(team: Team) -> None:
    """A list and one recipient are sent on the template's channels, unless you name a channel."""
    send = ("send", "--template", team.name, "--dry-run", "--external-id", team.ada)
    shown = await team.run(*send, "--external-id", team.ada, "--external-id", f"{team.name}-nobody")
    assert "is in the list more than once" in shown
    assert "recipient 3 is not a stored user" in shown
    assert "\npush:" in shown
    assert "\npush:" in await team.run(*send)
    assert "\npush:" not in await team.run(*send, "--channel", "email")


async def test_digests(team: Team) -> None:
    """A category gets a digest and keeps its other fields. Its events are shown as digested."""
    run, name, stack = team.run, team.name, team.stack
    send = (
        "send",
        "--external-id",
        team.ada,
        "--template",
        name,
        "--channel",
        "email",
        "--topic",
        team.topic,
    )

    async def would_wait() -> bool:
        return "would wait" in await run(*send, "--dry-run")

    # The gateway caches categories. If it first met this one after the change, an older copy could follow.
    assert not await would_wait()
    assert "2h" in await run("digests", "put", name, "--template", name, "--every", "2h")
    (category,) = (one for one in json.loads(await run("digests", "list", "--json")) if one["id"] == name)
    assert (category["name"], category["sms"]) == ("Comments", False)
    frequency = ("digests", "frequency", name, team.ada)
    assert [await run(*frequency), await run(*frequency, "--every", "week")] == ["default\n", "week\n"]

    await eventually(would_wait)
    first, _ = [json.loads(await run(*send, "--json", "--request-id", one))["id"] for one in (name, team.ada)]
    async with asyncpg.create_pool(stack.ready["database"], min_size=1) as database:
        await close_digest(database, first)
    digest_id = (await stack.wait_settled(first))["digest_id"]
    shown = await run("status", first)
    assert (f"in the digest {digest_id}" in shown, "suppressed" in shown) == (True, False)
    explained = await run("explain", first)
    assert ("digested" in explained, "suppressed" in explained) == (True, False)
    assert (await run("search", "--digest", digest_id)).count(f"digested in {digest_id}") == 2
    assert "There are more" in await run("search", "--digest", digest_id, "--limit", "1")
    assert f"{digest_id}  email  sent" in await run(*send, "--request-id", name, "--wait")

    await run("digests", "delete", name)
    assert name not in await run("digests", "list")


async def test_search_by_address(team: Team) -> None:
    """`--user` finds a guest's notifications by the address."""
    address = f"{team.name}-guest@example.com"
    await team.run("send", "--to", address, "--template", team.name, "--channel", "email")
    found = json.loads(await team.run("search", "--user", address, "--json"))
    assert [one["template_id"] for one in found] == [team.name]
