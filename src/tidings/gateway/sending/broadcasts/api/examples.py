"""Examples in the API description: new terms for all users."""

from datetime import UTC, datetime, timedelta
from uuid import UUID

import msgspec

from tidings.contracts.broadcast_changes import BroadcastPatch, BroadcastRetry
from tidings.contracts.broadcasts import (
    EVERYONE,
    Broadcast,
    BroadcastCount,
    BroadcastNotification,
    BroadcastOutcome,
    BroadcastPlan,
    BroadcastProgress,
    BroadcastRecipient,
    BroadcastRecipients,
    Broadcasts,
    BroadcastStatus,
    NewBroadcast,
    NewBroadcastTest,
    SkipReason,
)
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import InlineEmail
from tidings.contracts.notifications import Accepted
from tidings.gateway.history.search.examples import USER_ID

_AT = datetime(2027, 1, 15, 10, tzinfo=UTC)
_ID = UUID("01990c3e-9a4b-7e52-b3c1-7d5e2f8a6b92")
_NOTIFICATION_ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5b")
_NOTIFICATION = BroadcastNotification(
    channel=Channel.EMAIL,
    content=InlineContent(email=InlineEmail(subject="Our new terms", text="They apply from 1 March.")),
    category="marketing",
)

NEW = NewBroadcast(request_id="terms-2027", name="New terms", audience=EVERYONE, notification=_NOTIFICATION)
NEW_TEST = NewBroadcastTest(notification=_NOTIFICATION, to="ada@example.com")
TESTED = Accepted(
    id=_NOTIFICATION_ID, request_id=str(_ID), status=Status.ACCEPTED, accepted_at=_AT - timedelta(hours=1)
)
PLAN = BroadcastPlan(recipients=9_870, skipped={"opted_out": 118, "no_address": 12}, exact=True)
BROADCAST = Broadcast(
    id=_ID,
    request_id="terms-2027",
    name=NEW.name,
    audience=EVERYONE,
    notification=_NOTIFICATION,
    status=BroadcastStatus.RUNNING,
    progress=BroadcastProgress(
        people=10_000,
        complete=True,
        waiting=4_000,
        sent=5_930,
        failed=10,
        skipped=60,
        reasons=[
            BroadcastCount(outcome=BroadcastOutcome.SKIPPED, reason=Reason.CATEGORY_SWITCHED_OFF, count=60),
            BroadcastCount(outcome=BroadcastOutcome.FAILED, reason=Reason.RECIPIENT_REFUSED, count=10),
        ],
        per_second=990.0,
        ends_at=_AT + timedelta(seconds=10),
    ),
    created_at=_AT,
    started_at=_AT,
)
STOPPED = msgspec.structs.replace(
    BROADCAST,
    status=BroadcastStatus.STOPPED,
    progress=BroadcastProgress(
        people=10_000,
        complete=True,
        sent=6_000,
        skipped=4_000,
        reasons=[BroadcastCount(outcome=BroadcastOutcome.SKIPPED, reason=SkipReason.STOPPED, count=4_000)],
    ),
)
_CORRECTION = msgspec.structs.replace(
    _NOTIFICATION,
    content=InlineContent(email=InlineEmail(subject="Our new terms", text="They apply from 1 April.")),
)
PATCH = BroadcastPatch(notification=_CORRECTION, per_second=100)
CORRECTED = msgspec.structs.replace(
    BROADCAST, status=BroadcastStatus.PAUSED, notification=_CORRECTION, per_second=100, revision=2
)
RETRY = BroadcastRetry(recipients=32, left_out={"hard_bounce": 10})
BROADCASTS = Broadcasts(broadcasts=[BROADCAST])
RECIPIENTS = BroadcastRecipients(
    recipients=[
        BroadcastRecipient(
            id=_NOTIFICATION_ID,
            user_id=USER_ID,
            outcome=BroadcastOutcome.SENT,
            notification_id=_NOTIFICATION_ID,
            status=Status.SENT,
            revision=1,
            updated_at=_AT,
        )
    ]
)
