"""The test double for the unit tests of applications."""

from collections.abc import Iterator
from datetime import UTC, datetime
from uuid import uuid4

import pytest

from client.remote import Remote
from clients.conftest import Both
from tidings_client import Refused, Unavailable, aio, tidings
from tidings_client.testing import FakeTidings, fake_tidings


@pytest.fixture
def fake() -> Iterator[FakeTidings]:
    with fake_tidings() as fake:
        yield fake


@pytest.fixture(params=[tidings, aio.tidings], ids=["sync", "async"])
def default(request: pytest.FixtureRequest) -> Both:
    """A client that was imported before the fake existed."""
    return Both(request.param)


async def test_notifications_are_recorded(fake: FakeTidings, default: Both) -> None:
    """Single notifications and batches are recorded as the API would get them, each `request_id` once."""
    first = await default("send", "ada@example.com", "welcome", {"name": "Ada"}, request_id="signup")
    again = await default("send", "ada@example.com", "welcome", {"name": "Ada"}, request_id="signup")
    (item,) = (await default("send_many", [{"to": "bo@example.com"}], template="news")).items
    welcome = {"template_id": "welcome", "variables": {"name": "Ada"}, "request_id": "signup"}
    assert fake.sent == [
        {"id": str(first.id), "to": "ada@example.com", **welcome},
        {"id": str(item.id), "to": "bo@example.com", "template_id": "news"},
    ]
    assert (again.id, len(fake.calls)) == (first.id, 3)
    assert (await default("wait", first.id)).status == "sent"
    await default("cancel", item.id)
    assert (await default("read", item.id)).status == "cancelled"
    with pytest.raises(Refused, match="unknown_notification"):
        await default("read", uuid4())


async def test_failures(fake: FakeTidings, default: Both) -> None:
    """Calls fail as they are told to, and are not retried. Values that JSON lacks are rejected as usual."""
    fake.refuse("unknown_template")
    with pytest.raises(Refused, match="unknown_template"):
        await default("send", "ada@example.com", "welcome")
    fake.be_unavailable()
    with pytest.raises(Unavailable):
        await default("send", "ada@example.com", "welcome")
    fake.recover()
    with pytest.raises(Refused, match="JSON has no object"):
        await default("send", "ada@example.com", "welcome", {"name": object()})
    await default("send", "ada@example.com", "welcome")
    assert (len(fake.calls), len(fake.sent)) == (3, 1)


@pytest.mark.usefixtures("fake")
def test_switches_of_a_workspace_are_mutes() -> None:
    """The double stores them as the gateway does. A topic that was lost does not mean all workspaces."""
    tidings.choose(7, topic="acme/", sms=False, categories={"news": {"email": False, "push": False}})
    tidings.choose(7, topic="acme/", sms=True, categories={"news": {"push": None}})
    (mute,) = tidings.mutes(7).mutes
    assert (mute.topic, mute.category, mute.channel) == ("acme/", "news", "email")
    assert tidings.mutes(8).mutes == []
    tidings.erase(7)
    assert tidings.mutes(7).mutes == []
    with pytest.raises(Refused, match="without `topic`"):
        tidings.choose(7, topic="acme/", quiet_hours=[])
    for call in (tidings.choose, tidings.choices):
        with pytest.raises(Refused, match="such as `acme/`"):
            call(7, topic="acme")
    with pytest.raises(Refused, match="`topic` has no value"):
        tidings.choose(7, topic=None, sms=False)


def test_calls_that_store_something_succeed(fake: FakeTidings) -> None:
    """Their results repeat what they were given."""
    assert tidings.find_user("a/17") is None
    ada = tidings.put_user("a/17", email="ada@example.com")
    assert (tidings.find_user("a/17"), ada.email) == (ada, "ada@example.com")
    assert tidings.set_preferences("a/17", sms=False, push=None, categories={"news": None}).sms is False
    assert tidings.change_followers("issue:17", add=[1, 2]).added == 2
    assert tidings.put_audience("staff", "Staff").id == "staff"
    assert tidings.put_callback_endpoint("shop", "https://shop.example").name == "shop"
    assert tidings.inbox_token("a/17")["access_token"]
    tidings.set_frequency("a/17", "news", "day")
    tidings.mute("a/17", "issue:17")
    tidings.unfollow("a/17", "issue:17")
    tidings.remove_device(ada.id, tidings.add_device(ada.id, "fcm", "token").id)
    assert tidings.add_device(ada.id, "fcm", "token", written_at=datetime.now(UTC)).provider == "fcm"
    tidings.remove_device(ada.id, "https://push.example/w?t=a%2b")
    tidings.remove_destination(ada.id, tidings.add_destination(ada.id, "telegram", -17).id)
    assert tidings.add_destination(ada.id, "telegram", -18, replace=True).provider == "telegram"
    tidings.erase_user(ada.id)
    assert (fake.calls[-1].method, fake.calls[-1].path) == ("DELETE", f"/v1/users/{ada.id}")


def test_other_calls_need_a_response(fake: FakeTidings) -> None:
    """The error says how to set it."""
    with pytest.raises(Refused, match=r'respond\("GET", "/v1/topics/issue:17/followers"'):
        tidings.followers("issue:17")
    fake.respond("GET", "/v1/topics/issue:17/followers", {"followers": [], "next_cursor": "2"})
    assert tidings.followers("issue:17", cursor="1").next_cursor == "2"


async def test_fake_ends_with_its_block(ask: Both, remote: Remote) -> None:
    """A client with its own URL reaches the fake inside the block, and its gateway afterwards."""
    with fake_tidings() as fake:
        fake.be_unavailable()
        with pytest.raises(Unavailable):
            await ask("send", "ada@example.com", "welcome")
    await ask("send", "bo@example.com", "welcome")
    assert [asked.body["to"] for asked in remote.asked] == ["bo@example.com"]


def test_wrong_requests_are_rejected(fake: FakeTidings) -> None:
    """As by the gateway: a reused `request_id`, an unknown field, and a request without a recipient."""
    first = {"to": "ada@example.com", "template": "welcome", "request_id": "signup"}
    tidings.send(**first)
    with pytest.raises(Refused, match="idempotency_key_reused"):
        tidings.send(**first, locale="de")
    batch = tidings.send_many([first, first | {"locale": "de"}, first | {"sendAt": 1}, {"template": "news"}])
    codes = [one.problem and one.problem.code for one in batch.items]
    assert codes == [None, "idempotency_key_reused", "invalid_request", "missing_recipient"]
    assert (batch.refused, len(fake.sent)) == (3, 1)


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"email": {"replyTo": "help@example.com"}}, "$.email.replyTo"),
        ({"email": {"attachments": [{"fileName": "a"}]}}, "$.email.attachments[0].fileName"),
        ({"to": {"externalId": "17"}}, "$.to.externalId"),
        ({"to": {"external_id": None}, "topic": "issue:17"}, "$.to"),
        ({"to": [None]}, "$.to"),
        ({"to": "", "topic": "issue:17"}, "$.to"),
        ({"to": {"followers": True}}, "$.topic"),
        ({"to": {"followers": False}, "topic": "issue:17"}, "$.to"),
        ({"request_id": 17}, "$.request_id"),
        ({"dedupe_key": 17}, "$.dedupe_key"),
        ({"dedupe_seconds": 60}, "$.dedupe_seconds"),
        ({"priority": "high"}, "$.priority"),
        ({"email": {"cc": "help@example.com"}}, "$.email.cc"),
        ({"metadata": {"order": 17}}, "$.metadata"),
        ({"send_at": "2027-01-31T09:00:00"}, "$.send_at"),
        ({"send_at_local": "2027-01-31T09:00:00Z"}, "$.send_at_local"),
        ({"send_at": "2027-01-31T09:00:00Z", "send_at_local": "2027-01-31T09:00:00"}, "$.send_at_local"),
        ({"variables": {"name": "A\0da"}}, "$"),
        ({"template": None}, "$.template_id"),
        ({"subject": "Hello", "text": "Hello"}, "$.template_id"),
    ],
)
def test_invalid_fields_are_named(fake: FakeTidings, options: dict, field: str) -> None:
    """As by the gateway: unknown inner fields, a recipient without a name, and no content or two."""
    with pytest.raises(Refused, match="invalid_request") as caught:
        tidings.send(**{"to": "ada@example.com", "template": "welcome"} | options)
    assert (caught.value.errors[0].field, fake.sent) == (field, [])


@pytest.mark.parametrize(
    "options", [{"from_email": "a@b.c"}, {"from": "a@b.c"}, {"email": {"from_email": "a@b.c"}}]
)
def test_from_is_explained(fake: FakeTidings, options: dict) -> None:
    """As by the gateway, the error says where From comes from."""
    with pytest.raises(Refused, match="TIDINGS_EMAIL_SENDER"):
        tidings.send("ada@example.com", "welcome", **options)
    assert fake.sent == []


def test_defaults_are_recorded(fake: FakeTidings) -> None:
    """`sent` shows whether content is confidential, and when a fallback is skipped."""
    code = {"category": "security", "subject": "Your code", "text": "123456"}
    tidings.send("ada@example.com", **code)
    tidings.send("ada@example.com", **code, confidential=False)
    tidings.send("ada@example.com", "welcome", channel="push", fallback={"channel": "email"})
    secret, readable, with_fallback = fake.sent
    assert (secret["confidential"], readable["confidential"]) == (True, False)
    assert with_fallback["fallback"] == {"channel": "email", "unless": "reached"}


def test_template_with_a_category(fake: FakeTidings) -> None:
    """A template may have its category beside it, which does not make it confidential."""
    tidings.send("ada@example.com", "reset", category="security")
    assert (fake.sent[0]["category"], "confidential" in fake.sent[0]) == ("security", False)


def test_both_ways_to_ask_for_followers_are_one_request(fake: FakeTidings) -> None:
    """With one `request_id`, the second is a repeat of the first."""
    tidings.send_to_followers("issue:17", "comment", request_id="a")
    tidings.send({"followers": True}, "comment", topic="issue:17", request_id="a")
    assert len(fake.sent) == 1


@pytest.mark.usefixtures("fake")
def test_erased_user_is_not_found() -> None:
    """Either id erases the user."""
    tidings.put_user(17)
    tidings.erase_user(17)
    tidings.erase_user(tidings.put_user(18).id)
    assert (tidings.find_user(17), tidings.find_user(18)) == (None, None)
