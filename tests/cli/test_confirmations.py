"""`tidings users confirm`."""

from uuid import uuid4

import pytest

from client.remote import Reply, running_server
from support.commands import run_command


@pytest.mark.parametrize(
    ("options", "path", "totals"),
    [
        ((), "/v1/users/confirm", "201 accounts confirmed, 3 guests merged"),
        (("--dry-run",), "/v1/users/confirm/dry-run", "201 accounts would be confirmed, 3 guests would be"),
    ],
)
async def test_confirm_reads_all_pages(options: tuple[str, ...], path: str, totals: str) -> None:
    """It needs `--all`, and prints the progress, the totals and the guests that it does not merge."""
    cursor = str(uuid4())
    guest = {"id": str(uuid4()), "reason": "bounced"}
    async with running_server() as remotes:
        remote = remotes.fresh()
        remote.replies(
            Reply({"confirmed": 200, "merged": 2, "unmerged_guests": [guest], "next_cursor": cursor}),
            Reply({"confirmed": 1, "merged": 1}),
        )
        command = ("users", "confirm", *options, "--url", remote.url, "--api-key", "tdg_live_of_tests")
        assert (await run_command(*command))[0] == 2
        code, printed = await run_command(*command, "--all")
    assert [(one.path, one.body.get("cursor")) for one in remote.asked] == [(path, None), (path, cursor)]
    assert code == 0
    assert printed.startswith("200 accounts")
    assert printed.splitlines()[1].startswith(totals)
    assert printed.split()[-2:] == [guest["id"], "bounced"]
