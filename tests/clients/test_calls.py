"""The requests of the client for applications, and its results and errors."""

import asyncio
import logging
import pickle
import re
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import pytest

from client.remote import Remote, Reply, problem
from clients.conftest import ACCEPTED, KEY, Both
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings_client import AsyncTidings, Refused, Tidings, TidingsError, Unavailable

USER = UUID("01990c3e-2b1f-7c41-9a55-6f0d3c8e7b21")
DOWN = problem(503, "starting")


class Translated:
    """Text that becomes one when it is read, as frameworks have it."""

    def __getattr__(self, name: str) -> object:
        return getattr(str(self), name)

    def __str__(self) -> str:
        return "Olá"


async def test_sending(ask: Both, remote: Remote) -> None:
    """One call becomes one request, with the API's field names."""
    accepted = await ask("send", "ada@example.com", "welcome", {"name": "Ada"}, priority="critical")
    assert (accepted.status, accepted.accepted_at) == ("accepted", datetime(2026, 1, 31, 12, tzinfo=UTC))
    (asked,) = remote.asked
    assert (asked.method, asked.path) == ("POST", "/v1/notifications")
    assert asked.headers["authorization"] == f"Bearer {KEY}"
    assert asked.body == {
        "to": "ada@example.com",
        "template_id": "welcome",
        "variables": {"name": "Ada"},
        "priority": "critical",
    }


@pytest.mark.parametrize(
    ("fields", "channel"),
    [
        ({}, None),
        ({"also": ["push"]}, "email"),
        ({"fallback": {"channel": "push"}}, "email"),
        ({"to": ["ada@example.com"]}, None),
        ({"to": []}, None),
        ({"topic": "issue:17"}, None),
        ({"actor": "bob"}, None),
        ({"topic": "issue:17", "channel": "push"}, "push"),
        ({"topic": "issue:17", "template": None, "subject": "Hello"}, "email"),
    ],
)
async def test_default_channel(ask: Both, remote: Remote, fields: dict, channel: str | None) -> None:
    """Templates choose their channels. Other calls are emails, alone and in a batch."""
    remote.replies(ACCEPTED, Reply({"accepted": 1, "refused": 0, "items": []}))
    usual = {"to": "ada@example.com", "template": "comment"}
    await ask("send", **usual | fields)
    await ask("send_many", [usual | fields])
    await ask("send_many", [{}], **usual | fields)
    single, *batches = (asked.body for asked in remote.asked)
    assert single.get("channel") == channel
    assert [batch["defaults"] | batch["notifications"][0] for batch in batches] == [single, single]


async def test_own_ids_can_be_numbers(ask: Both, remote: Remote) -> None:
    """An actor, the entries of a list and the user of a frequency are named as followers are."""
    user = {"id": str(USER), "created_at": "2026-01-31T12:00:00Z", "updated_at": "2026-01-31T12:00:00Z"}
    remote.replies(ACCEPTED, Reply({"users": [user]}), Reply({}))
    await ask("send", [43, USER], "comment", actor=42)
    await ask("set_frequency", 42, "comments", "day")
    sent, _, changed = remote.asked
    assert sent.body == {"to": ["43", str(USER)], "actor": "42", "template_id": "comment"}
    assert changed.path == f"/v1/users/{USER}/preferences"


async def test_missing_recipient_does_not_mean_followers(ask: Both, remote: Remote) -> None:
    """A recipient who is None by mistake is sent as null, which every gateway rejects."""
    about = {"template": "comment", "topic": "issue:17"}
    await ask("send", None, **about)
    await ask("send_to_followers", "issue:17", "comment", to=None)
    await ask("send_to_followers", "issue:17", "comment")
    await ask("send", {"followers": True}, **about)
    assert [asked.body["to"] for asked in remote.asked] == [None, None, *[{"followers": True}] * 2]
    remote.replies(Reply({"accepted": 0, "refused": 1, "items": []}))
    for own, default in (({"to": None}, {}), ({"to": None}, {"to": USER}), ({}, {"to": None})):
        await ask("send_many", [own], **about | default)
        assert remote.asked[-1].body["notifications"][0]["to"] is None


async def test_results_show_duplicates_and_warnings(ask: Both, remote: Remote) -> None:
    """The result of a single notification and the items of a batch have both fields."""
    warning = {"code": "unknown_category", "field": "$.category", "message": "There is no category"}
    result = {"id": str(USER), "request_id": "a", "status": "accepted", "accepted_at": "2026-01-31T12:00:00Z"}
    result |= {"deduplicated": True, "warnings": [warning]}
    remote.replies(Reply(result), Reply({"accepted": 1, "refused": 0, "items": [{"index": 0} | result]}))
    single = await ask("send", USER, "welcome")
    (item,) = (await ask("send_many", [{"to": USER}], template="welcome")).items
    for one in (single, item):
        assert (one.deduplicated, [found.code for found in one.warnings]) == (True, ["unknown_category"])


async def test_token_for_an_inbox(ask: Both, remote: Remote) -> None:
    """The response is complete, so that an endpoint can return it to the browser."""
    token = {"access_token": "eyJ", "token_type": "Bearer", "expires_in": 900, "scope": "inbox"}
    remote.replies(Reply(token))
    assert await ask("inbox_token", "customer-4711") == token
    assert remote.asked[0].body == {"recipient": "customer-4711", "seconds": 900, "preferences": False}


async def test_content_without_a_template(ask: Both, remote: Remote) -> None:
    """A subject and a text become an email, and a recipient can be named by their Tidings id."""
    await ask(
        "send",
        USER,
        subject="Late",
        text="It comes on Friday.",
        email={"attachments": [{"filename": "a.txt", "content": b"a"}]},
    )
    assert remote.asked[0].body == {
        "channel": "email",
        "user_id": str(USER),
        "content": {"email": {"subject": "Late", "text": "It comes on Friday."}},
        "email": {"attachments": [{"filename": "a.txt", "content": "YQ=="}]},
    }


async def test_text_message_without_a_template(ask: Both, remote: Remote) -> None:
    """On the channel `sms`, a text is enough."""
    await ask("send", "+447900900123", text="Your table is ready", channel="sms")
    assert remote.asked[0].body == {
        "channel": "sms",
        "to": "+447900900123",
        "content": {"sms": {"text": "Your table is ready"}},
    }


async def test_selecting_a_sender(ask: Both, remote: Remote) -> None:
    """`sender` is an option of the email, and senders can be found by their address."""
    await ask("send", USER, "welcome", sender="shop", email={"cc": ["bob@example.com"]})
    assert remote.asked[0].body["email"] == {"sender": "shop", "cc": ["bob@example.com"]}
    remote.replies(Reply({"senders": [{"id": "shop", "address": "a+b@shop.example", "name": "Shop"}]}))
    (sender,) = await ask("find_senders", "a+b@shop.example")
    assert (sender.id, remote.asked[1].query) == ("shop", {"address": "a+b@shop.example"})


async def test_retries_have_one_idempotency_key(ask: Both, remote: Remote) -> None:
    """The same request is repeated if the gateway restarts, is slow, or still processes the first one."""
    remote.replies(
        DOWN, Reply(b"<html>Bad Gateway</html>", 502), problem(409, "idempotency_in_progress"), ACCEPTED
    )
    await ask("send", "ada@example.com", "welcome")
    keys = {asked.headers["idempotency-key"] for asked in remote.asked}
    assert (len(remote.asked), len(keys)) == (4, 1)
    await ask("send", "ada@example.com", "welcome")
    assert remote.asked[-1].headers["idempotency-key"] not in keys


async def test_a_refusal(ask: Both, remote: Remote) -> None:
    """The error is raised immediately, names the reason and the fields, and survives a task queue."""
    remote.replies(problem(422, "missing_variable"))
    with pytest.raises(Refused) as caught:
        await ask("send", "ada@example.com", "welcome")
    assert len(remote.asked) == 1
    for error in (caught.value, pickle.loads(pickle.dumps(caught.value))):  # noqa: S301 - our own
        assert (error.code, error.errors[0].field, error.problem.status) == (
            "missing_variable",
            "$.name",
            422,
        )
        assert str(error) == "It is missing_variable (missing_variable)"


async def test_values_without_a_json_form(ask: Both, remote: Remote) -> None:
    """Translated text, times and numbers are sent. Values without a JSON form are rejected before sending."""
    await ask(
        "send", "ada@example.com", "welcome", {"name": Translated(), "price": Decimal("9.90"), "id": USER}
    )
    assert remote.asked[0].body["variables"] == {"name": "Olá", "price": "9.90", "id": str(USER)}
    with pytest.raises(Refused, match="object"):
        await ask("send", "ada@example.com", "welcome", {"name": object()})


@pytest.mark.parametrize("kind", [Tidings, AsyncTidings])
async def test_patience_is_shared_by_all_calls(kind: type, remote: Remote) -> None:
    """After the patience is used up, further calls fail immediately."""
    ask = Both(kind(remote.url, KEY, patience=TIMEOUT))
    beyond_patience = Reply(DOWN.body, 503, headers={"Retry-After": f"{2 * TIMEOUT:.0f}"})
    remote.replies(DOWN, beyond_patience, DOWN, ACCEPTED)
    with pytest.raises(Unavailable, match="starting"):
        await ask("send", "ada@example.com", "welcome")
    assert len(remote.asked) == 2
    remote.asked.clear()
    with pytest.raises(Unavailable):
        await ask("send", "ada@example.com", "welcome")
    assert len(remote.asked) == 1
    await ask("send", "ada@example.com", "welcome")
    await ask("close")


async def test_patience_of_the_environment(remote: Remote, monkeypatch: pytest.MonkeyPatch) -> None:
    """TIDINGS_PATIENCE sets how long a client waits by default."""
    remote.replies(DOWN)
    monkeypatch.setenv("TIDINGS_PATIENCE", "0")
    async with AsyncTidings(remote.url, KEY) as tidings:
        with pytest.raises(Unavailable):
            await tidings.send("ada@example.com", "welcome")
    assert len(remote.asked) == 1
    monkeypatch.setenv("TIDINGS_PATIENCE", "soon")
    async with AsyncTidings(remote.url, KEY) as tidings:
        with pytest.raises(Refused, match="TIDINGS_PATIENCE"):
            await tidings.send("ada@example.com", "welcome")


async def test_default_patience_outlasts_a_restart(remote: Remote, monkeypatch, caplog) -> None:
    """Without a setting, a call waits for a gateway that is back in ten seconds."""
    monkeypatch.delenv("TIDINGS_PATIENCE", raising=False)
    remote.replies(Reply(DOWN.body, 503, headers={"Retry-After": "10"}))
    async with AsyncTidings(remote.url, KEY) as tidings:
        sending = asyncio.create_task(tidings.send("ada@example.com", "welcome"))
        await eventually(lambda: sending.done() or "next try in 10.0 s" in caplog.text)
        assert sending.cancel()
        await asyncio.wait([sending])


@pytest.mark.parametrize("code", ["address_changed", "duplicate_schedule", "duplicate_broadcast"])
async def test_conflict_is_not_retried(ask: Both, remote: Remote, code: str) -> None:
    """A 409 that only the caller can resolve is a refusal."""
    remote.replies(problem(409, code), ACCEPTED)
    with pytest.raises(Refused, match=code):
        await ask("call", "POST /v1/schedules", body={})
    assert len(remote.asked) == 1


async def test_failed_download_is_no_outage(ask: Both, remote: Remote) -> None:
    """A file server that is down does not use up the patience of other calls."""
    no_file = Reply(problem(503, "attachment_unavailable").body, 503, headers={"Retry-After": "3600"})
    remote.replies(no_file, DOWN, ACCEPTED)
    with pytest.raises(Unavailable, match="attachment_unavailable"):
        await ask("send", "ada@example.com", "receipt")
    await ask("send", "ada@example.com", "code")
    assert len(remote.asked) == 3


async def test_attachments_get_time_for_their_download(ask_hastily: Both, remote: Remote) -> None:
    """A response that would be too late for another request is awaited if the request has attachments."""
    remote.replies(Reply(ACCEPTED.body, 202, seconds=1.2))
    email = {"attachments": [{"filename": "a.pdf", "url": f"{remote.url}/a.pdf"}]}
    assert (await ask_hastily("send", "ada@example.com", "receipt", email=email)).status == "accepted"


async def test_a_limit(ask_hastily: Both, remote: Remote) -> None:
    """If the gateway asks for a wait beyond the client's patience, the call fails and says how long."""
    limited = problem(429, "rate_limited")
    remote.replies(Reply(limited.body, 429, headers={"Retry-After": "30"}))
    with pytest.raises(Unavailable) as caught:
        await ask_hastily("send", "ada@example.com", "welcome")
    assert (caught.value.retry_after, len(remote.asked)) == (30, 1)


async def test_web_page_instead_of_the_gateway(ask_hastily: Both, remote: Remote) -> None:
    """The error asks for the URL, which may be that of the console, and does not quote the page."""
    remote.replies(
        Reply(b"<html>Not Found</html>", 404, headers={"Content-Type": "text/html; charset=utf-8"})
    )
    with pytest.raises(Refused, match="Check the URL") as caught:
        await ask_hastily("find_senders", "a@example.com")
    assert "<html>" not in str(caught.value)


@pytest.mark.parametrize(
    ("reply", "kind", "code"),
    [
        (Reply(b"", 301, headers={"Location": "https://other.example/"}), Refused, "redirected"),
        (Reply(b"<html>Not Found</html>", 404), Refused, "unknown"),
        (Reply(b"<html>Sign in</html>", 200), Unavailable, "unreadable_answer"),
        (Reply(b"\xff", 500), Unavailable, "unknown"),
    ],
)
async def test_unexpected_responses(
    ask_hastily: Both, remote: Remote, reply: Reply, kind: type[TidingsError], code: str
) -> None:
    """Any unexpected response raises one of the two exceptions."""
    remote.replies(reply)
    with pytest.raises(kind) as caught:
        await ask_hastily("send", "ada@example.com", "welcome")
    assert caught.value.code == code


async def test_waits_are_logged(
    ask: Both, remote: Remote, caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    """The log explains why a call takes long, without addresses, and nothing is printed."""
    caplog.set_level(logging.INFO)
    remote.replies(DOWN, ACCEPTED)
    await ask("send", "ada@example.com", "welcome", {"name": "Ada"})
    ours = [record.getMessage() for record in caplog.records if record.name == "tidings_client"]
    assert len(ours) == 1
    assert "starting" in ours[0]
    assert "example.com" not in caplog.text
    # The log may contain lines of services that other tests run in this process.
    printed = "".join(capfd.readouterr()).splitlines()
    assert [line for line in printed if not re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \[", line)] == []


async def test_people_and_devices(ask: Both, remote: Remote) -> None:
    """Your own ids are escaped in paths."""
    remote.replies(Reply({"id": str(USER), "external_id": "a/b", "provider": "fcm"}))
    user = await ask("put_user", "a/b ç", email="ada@example.com")
    device = await ask("add_device", user.id, "fcm", "token")
    remote.replies(Reply(b"", 204))
    await ask("remove_device", user.id, device.id)
    await ask("remove_device", user.id, "https://push.example/w?t=a%2b")
    await ask("erase_user", user.id)
    assert [(asked.method, asked.path) for asked in remote.asked] == [
        ("PUT", "/v1/users/external/a%2Fb%20%C3%A7"),
        ("POST", f"/v1/users/{USER}/tokens"),
        ("DELETE", f"/v1/users/{USER}/tokens/{USER}"),
        ("DELETE", f"/v1/users/{USER}/tokens/https%3A%2F%2Fpush.example%2Fw%3Ft%3Da%252b"),
        ("DELETE", f"/v1/users/{USER}"),
    ]


async def test_destinations(ask: Both, remote: Remote) -> None:
    """An application adds, lists and removes the chat destinations of a user, by its own id."""
    stored = {"id": str(USER), "provider": "webhook", "shown": "example.com …hook"}
    remote.replies(
        Reply(stored | {"secret": "whsec_new"}), Reply({"destinations": [stored]}), Reply(b"", 204)
    )
    added = await ask("add_destination", "team/7", "webhook", "https://example.com/hook")
    (listed,) = await ask("destinations", "team/7")
    await ask("remove_destination", "team/7", listed.id)
    assert (added.secret, listed.secret) == ("whsec_new", None)
    assert remote.asked[0].headers["idempotency-key"], "a retry must get the generated secret too"
    path = "/v1/users/team%2F7/destinations"
    assert [(one.method, one.path) for one in remote.asked] == [
        ("POST", path),
        ("GET", path),
        ("DELETE", f"{path}/{USER}"),
    ]


async def test_audiences(ask: Both, remote: Remote) -> None:
    """An application stores a filter or a list, and changes who is on the list."""
    remote.replies(Reply({"id": "pro", "name": "Pro", "added": 1, "removed": 0, "unknown": ["bob"]}))
    await ask("put_audience", "pro", "Pro", {"field": "attributes.plan", "is": "pro"})
    await ask("put_audience", "testers", "Testers")
    changed = await ask("change_members", "testers", add=[USER, "bob"])
    assert (changed.added, changed.unknown) == (1, ["bob"])
    await ask("change_members", "testers", remove="bob")
    assert [(asked.method, asked.path, asked.body) for asked in remote.asked] == [
        ("PUT", "/v1/audiences/pro", {"name": "Pro", "filter": {"field": "attributes.plan", "is": "pro"}}),
        ("PUT", "/v1/audiences/testers", {"name": "Testers"}),
        ("POST", "/v1/audiences/testers/members", {"add": [str(USER), "bob"], "remove": []}),
        ("POST", "/v1/audiences/testers/members", {"add": [], "remove": ["bob"]}),
    ]


async def test_a_callback_endpoint(ask: Both, remote: Remote, monkeypatch: pytest.MonkeyPatch) -> None:
    """An application creates a named endpoint, with the secret that verifies its callbacks."""
    endpoint = {
        "id": str(USER),
        "name": "shop",
        "url": "https://a.example",
        "events": ["*"],
        "status": "active",
    }
    remote.replies(Reply(endpoint, 201))
    monkeypatch.setenv("TIDINGS_CALLBACK_SECRET", "whsec_ours")
    assert (await ask("put_callback_endpoint", "shop", "https://a.example")).status == "active"
    (asked,) = remote.asked
    assert (asked.method, asked.path) == ("PUT", "/v1/callback-endpoints/named/shop")
    assert asked.body == {"url": "https://a.example", "events": ["*"], "secret": "whsec_ours"}


async def test_options_of_a_broadcast(ask, remote):
    """Options about time and speed go to the broadcast, and the others to its notification."""
    remote.replies(problem(404, "unknown_audience"))
    own = {"request_id": "news", "time_zone": "Asia/Tokyo", "warm_up": {"limit": 500, "growth": 2}}
    with pytest.raises(Refused):
        await ask("send_broadcast", "pro", "news", locale="ja", **own)
    (asked,) = remote.asked
    notification = {"channel": "email", "template_id": "news", "locale": "ja"}
    assert asked.body == {**own, "audience": "pro", "notification": notification}


async def test_resuming_with_the_newest_template(ask, remote):
    """The parameter is only sent if it is set."""
    remote.replies(problem(404, "unknown_broadcast"))
    for newest in (False, True):
        with pytest.raises(Refused):
            await ask("resume_broadcast", USER, newest_template=newest)
    assert [one.query for one in remote.asked] == [{}, {"newest_template": "true"}]
