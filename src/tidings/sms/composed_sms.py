"""A text message before it becomes a provider's request."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from tidings.contracts.sms import RenderedSms
from tidings.delivery.channel import OutboundMessage


@dataclass(frozen=True, slots=True)
class ComposedSms:
    """A rendered text message with its sender.

    `origins` contains the names or numbers that phones show for this sender, by country; `default` is for all
    others. If `origins` is empty, the provider's own sender is used, which can depend on `is_marketing`.
    """

    sms: RenderedSms
    origins: Mapping[str, str] = field(default_factory=dict)
    is_marketing: bool = False

    @property
    def text(self) -> str:
        return self.sms.text


OutboundSms = OutboundMessage[ComposedSms, str]
"""Its target is a phone number in the form `+447900900123`."""
