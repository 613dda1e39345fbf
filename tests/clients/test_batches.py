"""Batches of the client for applications: defaults, and notifications that the client itself refuses."""

from datetime import timedelta
from math import nan

import msgspec
import pytest

from client.remote import Remote, Reply
from clients.conftest import Both
from tidings.kit.ids import now
from tidings_client import Refused, tidings
from tidings_client.testing import fake_tidings

ADA = "ada@example.com"
FILE = {"attachments": [{"filename": "terms.txt", "url": "https://example.com/terms.txt"}]}
COPY = {"bcc": ["archive@example.com"]}
NEWS = {"template": "news"}
HELLO = {"subject": "Hello", "text": "Common"}
OWN = {"email": {"subject": "Own", "text": "Own"}}


@pytest.mark.parametrize(
    ("defaults", "own", "alone"),
    [
        (NEWS | {"sender": "shop"}, {"email": FILE}, NEWS | {"sender": "shop", "email": FILE}),
        (NEWS | {"email": COPY}, {"sender": "shop"}, NEWS | {"sender": "shop", "email": COPY}),
        (NEWS | {"email": COPY}, {"email": FILE}, NEWS | {"email": COPY | FILE}),
        (NEWS | {"email": COPY | FILE}, {"email": {"bcc": None}}, NEWS | {"email": FILE}),
        (NEWS | {"email": {"sender": "shop"}}, {"sender": "bank"}, NEWS | {"sender": "bank"}),
        (NEWS | {"sender": "shop"}, {"email": {"sender": "bank"}}, NEWS | {"sender": "bank"}),
        (NEWS | {"email": FILE}, {"email": None}, NEWS),
        (NEWS | {"email": FILE, "sender": "shop"}, {"email": None}, NEWS | {"sender": "shop"}),
        (NEWS | {"email": FILE, "sender": "shop"}, {"sender": None}, NEWS | {"email": FILE}),
        (NEWS | {"priority": "bulk", "channel": "push"}, {"priority": None, "channel": None}, NEWS),
        (NEWS | {"variables": {"a": 1}}, {"variables": None}, NEWS),
        (
            NEWS | {"variables": {"a": 1, "b": 1}},
            {"variables": {"b": None}},
            NEWS | {"variables": {"a": 1, "b": None}},
        ),
        (
            NEWS | {"metadata": {"a": "1"}},
            {"metadata": {"b": "2"}},
            NEWS | {"metadata": {"a": "1", "b": "2"}},
        ),
        (NEWS | {"variables": {"a": 1}}, HELLO, HELLO),
        (HELLO | {"category": "orders"}, NEWS, NEWS),
        (HELLO | {"category": "news"}, {"category": None}, HELLO | {"category": "news"}),
        (HELLO | {"category": "news"}, {"category": "general"}, HELLO | {"category": "general"}),
        (HELLO | {"category": "news"}, NEWS | {"category": None}, NEWS),
        (NEWS | {"category": "news"}, {"category": None}, NEWS),
        (HELLO | {"confidential": True}, {"confidential": None}, HELLO | {"confidential": True}),
        (HELLO | {"confidential": True}, {"confidential": False}, HELLO | {"confidential": False}),
        (HELLO, {"text": "Own"}, HELLO | {"text": "Own"}),
        ({"text": "Common"}, {"subject": "Hello"}, HELLO),
        (HELLO | {"html": "<p>Common"}, {"html": None}, HELLO),
        (HELLO | {"html": "<p>Common"}, {"text": "Own"}, HELLO | {"text": "Own"}),
        (HELLO, {"html": "<p>Own"}, {"subject": "Hello", "html": "<p>Own"}),
        (HELLO, {"content": OWN}, {"content": OWN}),
        (
            HELLO,
            {"content": {"fill_unsubscribe_url": True}},
            HELLO | {"content": {"fill_unsubscribe_url": True}},
        ),
        (HELLO, {"channel": "sms"}, {"channel": "sms", "text": "Common"}),
        (HELLO, {"channel": "sms", "text": "Own"}, {"channel": "sms", "text": "Own"}),
        ({"channel": "sms", "text": "Common"}, {"channel": "email", "subject": "Hello"}, HELLO),
        (NEWS | {"to": "01990c3e-2b1f-7c41-9a55-6f0d3c8e7b21"}, {}, NEWS),
    ],
)
def test_defaults_are_merged_as_options(defaults: dict, own: dict, alone: dict) -> None:
    """A notification with its defaults is the same request as a single one with all of their options."""
    usual = {} if "template" in alone else {"category": "transactional"}
    with fake_tidings() as fake:
        tidings.send(ADA, **usual | alone)
        tidings.send_many([{"to": ADA} | own], **usual | defaults)
    single, item = (one | {"id": None} for one in fake.sent)
    assert item == single


@pytest.mark.parametrize("name", ["send_at", "send_at_local", "expires_at", "topic", "actor"])
def test_removed_restriction_is_logged(name: str, caplog: pytest.LogCaptureFixture) -> None:
    """None removes such a default, with one warning for the batch. Without a default, nothing is logged."""
    later = now() + timedelta(days=1)
    times = {"send_at": later, "send_at_local": later.replace(tzinfo=None), "expires_at": later}
    items = [{"to": ADA, name: None}, {"to": ADA, name: None}, {"to": ADA}]
    with fake_tidings() as fake:
        tidings.send_many(items, **NEWS | {name: times.get(name, "other")})
        assert [name in one for one in fake.sent] == [False, False, True]
        tidings.send_many(items, **NEWS)
    (logged,) = caplog.messages
    assert f"`{name}` from 2 of" in logged


async def test_defaults_are_sent_once(ask: Both, remote: Remote) -> None:
    """Items have only their own fields, and an email without a subject is not among the defaults."""
    remote.replies(Reply({"accepted": 1, "refused": 0, "items": []}))
    await ask("send_many", [{"to": ADA}], all_or_nothing=True, **HELLO, sender="shop", email=FILE)
    await ask("send_many", [{"to": ADA, "variables": {"a": 1}}], **NEWS, variables={"b": 2})
    await ask("send_many", [{"to": ADA, "subject": "Hello"}], text="Common")
    together, merged, without_subject = (asked.body for asked in remote.asked)
    assert together == {
        "notifications": [{"to": ADA, "channel": "email"}],
        "defaults": {"content": {"email": HELLO}, "email": {"sender": "shop", **FILE}},
        "all_or_nothing": True,
    }
    assert merged == {
        "notifications": [{"to": ADA, "variables": {"a": 1}}],
        "defaults": {"template_id": "news", "variables": {"b": 2}},
        "all_or_nothing": False,
    }
    assert without_subject["defaults"] == {}


@pytest.mark.parametrize(
    "bad",
    [
        {"to": {"external_id": None}, "channel": "inbox"},
        {"to": ADA, "variables": {"price": nan}},
        {"to": ADA, "variables": {"name": object()}},
        {"to": ADA, "actor": ""},
        {"to": ADA, "sender": "shop", "email": ADA},
        {"to": ADA, "email": {"replyTo": ADA}},
        ADA,
    ],
)
def test_bad_item_fails_others_only_with_all_or_nothing(bad: object) -> None:
    """The item gets a problem at its own index, whether the client or the gateway notices it."""
    items = [{"to": ADA}, bad, {"to": "bo@example.com"}]
    with fake_tidings() as fake:
        with pytest.raises(Refused, match=r"\$\.notifications\[1\]") as caught:
            tidings.send_many(items, all_or_nothing=True, **NEWS)
        assert caught.value.errors[0].field.startswith("$.notifications[1]")
        assert not fake.sent
        batch = tidings.send_many(items, **NEWS)
    assert (batch.accepted, batch.refused, batch.items[1].problem.code) == (2, 1, "invalid_request")
    first, last = (one["id"] for one in fake.sent)
    assert [(one.index, msgspec.to_builtins(one.id)) for one in batch.items] == [
        (0, first),
        (1, None),
        (2, last),
    ]


@pytest.mark.parametrize("bad", [{"variables": {"price": nan}}, {"request_id": "a"}, {"sendAt": 1}])
def test_bad_defaults_fail_the_batch(bad: dict) -> None:
    """Invalid defaults raise, as the gateway rejects the whole batch for them."""
    with fake_tidings(), pytest.raises(Refused, match="invalid_request"):
        tidings.send_many([{"to": ADA}], **NEWS | bad)


def test_generator_can_reuse_its_objects() -> None:
    """Each notification has the values that it had when it was yielded."""
    names: list[str] = []

    def items():
        for name in ("Ada", "Bo"):
            names[:] = [name]
            yield {"to": ADA, "variables": {"names": names}}

    with fake_tidings() as fake:
        tidings.send_many(items(), **NEWS)
    assert [one["variables"]["names"] for one in fake.sent] == [["Ada"], ["Bo"]]
