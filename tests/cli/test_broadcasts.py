"""`tidings broadcasts`."""

import csv
import json
from datetime import timedelta
from uuid import uuid4

import pytest

from cli.terminal import at_terminal, run_at_terminal
from support.commands import run_command
from support.stack import Stack
from tidings.client import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.keys import NewApiKey
from tidings.contracts.templates import TemplateContent
from tidings.contracts.users import NewUser
from tidings.kit.ids import now

pytestmark = pytest.mark.journey


def read_csv(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(text.removeprefix("\ufeff").splitlines()))


async def test_managing_a_broadcast(stack: Stack) -> None:
    """A broadcast is counted, started, followed to its end and listed. Then it cannot be stopped."""

    async def ask(command: str, *words: str) -> tuple[int, str]:
        return await run_command("broadcasts", command, *words, "--home", str(stack.home))

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        readers = [NewUser(email="reader@commands.example"), NewUser(name="Nobody")]
        added = [(await tidings.users.add(one)).id for one in readers]
        await tidings.audiences.put("readers", NewAudience(name="Readers"))
        await tidings.audiences.change_members("readers", add=added)

    news = ["--audience", "readers", "--name", "The news", "--subject", "News", "--text", "All is well."]
    code, shown = await ask("start", *news, "--dry-run")
    assert (code, "1 user would get it, 1 would not (1 no_address)" in shown) == (0, True)
    assert "Warning: The text has no visible link to unsubscribe" in shown
    assert await ask("start", *news, "--dry-run", "--complete") == (0, shown)
    raw = [*news, "--subject", "Hi {{ name }}", "--dry-run"]
    assert "add --no-fill-unsubscribe-url (unfilled_tag)" in (await ask("start", *raw))[1]
    assert (await ask("start", *raw, "--no-fill-unsubscribe-url"))[0] == 0
    code, shown = await ask("start", *news, "--warm-up-growth", "2")
    assert (code, "Add --warm-up" in shown) == (2, True)
    code, shown = await ask("start", *news, "--send-at-local", "2027-01-31T09:00:00")
    assert (code, "--late" in shown) == (2, True)

    code, shown = await ask("start", *news, "--warm-up", "500", "--warm-up-growth", "1.5", "--yes", "--json")
    assert code == 0, shown
    the = json.loads(shown)["id"]
    code, shown = await ask("show", the, "--wait")
    assert code == 0, shown
    assert f"{the}  finished" in shown
    assert "1 (1 no_address)" in shown
    assert "500 per day, growing by a factor of 1.5" in shown
    (line,) = [line for line in (await ask("list"))[1].splitlines() if line.startswith(the)]
    assert line.split()[1::2] == ["finished", "2", "0", "The"]
    code, shown = await ask("export", the)
    rows = sorted((row["outcome"] == "skipped", row["address"]) for row in read_csv(shown))
    assert (code, rows) == (0, [(False, "reader@commands.example"), (True, "")])
    code, shown = await ask("export", the, "--outcome", "skipped")
    assert [row["reason"] for row in read_csv(shown)] == ["no_address"]
    code, shown = await ask("stop", the)
    assert (code, "broadcast_ended" in shown) == (1, True)


async def test_export_without_the_scope_for_users(stack: Stack) -> None:
    """A key that cannot read users exports the recipients without addresses, and is told why."""
    scopes = ["notifications:read", "notifications:write"]
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        issued = await tidings.api_keys.create(NewApiKey(name="Exporter", scopes=scopes))
        reader = await tidings.users.add(NewUser(email="exported@commands.example"))
        await tidings.audiences.put("exported", NewAudience(name="Exported"))
        await tidings.audiences.change_members("exported", add=[reader.id])

    async def ask(*words: str) -> str:
        code, shown = await run_command("broadcasts", *words, "--url", stack.gateway, "--api-key", issued.key)
        assert code == 0, shown
        return shown

    news = ["--audience", "exported", "--subject", "News", "--text", "All is well.", "--yes", "--json"]
    the = json.loads(await ask("start", *news))["id"]
    await ask("show", the, "--wait")
    shown = await ask("export", the)
    assert "lacks the scope users:read" in shown
    assert (str(reader.id) in shown, "exported@" in shown) == (True, False)


async def test_pausing_a_broadcast(stack: Stack, tmp_path) -> None:
    """A paused broadcast can be corrected, resumed and stopped."""

    async def ask(command: str, *words: str) -> str:
        code, shown = await run_command("broadcasts", command, *words, "--home", str(stack.home))
        assert code == 0, shown
        return shown

    news = ["--audience", "everyone", "--subject", "News", "--text", "All is well.", "--yes", "--json"]
    the = json.loads(
        await ask("start", *news, "--send-at", f"{now() + timedelta(days=1):%Y-%m-%dT%H:%M:%SZ}")
    )["id"]
    assert (await ask("pause", the)).startswith(f"{the}  paused")
    found = json.loads(await ask("edit", the, "--subject", "Good news", "--per-second", "5", "--json"))
    assert found["notification"]["category"] == "marketing"
    email = found["notification"]["content"]["email"]
    assert (email["subject"], email["text"], found["per_second"]) == ("Good news", "All is well.", 5)
    html = tmp_path / "news.html"
    html.write_text("<p>All is well.</p>")
    assert "--html does not change the text part" in await ask("edit", the, "--html", str(html))
    assert "--text does not change the html part" in await ask("edit", the, "--text", "All is good.")
    assert "does not change" not in await ask("edit", the, "--text", "Good.", "--html", str(html))
    await ask("edit", the, "--warm-up", "500", "--warm-up-per", "hour", "--warm-up-growth", "2")
    await ask("edit", the, "--warm-up-max", "900")
    assert "600 per hour, growing by a factor of 2 up to 900" in await ask("edit", the, "--warm-up", "600")
    assert "up to 900" not in await ask("edit", the, "--warm-up-max", "0")
    assert "0 users would get it again" in await ask("retry", the, "--dry-run")
    assert (await ask("resume", the)).startswith(f"{the}  scheduled")
    assert (await ask("stop", the)).startswith(f"{the}  stopped")


async def test_skipping_one_off_recipients(stack: Stack) -> None:
    """Only `--include-one-off` adds an address that just got a notification."""
    domain = f"{uuid4().hex}.example"
    options = ("--subject", "News", "--text", "All is well.", "--home", str(stack.home))
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.add(NewUser(email=f"reader@{domain}"))
        await tidings.audiences.put(
            domain, NewAudience(name=domain, filter={"field": "domain", "is": domain})
        )
    assert (await run_command("send", "--to", f"invitee@{domain}", "--category", "general", *options))[0] == 0

    command = ("broadcasts", "start", "--audience", domain, "--dry-run", "--complete", *options)
    for option, words in (
        ((), "1 user"),
        (("--skip-one-off",), "1 user"),
        (("--include-one-off",), "2 users"),
    ):
        _, shown = await run_command(*command, *option)
        assert (f"{words} would get it" in shown, "1 one-off recipient" in shown) == (True, True), shown


async def test_newest_version_needs_an_option(stack: Stack) -> None:
    """Resuming does not ask about a newer version of the template. It warns, and names the version."""
    name = f"versions-{uuid4().hex[:8]}"

    def saying(subject: str) -> TemplateContent:
        email = EmailContent(subject=subject, text="Hi")
        return TemplateContent(content={"en": LocalContent(email=email)}, category="marketing")

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.publish(name, saying("Nwes"))
        await tidings.audiences.put(name, NewAudience(name=name))
        tomorrow = (now() + timedelta(days=1)).isoformat()
        words = ("--audience", name, "--template", name, "--send-at", tomorrow)
        await at_terminal(stack, "y\n", "broadcasts", "start", *words)
        started = await anext(one async for one in tidings.broadcasts.find() if one.audience == name)
        await tidings.broadcasts.pause(started.id)
        await tidings.authoring.publish(name, saying("News"))
        words = ("broadcasts", "resume", str(started.id))
        code, output, screen = await run_at_terminal("\n", *words, "--home", str(stack.home))
        assert (code, "(version 1)" in output, "(outdated_template)" in screen) == (0, True, True), screen
        await tidings.broadcasts.pause(started.id)
        assert "(version 2)" in await at_terminal(stack, "", *words, "--newest-template")
        await tidings.broadcasts.stop(started.id)
