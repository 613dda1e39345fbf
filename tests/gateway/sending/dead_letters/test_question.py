"""`tidings dead-letters replay` at a terminal, for a notification that may have arrived."""

import pytest

from cli.terminal import run_at_terminal
from gateway.conftest import API_KEY
from support.ports import free_port
from support.serving import serving
from tidings.contracts.codes import Reason

pytestmark = pytest.mark.background_jobs


@pytest.mark.parametrize(
    ("answer", "options", "is_replayed"), [("y", [], True), ("", [], False), ("n", ["--yes"], True)]
)
async def test_replay_asks_about_possible_duplicates(letters, gateway_app, answer, options, is_replayed):
    """The command only replays after a yes or with `--yes`, and shows the warning once in each case."""
    await letters.die(1, Reason.OUTCOME_UNKNOWN)
    words = ("dead-letters", "replay", "--user", letters.user_id, *options)
    async with serving(gateway_app, free_port()) as url:
        env = {"TIDINGS_URL": url, "TIDINGS_API_KEY": API_KEY}
        code, _, screen = await run_at_terminal(f"{answer}\n", *words, env=env)
    assert ("Replay anyway?" in screen) == ("--yes" not in options), screen
    assert screen.count("(may_have_arrived)") == 1, screen
    assert (code, len(await letters.notifications())) == ((0, 1) if is_replayed else (1, 0)), screen
