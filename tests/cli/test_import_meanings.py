"""`tidings users import` with `--means` and `--category`."""

import json
from pathlib import Path
from uuid import uuid4

import pytest

from support.commands import run_command
from support.stack import Stack

pytestmark = pytest.mark.journey


async def test_file_with_a_meaning(stack: Stack, tmp_path: Path) -> None:
    """A provider's JSON list needs --means, and the command says who gets what afterwards."""
    file = tmp_path / "unsubscribes.json"
    file.write_text(json.dumps([{"created": 1, "email": f"{uuid4().hex}@example.com"}], indent=2))

    async def run(*words: str) -> tuple[int, str]:
        code, shown = await run_command("users", "import", str(file), *words, "--home", str(stack.home))
        return code, " ".join(shown.split())

    assert "needs --means unsubscribes" in (await run())[1]
    assert "--category: There is no category" in (await run("--means", "complaints", "--category", "x"))[1]
    assert "except for receipts" in (await run("--means", "complaints", "--dry-run"))[1]
    code, shown = await run("--means", "unsubscribes", "--category", "marketing")
    assert (code, "1 person no longer gets News and offers by email" in shown) == (0, True)
    file.write_text(f"email,created\n{uuid4().hex}@example.com,1\n")
    assert "If these people have unsubscribed, add --means unsubscribes" in (await run())[1]
    assert "imports 1 person without" in (await run("--column", "created=attribute", "--dry-run"))[1]
    file.write_text(f"email,Marketing\n{uuid4().hex}@example.com,no\n")
    assert "add --column 'Marketing=category.marketing'" in (await run())[1]


@pytest.mark.parametrize(
    ("name", "words", "expected"),
    [
        ("nonsubscribed_members_export_1a.csv", [], (1, True)),
        ("nonsubscribed_members_export_1a.csv", ["--means", "unsubscribes"], (0, False)),
        ("nonsubscribed_members_export_1a.csv", ["--means", "subscribers"], (0, False)),
        ("subscribed_members_export_1a.csv", ["--means", "unsubscribes"], (0, True)),
        ("subscribed_members_export_1a.csv", [], (0, False)),
    ],
)
async def test_name_of_the_file(
    stack: Stack, tmp_path: Path, name: str, words: list[str], expected: tuple[int, bool]
) -> None:
    """Mailchimp's non-subscribed contacts need --means, and opting out its subscribers causes a warning."""
    file = tmp_path / name
    file.write_text(f"Email Address\n{uuid4().hex}@example.com\n")
    code, shown = await run_command(
        "users", "import", str(file), *words, "--dry-run", "--home", str(stack.home)
    )
    assert (code, "By its name" in shown) == expected


async def test_new_list_without_a_category(stack: Stack, tmp_path: Path) -> None:
    """The command says that a new list has no category, and its advice gives the list one."""
    name = f"list-{uuid4().hex}"
    file = tmp_path / "readers.csv"
    file.write_text(f"email\n{uuid4().hex}@example.com\n")

    async def run(*words: str) -> str:
        code, shown = await run_command(
            "users", "import", str(file), "--audience", name, *words, "--home", str(stack.home)
        )
        assert code == 0, shown
        return " ".join(shown.split())

    assert "has no category" not in await run("--category", "marketing", "--dry-run")
    assert f"has the category {name}" in await run("--category", name, "--dry-run")
    assert f"The new list {name} has no category" in await run("--dry-run")
    assert f"The new list {name} has no category" in await run()
    assert "has no category" not in await run()
    assert f"has the category {name}" in await run("--category", name)
    for kind in ("audiences", "categories"):
        (await stack.http.delete(f"{stack.gateway}/v1/{kind}/{name}")).raise_for_status()
