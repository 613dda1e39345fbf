"""`tidings dead-letters …` on a running system.

These tests run after those of `tidings doctor`, which counts a killed gateway for half a minute.
"""

import asyncio
import json
import secrets
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from support.commands import run_command
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey

FAULTY = {"subject": "{{ count }} new", "text": "You have {{ count }} in {{ plan|default(person.plan) }}."}
CORRECTED = {"subject": "{{ count }} new", "text": "You have {{ count }}."}


class Operator:
    """Runs commands, with a template that needs an attribute which the users lack."""

    def __init__(self, stack: Stack, folder: Path) -> None:
        self.stack = stack
        self.template_id = f"faulty-{secrets.token_hex(4)}"
        self._folder = folder

    async def run(self, *arguments: str, fails: bool = False) -> str:
        """The output of a command, which must succeed unless `fails` is set."""
        code, shown = await run_command("dead-letters", *arguments, "--home", str(self.stack.home))
        assert code == (1 if fails else 0), shown
        return shown

    async def read(self, *arguments: str) -> Any:
        """The output of a command with --json."""
        return json.loads(await self.run(*arguments, "--json"))

    async def listed(self) -> list[dict[str, Any]]:
        """All dead letters of the template."""
        return list(await self.read("list", "--template", self.template_id, "--limit", "1000"))

    async def die(self, count: int) -> list[str]:
        """Send emails that cannot be rendered, and wait for their dead letters; returns the notifications."""
        content = {"id": self.template_id, "category": "general", "content": {"en": {"email": FAULTY}}}
        answer = await self.stack.http.post(f"{self.stack.gateway}/v1/templates", json=content)
        assert answer.is_success, answer.text
        ids = await asyncio.gather(
            *(
                self.stack.accept(template_id=self.template_id, variables={"count": "many"})
                for _ in range(count)
            )
        )
        query = {"template_id": self.template_id, "limit": "200"}

        async def all_dead() -> bool:
            answer = await self.stack.http.get(f"{self.stack.gateway}/v1/dead-letters", params=query)
            return len(answer.json()["dead_letters"]) == count

        await eventually(all_dead)
        return ids

    async def correct(self) -> None:
        """Publish a version that can be rendered."""
        answer = await self.stack.http.put(
            f"{self.stack.gateway}/v1/templates/{self.template_id}",
            json={"content": {"en": {"email": CORRECTED}}},
        )
        assert answer.is_success, answer.text

    async def arrived(self) -> int:
        """The number of emails with the corrected template."""
        return [email["subject"] for email in await self.stack.inbox()].count("many new")

    async def replays(self) -> list[dict[str, Any]]:
        """The replays of the dead letters, after they have finished."""
        ids = [key for letter in await self.listed() for key in letter["replayed_as"]]
        return await asyncio.gather(*map(self.stack.wait_settled, ids))


@pytest.fixture
async def operator(stack: Stack, tmp_path: Path) -> Operator:
    await stack.clear()
    return Operator(stack, tmp_path)


async def test_replaying_after_fixing_a_template(operator: Operator) -> None:
    """All failures of the template are one group. With a new version, they are replayed and sent."""
    ids = await operator.die(5)
    (group,) = await operator.read("groups", "--template", operator.template_id)
    assert (group["reason"], group["count"], group["replayed"]) == ("render_failed", 5, 0)
    assert group["group"] in await operator.run("groups")
    shown = await operator.run("show", group["example_id"])
    assert "render_failed" in shown
    assert '{"count":"many"}' in shown

    await operator.correct()
    name = ("--group", group["group"])
    assert await operator.run("replay", *name, "--dry-run") == "5 dead letters found, 5 would be replayed\n"
    shown = await operator.run("replay", *name, "--rate", "30")
    assert shown.splitlines()[-1] == "completed: 5 of 5 replayed"

    replays = await operator.replays()
    assert Counter(one["status"] for one in replays) == {"sent": 5}
    assert {one["replay_of"] for one in replays} == set(ids)
    assert await operator.arrived() == 5
    shown = await operator.run("show", group["example_id"])
    assert "replayed as" in shown
    shown = await operator.run("replay", *name)
    assert shown.splitlines()[-1] == "completed: 0 of 5 replayed, 5 skipped (5 already_replayed)"


async def test_gateway_killed_during_a_replay(operator: Operator) -> None:
    """After the only gateway was killed, the next one replays the rest, and none twice."""
    ids = await operator.die(24)
    await operator.correct()
    job = await operator.read("replay", "--template", operator.template_id, "--rate", "10", "--no-wait")

    async def some_sent() -> bool:
        return await operator.arrived() >= 3

    await eventually(some_sent)
    await operator.stack.restart("gateway")

    async def over() -> bool:
        return bool((await operator.read("job", job["id"]))["state"] == "completed")

    await eventually(over)
    replays = await operator.replays()
    assert Counter(one["status"] for one in replays) == {"sent": 24}
    assert Counter(one["replay_of"] for one in replays) == Counter(ids)
    assert await operator.arrived() == 24


async def test_editing_and_replaying_one(operator: Operator) -> None:
    """The edit is shown beside the original, and a single ID prints the new notification's id."""
    await operator.die(1)
    (letter,) = await operator.listed()
    shown = await operator.run(
        "edit", letter["id"], "--variables", '{"count": 2, "plan": "Pro"}', "--locale", "user"
    )
    assert "edits for a replay" in shown
    made = (await operator.run("replay", letter["id"])).strip()
    assert (await operator.stack.wait_settled(made))["status"] == "sent"
    assert (await operator.stack.inbox())[0]["subject"] == "2 new"
    assert "[replayed] [edited]" in await operator.run("list", "--template", operator.template_id)
    assert "already_replayed" in await operator.run("replay", letter["id"], fails=True)


async def test_deleting_dead_letters(operator: Operator) -> None:
    """Deleted dead letters are no longer listed."""
    await operator.die(3)
    first, *_ = await operator.listed()
    assert await operator.run("discard", first["id"], "--yes") == "1 dead letter deleted\n"
    arguments = ("--template", operator.template_id, "--since", "1h", "--yes")
    assert await operator.run("discard", *arguments) == "2 dead letters deleted\n"
    assert await operator.listed() == []


async def test_cancelling_a_replay(operator: Operator) -> None:
    """A job that runs in the background is cancelled by its id."""
    await operator.die(5)
    await operator.correct()
    arguments = ("--template", operator.template_id, "--rate", "0.1", "--no-wait")
    job = await operator.read("replay", *arguments)
    assert (await operator.run("job", job["id"], "--cancel")).startswith("cancelled: ")
    assert "replay_over" in await operator.run("job", job["id"], "--cancel", fails=True)


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (("list", "--since", "yesterday"), "is not a valid time"),
        (("list", "--group", "all"), "Invalid filter"),
        (("edit", "01990c3e-5e01-7a12-8c44-9b7f0e2d6a10"), "Add what to change"),
        (("edit", "01990c3e-5e01-7a12-8c44-9b7f0e2d6a10", "--variables", "[1]"), "must be a JSON object"),
        (("edit", "01990c3e-5e01-7a12-8c44-9b7f0e2d6a10", "--template-version", "old"), "or `newest`"),
        (("show", "01990c3e-5e01-7a12-8c44-9b7f0e2d6a10"), "unknown_dead_letter"),
        (("discard", "--yes"), "or --everything"),
    ],
)
async def test_invalid_dead_letter_commands(operator: Operator, words: tuple[str, ...], error: str) -> None:
    """The error says what was wrong and what to do."""
    assert error in await operator.run(*words, fails=True)
