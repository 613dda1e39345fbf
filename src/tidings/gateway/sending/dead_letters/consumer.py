"""Reads dead letters from the failed queue and stores them whole.

Workers report the messages that they give up on. If the broker gives up on a message because its workers kept
dying, there is no such report. The notification is then marked as failed here, so that each one ends in a
recorded state.
"""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from itertools import product

import msgspec
import structlog
from prometheus_client import Counter

from tidings.contracts.channels import MISSING_ADDRESS
from tidings.contracts.codes import Reason
from tidings.contracts.messages import DeliveryMessage, decode_message
from tidings.contracts.queues import WORK_QUEUES
from tidings.contracts.secrets import without_secrets
from tidings.contracts.texts import detail_without_text
from tidings.gateway.notifications.secrets import kept_until
from tidings.gateway.sending.dead_letters.store import DeadLetterStore, FailedMessage, cause_of
from tidings.kit.broker.deadletters import DETAIL, QUEUE, REASON
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Settlement
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unavailable
from tidings.kit.ids import new_id, now

DATABASE_DOWN_SECONDS = 1.0
CONCURRENCY = 20
BURST = 500
REPORTED_WITHIN = timedelta(minutes=10)
"""Delay after the last attempt, because the report and the dead letter use different queues."""
BY_THE_BROKER = frozenset({Reason.DELIVERY_LIMIT, Reason.HANDLER_FAILED})

BY_THE_WORKER = frozenset(
    {
        Reason.ATTACHMENT_REFUSED,
        Reason.ATTEMPTS_EXHAUSTED,
        Reason.CONTENT_REFUSED,
        Reason.MALFORMED_MESSAGE,
        *MISSING_ADDRESS,
        Reason.NO_PUSH_PROVIDER,
        Reason.OUTCOME_UNKNOWN,
        Reason.RECIPIENT_REFUSED,
        Reason.RENDER_FAILED,
        Reason.SENDER_NOT_ALLOWED,
        Reason.TEMPLATE_LACKS_CHANNEL,
        Reason.UNKNOWN_SENDER,
        Reason.UNKNOWN_TEMPLATE,
        Reason.UNKNOWN_USER,
    }
)

DEAD_LETTERS = Counter("tidings_dead_letters_total", "Dead letters kept", ["queue", "reason"])
for _queue, _reason in product(WORK_QUEUES, BY_THE_WORKER | BY_THE_BROKER):
    DEAD_LETTERS.labels(_queue, _reason)  # so that the first ones of a process show as an increase

log = structlog.get_logger(__name__)


class DeadLetterRecorder:
    """Handles the messages in the failed queue."""

    def __init__(self, store: DeadLetterStore) -> None:
        self._store = store
        self._batches: Batcher[FailedMessage, None] = Batcher(self._store_batch, max_size=100)

    async def __call__(self, delivery: Delivery) -> Settlement:
        """Store a dead letter. The message is acknowledged after the commit."""
        letter = _parse_dead_letter(delivery)
        try:
            await self._batches.submit(letter)
        except Unavailable:
            return Delay(DATABASE_DOWN_SECONDS, counted=False)
        detail = detail_without_text(letter.detail, letter.reason)
        log.warning("dead_letter", queue=letter.queue, reason=letter.reason, detail=detail)
        return Acknowledge()

    async def note_providers(self) -> bool:
        """Add the provider of the last attempt to some dead letters; returns whether there may be more."""
        return await self._store.note_providers(before=now() - REPORTED_WITHIN, limit=BURST) == BURST

    async def _store_batch(self, letters: list[FailedMessage]) -> Sequence[None]:
        await self._store.record(letters)
        for letter in letters:
            DEAD_LETTERS.labels(letter.queue, letter.reason).inc()
        return [None] * len(letters)


def _parse_dead_letter(delivery: Delivery) -> FailedMessage:
    headers = {name: value.replace("\x00", "") for name, value in delivery.message.headers.items()}
    reason = headers.get(REASON, Reason.DELIVERY_LIMIT)
    queue = headers.get(QUEUE, "")
    detail = headers.get(DETAIL, "")
    message = _try_decode_message(delivery.message.body)
    identity = (delivery.message.id, queue, reason, detail)
    # Mask secrets after the identity was computed. Letters of builds before 1.0 may quote secrets.
    if message is not None and detail:
        detail = headers[DETAIL] = without_secrets(detail, message)
    recorded_at = now()
    return FailedMessage(
        id=new_id(),
        fingerprint=sha256("\x00".join(identity).encode() + delivery.message.body).digest(),
        message=message,
        queue=queue,
        reason=reason,
        detail=detail,
        cause=cause_of(detail),
        body=delivery.message.body,
        headers=headers,
        recorded_at=recorded_at,
        unreported=reason in BY_THE_BROKER,
        secrets_until=None if message is None else kept_until(message, recorded_at),
    )


def _try_decode_message(body: bytes) -> DeliveryMessage | None:
    try:
        message = decode_message(body)
    except msgspec.DecodeError:
        return None
    # Adapt foreign values to the table. A message that cannot be stored would come back endlessly.
    named = {name: getattr(message, name).replace("\x00", "") for name in ("user_id", "template_id")}
    return msgspec.structs.replace(message, **named, expires_at=_to_storable_time(message.expires_at))


def _to_storable_time(moment: datetime | None) -> datetime | None:
    try:
        return moment.astimezone(UTC) if moment is not None and moment.tzinfo is not None else None
    except OverflowError:  # at the end of the year 9999
        return None
