"""Twilio's requests, status callbacks, and replies from phones."""

from dataclasses import replace
from datetime import timedelta
from urllib.parse import parse_qsl, urlencode
from uuid import uuid4

import msgspec
import pytest

from support.answering import answering, http
from support.sms_providers import PHONE, PUBLIC_URL, SECRET, TWILIO, config_of, outbound, resources, sending
from tidings.contracts.messages import Receipt, ReceiptKind, SubscriptionChange
from tidings.delivery.receipts.webhook import Forged, WebhookRequest
from tidings.kit.ids import now
from tidings.sms.providers.registry import SMS_KINDS
from tidings.sms.providers.twilio.provider import TwilioConfig
from tidings.sms.providers.twilio.webhook import signature

SERVICE = f"MG{'1' * 32}"
URL = f"{PUBLIC_URL}/webhooks/sms/twilio"


async def sent(one=None, **changed):
    """The form that Twilio gets, and the head of the request."""
    async with answering(http(500)) as server:
        async with sending(config_of("twilio", url=server.url, **changed)) as client:
            await client.refused(one)
        head, _, body = server.requests[0].partition(b"\r\n\r\n")
    return dict(parse_qsl(body.decode())), head


async def test_request():
    """Twilio gets the number, the text, our sender, and the address for reports about this notification."""
    one = outbound("Ваш код & 417")
    form, head = await sent(one)
    assert head.startswith(f"POST /send/2010-04-01/Accounts/{TWILIO.account_sid}/Messages.json ".encode())
    assert form == {
        "To": PHONE,
        "From": "+15005550006",
        "Body": "Ваш код & 417",
        "StatusCallback": (
            f"{PUBLIC_URL}/webhooks/sms/main?notification={one.message.notification_id}#rc=5&rp=all"
        ),
    }


async def test_expiry_limits_time_in_queue():
    """A text message that expires is not sent later. Twilio allows up to ten hours."""
    long, _ = await sent(outbound(expires_at=now() + timedelta(days=2)))
    over, _ = await sent(outbound(expires_at=now() - timedelta(seconds=1)))
    assert (long["ValidityPeriod"], over["ValidityPeriod"]) == ("36000", "1")


async def test_messaging_service_chooses_the_sender():
    """With a messaging service, `From` is only sent if there is a sender for the country."""
    config = {"messaging_service_sid": SERVICE, "from_": {"US": "+15005550006"}}
    form, _ = await sent(**config)
    named, _ = await sent(outbound(sender={"GB": "Shop"}), **config)
    assert (form["MessagingServiceSid"], "From" in form) == (SERVICE, False)
    assert named["From"] == "Shop"


async def test_api_key_replaces_the_token():
    """With an API key, the auth token does not leave the process."""
    _, head = await sent(api_key=f"SK{'2' * 32}", api_key_secret="other-secret-456")
    _, token = await sent()
    assert head != token


@pytest.mark.parametrize(
    ("fields", "message"),
    [({}, "set `from`"), ({"from": "Shop", "api_key": "SK1"}, "belong together")],
    ids=["sender", "key"],
)
def test_mistakes_in_settings(fields, message):
    """A missing field is found when the service starts."""
    given = {"kind": "twilio", "account_sid": TWILIO.account_sid, "auth_token": SECRET, **fields}
    with pytest.raises(msgspec.ValidationError, match=message):
        msgspec.convert(given, TwilioConfig)


async def read(fields, query="", *, url=URL, token=SECRET, config=TWILIO):
    """The events in a request that Twilio has signed for this address."""
    [webhook] = SMS_KINDS.webhooks({"twilio": config}, resources()).values()
    body = urlencode(fields)
    called = f"{url}?{query}" if query else url
    shown = signature(token.encode(), called, parse_qsl(body, keep_blank_values=True)).decode()
    return await webhook.read(WebhookRequest({"x-twilio-signature": shown}, body.encode(), query))


def status(state, code=None, **more):
    """The fields of a status callback."""
    fields = {"MessageSid": "SM1", "MessageStatus": state, "To": PHONE, "From": "+15005550006", **more}
    return {**fields, "ErrorCode": code} if code else fields


def test_signature_matches_published_example():
    """The signature is the same as in the tests of Twilio's own client."""
    # https://github.com/twilio/twilio-python/blob/main/tests/unit/test_request_validator.py
    fields = [
        ("CallSid", "CA1234567890ABCDE"),
        ("Digits", "1234"),
        ("From", "+14158675309"),
        ("To", "+18005551212"),
        ("Caller", "+14158675309"),
    ]
    url = "https://mycompany.com/myapp.php?foo=1&bar=2"
    assert signature(b"12345", url, fields) == b"RSOYDt4T1cUTdK1PDd93/VVr8B8="


@pytest.mark.parametrize(
    ("fields", "kind", "suppressed"),
    [
        # https://www.twilio.com/docs/messaging/guides/outbound-message-status-in-status-callbacks
        (status("delivered"), ReceiptKind.DELIVERED, True),
        (status("queued"), ReceiptKind.ACCEPTED, True),
        (status("sent"), ReceiptKind.ACCEPTED, True),
        (status("undelivered", 30003), ReceiptKind.SOFT_BOUNCE, False),
        (status("undelivered", 30005), ReceiptKind.SOFT_BOUNCE, False),
        (status("undelivered", 30006), ReceiptKind.HARD_BOUNCE, True),
        # A short code may only be unable to reach the network
        (status("undelivered", 30006, From="12345"), ReceiptKind.SOFT_BOUNCE, False),
        (status("undelivered", 30007), ReceiptKind.SOFT_BOUNCE, False),
        (status("failed", 30036), ReceiptKind.SOFT_BOUNCE, False),
        (status("failed", 99999), ReceiptKind.SOFT_BOUNCE, False),
        (status("failed"), ReceiptKind.SOFT_BOUNCE, False),
    ],
    ids=str,
)
async def test_status_callbacks(fields, kind, suppressed):
    """Each state creates a receipt. It contains the number unless only this message could not be sent."""
    notification_id = uuid4()
    [event] = await read(fields, f"notification={notification_id}")
    assert (event.kind, event.notification_id, event.provider_ref) == (kind, notification_id, "SM1")
    assert event.address == (PHONE if suppressed else None)
    assert str(fields.get("ErrorCode", "")) in event.detail


async def test_other_callbacks_are_ignored():
    """Unknown states create no receipts, and neither do callbacks without our id."""
    assert await read(status("canceled"), f"notification={uuid4()}") == [None]
    assert await read(status("delivered")) == [None]
    assert await read(status("delivered"), "notification=abc") == [None]


async def test_blocked_by_messaging_service():
    """A messaging service first accepts a text message after STOP. Its report becomes an opt-out."""
    receipt, change = await read(status("failed", 21610), f"notification={uuid4()}")
    assert isinstance(receipt, Receipt)
    assert isinstance(change, SubscriptionChange)
    assert (receipt.kind, change.address, change.wanted) == (ReceiptKind.SOFT_BOUNCE, PHONE, False)


@pytest.mark.parametrize(
    ("fields", "keyword"),
    [
        ({"Body": "Cancel"}, "stop"),
        ({"Body": "Unstop"}, "start"),
        ({"Body": "Yes, at five"}, None),
        ({"Body": "Hello"}, None),
        ({"Body": ""}, None),
        # https://www.twilio.com/docs/messaging/tutorials/advanced-opt-out
        ({"Body": "Genug", "OptOutType": "STOP"}, "stop"),
        ({"Body": "Weiter", "OptOutType": "START"}, "start"),
        ({"Body": "Hilfe", "OptOutType": "HELP"}, None),
    ],
    ids=str,
)
async def test_replies_from_phones(fields, keyword):
    """A reply is kept as it was written. A keyword also changes the opt-out of the phone."""
    *changes, kept = await read({"MessageSid": "SM2", "From": PHONE, "To": "+15005550006", **fields})
    assert (kept.text, kept.treated_as) == (fields["Body"], keyword)
    assert [(one.address, one.wanted) for one in changes] == [(PHONE, keyword != "stop")] * bool(keyword)


@pytest.mark.parametrize("fields", [{}, {"OptOutType": "START"}], ids=str)
async def test_yes_is_kept_as_an_ordinary_reply(fields):
    """It only ends Twilio's own block, and most phones have none."""
    change, kept = await read({"MessageSid": "SM2", "From": PHONE, "Body": "Yes", **fields})
    assert (change.wanted, change.only_unblocks, kept.treated_as) == (True, True, None)


async def test_marketing_stays_out_of_the_messaging_service():
    """A STOP blocks a whole service, so `marketing_from` does not use the one for codes."""
    code = outbound()
    offer = replace(code, content=replace(code.content, is_marketing=True))
    config = {"marketing_from": "+15005550100", "messaging_service_sid": SERVICE}
    forms = [(await sent(one, **config))[0] for one in (code, offer)]
    assert [(one["From"], one.get("MessagingServiceSid")) for one in forms] == [
        ("+15005550006", SERVICE),
        ("+15005550100", None),
    ]


async def test_reply_with_get():
    """If Twilio calls with GET, the reply is in the signed query."""
    query = urlencode({"MessageSid": "SM2", "From": PHONE, "To": "+15005550006", "Body": "STOP please"})
    headers = {"x-twilio-signature": signature(SECRET.encode(), f"{URL}?{query}", []).decode()}
    webhook = SMS_KINDS.webhooks({"twilio": TWILIO}, resources())["twilio"]
    change, _ = await webhook.read(WebhookRequest(headers, b"", query))
    assert (change.address, change.wanted) == (PHONE, False)


@pytest.mark.parametrize(
    ("fields", "scope"),
    [
        ({"Body": "STOP", "To": "+15005550100"}, "+15005550100"),
        ({"Body": "START", "To": "+15005550101", "MessagingServiceSid": SERVICE}, SERVICE),
        ({"Body": "STOP", "To": "+15005550006"}, ""),
        (status("failed", 21610, From="+15005550100"), "+15005550100"),
    ],
    ids=["number", "service", "other", "report"],
)
async def test_replies_to_senders_of_advertising(fields, scope):
    """A reply to a number or service in `advertising_from` is only about that sender."""
    config = msgspec.structs.replace(TWILIO, advertising_from=["+15005550100", SERVICE])
    *_, change = await read({"From": PHONE, **fields}, f"notification={uuid4()}", config=config)
    assert (change.address, change.scope) == (PHONE, scope)


@pytest.mark.parametrize(
    ("phone", "sender"),
    [("+17872345678", "+15005550006"), ("+16713001234", "Guam"), ("+15062345678", "Shop")],
)
async def test_territories_get_the_sender_of_their_mainland(phone, sender):
    """Puerto Rico gets the number for the US. A territory's own sender comes first, and Canada is not one."""
    one = replace(outbound(), target=phone)
    form, _ = await sent(one, from_={"US": "+15005550006", "GU": "Guam", "default": "Shop"})
    assert form["From"] == sender


@pytest.mark.parametrize(
    ("fields", "confirmed"),
    [
        ({"Body": "Baja"}, True),
        ({"Body": "STOP"}, False),
        ({"Body": "Baja", "OptOutType": "STOP"}, False),
        ({"Body": "Baja", "From": "+2348031234567"}, False),
        ({"Body": "Baja", "From": "12345"}, False),
        ({"Body": "Hola"}, False),
    ],
    ids=str,
)
def test_opt_out_that_twilio_does_not_know_is_confirmed(fields, confirmed):
    """In the listed countries, the recipient learns in their language that START undoes it."""
    [webhook] = SMS_KINDS.webhooks({"twilio": TWILIO}, replace(resources(), countries=["GB"])).values()
    body = webhook.response_to(WebhookRequest({}, urlencode({"From": PHONE, **fields}).encode(), "")).body
    assert ("Responde START" in body) if confirmed else body == "<Response></Response>"


async def test_signature_with_port():
    """Twilio may sign the address with its port."""
    [event] = await read(status("delivered"), f"notification={uuid4()}", url=URL.replace(".com", ".com:443"))
    assert event is not None


@pytest.mark.parametrize(
    "given",
    [{"token": "other"}, {"url": URL.replace("https", "http")}, {"url": f"{URL}/"}],
    ids=["token", "scheme", "path"],
)
async def test_forged_callbacks_are_rejected(given):
    """A signature with another token, or for another address, is rejected."""
    with pytest.raises(Forged, match="TIDINGS_PUBLIC_URL"):
        await read(status("delivered"), f"notification={uuid4()}", **given)
