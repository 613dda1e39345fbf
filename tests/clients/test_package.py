"""The package: its generated code, its match with the API, and its settings."""

import runpy
import time
from base64 import b64encode
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest
from standardwebhooks.webhooks import Webhook

from docs.markdown import ROOT
from tidings.contracts import (
    batches,
    callbacks,
    cancels,
    followers,
    notifications,
    subscriptions,
    topics,
    users,
)
from tidings.contracts.users import choices, erasures, merges, people
from tidings_client import Refused, Tidings, answers, verify_callback
from tidings_client.configuration import Target, find_target
from tidings_client.known_fields import KNOWN_FIELDS
from tidings_client.options import EmailOptions, Options, PreferenceChanges, UserChanges, UserDetails

FOLDER = ROOT / "clients" / "python"
SECRET = "whsec_" + b64encode(b"a secret of thirty-two bytes, so").decode()
BODY = '{"type": "notification.sent", "timestamp": "2026-01-31T12:00:03Z", "data": {"status": "sent"}}'
READY = '{"services": {"gateway": {"url": "http://127.0.0.1:8000"}}, "api_key": "tdg_live_up"}'


def test_synchronous_client_is_generated() -> None:
    """The synchronous client is exactly what the script generates from the asynchronous one."""
    made = runpy.run_path(str(FOLDER / "make_sync.py"))["synchronous"]()
    written = (FOLDER / "src" / "tidings_client" / "sync.py").read_text("utf-8")
    assert written == made, "sync.py is old; write it with: .venv/bin/python clients/python/make_sync.py"


def test_options_match_the_api() -> None:
    """The options are exactly the fields of the API's request."""
    ours = set(Options.__annotations__) - {"subject", "text", "html", "sender"}
    in_other_words = {"to", "user_id", "template_id", "variables"}
    assert ours | in_other_words == set(notifications.NewNotification.__struct_fields__)
    assert set(EmailOptions.__annotations__) == set(notifications.EmailOptions.__struct_encode_fields__)
    assert set(PreferenceChanges.__annotations__) == set(users.PreferencesPatch.__struct_fields__)
    assert {"external_id", *UserChanges.__annotations__} == set(people.Identification.__struct_fields__)
    assert {"external_id", *UserDetails.__annotations__} == set(users.NewUser.__struct_fields__)


def test_double_knows_the_fields_of_the_api() -> None:
    """The test double accepts exactly the fields that the gateway does, at every depth."""
    found = {".to": {"followers"}}

    def visit(kind: msgspec.inspect.Type, path: str) -> None:
        if isinstance(kind, msgspec.inspect.StructType) and kind.forbid_unknown_fields:
            for field in kind.fields:
                found.setdefault(path, set()).add(field.encode_name)
                visit(field.type, f"{path}.{field.encode_name}")
        for inner in (
            *getattr(kind, "types", ()),
            *(getattr(kind, name, None) for name in ("type", "item_type")),
        ):
            if inner is not None:
                visit(inner, path)

    visit(msgspec.inspect.type_info(notifications.NewNotification), "")
    assert found == KNOWN_FIELDS


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        (answers.Accepted, notifications.Accepted),
        (answers.Notification, notifications.Notification),
        (answers.LeftOut, notifications.LeftOut),
        (answers.CancelledNotification, cancels.CancelledNotification),
        (answers.Cancels, cancels.CancelAnswer),
        (answers.Cancel, cancels.CancelItem),
        (answers.ChangedFollowers, followers.ChangedFollowers),
        (answers.Follower, followers.Follower),
        (answers.FollowedTopic, followers.FollowedTopic),
        (answers.Mute, topics.StoredMute),
        (answers.Step, notifications.TimelineEvent),
        (answers.Batch, batches.BatchAnswer),
        (answers.Sent, batches.BatchItem),
        (answers.CallbackEndpoint, callbacks.PutCallbackEndpoint),
        (answers.Other, notifications.AcceptedBeside),
        (answers.Preferences, users.Preferences),
        (answers.Category, users.Category),
        (answers.CategoryObstacle, choices.CategoryObstacle),
        (answers.Choices, choices.Choices),
        (answers.User, users.User),
        (answers.IdentifiedUser, people.IdentifiedUser),
        (answers.MergeResult, merges.MergeResult),
        (answers.ErasureResult, erasures.ErasureResult),
        (answers.Subscription, subscriptions.Subscription),
        (answers.Device, users.PushToken),
    ],
)
def test_results_match_the_api(ours: type[msgspec.Struct], theirs: type[msgspec.Struct]) -> None:
    """Each field of a result exists in the gateway's response."""
    assert set(ours.__struct_fields__) <= set(theirs.__struct_fields__)


def test_settings_from_the_environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Variables have priority over files. Without both, the `tidings up` of this folder is used."""
    for name in ("URL", "API_KEY", "API_KEY_FILE", "HOME"):
        monkeypatch.delenv(f"TIDINGS_{name}", raising=False)
    monkeypatch.chdir(tmp_path)
    with pytest.raises(Refused, match="Set TIDINGS_URL and TIDINGS_API_KEY"):
        find_target(None, None)
    (tmp_path / ".tidings").mkdir()
    (tmp_path / ".tidings" / "ready.json").write_text(READY)
    assert find_target(None, None) == Target("http://127.0.0.1:8000", "tdg_live_up")
    (tmp_path / "key").write_text("tdg_live_file\n")
    monkeypatch.setenv("TIDINGS_URL", "https://notify.example.com/")
    monkeypatch.setenv("TIDINGS_API_KEY_FILE", "key")
    assert find_target(None, None) == Target("https://notify.example.com", "tdg_live_file")
    assert find_target("http://given", "given") == Target("http://given", "given")
    with pytest.raises(Refused) as caught:
        find_target("notify.example.com", "given")
    assert caught.value.code == "not_configured"


def test_key_as_the_first_argument():
    """The error says what to write instead, and does not show the key."""
    with pytest.raises(Refused, match="api_key=") as caught:
        Tidings("tdg_live_hunter2").send("ada@example.com", "welcome")
    assert "hunter2" not in repr(caught.value.problem)


def test_callbacks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Events signed by the reference library are accepted, with headers in upper or lower case."""
    at = datetime.now(UTC)
    headers = {
        "Webhook-Id": "event-1",
        "webhook-timestamp": str(int(at.timestamp())),
        "WEBHOOK-SIGNATURE": f"v1,{'A' * 43}= {Webhook(SECRET).sign('event-1', at, BODY)}",
    }
    monkeypatch.setenv("TIDINGS_CALLBACK_SECRET", SECRET)
    event = verify_callback(BODY.encode(), headers)
    assert (event.id, event.type, event.data) == ("event-1", "notification.sent", {"status": "sent"})
    for body, changed in ((BODY + " ", headers), (BODY, {}), (BODY, headers | {"webhook-timestamp": "x"})):
        with pytest.raises(Refused, match="invalid_signature"):
            verify_callback(body.encode(), changed)


def test_an_old_callback() -> None:
    """A recorded event that is sent again later is rejected."""
    at = datetime.fromtimestamp(time.time() - 600, UTC)
    signature = Webhook(SECRET).sign("event-1", at, BODY)
    headers = {
        "webhook-id": "event-1",
        "webhook-timestamp": str(int(at.timestamp())),
        "webhook-signature": signature,
    }
    with pytest.raises(Refused, match="five minutes"):
        verify_callback(BODY.encode(), headers, SECRET)


def test_notification_has_the_address_of_record() -> None:
    """The client reads the recipient, and the address of each step."""
    at, recipient = "2026-01-31T12:00:00Z", {"address": "ada@example.com", "external_id": "customer-4711"}
    names = dict.fromkeys(("request_id", "user_id", "template_id"), "a") | {
        "id": "0" * 32,
        "channel": "email",
    }
    state = {"status": "sent", "settled": True, "priority": "normal", "accepted_at": at, "updated_at": at}
    step = {"status": "sent", "at": at, "address": recipient["address"]}
    sent = msgspec.convert(
        names | state | {"recipient": recipient, "timeline": [step]}, notifications.Notification
    )
    read = msgspec.json.decode(msgspec.json.encode(sent), type=answers.Notification)
    assert (read.recipient, read.timeline[0].address) == (answers.Recipient(**recipient), "ada@example.com")
