"""A provider for development that prints text messages and sends nothing."""

from tidings.delivery.providers.console import ConsoleProvider
from tidings.sms.composed_sms import ComposedSms, OutboundSms
from tidings.sms.providers.config import SmsProviderFields, origin_of


class SmsConsoleConfig(SmsProviderFields, frozen=True, kw_only=True, tag="console"):
    """Prints every text message and sends nothing."""


class SmsConsoleProvider(ConsoleProvider[ComposedSms, str]):
    """Prints each text message with its sender and the number of its parts."""

    def __init__(self, name: str, config: SmsConsoleConfig, resources: object) -> None:
        super().__init__(name, config, resources)
        self._config = config

    def _select_fields(self, outbound: OutboundSms) -> dict[str, object]:
        return {
            "to": outbound.target,
            "from": origin_of(outbound, self._config),
            "text": outbound.content.text,
            "parts": outbound.content.sms.parts,
        }
