"""The only provider of the channel: a table in PostgreSQL."""

from collections.abc import Callable, Sequence
from time import monotonic
from uuid import UUID

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.inbox import KeptInbox, RenderedInbox
from tidings.delivery.channel import BeforeBody, OutboundMessage, ProbeResult, Provider
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers_file import ProviderConfig
from tidings.inbox.arrivals.store import Arrival, ArrivalStore, Arrived
from tidings.inbox.people import MAX_PER_NOTIFY, Person
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now

SHARED_WAIT, ISOLATED_WAIT = 0.5, 0.01
"""Seconds that a batch waits for a lock, which is enough for ordinary ones, and that a single inbox waits."""
ISOLATED_SECONDS = 60.0
"""How long an inbox that was locked stays out of shared statements, unless it gets a message sooner."""


class InboxConfig(ProviderConfig, frozen=True, kw_only=True, tag="inbox"):
    """The provider has no settings of its own."""


class FiledMessage(msgspec.Struct, frozen=True):
    """A rendered message with the category by which people can filter their inbox.

    `without_secrets` is what everyone but the recipient reads; None if the message has no secrets.
    """

    category: str
    message: RenderedInbox
    without_secrets: RenderedInbox | None = None


OutboundInbox = OutboundMessage[FiledMessage, UUID]


class InboxProvider(Provider[FiledMessage, UUID]):
    """Stores messages. Many share one statement, so that a broadcast costs little.

    Storing a message twice changes nothing, so no outcome is ever unknown. `on_arrival` is called with the
    inboxes that got messages.
    """

    name = "inbox"
    idempotent = True
    reports_displays = True

    def __init__(self, store: ArrivalStore, on_arrival: Callable[[Sequence[Arrived]], None]) -> None:
        self._store = store
        self._on_arrival = on_arrival
        self._batches: Batcher[Arrival, bool] = Batcher(self._store_arrivals, max_size=MAX_PER_NOTIFY)
        self._locked: dict[Person, float] = {}

    async def send(self, outbound: OutboundInbox, before_body: BeforeBody) -> ProviderResponse:
        """Store a message. If PostgreSQL is not responding or the inbox is locked, the message is retried."""
        await before_body()
        message = outbound.message
        filed = outbound.content
        kept = KeptInbox(**msgspec.structs.asdict(filed.message), without_secrets=filed.without_secrets)
        arrival = Arrival(
            outbound.target,
            message.notification_id,
            message.sandbox,
            filed.category,
            # PostgreSQL cannot store U+0000, and msgspec writes it as an escape sequence.
            msgspec.json.encode(kept).decode(),
            message.expires_at,
            message.topic,
            message.request_id,
            message.owner or None,
        )
        try:
            if await self._batches.submit(arrival):
                return ProviderAccepted(provider=self.name, at=now())
        except Unavailable as error:
            return Refused(self.name, ErrorOwner.OUTAGE, error.detail)
        detail = "Another session of PostgreSQL has locked this inbox"
        return Refused(
            self.name, ErrorOwner.THROTTLE, detail, 1.0, evidence=Evidence.RECIPIENT, spares_attempt=True
        )

    async def probe(self) -> ProbeResult | Refused:
        """Check whether messages can be stored."""
        try:
            await self._store.ping()
        except Unavailable as error:
            return Refused(self.name, ErrorOwner.OUTAGE, error.detail)
        return ProbeResult("PostgreSQL responds")

    async def close(self) -> None:
        """Wait for messages that are being stored."""
        await self._batches.join()

    async def _store_arrivals(self, arrivals: list[Arrival]) -> Sequence[bool]:
        """Whether each message is stored. If a lock stops the shared statement, each inbox is tried alone."""
        self._locked = {person: end for person, end in self._locked.items() if end > monotonic()}
        shared = [one for one in arrivals if (one.user_id, one.sandbox) not in self._locked]
        arrived = await self._store.add(shared, SHARED_WAIT) if shared else []
        self._on_arrival(arrived or [])
        isolated: dict[Person, list[Arrival]] = {}
        for one in arrivals:
            if arrived is None or (one.user_id, one.sandbox) in self._locked:
                isolated.setdefault(Person(one.user_id, one.sandbox), []).append(one)
        for person, own in isolated.items():
            if (arrived := await self._store.add(own, ISOLATED_WAIT)) is None:
                self._locked[person] = monotonic() + ISOLATED_SECONDS
            else:
                self._locked.pop(person, None)
                self._on_arrival(arrived)
        return [(one.user_id, one.sandbox) not in self._locked for one in arrivals]
