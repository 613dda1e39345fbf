"""Callbacks in the OpenAPI description: one endpoint that has failed before."""

from datetime import UTC, datetime, timedelta
from uuid import UUID

import msgspec

from tidings.contracts.broadcasts import BroadcastProgress, BroadcastStatus
from tidings.contracts.callbacks import (
    BroadcastCallback,
    BroadcastNews,
    CallbackAttempt,
    CallbackBacklog,
    CallbackDeliveries,
    CallbackDelivery,
    CallbackDeliveryDetail,
    CallbackEndpoint,
    CallbackEndpointPatch,
    CallbackEndpoints,
    CallbackEndpointWithSecret,
    CallbackTest,
    DeliveryStatus,
    DestinationCallback,
    EndpointCallback,
    EndpointNews,
    EndpointStatus,
    EventType,
    NamedCallbackEndpoint,
    NewCallbackEndpoint,
    NotificationCallback,
    NotificationNews,
    PutCallbackEndpoint,
    Recovered,
    Recovery,
    ReplyCallback,
)
from tidings.contracts.changes import DestinationNews
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.replies import Reply
from tidings.contracts.users.destinations import Destination
from tidings.kit.http.webhooks import DescribedWebhook
from tidings.kit.security import standard_webhooks

AT = datetime(2026, 1, 31, 12, tzinfo=UTC)
EVENT_ID = UUID("3f0c9c3e-1f7a-5b0e-8c53-0c7b4b1a9d21")

NEW = NewCallbackEndpoint(
    url="https://shop.example.com/tidings",
    events=[EventType.DELIVERED, EventType.BOUNCED],
    description="The shop's orders",
)
NAMED = NamedCallbackEndpoint(
    url=NEW.url,
    events=NEW.events,
    secret=standard_webhooks.PREFIX + "c2VjcmV0IHNlY3JldCBzZWNyZXQgc2VjcmV0ISE=",
)
PATCH = CallbackEndpointPatch(events=[EventType.EVERY], enabled=True)
ENDPOINT = CallbackEndpoint(
    id=UUID("01990c3e-9a4b-7e52-b3c1-7d5e2f8a6b90"),
    owner="01990c3e-0c5d-7a11-8e22-93b4c5d6e7f8",
    url=NEW.url,
    events=[EventType.DELIVERED, EventType.BOUNCED],
    channels=[],
    description=NEW.description,
    status=EndpointStatus.ACTIVE,
    failures=0,
    created_at=AT,
    updated_at=AT,
)
WITH_SECRET = CallbackEndpointWithSecret(
    **msgspec.structs.asdict(ENDPOINT),
    secret=standard_webhooks.PREFIX + "c2VjcmV0IHNlY3JldCBzZWNyZXQgc2VjcmV0ISE=",
)
PUT = PutCallbackEndpoint(**msgspec.structs.asdict(msgspec.structs.replace(ENDPOINT, name="shop")))
ENDPOINTS = CallbackEndpoints(endpoints=[ENDPOINT])
TAKEN = CallbackAttempt(at=AT + timedelta(seconds=5), milliseconds=42, status_code=200, answer="ok")
REFUSED = CallbackAttempt(
    at=AT, milliseconds=61, status_code=502, answer="Bad Gateway", error="It responded with 502"
)
DELIVERY = CallbackDelivery(
    id=UUID("01990c3e-a1b2-7c3d-9e4f-5a6b7c8d9e0f"),
    event_id=EVENT_ID,
    type=EventType.DELIVERED,
    notification_id=UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"),
    status=DeliveryStatus.DELIVERED,
    created_at=AT,
    attempts=[REFUSED, TAKEN],
)
DELIVERIES = CallbackDeliveries(deliveries=[DELIVERY])
DELIVERY_DETAIL = CallbackDeliveryDetail(
    **msgspec.structs.asdict(DELIVERY),
    body={
        "type": EventType.DELIVERED,
        "timestamp": AT.isoformat(),
        "data": {"id": str(DELIVERY.notification_id), "status": "delivered", "sequence": 4711},
    },
)
RESENT = msgspec.structs.replace(
    DELIVERY, status=DeliveryStatus.PENDING, next_attempt_at=AT + timedelta(hours=1)
)
BACKLOG = CallbackBacklog(pending=9, waiting=7, failed=12, missed=105)
TESTED = CallbackTest(taken=True, event_id=EVENT_ID, attempt=TAKEN)
SINCE = Recovery(since=AT)
RECOVERED = Recovered(recovered=17, more=False)

_TAKEN = (
    "You have received the event. After any other status, it is sent again. docs/callbacks.md "
    "explains how to check the signature"
)
WEBHOOKS = {
    "notificationEvent": DescribedWebhook(
        summary="An event about a notification",
        example=NotificationCallback(
            type=EventType.BOUNCED,
            timestamp=AT + timedelta(seconds=3),
            data=NotificationNews(
                id=UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"),
                request_id="order-17",
                channel=Channel.EMAIL,
                user_id="01990c3e-2b1f-7c41-9a55-6f0d3c8e7b21",
                template_id="welcome",
                template_version=3,
                metadata={"order": "17"},
                sandbox=False,
                status=Status.BOUNCED,
                reason=Reason.HARD_BOUNCE,
                detail="550 5.1.1 no such mailbox",
                attempt=0,
                provider="smtp",
                accepted_at=AT,
                sequence=4711,
            ),
        ),
        events=tuple(event for event in EventType if event.startswith("notification.")),
        types=(NotificationNews,),
        taken=_TAKEN,
    ),
    "broadcastEvent": DescribedWebhook(
        summary="A broadcast was paused, was stopped or has finished",
        example=BroadcastCallback(
            type=EventType.BROADCAST_FINISHED,
            timestamp=AT + timedelta(minutes=5),
            data=BroadcastNews(
                id=UUID("01990c3e-7c1d-7b2a-a4d3-6e5f4a3b2c1d"),
                request_id="terms-2027",
                name="New terms",
                audience="everyone",
                channel=Channel.EMAIL,
                status=BroadcastStatus.FINISHED,
                progress=BroadcastProgress(people=10_000, complete=True, sent=9_870, skipped=130),
                sandbox=False,
            ),
        ),
        events=tuple(event for event in EventType if event.startswith("broadcast.")),
        types=(BroadcastNews,),
        taken=_TAKEN,
    ),
    "replyEvent": DescribedWebhook(
        summary="A phone sent a reply that you should read",
        example=ReplyCallback(
            type=EventType.REPLY_RECEIVED,
            timestamp=AT,
            data=Reply(
                id=UUID("01990c3e-7c55-7d02-8b1f-5a0c9e2d4f62"),
                phone="+447900900123",
                text="Cancel my order",
                provider="twilio",
                received_at=AT,
            ),
        ),
        events=(EventType.REPLY_RECEIVED,),
        types=(Reply,),
        taken=_TAKEN,
    ),
    "destinationEvent": DescribedWebhook(
        summary="A destination is gone, and was removed from a user",
        example=DestinationCallback(
            type=EventType.DESTINATION_REMOVED,
            timestamp=AT,
            data=DestinationNews(
                id=UUID("01990c3e-7c55-7d02-8b1f-5a0c9e2d4f63"),
                user_id="01990c3e-7c55-7d02-8b1f-5a0c9e2d4f64",
                destination=Destination(
                    id=UUID("01990c3e-7c55-7d02-8b1f-5a0c9e2d4f65"),
                    provider="slack",
                    name="#orders",
                    shown="hooks.slack.com/…x7Qa",
                    created_at=AT,
                ),
                reason="410 channel_is_archived",
                removed_at=AT,
            ),
        ),
        events=(EventType.DESTINATION_REMOVED,),
        types=(DestinationNews,),
        taken=_TAKEN,
    ),
    "callbackEndpointEvent": DescribedWebhook(
        summary="A test event, or another of your endpoints was suspended",
        example=EndpointCallback(
            type=EventType.ENDPOINT_SUSPENDED,
            timestamp=AT,
            data=EndpointNews(
                id=ENDPOINT.id,
                url=ENDPOINT.url,
                status=EndpointStatus.SUSPENDED,
                because="It failed for 120 hours",
            ),
        ),
        events=tuple(event for event in EventType if event.startswith("callback_endpoint.")),
        types=(EndpointNews,),
        taken=_TAKEN,
    ),
}
