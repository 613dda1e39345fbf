"""Requests to AWS End User Messaging, its events, and replies from phones."""

import json
from contextlib import asynccontextmanager
from datetime import timedelta
from uuid import uuid4

import pytest
from botocore.session import get_session
from botocore.validate import ParamValidator

from support.answering import answering, http
from support.signed_webhooks import TOPIC, SesSender
from support.sms_providers import AWS, PHONE, config_of, outbound, resources, sending
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.messages import ReceiptKind
from tidings.delivery.channel import ProbeResult
from tidings.delivery.receipts.webhook import Forged, WebhookRequest
from tidings.kit.ids import now
from tidings.kit.security.outbound import open_outbound
from tidings.sms.providers.registry import SMS_KINDS


async def sent(one=None, **changed):
    """The fields that AWS gets, and the head of the request."""
    async with answering(http(500)) as server:
        async with sending(config_of("aws", url=server.url, **changed)) as client:
            await client.refused(one)
        head, _, body = server.requests[0].partition(b"\r\n\r\n")
    return json.loads(body), head.decode()


async def test_request_fits_the_model_of_the_service():
    """AWS's own client would accept every field of the request."""
    one = outbound("Grüße 你好", expires_at=now() + timedelta(minutes=10))
    fields, head = await sent(
        one,
        from_={"GB": "Shop", "default": "pool-1"},
        configuration_set="tidings",
        protect_configuration="protect-1",
        message_type="TRANSACTIONAL",
        max_price=0.05,
    )
    model = get_session().get_service_model("pinpoint-sms-voice-v2").operation_model("SendTextMessage")
    assert not ParamValidator().validate(fields, model.input_shape).has_errors()
    assert 500 < fields.pop("TimeToLive") <= 600
    assert fields == {
        "DestinationPhoneNumber": PHONE,
        "OriginationIdentity": "Shop",
        "MessageBody": "Grüße 你好",
        "MessageType": "TRANSACTIONAL",
        "ConfigurationSetName": "tidings",
        "ProtectConfigurationId": "protect-1",
        "MaxPrice": "0.05000",
        "Context": {"notification_id": str(one.message.notification_id)},
    }
    assert "X-Amz-Target: PinpointSMSVoiceV2.SendTextMessage\r\n" in head
    assert "/eu-west-1/sms-voice/aws4_request" in head


async def test_time_to_live_has_limits():
    """AWS accepts between 5 seconds and 72 hours. Without an expiry, its own default applies."""
    over, _ = await sent(outbound(expires_at=now() - timedelta(seconds=1)))
    long, _ = await sent(outbound(expires_at=now() + timedelta(days=9)))
    default, _ = await sent()
    assert (over["TimeToLive"], long["TimeToLive"], "TimeToLive" in default) == (5, 259_200, False)


async def test_key_that_can_only_send():
    """A key without other permissions is valid, unless the account itself is disabled."""
    denied = {"__type": "AccessDeniedException"}
    answer = http(400, json.dumps(denied))
    async with answering(answer) as server, sending(config_of("aws", url=server.url)) as client:
        assert isinstance(await client.provider.probe(), ProbeResult)
        server.answer = http(400, json.dumps({**denied, "Reason": "ACCOUNT_DISABLED"}))
        assert (await client.provider.probe()).owner is ErrorOwner.CREDENTIAL


@asynccontextmanager
async def topic():
    """The webhook of an SNS topic, and a function that signs its messages."""
    async with answering(None) as host:
        sns = SesSender(f"{host.url}/ours.pem")
        host.answer = http(200, sns.certificate.decode())
        async with open_outbound(allow=frozenset({host.url.removeprefix("http://")})) as client:
            config = config_of("aws", topic_arn=TOPIC, certificate_url_prefix=host.url)
            [webhook] = SMS_KINDS.webhooks({"aws": config}, resources(outbound=client)).values()
            yield webhook, lambda event: sns.sign(event, now())


def event(kind, notification_id, *, final=True):
    """An event, as in AWS's documentation."""
    # https://docs.aws.amazon.com/end-user-messaging/latest/userguide/nx-features-messaging-events.html
    return {
        "eventType": kind,
        "eventVersion": "1.0",
        "eventTimestamp": 1686975103470,
        "isFinal": final,
        "originationPhoneNumber": "+12065550152",
        "destinationPhoneNumber": PHONE,
        "isInternationalSend": False,
        "mcc": "310",
        "mnc": "800",
        "messageId": "862a8790-60c0-4430-9b2b-658bdexample",
        "messageRequestTimestamp": 1686975103170,
        "messageEncoding": "GSM",
        "messageType": "PROMOTIONAL",
        "messageStatus": kind.removeprefix("TEXT_"),
        "messageStatusDescription": "Message has been accepted by phone carrier",
        "context": {"notification_id": str(notification_id)},
        "totalMessageParts": 1,
        "totalMessagePrice": 0.09582,
        "totalCarrierFee": 0.0,
    }


async def test_events():
    """Each type of event creates the right receipt. A missing report from the network is not a failure."""
    # https://docs.aws.amazon.com/sms-voice/latest/userguide/configuration-sets-event-types.html
    soft, later, accepted = ReceiptKind.SOFT_BOUNCE, ReceiptKind.DEFERRED, ReceiptKind.ACCEPTED
    expected = {
        ("TEXT_DELIVERED", True): ReceiptKind.DELIVERED,
        ("TEXT_SUCCESSFUL", True): ReceiptKind.DELIVERED,
        ("TEXT_SUCCESSFUL", False): accepted,
        ("TEXT_QUEUED", False): accepted,
        ("TEXT_PENDING", False): accepted,
        ("TEXT_SENT", False): accepted,
        ("TEXT_UNKNOWN", True): accepted,
        ("TEXT_INVALID", True): ReceiptKind.HARD_BOUNCE,
        ("TEXT_UNREACHABLE", False): later,
        **{
            (f"TEXT_{kind}", True): soft
            for kind in (
                *("BLOCKED", "CARRIER_BLOCKED", "CARRIER_UNREACHABLE", "INVALID_MESSAGE", "PROTECT_BLOCKED"),
                *("SPAM", "TTL_EXPIRED", "UNREACHABLE"),
            )
        },
    }
    notification_id, found = uuid4(), {}
    async with topic() as (webhook, sign):
        for kind, final in expected:
            [receipt] = await webhook.read(sign(event(kind, notification_id, final=final)))
            found[kind, final] = receipt and receipt.kind
            if receipt is not None:
                assert receipt.notification_id == notification_id
                assert (receipt.address is None) == (receipt.kind in {soft, later, accepted})
                assert "for 0.09582 USD" in receipt.detail
    assert found == expected


async def test_replies_from_phones():
    """STOP to our number is an opt-out, and other replies are ignored."""
    # https://docs.aws.amazon.com/sms-voice/latest/userguide/two-way-sms-payload.html
    answer = {
        "originationNumber": PHONE,
        "destinationNumber": "+12125550101",
        "messageKeyword": "JOIN",
        "messageBody": "STOP",
        "inboundMessageId": "cae173d2-66b9-564c-8309-21f858e9fb84",
        "previousPublishedMessageId": "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
    }
    async with topic() as (webhook, sign):
        [change] = await webhook.read(sign(answer))
        [kept] = await webhook.read(sign({**answer, "messageBody": "EXAMPLE"}))
    assert kept.text == "EXAMPLE"
    assert (change.address, change.wanted) == (PHONE, False)


async def test_forged_event_is_rejected():
    """An event with a changed body is rejected, and an event without our id is ignored."""
    async with topic() as (webhook, sign):
        assert await webhook.read(sign(event("TEXT_DELIVERED", "not ours"))) == [None]
        posted = sign(event("TEXT_DELIVERED", uuid4()))
        with pytest.raises(Forged):
            await webhook.read(WebhookRequest(posted.headers, posted.body.replace(b"DELIVERED", b"INVALID")))


def test_webhook_needs_a_topic():
    """Without a topic, there is no webhook."""
    assert SMS_KINDS.webhooks({"aws": AWS}, resources()) == {}
