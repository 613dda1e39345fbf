"""`tidings send`, `status`, `explain`, `cancel` and `run` as a person types them."""

import json
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from click import Group

from client.remote import Reply, running_server
from support.commands import run_command, run_process
from support.ports import free_port
from support.stack import Stack
from tidings.cli.app import LazyCommand, app
from tidings.cli.ports import SERVICES
from tidings.client import Tidings
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.contents import INLINE, InlineContent
from tidings.contracts.explaining import Would
from tidings.contracts.notifications import NewNotification
from tidings.contracts.senders import NewSender
from tidings.contracts.users import NewUser
from tidings.kit.ids import new_id, now
from tidings.kit.security.signed_links import as_text
from tidings.push.providers.webpush.keys import public_point, read_private_key

pytestmark = pytest.mark.journey

VALUES = ("--var", "name=Ada", "--var", "link=https://example.com/start")


def _send(stack: Stack, channel: str, *more: str) -> list[str]:
    user = ("--user", stack.ready["user_id"], "--template", "welcome")
    return ["send", "--home", str(stack.home), "--channel", channel, *user, *more]


def test_lists_of_commands_repeat_their_help() -> None:
    """The summary of a command that is not imported yet is the first sentence of its own help."""
    groups = [app, *(one for one in app.commands.values() if isinstance(one, Group))]
    entries = [one for group in groups for one in group.commands.values() if isinstance(one, LazyCommand)]
    assert [one.help for one in entries] == [one.load().get_short_help_str(80) for one in entries]


async def test_help_of_run_names_every_service() -> None:
    """`tidings run --help` lists the possible values of SERVICE."""
    _, shown = await run_command("run", "--help")
    assert [name for name in SERVICES if name not in shown] == []


@pytest.mark.parametrize("channel", ["email", "push", "inbox"])
async def test_send_and_wait(stack: Stack, channel: str) -> None:
    """A notification that the provider took ends with its timeline and exit code 0."""
    code, shown = await run_command(*_send(stack, channel, *VALUES, "--wait"))
    assert code == 0, shown
    assert [word for word in ("accepted", "queued", "sent") if word not in shown] == []


async def test_send_without_a_template(stack: Stack) -> None:
    """A category with a subject or a title is enough. The errors name the options that are missing."""
    command = ("send", "--home", str(stack.home), "--user", stack.ready["user_id"])
    code, shown = await run_command(*command, "--subject", "Late", "--text", "Sorry")
    assert (code, shown.count("Name a --category"), "$." in shown) == (1, 1, False), shown
    command += ("--category", "transactional")
    code, shown = await run_command(*command, "--subject", "Late", "--text", "On {{ day }}", "--wait")
    assert (code, "sent" in shown) == (0, True), shown
    (email,) = [one for one in await stack.inbox() if one["subject"] == "Late"]
    assert email["text"].strip() == "On {{ day }}"
    code, shown = await run_command(*command, "--channel", "inbox", "--title", "Late", "--wait")
    assert (code, "sent" in shown) == (0, True), shown
    code, shown = await run_command(*command)
    assert (code, "Add the content" in shown) == (2, True)


@pytest.mark.parametrize("more", [(), ("--wait",), ("--dry-run",)], ids=str)
async def test_send_prints_warnings(stack: Stack, more: tuple[str, ...]) -> None:
    """Warnings are printed, also before waiting and in a dry run."""
    command = ("send", "--home", str(stack.home), "--user", stack.ready["user_id"], "--category", "general")
    command += ("--subject", "News", "--text", "News", "--actor", str(new_id()))
    code, shown = await run_command(*command, *more)
    assert (code, "(unknown_actor)" in shown) == (0, True), shown


async def test_send_asks_what_to_do_with_the_tag(stack: Stack) -> None:
    """The error names both options, and each of them works."""
    command = ("send", "--home", str(stack.home), "--user", stack.ready["user_id"], "--category", "general")
    command += ("--subject", "News", "--text", "{{ unsubscribe_url }}")
    code, refusal = await run_command(*command)
    assert code == 1
    for option in ("--fill-unsubscribe-url", "--no-fill-unsubscribe-url"):
        assert f"add {option}" in refusal
        code, shown = await run_command(*command, option)
        assert code == 0, shown


async def test_wait_prints_the_cause_of_a_delay() -> None:
    """The cause is printed once, while the notification is still waiting."""
    at = "2026-01-31T12:00:00Z"
    accepted = {"id": str(new_id()), "request_id": "a", "status": "accepted", "accepted_at": at}
    known = {"channel": "email", "user_id": "a", "template_id": "a", "priority": "normal", "updated_at": at}
    step = {"status": "parked", "at": at, "detail": "535 Wrong password [/auth]"}
    parked = accepted | known | {"status": "parked", "settled": False, "timeline": [step]}
    sent = accepted | known | {"status": "sent", "settled": True}
    async with running_server() as server:
        remote = server.fresh()
        remote.replies(*map(Reply, (accepted, parked, parked, sent)))
        command = ("send", "--url", remote.url, "--api-key", "tdg_live_x", "--user", "a", "--template", "a")
        code, shown = await run_command(*command, "--wait")
    assert (code, shown.count("parked: 535 Wrong password [/auth]")) == (0, 1), shown


async def test_send_that_fails(stack: Stack) -> None:
    """A refused notification ends with the server's words and exit code 1."""
    # Without an enhanced code nothing says that the address is dead, so it is not suppressed.
    address = "refused@example.com"
    await stack.faults(
        {"provider": "smtp", "smtp_code": 550, "text": "not now", "times": 1, "match": address}
    )
    command = ("send", "--home", str(stack.home), "--to", address, "--template", "welcome")
    code, shown = await run_command(*command, *VALUES, "--wait")
    assert code == 1, shown
    assert "failed (recipient_refused)" in shown
    assert "550" in shown


async def test_status(stack: Stack) -> None:
    """`send` prints the id alone, and `status` shows that notification, as a page or as JSON."""
    _, shown = await run_command(*_send(stack, "email", *VALUES))
    notification_id = shown.strip()
    settled = await stack.wait_settled(notification_id)
    where = (notification_id, "--home", str(stack.home))
    assert f"{notification_id}  email  sent" in (await run_command("status", *where))[1]
    code, shown = await run_command("status", *where, "--json")
    assert code == 0
    assert json.loads(shown) == settled


async def test_explain(stack: Stack) -> None:
    """The state in a sentence and each decision on a line of its own, or as the API answers."""
    _, shown = await run_command(*_send(stack, "email", *VALUES))
    notification_id = shown.strip()
    await stack.wait_settled(notification_id)
    command = ("explain", notification_id, "--home", str(stack.home))
    code, shown = await run_command(*command)
    assert code == 0, shown
    lines = [line.split() for line in shown.splitlines()]
    assert lines[0][0] == notification_id
    assert lines[1][:4] == ["It", "was", "sent:", "smtp"]
    assert ["attempt", "1"] in lines
    assert any(line[1:] == ["provider", "tried", "smtp:", "taken"] for line in lines)
    code, shown = await run_command(*command, "--json")
    assert (code, json.loads(shown)["id"]) == (0, notification_id)


@pytest.mark.parametrize("channel", Channel)
async def test_dry_runs_reach_every_channel(stack: Stack, channel: Channel) -> None:
    """`up` tells the gateway where the services are that decide in dry runs."""
    content = InlineContent(**{channel: INLINE[channel].saying("Hello")})
    asked = NewNotification(
        channel=channel, user_id=stack.ready["user_id"], content=content, category="general"
    )
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        outlook = await tidings.notifications.dry_run(asked)
    # Only a worker knows that the user of `up` has no destination.
    expected = (Would.NOT_SEND, Reason.NO_DESTINATION) if channel is Channel.CHAT else (Would.SEND, None)
    assert (outlook.would, outlook.reason) == expected, outlook


async def test_send_to_an_address(stack: Stack) -> None:
    """An address names the person; with an id beside it, or with neither, nothing is sent."""
    rest = ("--channel", "email", "--template", "welcome", *VALUES, "--home", str(stack.home))
    code, shown = await run_command("send", "--to", "cli@example.com", *rest)
    assert code == 0, shown
    assert (await stack.wait_settled(shown.strip()))["status"] == "sent"
    for who in ((), ("--to", "cli@example.com", "--user", stack.ready["user_id"])):
        code, shown = await run_command("send", *who, *rest)
        assert (code, "Add the recipient" in shown) == (2, True)


async def test_send_from_a_sender(stack: Stack) -> None:
    """`--sender` selects a stored sender, and another id is rejected."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.senders.put("cli-shop", NewSender(address="shop@tidings.example", name="Shop"))
    to = ("--to", "sender@example.com", "--subject", "Hello", "--text", "Hello", "--home", str(stack.home))
    to += ("--category", "transactional")
    code, shown = await run_command("send", *to, "--sender", "cli-shop", "--wait")
    assert code == 0, shown
    (email,) = await stack.inbox("sender@example.com")
    assert email["from"] == "Shop <shop@tidings.example>"
    code, shown = await run_command("send", *to, "--sender", "cli-shopp")
    assert (code, "cli-shopp" in shown) == (1, True)


async def test_same_request_id(stack: Stack) -> None:
    """The same request id sends once."""
    command = _send(stack, "email", *VALUES, "--request-id", "order-1")
    first, second = [await run_command(*command) for _ in range(2)]
    assert first == second


async def test_send_later(stack: Stack) -> None:
    """`--send-at` waits for the time, `--send-at-local` for that time in the user's time zone."""
    moment = (now() + timedelta(days=2)).replace(microsecond=0)
    wall = moment.replace(tzinfo=None).isoformat()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email="later@example.com", time_zone="Asia/Tokyo"))
    send = ("send", "--home", str(stack.home), "--user", str(user.id), "--template", "welcome", *VALUES)
    for when in (("--send-at", moment.isoformat()), ("--send-at-local", wall)):
        late = ("--priority", "bulk", "--expires-at", (moment + timedelta(days=2)).isoformat())
        code, shown = await run_command(*send, *when, *late)
        assert code == 0, shown
        command = ("status", shown.strip(), "--home", str(stack.home), "--json")
        found = json.loads((await run_command(*command))[1])
        assert (found["status"], found["priority"]) == ("scheduled", "bulk")
        assert abs(datetime.fromisoformat(found["send_at"]) - moment) < timedelta(days=1)


@pytest.mark.parametrize(
    ("more", "status"),
    [(("--also", "email"), "accepted"), (("--fallback", "email", "--fallback-after", "600"), "scheduled")],
)
async def test_send_on_several_channels(stack: Stack, more: tuple[str, ...], status: str) -> None:
    """The first one's id is printed, and the others' with their channel and state; or all of it as JSON."""
    command = _send(stack, "push", *VALUES, *more, "--request-id", f"both-{status}")
    code, shown = await run_command(*command)
    assert code == 0, shown
    code, answered = await run_command(*command, "--json")
    assert code == 0, answered
    accepted = json.loads(answered)
    (other,) = accepted["others"]
    results = {line for line in shown.splitlines() if not line.startswith("Warning: ")}
    assert results == {accepted["id"], f"{other['id']}  email  {status}"}
    assert "Warning" not in shown


async def test_send_once_with_a_business_key(stack: Stack) -> None:
    """The second with the same key prints the first's id, and says that nothing new is sent."""
    command = _send(stack, "email", *VALUES, "--dedupe-key", "order-17", "--dedupe-seconds", "86400")
    first = await run_command(*command)
    code, shown = await run_command(*command)
    assert (code, first[0]) == (0, 0)
    assert first[1].strip() in shown
    assert "Nothing new is sent" in shown


async def test_move_and_cancel_by_replace_key(stack: Stack) -> None:
    """The second reminder names the one that it replaces, and `cancel` finds it by the key."""
    key = ("--replace-key", "table-17")
    command = _send(stack, "email", *VALUES, *key, "--send-at")
    _, first = await run_command(*command, (now() + timedelta(hours=1)).isoformat())
    _, second = await run_command(*command, (now() + timedelta(hours=2)).isoformat())
    assert f"Replaces {first.strip()}" in second
    code, shown = await run_command("cancel", *key, "--dry-run", "--home", str(stack.home))
    assert (code, shown.strip()) == (0, "1 notification would be cancelled")


@pytest.mark.parametrize("more", [(), ("--dry-run",)])
async def test_cancel_shows_warnings(more: tuple[str, ...]) -> None:
    """A cancel that finds nothing shows the gateway's warning."""
    warning = {"code": "other_api_key_waits", "field": "$.filter.replace_key", "message": "It will arrive"}
    nothing = {"cancelled": 0, "refused": 0, "left": 0, "unknown": [], "items": []}
    async with running_server() as server:
        remote = server.fresh()
        remote.replies(Reply(nothing | {"warnings": [warning]}))
        where = ("--url", remote.url, "--api-key", "tdg_live_x")
        code, shown = await run_command("cancel", *where, "--replace-key", "table-17", *more)
    assert (code, "It will arrive" in shown) == (0, True), shown


async def test_dry_run(stack: Stack) -> None:
    """Every decision is shown and nothing is sent; exit code 1 and why, where it would not be."""
    more = ("--fallback", "push", "--request-id", "never", "--dry-run")
    code, shown = await run_command(*_send(stack, "email", *VALUES, *more))
    assert code == 0, shown
    assert shown.startswith("would be sent")
    assert "\nemail: would be sent" in shown
    assert "\npush, as fallback: would wait until " in shown
    assert any(line.split()[:2] == ["quiet_hours", "passed"] for line in shown.splitlines())
    command = _send(stack, "email", "--var", "name=Ada", "--request-id", "never", "--dry-run")
    code, shown = await run_command(*command)
    assert code == 1
    assert shown.startswith("would not be sent")
    assert "(missing_variable)" in shown
    code, shown = await run_command(*command, "--json")
    assert (code, json.loads(shown)["code"]) == (1, "missing_variable")
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        assert [one async for one in tidings.notifications.find(request_id="never")] == []


@pytest.mark.parametrize(
    ("more", "words"),
    [
        (("--send-at", "tomorrow"), "'tomorrow' is not a valid date and time. Write it as 2027-"),
        (("--send-at", "2027-01-31T09:00:00"), "has no UTC offset"),
        (("--expires-at", "2027-01-31T09:00:00"), "has no UTC offset"),
        (("--send-at-local", "2027-01-31T09:00:00Z"), "or use --send-at"),
        (
            ("--send-at", "2027-01-31T09:00:00Z", "--send-at-local", "2027-01-31T09:00:00"),
            "Use either --send-at or",
        ),
        (("--fallback-after", "60"), "also need a --fallback"),
        (("--fallback-unless", "sent"), "also need a --fallback"),
        (("--dedupe-seconds", "60"), "also needs a --dedupe-key"),
        (("--dry-run", "--wait"), "Use either --dry-run or --wait"),
    ],
)
async def test_conflicting_options(more: tuple[str, ...], words: str) -> None:
    """Options that contradict each other are explained without a request, with exit code 2."""
    command = ("send", "--url", f"http://127.0.0.1:{free_port()}", "--api-key", "tdg_live_x")
    asked = ("--channel", "push", "--user", "ada", "--template", "welcome")
    code, shown = await run_command(*command, *asked, *more)
    assert code == 2
    assert words in " ".join(shown.split())


async def test_cancel(stack: Stack) -> None:
    """A waiting notification is cancelled and shown with the reason. After it was sent, this fails."""
    waiting = await stack.accept(send_at=(now() + timedelta(hours=1)).isoformat())
    command = ("cancel", "--home", str(stack.home))
    code, shown = await run_command(*command, waiting, "--reason", "Withdrawn")
    assert code == 0, shown
    assert "Withdrawn" in shown
    sent = await stack.accept()
    await stack.wait_settled(sent)
    code, shown = await run_command(*command, sent)
    assert code == 1
    assert "is already sent" in shown
    assert "(already_settled)" in shown


async def test_cancel_names_what_still_waits(stack: Stack) -> None:
    """If the request has other notifications, the command shows how to cancel them."""
    both = await stack.accept(also=["push"], send_at=(now() + timedelta(hours=1)).isoformat())
    _, shown = await run_command("cancel", "--home", str(stack.home), both)
    assert f"tidings cancel --group {both}" in " ".join(shown.split())


async def test_number_for_a_ready_made_template(stack: Stack) -> None:
    """A template that asks for a number gets it from --var, and from --variables."""
    rest = ("--to", "numbers@example.com", "--template", "password-reset", *VALUES, "--home", str(stack.home))
    for minutes in (("--var", "valid_minutes=30"), ("--variables", '{"valid_minutes": 30}')):
        code, shown = await run_command("send", *rest, *minutes, "--wait")
        assert code == 0, shown


async def test_address_of_the_console(stack: Stack) -> None:
    """The console says that it is not the gateway."""
    where = ("--url", stack.ready["console"]["url"], "--api-key", stack.ready["api_key"])
    code, shown = await run_command("send", "--to", "ada@example.com", "--template", "welcome", *where)
    assert (code, "This is the console" in shown) == (1, True), shown


async def test_repeat(stack: Stack) -> None:
    """A notification is sent again, and the new id is printed."""
    sent = await stack.accept()
    await stack.wait_settled(sent)
    code, shown = await run_command("repeat", "--home", str(stack.home), sent, "--reason", "Deleted")
    assert code == 0, shown
    repeated = await stack.notification(shown.strip())
    assert (repeated["replay_of"], repeated["note"]) == (sent, "Deleted")
    await stack.wait_settled(repeated["id"])


async def test_repeat_with_secrets(stack: Stack) -> None:
    """The code of an email was deleted once it was sent: the command names it, and takes a new one."""
    sent = await stack.accept(template_id="one-time-code", variables={"code": "482916", "valid_minutes": 10})
    await stack.wait_settled(sent)
    again = ("repeat", "--home", str(stack.home), sent)
    code, shown = await run_command(*again)
    assert (code, "$.variables.code" in shown, "deleted_secret" in shown) == (1, True, True), shown
    code, shown = await run_command(*again, "--var", "code=171819")
    assert code == 0, shown
    await stack.wait_settled(shown.strip())


async def test_refusal(stack: Stack) -> None:
    """A refused request shows the problem's words, its code and each field at fault."""
    code, shown = await run_command(*_send(stack, "email", "--var", "name=Ada"))
    assert code == 1
    assert "(missing_variable)" in shown
    assert "$.variables.link" in shown


async def test_wrong_key(stack: Stack) -> None:
    """A named gateway and key are used in place of the home's."""
    env = {"TIDINGS_URL": stack.gateway, "TIDINGS_API_KEY": "tdg_live_" + "x" * 40}
    code, shown = await run_command(*_send(stack, "email", *VALUES), env=env)
    assert code == 1
    assert "unknown_api_key" in shown


async def test_malformed_variable(stack: Stack) -> None:
    """A value without a name is explained."""
    code, shown = await run_command(*_send(stack, "email", "--var", "Ada"))
    assert code == 1
    assert "--var name=Ada" in shown


async def test_nothing_runs(tmp_path: Path) -> None:
    """Without a running Tidings the way to start one is shown."""
    unknown = "01a20277-9a89-778f-a4fe-f55bf1171cc2"
    code, shown = await run_command("status", unknown, "--home", str(tmp_path))
    assert code == 1
    assert "tidings up" in shown
    url = f"http://127.0.0.1:{free_port()}"
    gone = ("--url", url, "--api-key", "tdg_live_x")
    code, shown = await run_command("status", unknown, *gone)
    assert code == 1
    assert f"Nothing responds at {url}" in shown


async def test_run_without_settings(tmp_path: Path) -> None:
    """A service without its settings names every missing variable and ends with exit code 2."""
    code, shown = await run_process(tmp_path, "run", "users")
    assert code == 2
    assert "TIDINGS_USERS_DATABASE_URL is not set" in shown
    assert "TIDINGS_SERVICE_SECRET is not set" in shown


async def test_push_keys() -> None:
    """Each call makes a new pair, whose public half is what browsers take as `applicationServerKey`."""
    code, shown = await run_command("push", "keys", "--json")
    assert code == 0, shown
    made, again = json.loads(shown), json.loads((await run_command("push", "keys", "--json"))[1])
    point = public_point(read_private_key(made["private"]).public_key())
    assert as_text(point) == made["public"]
    assert made["private"] != again["private"]
