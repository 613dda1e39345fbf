"""`tidings users import`."""

import json
import re
import shlex
from pathlib import Path
from uuid import uuid4

import pytest

from support.commands import run_command
from support.stack import Stack

pytestmark = pytest.mark.journey


async def test_importing_a_file(stack: Stack, tmp_path: Path) -> None:
    """Errors name the command's options, a dry run stores nothing, and rejected lines go to a file."""
    tag, file, rejected = uuid4().hex[:8], tmp_path / "people.csv", tmp_path / "rejected.csv"
    file.write_text(f"Number;Email\n{tag}-1;zoë@{tag}.example\n{tag}-2;bea\n", "cp1252")

    async def run(path: Path, *words: str) -> tuple[int, str]:
        return await run_command("users", "import", str(path), *words, "--home", str(stack.home))

    assert "add --other-columns attributes." in (await run(file, "--encoding", "cp1252"))[1]
    assert "--encoding windows-1252" in (await run(file, "--column", "1=ignore"))[1]
    options = ("--column", "number=external_id", "--audience", tag)
    code, shown = await run(file, *options, "--encoding", "cp1252", "--dry-run")
    assert (code, shown.splitlines()[1].split()[:2]) == (1, ["Number", "external_id"])
    code, shown = await run(file, *options, "--encoding", "cp1252", "--rejected", str(rejected))
    assert (code, "2 lines: 1 added, 0 updated, 1 rejected" in shown) == (1, True)
    rejected.write_bytes(rejected.read_bytes().replace(b";bea;", f";bea@{tag}.example;".encode()))
    code, shown = await run(rejected, *options, "--json")
    assert (code, json.loads(shown)["created"]) == (0, 1)
    assert (await run_command("audiences", "show", tag, "--home", str(stack.home)))[1].startswith("2 users")


async def test_doubtful_columns_name_the_options(stack: Stack, tmp_path: Path) -> None:
    """Each doubt has its line with options that a shell can read. Until then, not even the list is stored."""
    tag, file = uuid4().hex, tmp_path / "people.csv"
    file.write_text(f"email,Don't contact,Newsletter\na@{tag}.example,yes,x\nb@{tag}.example,,\n")
    home = ("--home", str(stack.home))
    command = ("users", "import", str(file), "--audience", tag, *home)
    code, shown = await run_command(*command)
    assert (code, "nothing was stored" in shown, "column=" in shown) == (1, True, False)
    assert (await run_command("audiences", "show", tag, *home))[0] == 1
    first_choices = re.findall(r"(?m)^Line .*?add (--column .*?')\. If", shown)
    options = shlex.split(" ".join(first_choices))
    assert options[1::2] == ["Don't contact=unsubscribed", "Newsletter=subscribed:empty_means_no"]
    code, shown = await run_command(*command, *options)
    assert (code, "2 added, 0 updated, 0 rejected, 2 opted out" in shown) == (0, True)


async def test_advice_names_an_example_country(stack: Stack, tmp_path: Path) -> None:
    """The warning about a local number shows how to write a country."""
    file = tmp_path / "people.csv"
    file.write_text(f"email,phone\n{uuid4().hex}@example.com,07900 900123\n")
    _, shown = await run_command("users", "import", str(file), "--dry-run", "--home", str(stack.home))
    assert "such as --phone-country GB" in " ".join(shown.split())


async def test_file_without_header(stack: Stack, tmp_path: Path) -> None:
    """Addresses need no header, a dropped number is a warning, and a wrong option is named once."""
    file = tmp_path / "people.csv"
    file.write_text(f"{uuid4().hex}@example.com\n")

    async def run(*words: str) -> tuple[int, str]:
        return await run_command("users", "import", str(file), "--dry-run", *words, "--home", str(stack.home))

    assert "1 line: 1 added" in (await run())[1]
    assert (await run("--audience", "My Title"))[1].count(
        "--audience needs the id of a list, such as my-"
    ) == 1
    assert (await run("--phone-country", "UK"))[1].count("--phone-country: UK is not") == 1
    file.write_text("email,phone\nada@example.com,0171 2345678\n")
    code, shown = await run("--other-columns", "ignore")
    assert (code, "Line 2, warning" in shown, "1 phone number left out" in shown) == (0, True, True)
    file.write_text("Guests\nemail\nada@example.com\nADA@example.com\n")
    assert "1 line above the header, 1 line merged" in (await run())[1]


async def test_confirmed_addresses(stack: Stack, tmp_path: Path) -> None:
    """The option covers the whole file, and the advice about a column names the command's option."""
    file = tmp_path / "accounts.csv"

    async def run(content: str, *words: str) -> str:
        file.write_text(content)
        return (await run_command("users", "import", str(file), *words, "--home", str(stack.home)))[1]

    for options, words in {
        (): "1 added",
        ("--confirmed",): "does not take this line's name",
        ("--unconfirmed",): "1 added",
    }.items():
        address = f"{uuid4().hex}@example.com"
        await run(f"external_id,email,name\n{uuid4().hex},{address},Ada", *options)
        assert words in await run(f"email,name\n{address},Bo")
    shown = await run(f"external_id,Verified\n{uuid4().hex},yes", "--other-columns", "ignore")
    assert "add --column 'Verified=confirmed'. Otherwise add --column 'Verified=ignore'" in shown


async def test_columns_with_the_same_choices(stack: Stack, tmp_path: Path) -> None:
    """The choices for columns of yes and no are printed once, and one sentence names the other columns."""
    file = tmp_path / "staff.csv"
    file.write_text(f"email,is_staff,is_active,Paid,Status\n{uuid4().hex}@example.com,no,yes,no,Moved away\n")
    words = ("--other-columns", "ignore", "--home", str(stack.home))
    _, shown = await run_command("users", "import", str(file), *words)
    assert shown.count("If yes means that the user wants no messages") == 1
    assert "Make the same choice for 'is_active', 'Paid'" in shown
    assert "add --value 'Status:Moved away=unsubscribed'" in shown


async def test_empty_cells_option(stack: Stack, tmp_path: Path) -> None:
    """The warning about a kept value names the option that clears it."""
    name, file = uuid4().hex, tmp_path / "people.csv"

    async def run(plan: str, *words: str) -> str:
        file.write_text(f"external_id,attributes.plan\n{name},{plan}\n")
        return (await run_command("users", "import", str(file), *words, "--home", str(stack.home)))[1]

    await run("pro")
    assert "--empty-cells clear" in await run("")
    assert "1 stored value cleared" in await run("", "--empty-cells", "clear")


async def test_frequent_warning_hides_no_other_kind(stack: Stack, tmp_path: Path) -> None:
    """The warning about the last line is shown, although each line before it has one about its phone."""
    tag, file = uuid4().hex, tmp_path / "people.csv"
    lines = [f"{tag}-{number}@example.com,0171 23456{number:02}" for number in range(25)]
    file.write_text("\n".join(["email,phone", *lines, f"{tag}-0@example.com,"]))
    options = ("--dry-run", "--other-columns", "ignore", "--home", str(stack.home))
    _, shown = await run_command("users", "import", str(file), *options)
    assert "And 22 more warnings of this kind" in shown
    assert "Line 27, warning: Line 2 means the same user" in shown
