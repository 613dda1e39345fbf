"""The sandbox provider, for test keys and magic recipients. It sends nothing."""

from collections.abc import Sequence

from tidings.contracts.messages import ReceiptKind
from tidings.delivery.providers.sandbox import SandboxProvider
from tidings.email.composed_email import ComposedEmail
from tidings.kit.mail.addresses import SANDBOX_DOMAIN

EVENTS = {
    "delivered": (ReceiptKind.DELIVERED,),
    "bounced": (ReceiptKind.HARD_BOUNCE,),
    "deferred": (ReceiptKind.DEFERRED, ReceiptKind.DELIVERED),
    "complained": (ReceiptKind.DELIVERED, ReceiptKind.COMPLAINT),
}
"""The events after an email was sent, for each magic recipient."""


class EmailSandboxProvider(SandboxProvider[ComposedEmail, str]):
    """Reports the events that a magic address asks for. Emails to all others are delivered."""

    def _simulate_receipts(self, target: str) -> Sequence[ReceiptKind]:
        return EVENTS[_magic_name(target) or "delivered"]


def is_magic(address: str) -> bool:
    """Whether the address belongs to the sandbox: `bounced@simulator.tidings.test`, or `bounced+7@…`."""
    return _magic_name(address) is not None


def _magic_name(address: str) -> str | None:
    local, _, domain = address.casefold().rpartition("@")
    name = local.partition("+")[0]
    return name if domain == SANDBOX_DOMAIN and name in EVENTS else None
