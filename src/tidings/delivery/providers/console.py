"""The provider for development, which prints messages and sends nothing."""

import sys

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, OutboundMessage, ProbeResult, Provider
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers_file import ProviderConfig
from tidings.kit.ids import now


class ConsoleConfig(ProviderConfig, frozen=True, kw_only=True, tag="console"):
    """Prints every message and sends nothing."""


class ConsoleProvider[Content, Target](Provider[Content, Target]):
    """Accepts every message, and writes it to standard output: by default as one line of JSON."""

    def __init__(self, name: str, _config: ProviderConfig, _resources: object) -> None:
        self.name = name

    async def send(
        self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody
    ) -> ProviderResponse:
        text = self._format_message(outbound)
        if isinstance(text, Refused):
            return text
        await before_body()
        try:
            sys.stdout.write(f"{text}\n")
            sys.stdout.flush()
        except OSError as error:
            return Refused(self.name, ErrorOwner.OUTAGE, f"Cannot write to standard output: {error}")
        return ProviderAccepted(provider=self.name, detail="Printed, not sent", at=now())

    async def probe(self) -> ProbeResult:
        return ProbeResult("It sends nothing, and needs no credentials")

    def _format_message(self, outbound: OutboundMessage[Content, Target]) -> str | Refused:
        """The text to print, or the reason why a real provider would reject the message."""
        line = {"notification_id": outbound.message.notification_id, **self._select_fields(outbound)}
        return msgspec.json.encode(line).decode()

    def _select_fields(self, outbound: OutboundMessage[Content, Target]) -> dict[str, object]:
        """The fields of the JSON object that is printed, besides the notification's id."""
        return {"to": outbound.target, "content": outbound.content}
