"""`tidings audiences`."""

import json
from pathlib import Path
from uuid import uuid4

import pytest

from support.commands import run_command
from support.stack import Stack
from tidings.client import Tidings
from tidings.contracts.users import NewUser

pytestmark = pytest.mark.journey


async def test_managing_audiences(stack: Stack, tmp_path: Path) -> None:
    """Users are added to a list from a file, and a filter says for each condition whether a user meets it."""
    name = f"list-{uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.import_many(NewUser(external_id=f"{name}-{number}") for number in range(1_001))
    listed = tmp_path / "ids.txt"
    listed.write_text("\n".join(f"{name}-{number}" for number in range(1_001)) + "\n\n", "utf-16")

    async def ask(command: str, *words: str) -> tuple[int, str]:
        return await run_command("audiences", command, *words, "--home", str(stack.home))

    assert (await ask("put", name, "--name", "Beta testers"))[0] == 0
    code, shown = await ask("add", name, "nobody", "--file", str(listed))
    assert (code, "1,001 users added" in shown, "1 id: nobody" in shown) == (1, True, True)
    listed.write_text(f"{name}-7\r\n", "utf-8-sig")
    assert "1 user removed" in (await ask("remove", name, "--file", str(listed)))[1]
    listed.write_text("zoë", "cp1252")
    assert "Save it as UTF-8" in (await ask("remove", name, "--file", str(listed)))[1]
    assert json.loads((await ask("show", name, "--json"))[1])["count"] == 1_000
    assert (await ask("show", name))[1].startswith("1,000 users\nNEWEST")

    conditions = f'{{"all": [{{"field": "audience", "is": "{name}"}}, {{"field": "locale", "is": "de"}}]}}'
    assert (await ask("put", f"{name}-de", "--name", "German testers", "--filter", conditions))[0] == 0
    code, shown = await ask("check", f"{name}-de", f"{name}-8")
    assert (code, "is not in the audience" in shown) == (1, True)
    assert [line.split()[0] for line in shown.splitlines()[1:]] == ["met", "not"]
    code, shown = await ask("put", name, "--name", "X", "--filter", "{field: locale}")
    assert (code, "not a JSON object" in shown) == (1, True)
    assert conditions.replace(" ", "") in (await ask("list"))[1].replace(" ", "")
    typo = '{"field": "attributes.no_such_thing", "is": 1}'
    assert "(unknown_attribute)" in (await ask("put", f"{name}-x", "--name", "X", "--filter", typo))[1]
    assert "(unknown_attribute)" in (await ask("show", f"{name}-x"))[1]
    await ask("delete", f"{name}-x")
    assert [(await ask("delete", one))[0] for one in (name, f"{name}-de", name)] == [1, 0, 0]


async def test_category_of_a_list(stack: Stack) -> None:
    """`--category` sets the category, which stays until an empty text clears it."""
    command = ("audiences", "put", uuid4().hex, "--name", "Readers", "--home", str(stack.home))
    for options, words in {
        ("--category", "marketing"): "(a list in the category marketing)",
        ("--category", "misspelt"): "unknown_category",
        (): "(a list in the category marketing)",
        ("--category", ""): "(a list)",
    }.items():
        assert words in (await run_command(*command, *options))[1]
