"""Batches, replies with a state, and reports without our id, with the settings of the manual."""

import hmac
import json
from dataclasses import replace
from urllib.parse import urlencode, urlsplit
from uuid import uuid4

import aiohttp
import pytest

from support.answering import answering, http
from support.sms_providers import GATEWAYS, PHONE, SECRET, SmsSending, config_of, outbound, resources, sending
from tidings.contracts.messages import ReceiptKind
from tidings.contracts.replies import NewReply
from tidings.delivery.receipts.webhook import Forged, WebhookRequest
from tidings.kit.redis.cache import open_redis
from tidings.sms.providers.gateway.reports import report_url
from tidings.sms.providers.registry import SMS_KINDS

OTHER = "+447400123456"


async def read(kind, body, query=f"token={SECRET}", **headers):
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    return await SMS_KINDS.webhooks(GATEWAYS, resources())[kind].read(WebhookRequest(headers, body, query))


async def from_android(event, **payload):
    body = json.dumps({"event": event, "payload": payload}).encode()
    signature = hmac.digest(SECRET.encode(), body + b"1700000000", "sha256").hex()
    with pytest.raises(Forged):
        await read("android", body, "", **{"x-signature": signature, "x-timestamp": "1700000001"})
    return await read("android", body, "", **{"x-signature": signature, "x-timestamp": "1700000000"})


async def test_every_element_of_a_batch_counts():
    """Each reply and each report in Infobip's `results` is read, even if a reply names a notification."""
    ids = [uuid4(), uuid4()]
    replies = [{"from": one[1:], "text": "STOP", "callbackData": str(ids[0])} for one in (PHONE, OTHER)]
    reports = [
        {"callbackData": str(one), "status": {"groupName": state}}
        for one, state in zip(ids, ("DELIVERED", "EXPIRED"), strict=True)
    ]
    first, second, *receipts = await read("infobip", {"results": [*replies, *reports]})
    assert (first.address, second.address) == (PHONE, OTHER)
    assert [(one.notification_id, one.kind) for one in receipts] == [
        (ids[0], ReceiptKind.DELIVERED),
        (ids[1], ReceiptKind.SOFT_BOUNCE),
    ]


async def test_telnyx_reply_has_a_state():
    """A reply counts although it has a state. A report is never a reply, although it has a text."""
    to = [{"phone_number": "+15551234567", "status": "webhook_delivered"}]
    payload = {"from": {"phone_number": PHONE}, "to": to, "text": "STOP"}
    [change] = await read("telnyx", {"data": {"event_type": "message.received", "payload": payload}})
    assert (change.address, change.wanted) == (PHONE, False)
    assert await read("telnyx", {"data": {"event_type": "message.sent", "payload": payload}}) == [None]


async def test_android_signs_replies_and_reports():
    """The signature covers the body and the time, and the event tells replies from reports."""
    for field in ("sender", "phoneNumber"):
        [change] = await from_android("sms:received", messageId="abc", message="Stop", **{field: PHONE})
        assert change.address == PHONE
    notification_id = uuid4()
    [receipt] = await from_android("sms:failed", messageId=str(notification_id), phoneNumber=PHONE)
    assert (receipt.notification_id, receipt.kind) == (notification_id, ReceiptKind.SOFT_BOUNCE)


async def test_time_is_sent_as_a_number():
    """`{{seconds:number}}` becomes a number in JSON."""
    async with answering(http(500)) as server, sending(config_of("android", url=server.url)) as client:
        await client.refused()
        assert json.loads(server.requests[0].partition(b"\r\n\r\n")[2])["ttl"] == 72 * 3600


async def test_report_with_only_the_gateways_id(valkey_url):
    """A report of Africa's Talking finds its notification by the id in the response."""
    reference, one = f"ATXid_{uuid4().hex}", outbound()
    response = {"SMSMessageData": {"Recipients": [{"statusCode": 101, "messageId": reference}]}}
    async with (
        answering(http(201, json.dumps(response))) as server,
        aiohttp.ClientSession() as session,
        open_redis(valkey_url) as redis,
    ):
        configs = {"main": config_of("africastalking", url=server.url)}
        given = replace(resources(session), redis=redis)
        [provider] = SMS_KINDS.providers(configs, given)
        await SmsSending(provider).send(one)
        body = urlencode({"id": reference, "status": "Failed", "failureReason": "DeliveryFailure"}).encode()
        [receipt] = await SMS_KINDS.webhooks(configs, given)["main"].read(
            WebhookRequest({}, body, f"token={SECRET}")
        )
    assert (receipt.notification_id, receipt.kind) == (one.message.notification_id, ReceiptKind.SOFT_BOUNCE)


async def test_jasmin_reply_in_utf16():
    """A reply in another alphabet is read from its hexadecimal form."""
    text = "Стоп".encode("utf-16-be")
    body = urlencode({"from": PHONE[1:], "content": text, "binary": text.hex(), "coding": b"\x08"}).encode()
    change, kept = await read("jasmin", body)
    assert (change.address, change.wanted, kept.text) == (PHONE, False, "Стоп")


@pytest.mark.parametrize(
    ("sent_to", "phone", "text", "counts"),
    [
        (PHONE, PHONE, "START", True),
        (PHONE, PHONE, "STOP", True),
        (PHONE, OTHER, "START", False),
        (PHONE, OTHER, "STOP", False),
        (None, OTHER, "STOP", False),
        ("+5511987654321", "+551187654321", "STOP", True),  # Brazil's numbers had one digit less
        (PHONE, f"+447400{PHONE[-6:]}", "START", False),
    ],
)
async def test_address_of_one_text_only_speaks_for_its_number(sent_to, phone, text, counts):
    """At the report address of one text message, STOP and START of another number are only stored."""
    query = urlsplit(report_url("https://tidings.example.com", SECRET, uuid4(), sent_to)).query
    events = await read("kannel", {"from": phone, "text": text}, query)
    changes = [one.wanted for one in events if not isinstance(one, NewReply)]
    assert events
    assert changes == [text == "START"] * counts
    assert [one.treated_as for one in events if isinstance(one, NewReply)] == [None] * (not counts)


@pytest.mark.parametrize("ending", ["&pe=", "&unused="])
@pytest.mark.parametrize(
    ("phone", "counts"), [("07400123456", True), ("07400 123 456", True), ("07400123457", False)]
)
async def test_stop_from_a_number_without_its_country(ending, phone, counts):
    """The STOP reaches the user service, which may know the country. So it does at an earlier address."""
    query = urlsplit(report_url("https://tidings.example.com", SECRET, uuid4(), "+447400123456")).query
    events = await read("kannel", {"from": phone, "text": "STOP"}, query.replace("&pe=", ending))
    assert [one.address for one in events if not isinstance(one, NewReply)] == [phone] * counts


async def test_address_without_the_proof_of_the_ending():
    """The address that an earlier release gave a gateway still takes the STOP of its number."""
    query = urlsplit(report_url("https://tidings.example.com", SECRET, uuid4(), PHONE)).query
    [change] = await read("kannel", {"from": PHONE[1:], "text": "STOP"}, query.replace("&pe=", "&unused="))
    assert (change.address, change.wanted) == (PHONE, False)


@pytest.mark.parametrize(
    ("stop", "start", "wanted"),
    [
        ("2020-05-01T10:05:00.000+0000", "2020-05-01T12:00:00.000+0200", False),
        ("2020-05-01 10:00:00", "2020-05-01T10:05:00Z", True),
        (1588327200, 1588327200, False),
        (None, None, False),
        ("0001-01-01", "soon", False),
    ],
)
async def test_latest_reply_of_a_batch_counts(stop, start, wanted):
    """The gateway's times decide between STOP and START. Without a difference, STOP wins."""
    results = [
        {"from": PHONE, "text": text, "receivedAt": at} for text, at in (("STOP", stop), ("START", start))
    ]
    changes = await read("infobip", {"results": results})
    assert max(changes, key=lambda one: one.at).wanted is wanted


async def test_equal_replies_differ_by_their_ids():
    """Only a reply with the same id is a repetition. Our own number gets its normal form."""
    results = [{"from": PHONE, "to": "447700900000", "text": "Yes", "messageId": one} for one in "aab"]
    first, repeated, second = await read("infobip", {"results": results})
    assert first.event_id == repeated.event_id != second.event_id
    assert first.to == "+447700900000"


@pytest.mark.parametrize("text", ["ARR%CAT", "ARR%C3%8AT"])
async def test_reply_in_latin_1(text):
    """A keyword counts in Latin-1 and in UTF-8."""
    change, kept = await read("kannel", b"", f"token={SECRET}&from={PHONE[1:]}&text={text}")
    assert (change.address, change.wanted, kept.text) == (PHONE, False, "ARRÊT")


@pytest.mark.parametrize("text", ["", None])
async def test_picture_without_text_is_kept(text):
    """The reply has the picture's URL."""
    media = [{"url": "https://media.example.com/1.jpg", "content_type": "image/jpeg"}]
    payload = {"from": {"phone_number": PHONE}, "text": text, "media": media}
    [kept] = await read("telnyx", {"data": {"event_type": "message.received", "payload": payload}})
    assert (kept.phone, kept.text, kept.media) == (PHONE, "", [media[0]["url"]])


async def test_empty_text_is_only_a_reply_without_a_state():
    """An empty reply is kept, but a report about another system's text message is not."""
    fields = {"msisdn": PHONE[1:], "text": ""}
    [kept] = await read("vonage", fields)
    assert (kept.phone, kept.text) == (PHONE, "")
    assert await read("vonage", {**fields, "status": "delivered"}) == [None]
