"""The provider for test keys and magic recipients, which sends nothing."""

from collections.abc import Sequence
from datetime import timedelta

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.delivery.channel import SANDBOX, BeforeBody, OutboundMessage, ProbeResult, Provider
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.receipts.publisher import PublishReceipts
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.ids import now

NOTHING_SENT = "Sandbox: nothing was sent"
_BETWEEN_RECEIPTS = timedelta(milliseconds=1)


class SandboxProvider[Content, Target](Provider[Content, Target]):
    """A provider for test notifications, which accepts messages without sending them.

    Subclasses override `_simulate_rejection` or `_simulate_receipts` to simulate failures for reserved test
    recipients. If `publish` is given, it is called with simulated delivery receipts. These are processed like
    real ones, except that they never put an address on the suppression list.
    """

    name = SANDBOX
    idempotent = True

    def __init__(self, publish: PublishReceipts | None = None) -> None:
        self._publish = publish

    async def send(
        self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody
    ) -> ProviderResponse:
        """Accept or reject the message. Sending it again repeats the same receipts."""
        await before_body()
        if refused := self._simulate_rejection(outbound.target):
            return refused
        notification_id = outbound.message.notification_id
        accepted_at = now()
        if self._publish is not None:
            receipts = [
                Receipt(
                    event_id=f"{notification_id}:{kind}",
                    kind=kind,
                    notification_id=notification_id,
                    at=accepted_at + number * _BETWEEN_RECEIPTS,
                    provider=self.name,
                    detail=NOTHING_SENT,
                )
                for number, kind in enumerate(self._simulate_receipts(outbound.target), start=1)
            ]
            try:
                await self._publish(receipts)
            except BrokerUnavailable as error:
                detail = f"The broker did not accept the receipts: {error}"
                return Refused(self.name, ErrorOwner.OUTAGE, detail)
        return ProviderAccepted(provider=self.name, detail=NOTHING_SENT, at=accepted_at)

    async def probe(self) -> ProbeResult:
        return ProbeResult("It sends nothing, and needs no credentials")

    def _simulate_rejection(self, _target: Target, /) -> Refused | None:
        """The simulated rejection for a reserved test recipient; None to accept the message."""
        return None

    def _simulate_receipts(self, _target: Target, /) -> Sequence[ReceiptKind]:
        """The delivery receipts to simulate after a message to this recipient was accepted."""
        return (ReceiptKind.DELIVERED,)
