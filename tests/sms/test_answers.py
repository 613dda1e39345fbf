"""Replies to text messages."""

import pytest

from tidings.contracts.messages import SubscriptionChange
from tidings.sms.answers import ReplyReader

PHONE = "+447400123456"
MEANINGS = {
    ("stop",): ["STOP", " Stop. ", "stop!", "S\0T\0O\0P", "stop" + " " * 1_000],
    ("stop", "kept"): [
        "Stop all", "opt-out", "ARRÊT", "Stopp!", "إيقاف", "TD", "СТОП", "S T O P", "STOP please",
        "STOP STOP", "Please stop texting me", "Bitte abmelden", "Remove me", "Cancel", "End", "Stop?",
        "Please cancel, thanks", "Stop. Who is this?", "Wrong number, stop texting me", "STOP 😡",
        "Don\u2019t text me again", "No more texts", "Take me off your list", "I want no more messages",
        "I want to receive no more messages", "Make sure I get no more texts", "Can I get no more texts?",
        "Why? No more texts!", "Hi there no more texts", "I said no more texts", "Send me no more messages",
        "I got no more messages for a while. Now stop texting me", "STOP ADS", "Stop offers",
        "No more offers", "Stop sending me offers", "Unsubscribe from offers", "退订", "退訂。",
        "Please stop marketing texts, thanks",
    ],
    ("start",): ["Start", "START."],
    ("start", "kept"): ["start please", "UNSTOP", "Start?"],
    ("kept",): [
        "HELP", "Yes", "Please stop by tomorrow", "Cancel my order", "I want to cancel", "Don't stop",
        "Please don't stop texting me", "I don't want to stop the messages", "When does it start?", "👍",
        "Don't text me before nine", "Thanks", "I get no more messages, why?", "Why no more texts?",
        "I'm receiving no more texts", "Hello, we have had no more messages since May", "", " ",
        "Why are there no more messages", "There's no more SMS", "No more offers?", "I have no more offers",
        "Don't stop the offers", "Cancel the offers", "Bus stop ads", "No more offers on the house",
        "不要退订", "退订酒店", "Stop offers below 200",
    ],
}  # fmt: skip


def meaning_of(event):
    return ("start" if event.wanted else "stop") if isinstance(event, SubscriptionChange) else "kept"


@pytest.mark.parametrize(
    ("text", "expected"), [(one, key) for key, texts in MEANINGS.items() for one in texts]
)
def test_meaning_of_a_reply(text, expected):
    """A plain request is an opt-out. All but STOP and START alone is kept, with the keyword that applies."""
    *changes, last = ReplyReader("main").events(text, event_id="1", phone=PHONE)
    assert tuple(map(meaning_of, [*changes, last])) == expected
    if "kept" in expected:
        assert (last.text, [last.treated_as]) == (text.strip(), list(map(meaning_of, changes)) or [None])


def test_stop_without_an_id_of_its_own_is_never_a_repetition():
    """STOP, START and STOP within a minute must end with an opt-out."""
    [change] = ReplyReader("main").events("STOP", event_id="12:00", has_own_id=False, phone=PHONE)
    assert not change.event_id


def test_stop_with_a_picture_is_kept():
    """The picture may say more than the word."""
    media = ["https://media.example.com/1"]
    change, kept = ReplyReader("main").events("STOP", event_id="1", phone=PHONE, media=media)
    assert (change.wanted, kept.text, kept.media) == (False, "STOP", media)


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        *((one, PHONE) for one in ("447400123456", " 447400123456", "00447400123456", "07400 123456")),
        ("011447400123456", PHONE),
        ("+5215541234567", "+525541234567"),
        ("541143456789", "+5491143456789"),
        ("2025550123", "+12025550123"),
    ],
)
def test_stop_from_any_spelling(written, stored):
    """The number of a STOP gets the form in which users have it."""
    [change] = ReplyReader("main", countries=["GB", "US"]).events("STOP", event_id="1", phone=written)
    assert change.address == stored


def test_stop_from_an_unclear_number():
    """Our own number decides between countries. Otherwise each reading is stopped, and the reply is kept."""
    reader = ReplyReader("main", countries=["IN", "GB"])
    [change] = reader.events("STOP", event_id="1", phone="07400123456", to="447900900123")
    assert change.address == PHONE
    *changes, kept = reader.events("STOP", event_id="1", phone="07400123456")
    assert ({one.address for one in changes}, kept.text) == ({PHONE, "+917400123456"}, "STOP")
    *_, invalid = reader.events("STOP", event_id="1", phone="12345")
    assert (invalid.phone, invalid.treated_as) == ("12345", None)
