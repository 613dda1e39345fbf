"""The requests that commands make from their options for variables and recipients."""

from collections.abc import AsyncIterator

import pytest

from client.remote import Remote, problem, running_server
from support.commands import run_command

ID = "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"
TO_ADA = ("--to", "ada@example.com", "--template", "welcome")
ABOUT = ("send", "--template", "comment", "--topic", "issue:17")


@pytest.fixture
async def remote() -> AsyncIterator[Remote]:
    async with running_server() as remotes:
        remote = remotes.fresh()
        remote.replies(problem(422, "recorded"))
        yield remote


async def _run(remote: Remote, *arguments: str) -> tuple[int, str]:
    return await run_command(*arguments, "--url", remote.url, "--api-key", "tdg_live_x")


@pytest.mark.parametrize(
    "command",
    [
        ("send", *TO_ADA),
        ("repeat", ID),
        ("schedules", "add", "--rule", "FREQ=DAILY", "--start", "2099-01-31T09:00:00", *TO_ADA),
    ],
)
async def test_variables_of_any_type(remote: Remote, command: tuple[str, ...]) -> None:
    """--variables gives every JSON value, and --var adds texts or overrides them."""
    given = '{"count": 30, "paid": false, "note": null, "lines": [{"price": 1.5}], "code": 1}'
    _, shown = await _run(remote, *command, "--variables", given, "--var", "code=007")
    assert remote.asked, shown
    body = remote.asked[0].body
    expected = {"count": 30, "paid": False, "note": None, "lines": [{"price": 1.5}], "code": "007"}
    assert body.get("notification", body)["variables"] == expected


@pytest.mark.parametrize("given", ["", "[1]", "{name: 1}"])
async def test_variables_must_be_an_object(remote: Remote, given: str) -> None:
    """The error shows an example, and nothing is sent."""
    code, shown = await _run(remote, "send", *TO_ADA, "--variables", given)
    assert (code, "must be a JSON object" in shown, remote.asked) == (1, True, [])


async def test_followers(remote: Remote) -> None:
    """--followers names the followers in `to`."""
    await _run(remote, *ABOUT, "--followers")
    assert remote.asked[0].body["to"] == {"followers": True}


@pytest.mark.parametrize(
    "arguments",
    [
        ABOUT,
        (*ABOUT, "--to", ""),
        (*ABOUT, "--user", ""),
        (*ABOUT, "--user", "ada", "--user", "bo"),
        (*ABOUT, "--external-id", ""),
        (*ABOUT, "--followers", "--to", ""),
        (*ABOUT, "--followers", "--user", ID),
        ("send", "--template", "comment", "--followers"),
    ],
)
async def test_unclear_recipient_sends_nothing(remote: Remote, arguments: tuple[str, ...]) -> None:
    """An empty shell variable never reaches the followers, and --followers stands alone with a topic."""
    code, _ = await _run(remote, *arguments)
    assert (code, remote.asked) == (2, [])
