"""Arguments that are missing or invalid by mistake do not reach other people or another installation."""

from decimal import Decimal
from math import nan
from uuid import uuid4

import pytest

from client.remote import Remote, problem
from clients.conftest import KEY, Both
from tidings_client import Refused, Tidings, tidings
from tidings_client.testing import fake_tidings


async def test_invalid_values_are_not_sent(ask: Both, remote: Remote) -> None:
    """Invalid ids name no user, filters without a value do not match everything, and NaN is not null."""
    for user in (None, "", nan, True, object(), {"external_id": None}):
        for method in ("put_user", "find_user", "preferences", "inbox_token"):
            with pytest.raises(Refused, match="An id must be"):
                await ask(method, user)
    for value in (None, "", []):
        with pytest.raises(Refused, match="`topic` has no value"):
            await ask("cancel_many", filter={"topic": value, "status": ["scheduled"]})
        with pytest.raises(Refused, match="`user_id` has no value"):
            await ask("find", cursor=None, user_id=value)
    with pytest.raises(Refused, match="An id must be"):
        await ask("unfollow", "ada", None)
    for value in (nan, Decimal("NaN"), Decimal("-Infinity")):
        with pytest.raises(Refused, match=r"\$\.variables\.prices\[0\]"):
            await ask("send", "ada@example.com", "welcome", {"prices": [value]})
    assert not remote.asked


@pytest.mark.parametrize("channel", ["inbox", "push", "chat"])
def test_own_id_without_a_value(channel: str) -> None:
    """An own id that is None is refused if no channel uses the address. Guests get emails."""
    to = {"external_id": None, "email": "ada@example.com"}
    ways = [{}, {"also": ["sms"]}, {"channel": "sms", "fallback": {"channel": channel}}]
    with fake_tidings() as fake:
        for way in ({"template": "news", "channel": channel, **one} for one in ways):
            for recipients in (to, [7, to]):
                with pytest.raises(Refused, match="`external_id` is None"):
                    tidings.send(recipients, **way)
            assert (
                tidings.send_many([{"to": to}], **way).refused == tidings.send_many([way], to=to).refused == 1
            )
        assert not fake.calls
        tidings.send([7, to], "news", also=[channel])
        tidings.send(to, "news", channel=channel, fallback={"channel": "email"})
        tidings.send({"external_id": None, "phone": "+4915112345678"}, "news", channel="sms", also=[channel])
        tidings.send({**to, "device": {"provider": "fcm", "token": "t"}}, "news", channel="push")


def test_options_that_would_reach_others() -> None:
    """Misspelt recipients do not reach the followers, and `send_to_followers` takes no recipient."""
    with fake_tidings():
        items = [{"external_id": None}, {"to": 7, "userId": None}, {"locale": None}]
        batch = tidings.send_many(items, to={"followers": True}, topic="issue:17", template="news")
        assert [one.problem is None for one in batch.items] == [False, True, True]
        for option in ("to", "user_id"):
            with pytest.raises(Refused, match=f"no option `{option}`"):
                tidings.send_to_followers("issue:17", "news", **{option: "ada"})


def test_argument_overrides_option() -> None:
    """Calls can share options that name another user or topic."""
    user_id = uuid4()
    with fake_tidings() as fake:
        tidings.send(user_id, "news", user_id=uuid4())
        tidings.send_to_followers("issue:17", "news", topic="issue:18")
    assert (fake.calls[0].body["user_id"], fake.calls[1].body["topic"]) == (str(user_id), "issue:17")


def test_users_by_external_id() -> None:
    """A mapping names a user everywhere. The user is looked up if a path needs the `id`."""
    with fake_tidings() as fake:
        tidings.send({"external_id": 17}, "welcome", actor={"external_id": 8})
        assert (fake.sent[0]["to"], fake.sent[0]["actor"]) == ({"external_id": "17"}, "8")
        tidings.send(17, "welcome")
        assert fake.sent[1]["to"] == {"external_id": "17"}
        tidings.set_preferences({"external_id": 17}, sms=False)
        assert fake.calls[-1].path == "/v1/users/17/preferences"
        user = tidings.put_user({"external_id": "external"})
        tidings.set_preferences("external", sms=False)
        assert fake.calls[-1].path == f"/v1/users/{user.id}/preferences"
        with pytest.raises(Refused, match="unknown_user"):
            tidings.erase_user({"external_id": 17})


async def test_wrong_settings(remote: Remote, monkeypatch: pytest.MonkeyPatch) -> None:
    """Errors name the argument, an empty key does not select the environment's, and newlines are removed."""
    monkeypatch.setenv("TIDINGS_API_KEY", KEY)
    remote.replies(problem(404, "not_found"))
    for url, key, message in (
        (remote.url, "", "`api_key` is empty"),
        (remote.url, "…", "`api_key` has"),
        ("localhost", None, "`url` has"),
        (f"{remote.url}/v1\n", f"{KEY}\n", "Remove /v1"),
    ):
        with Tidings(url, key) as client, pytest.raises(Refused, match=message):
            await Both(client)("find")


async def test_filters_take_numeric_ids(ask: Both, remote: Remote) -> None:
    """A filter names a user as every other argument does."""
    remote.replies(problem(404, "not_found"))
    for method, named in (
        ("find", {"user_id": {"external_id": 17}}),
        ("cancel_many", {"filter": {"user_id": 17}}),
    ):
        with pytest.raises(Refused):
            await ask(method, **named)
    assert (remote.asked[0].query, remote.asked[1].body) == ({"user_id": "17"}, {"filter": {"user_id": "17"}})


def test_half_an_emoji_is_replaced() -> None:
    """A lone surrogate becomes U+FFFD in values, names and paths, and a pair becomes its emoji."""
    with fake_tidings() as fake:
        batch = tidings.send_many(
            [{"variables": {"a\ud83d": ["\ud83dx", "\ud83d\ude00"]}}], to=7, template="news"
        )
        assert (batch.accepted, fake.sent[0]["variables"]) == (1, {"a\ufffd": ["\ufffdx", "😀"]})
        assert tidings.put_user("ada\ud83d").external_id == "ada\ufffd"


@pytest.mark.parametrize(
    ("digits", "sent"),
    [
        ("5", 5),
        ("0", 0),
        ("1E+2", 100),
        ("19.90", "19.90"),
        ("0E-8", "0.00000000"),
        ("9007199254740991", 2**53 - 1),
        ("9007199254740992", "9007199254740992"),
    ],
)
def test_decimals_keep_their_digits(digits: str, sent: object) -> None:
    """A `Decimal` in variables or attributes is a number if that has the same digits, and otherwise text."""
    with fake_tidings() as fake:
        tidings.put_user(7, attributes={"due": Decimal(digits)})
        tidings.send([{"external_id": 7, "attributes": {"due": Decimal(digits)}}], "invoice")
        assert fake.calls[0].body["attributes"] == fake.sent.pop()["to"][0]["attributes"] == {"due": sent}
        tidings.send("ada@example.com", "invoice", {"lines": [{"price": Decimal(digits)}]})
    assert fake.sent[0]["variables"] == {"lines": [{"price": sent}]}
