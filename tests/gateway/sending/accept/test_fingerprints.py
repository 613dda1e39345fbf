"""Fingerprints of accepted requests, by which a repeated request is recognised in stored keys."""

from typing import Any

import msgspec
import pytest

from tidings.contracts.notifications import NewNotification
from tidings.gateway.sending.accept.fingerprints import fingerprint_of
from tidings.gateway.sending.accept.reading import read_notification
from tidings.gateway.sending.batches.rules import read_batch
from tidings.intake.requests import read_email

REQUEST = {
    "request_id": "order-17",
    "channel": "email",
    "user_id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5b",
    "template_id": "welcome",
}
OWN = ("request_id", "dedupe_key")
TO = {"channel": "email", "template_id": "welcome"}
FIRST_RELEASE = {
    "variables": {"name": "Ada", "items": [{"price": 1.50, "count": 2}, None, True]},
    "locale": "pt-BR",
    "priority": "critical",
    "expires_at": "2027-01-31T09:00:00+01:00",
    "metadata": {"order": "17"},
}
EMAIL_OPTIONS = {
    "reply_to": "support@example.com",
    "cc": ["Ada@Example.com"],
    "headers": {"X-Order": "17"},
    "attachments": [
        {"filename": "note.txt", "content": "VGhhbmsgeW91IQo="},
        {"filename": "terms.pdf", "url": "https://files.example.com/terms.pdf"},
    ],
}
CONTENT = {
    "request_id": "order-17",
    "channel": "push",
    "user_id": "ADA",
    "content": {"push": {"title": "Déjà vu", "data": {"order": "17"}}},
    "category": "orders",
    "confidential": True,
}
EVERY_FIELD = {
    **REQUEST,
    **FIRST_RELEASE,
    "email": EMAIL_OPTIONS
    | {"sender": "shop", "shown_cc": [{"address": "bob@example.com"}], "from_name": "Shop"},
    "send_at": "2027-01-30T09:00:00+01:00",
    "send_at_local": "2027-01-30T09:00:00",
    "also": ["push", "inbox"],
    "fallback": {"channel": "sms", "after_seconds": 60, "unless": "sent"},
    "dedupe_key": "order-17-shipped",
    "dedupe_seconds": 60,
    "content": {
        "email": {"subject": "Shipped", "html": "<p>Today</p>", "text": "Today"},
        "push": {"title": "Shipped", "body": "Today", "badge": 1},
        "inbox": {"title": "Shipped", "body": "Today"},
        "sms": {"text": "Shipped"},
        "fill_unsubscribe_url": True,
    },
    "category": "orders",
    "to": {
        "external_id": "customer-4711",
        "email": "ada@example.com",
        "phone": "+447900900123",
        "name": "Ada",
        "locale": "en",
        "time_zone": "Europe/London",
        "attributes": {"plan": "free"},
        "device": {"provider": "fcm", "token": "device-17"},
    },
    "confidential": False,
}
STORED: dict[str, tuple[dict[str, Any], str]] = {
    "smallest": (REQUEST, "ed3bb2440bd25adee3064e2436472819ca47fac809b865f35c71249b9bdceed5"),
    "first release": (
        REQUEST | FIRST_RELEASE,
        "175df6ffc2a5bd46da3c36b34dc1d43e552ea9d114bddc412ff1945ea31f7a7e",
    ),
    "email options": (
        REQUEST | {"email": EMAIL_OPTIONS},
        "5c1908cda825b985a8099fa72fe217763d3b256488d101059501d6cb22af48f1",
    ),
    "send_at": (
        REQUEST | {"send_at": "2027-01-31T09:00:00+01:00"},
        "9b75c89ebc38933d1d8e1a6e38c5207acfd260b485b878ee728e9da5b163c298",
    ),
    "send_at_local": (
        REQUEST | {"send_at_local": "2027-01-31T09:00:00"},
        "e7526cf013e4127ea476de0902d8ce11e2bb674247eba00544498c7e78ca5b4b",
    ),
    "several channels": (
        REQUEST | {"also": ["push"], "fallback": {"channel": "email", "unless": "displayed"}},
        "3c2353eabd0f0d42123c7e46687e64e3665e43e572207bed3d3a55e639c9c50d",
    ),
    "business key": (
        REQUEST | {"dedupe_key": "order-17-shipped", "dedupe_seconds": 86_400},
        "b6e1068a2ea7be84576e16bf1d31bfae41a5ee83254ee04225a17b366e074b7a",
    ),
    "content": (CONTENT, "5b63e7127a971b3cdbe38e3d16095aad40e7e94ae69200a4cbf0836d7a24cf27"),
    "address": (
        TO | {"to": "Ada <ada@example.com>"},
        "6df18f78ef6ed377c70a1316d1cc3e5141db26b80e8220087e3c98b76d3d4801",
    ),
    "person": (
        TO | {"to": {"external_id": "customer-4711", "email": "ada@example.com", "name": "Ada"}},
        "3e7f2e9707018824272cd1cbce70efd6f3aad89c5849324022a41cc4412fcb90",
    ),
    "followers": (
        TO | {"topic": "issue:17", "actor": "customer-9"},
        "357e00ff1213043723cad2f2aa01054d52f6372871b9552dd495714815b127e6",
    ),
    "list": (
        TO | {"to": ["ada@example.com", {"external_id": "7"}], "priority": "normal", "locale": None},
        "e01322665f191601f77bd522eb0088a20e22da7bdd7ed46d9920b115f96a7c45",
    ),
    "every field": (EVERY_FIELD, "e05f15af619178f6a70eb32d59f3d2cf60631559d4b9ac989da0a0d1df73b8f2"),
}


@pytest.mark.parametrize(("body", "stored"), STORED.values(), ids=STORED)
async def test_fingerprint_of_accepted_request_stays_the_same(body: dict[str, Any], stored: str) -> None:
    """A changed fingerprint would refuse a repeated request that an earlier release has accepted."""
    requests = [
        msgspec.convert(body, NewNotification),
        read_notification(body | {"written_at": "2020-01-31T09:00:00Z"}),
    ]
    for together in (False, True):
        shared = {name: value for name, value in body.items() if name not in OWN}
        item = {name: value for name, value in body.items() if name in OWN}
        batch = await read_batch(
            {"notifications": [item], "defaults": shared, "all_or_nothing": together}, None
        )
        requests.append(batch.read(0)[0])
    assert {fingerprint_of(one, "order-17").hex() for one in requests} == {stored}


def test_digest_of_accepted_smtp_email_stays_the_same() -> None:
    """The key of an email over SMTP contains its fields. With a changed key, a repetition would be sent."""
    email = read_email(
        b"From: ada@example.com\r\nTo: bob@example.com\r\nSubject: Hello\r\nX-Tidings-Priority: bulk\r\n"
        b"X-Tidings-Category: news\r\nMessage-ID: <17@example.com>\r\n\r\nHello\r\n"
    )
    assert email.digest.hex() == "df489271daeddfa19e5661d32f3def68e4327f65fdcd0b703dafecf14054e1bc"
